// src/services/lake/table_service.cc: from the image to assignments, and the worker's life.
#include "millrace/services/table_service.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "millrace/base/backoff.h"
#include "millrace/base/log.h"
#include "millrace/broker/captured_offsets.h"
#include "millrace/broker/online_directories.h"
#include "millrace/broker/shard.h"
#include "millrace/columns/keyed.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "millrace/env/workers.h"
#include "millrace/metadata/cluster_marker.h"
#include "millrace/metadata/delta.h"
#include "millrace/metadata/table_features.h"
#include "millrace/worker_link/frames.h"
#include "services/lake/table_book.h"

namespace millrace::services {

namespace {

constexpr LogChannel kTableLog{"table"};
constexpr Backoff kTableRestartPause{milliseconds(100), seconds(30)};
/// After a worker has run this long, the next restart is quick again.
constexpr Duration kTableWorkerSteadyTime = seconds(60);
/// A partition forgets its captured offset when its table is turned off and on. This service may
/// see both changes in one image, which is no change.
constexpr Duration kCapturedRepeatTime = seconds(10);
/// Unless the topic sets table.history.ms. Every fold leaves replaced files for this time.
constexpr int64_t kCurrentRowsHistoryMs = 86'400'000;

class CapturedOffsetsNotice final : public broker::PartitionRequest<broker::SetCapturedOffsets> {
    void on_answered() override {}
};

class TableService final : public Service {
  public:
    explicit TableService(const ServiceContext& context)
        : shard_(context.shard), workers_(context.workers) {}

    void start() override {
        for (const auto& [target, configs] : shard_.image().configs.by_target)
            note_config(target);
        assign();
    }

    void on_image(const metadata::Changes& changes) override {
        for (const metadata::ConfigTarget& target : changes.configs)
            note_config(target);
        for (const auto& [id, name] : changes.topics_deleted) {
            note_config({metadata::ConfigResource::Topic, name});
        }
        if (topics_.empty() && book_.tables().empty()) return;
        if (!changes.configs.empty() || !changes.partitions.empty() || !changes.brokers.empty() ||
            !changes.topics_deleted.empty()) {
            assign();
        }
    }

    void stop() override { end_worker(); }

    bool serves(std::string_view name) const override {
        return name == worker_link::kTableStatusCall;
    }

    void on_call(ServiceCall call, Respond respond) override {
        worker_link::StatusReport report;
        report.now_ms = shard_.env().clock.wall().value;
        for (const auto& [topic, table] : book_.tables()) {
            if (!call.body.empty() && call.body != topic) continue;
            if (call.may_see(security::Operation::Describe, security::ResourceType::Topic, topic)) {
                worker_link::TableStatus& shown = report.tables.emplace_back(table);
                if (!call.body.empty()) continue;
                shown.columns.clear();
                shown.rejections.clear();
                shown.widened.clear();
            }
        }
        respond({ErrorCode::None, worker_link::encode(report)});
    }

    void add_metrics(std::vector<ServiceMetric>& out) const override {
        if (book_.tables().empty() && exits_ == 0) return;
        out.push_back({"millrace_table_worker_exits_total",
                       "Times that millrace-table ended unexpectedly or could not start.",
                       static_cast<double>(exits_),
                       {},
                       true});
        book_.add_metrics(shard_.env().clock.wall().value, out);
    }

  private:
    void note_config(const metadata::ConfigTarget& target) {
        if (target.type != metadata::ConfigResource::Topic) return;
        if (shard_.image().configs.of(target).contains("table.enable")) {
            topics_.insert(target.name);
        } else {
            topics_.erase(target.name);
        }
    }

    worker_link::Assignments wanted_assignments() {
        worker_link::Assignments wanted;
        const bool may_decode = metadata::all_brokers_know_differences(shard_.image().cluster);
        const std::vector<std::string> directories = broker::online_directories(shard_);
        for (const std::string& name : topics_) {
            const metadata::TopicImage* topic = shard_.image().topics.find(name);
            if (topic == nullptr) continue;
            worker_link::TableAssignment table;
            for (const auto& [index, partition] : topic->partitions) {
                if (partition->leader != shard_.config().node_id) continue;
                table.partitions.push_back({index.value, partition->leader_epoch.value});
            }
            if (table.partitions.empty()) continue;
            const auto settings = shard_.settings_for(name);
            const config::TopicConfig& config = settings->topic;
            if (!config.table_enable) continue;
            table.topic = name;
            table.topic_id = topic->id;
            table.name = config.table_name.empty() ? name : config.table_name;
            table.format = columns::format_with_mode(config.table_format, config.table_mode);
            table.schema = config.table_schema;
            table.commit_interval_ms = config.table_commit_interval_ms;
            table.retention_ms = config.table_retention_ms;
            table.history_ms = config.table_history_ms;
            table.partition_by = config.table_partition_by;
            table.rewrite_bytes_per_second = config.table_rewrite_bytes_per_second;
            const bool has_history =
                shard_.image().configs.topic(name).contains("table.history.ms");
            table.current_history_ms =
                has_history ? config.table_history_ms : kCurrentRowsHistoryMs;
            table.topic_partitions = static_cast<int32_t>(topic->partitions.size());
            table.is_compacted = config.cleanup_compact;
            table.cluster_marker = metadata::cluster_marker(shard_.image());
            const metadata::ConfigMap& configs = shard_.image().configs.topic(name);
            if (const auto accepted = configs.find("table.accepted"); accepted != configs.end())
                table.accepted = accepted->second;
            table.may_decode = may_decode;
            table.spool_directories = directories;
            wanted.tables.push_back(std::move(table));
        }
        return wanted;
    }

    void assign() {
        if (!book_.assign(wanted_assignments())) return;
        if (book_.tables().empty()) {
            end_worker();
        } else if (shard_.config().table_url.empty() || workers_ == nullptr) {
            const std::string cause =
                fmt::format("broker {} has no table.url", shard_.config().node_id.value);
            log_warn(kTableLog, "{}, so it writes no tables and keeps all their records", cause);
            book_.pause_all(cause, "Set table.url in that broker's config file, and restart it.");
        } else if (worker_) {
            worker_->send(worker_link::encode(book_.assignments()));
        } else if (!timer_.is_armed()) {
            start_worker();
        } else {
            show_exit();
        }
    }

    void start_worker() {
        const config::BrokerConfig& config = shard_.config();
        env::WorkerStart start;
        start.mode = worker_link::kTablesMode;
        start.kafka_connections = static_cast<uint32_t>(config.table_threads) + 1;
        start.on_message = [this](const std::string& message) { on_message(message); };
        start.on_exit = [this](const std::string& reason) { on_exit(reason); };
        log_info(kTableLog, "starting millrace-table");
        worker_ = workers_->start(std::move(start));
        started_ = shard_.env().clock.now();
        worker_->send(worker_link::encode(worker_link::WorkerSetup{
            shard_.cluster_id(), config.table_url, config.log_dirs.front(), config.table_threads,
            config.number("log.dir.min.free.bytes")}));
        worker_->send(worker_link::encode(book_.assignments()));
        repeat_captured();
    }

    void end_worker() {
        worker_.reset();
        timer_.cancel();
    }

    void on_exit(const std::string& reason) {
        const Instant now = shard_.env().clock.now();
        if (now - started_ >= kTableWorkerSteadyTime) restart_pause_.reset();
        const Duration pause = restart_pause_.take();
        log_warn(kTableLog, "{}; starting it again in {} ms", reason, pause.millis());
        exits_ += 1;
        last_exit_ = reason;
        show_exit();
        timer_.arm(shard_.env().timers, now + pause, [this] { start_worker(); });
        worker_.reset();
    }

    void show_exit() {
        book_.pause_all(last_exit_, fmt::format("Broker {} starts it again. If this repeats, see "
                                                "that broker's log and its free memory.",
                                                shard_.config().node_id.value));
    }

    void on_message(const std::string& message) {
        Status status;
        const worker_link::MessageReader head(message);
        if (head.kind() == static_cast<uint8_t>(worker_link::TableMessage::Status)) {
            Result<worker_link::TableStatus> table = worker_link::decode_table_status(message);
            status = table.status();
            if (const auto* moved = table.ok() ? book_.take(*std::move(table)) : nullptr) {
                tell_captured(*moved);
            }
        } else if (head.kind() == static_cast<uint8_t>(worker_link::TableMessage::Log)) {
            const Result<worker_link::WorkerLog> line = worker_link::decode_worker_log(message);
            status = line.status();
            if (line.ok()) {
                log(line->is_warning ? LogLevel::Warn : LogLevel::Info, kTableLog, "{}",
                    line->text);
            }
        } else {
            status = head.status();  // a later release may send other kinds
        }
        if (!status.ok()) on_exit("millrace-table does not match this node: " + status.message());
    }

    void tell_captured(const worker_link::TableStatus& table) {
        const auto notice = std::make_shared<CapturedOffsetsNotice>();
        for (const worker_link::PartitionProgress& partition : table.partitions) {
            if (partition.captured < 0) continue;
            auto& part = notice->parts.emplace_back();
            part.topic_id = table.topic_id;
            part.partition = PartitionIndex(partition.index);
            part.leader_epoch = LeaderEpoch(partition.leader_epoch);
            part.table = table.name;
            part.offset = Offset(partition.captured);
        }
        if (notice->parts.empty()) return;
        broker::ask_partitions<broker::SetCapturedOffsets>(shard_, notice);
    }

    void repeat_captured() {
        for (const auto& [topic, table] : book_.tables())
            tell_captured(table);
        timer_.arm(shard_.env().timers, shard_.env().clock.now() + kCapturedRepeatTime,
                   [this] { repeat_captured(); });
    }

    broker::Shard& shard_;
    env::Workers* workers_;
    std::set<std::string> topics_;  // those that have the key table.enable
    TableBook book_;
    std::unique_ptr<env::Worker> worker_;
    /// With a worker it repeats the captured offsets. Without one it starts the next.
    env::Timer timer_;
    Instant started_;
    Backoff restart_pause_ = kTableRestartPause;
    std::string last_exit_;
    uint64_t exits_ = 0;
};

}  // namespace

std::unique_ptr<Service> make_table_service(const ServiceContext& context) {
    return std::make_unique<TableService>(context);
}

}  // namespace millrace::services
