// tests/sim/mirror/run.cc: a mirror from its creation to its stop, and in half of the seeds back.
//
// Faults hit both clusters in every state. The operator's steps are those of `millrace mirror`.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <set>

#include "millrace/broker/partition.h"
#include "sim/damage/faults.h"
#include "sim/mirror/side.h"
#include "sim/run.h"

namespace millrace::sim {
namespace mirror {
namespace {

using Json = nlohmann::json;

constexpr const char* kPlain = "plain";
constexpr const char* kCompacted = "compacted";
constexpr int64_t kSharedProducerId = 7;  // in both clusters

ClusterOptions draw_options(uint64_t seed, int shards, int sites_from) {
    Rng rng(seed + static_cast<uint64_t>(sites_from));
    ClusterOptions options;
    options.sites_from = sites_from;
    for (int node = 1; node <= options.nodes; ++node)
        options.shards.push_back(shards_of_node(shards, seed, sites_from + node));
    options.config = {{"default.replication.factor", "3"},
                      {"min.insync.replicas", "2"},
                      {"log.flush.interval.messages", "1"},
                      {"offsets.topic.num.partitions", "2"},
                      {"transaction.state.log.num.partitions", "1"},
                      {"log.index.size.max.bytes", "4096"},
                      {"log.initial.task.delay.ms", "300"},
                      {"log.cleaner.backoff.ms", "900"},
                      {"log.retention.check.interval.ms", "2000"},
                      {"log.segment.delete.delay.ms", "500"},
                      {"log.scrub.interval.ms", "2500"},
                      {"broker.session.timeout.ms", "2000"},
                      {"broker.heartbeat.interval.ms", "400"},
                      {"replica.lag.time.max.ms", "3000"},
                      {"replica.fetch.backoff.ms", "200"},
                      {"leader.imbalance.check.interval.seconds", "3"}};
    // Without sessions, every fetch names all partitions.
    if (rng.chance(1, 6)) options.config["max.incremental.fetch.session.cache.slots"] = "0";
    return options;
}

class MirrorRun {
  public:
    MirrorRun(uint64_t seed, int shards, const PlantedFault* fault)
        : world(seed),
          rng_(world.rng().fork()),
          meddler_(fault != nullptr ? fault->make() : nullptr),
          first_(world, draw_options(seed, shards, 0), seed * 2, "Zmlyc3QtY2x1c3Rlci0wMQ"),
          second_(world, draw_options(seed, shards, kSecondSites), seed * 2 + 1,
                  "c2Vjb25kLWNsdXN0ZXItMQ") {
        first_.cluster().neighbour = &second_.cluster();
        second_.cluster().neighbour = &first_.cluster();
        for (Side* side : {&first_, &second_}) {
            for (Process* node : side->cluster().all_servers())
                node->meddler = meddler_.get();
        }
    }
    /// A process that ends tells its peers, also those of the other cluster.
    ~MirrorRun() {
        first_.go_down();
        second_.go_down();
    }
    MirrorRun(const MirrorRun&) = delete;
    MirrorRun& operator=(const MirrorRun&) = delete;

    RunReport run();

    World world;

  private:
    struct History {
        Records acked;
        std::set<int64_t> cleaned;  // before a stop; other replicas may still have them
        int64_t deleted_below = 0;
        std::optional<int64_t> committed;
        int64_t end() const { return acked.empty() ? 0 : acked.rbegin()->first + 1; }
    };

    const TopicPartition& any_partition() { return partitions_[rng_.below(partitions_.size())]; }
    void disturb() { rng_.chance(2, 3) ? target_->disturb(*source_) : disturb_source(); }
    void disturb_source() { source_->disturb(*target_); }
    std::optional<int64_t> write(Writer& writer, const TopicPartition& partition);
    void act(bool is_mirrored);
    Json order(const std::string& call, const Json& body);
    void change(const char* action, int64_t gap = 0);
    void await_state(const char* state, Json* last = nullptr);
    void set_up(const char* mode);
    std::string obstacle_of_promotion();
    void promote();
    void fail_over();
    void take_over(int64_t gap, bool is_complete);
    void check_copy(const TopicPartition& partition, const LogView& log, int64_t complete_to);
    void check_running(const TopicPartition& partition);
    void check_replicas(Side& side);

    Rng rng_;
    std::unique_ptr<Meddler> meddler_;
    Side first_;
    Side second_;
    Side* source_ = &first_;
    Side* target_ = &second_;
    const std::array<TopicPartition, 3> partitions_{{{kPlain, PartitionIndex(0)},
                                                     {kPlain, PartitionIndex(1)},
                                                     {kCompacted, PartitionIndex(0)}}};
    std::map<TopicPartition, History> history_;
    std::set<std::string> unacknowledged_;  // values
    Writer plain_{kSharedProducerId};
    Writer transactional_{-1, 0, "writer"};
    bool is_in_transaction_ = false;
    uint64_t values_ = 0;
};

std::optional<int64_t> MirrorRun::write(Writer& writer, const TopicPartition& partition) {
    std::vector<Stored> records(static_cast<size_t>(rng_.between(1, 5)));
    for (Stored& one : records)
        one = {fmt::format("k{}", rng_.below(6)), fmt::format("{:040}", ++values_)};
    // A transactional record would leave its key's last value open.
    for (Stored& one : records)
        one.key = writer.transaction ? one.value : one.key;
    const std::optional<int64_t> offset = source_->write(writer, partition, records);
    History& history = history_[partition];
    world.check(!offset || *offset >= history.end(), "M4",
                partition.to_string() + " acknowledges a write as a duplicate");
    for (int64_t i = 0; i < std::ssize(records); ++i) {
        const Stored& one = records[static_cast<size_t>(i)];
        if (offset) history.acked[*offset + i] = one;
        if (!offset) unacknowledged_.insert(one.value);
    }
    return offset;
}

void MirrorRun::act(bool is_mirrored) {
    const TopicPartition& partition = any_partition();
    History& history = history_[partition];
    const uint64_t kind = rng_.below(24);
    if (kind < 10) {
        write(plain_, partition);
    } else if (kind < 14) {
        if (!std::exchange(is_in_transaction_, true)) source_->begin(transactional_);
        source_->add_to_transaction(transactional_, partition);
        write(transactional_, partition);
    } else if (kind < 16) {
        if (std::exchange(is_in_transaction_, false))
            source_->end_transaction(transactional_, rng_.chance(2, 3));
    } else if (kind < 18) {
        history.committed = rng_.between(history.committed.value_or(0), history.end());
        source_->commit(partition, *history.committed);
    } else if (kind == 18 && partition.topic == kPlain && rng_.chance(1, 2)) {
        history.deleted_below = rng_.between(history.deleted_below, history.end());
        source_->delete_records(partition, history.deleted_below);
    } else if (kind == 19 && is_mirrored) {
        change(rng_.chance(1, 3) ? "pause" : "resume");
    } else if (kind == 20 && is_mirrored) {
        check_running(partition);
    } else if (kind > 20) {
        disturb();
    }
    world.run_for(milliseconds(rng_.between(0, 150)));
}

Json MirrorRun::order(const std::string& call, const Json& body) {
    Json named = body;
    named["name"] = "m";
    Json result;
    target_->wait([&] {
        return (result = target_->call(call, named)).is_null() ? call + " keeps failing" : "";
    });
    return result;
}

void MirrorRun::change(const char* action, int64_t gap) {
    world.say(fmt::format("the operator orders {}", action));
    order("mirror.change", {{"action", action},
                            {"topics", {kPlain, kCompacted}},
                            {"offsetGap", gap},
                            {"closes", std::string_view(action) == "stop"}});
}

void MirrorRun::await_state(const char* state, Json* last) {
    target_->wait([&]() -> std::string {
        const Json status = order("mirror.status", Json::object())["mirror"];
        if (last != nullptr) *last = status;
        for (size_t i = 0; i < status["topics"].size(); ++i) {
            const Json& topic = status["topics"][i];
            world.check(topic["state"] != "failed", "M6", topic.dump());
            if (topic["state"] != state || status["detail"][i]["inEffect"] != true)
                return topic.dump();
        }
        return status["topics"].size() == 2 ? "" : "a topic is missing";
    });
}

void MirrorRun::set_up(const char* mode) {
    world.say(fmt::format("the operator orders {}", mode));
    const std::map<std::string, std::string> values = {
        {"refresh.interval.ms", "1500"},
        {"groups.interval.ms", "700"},
        {"throttle.bytes", rng_.chance(1, 4) ? "3000" : "-1"}};
    Json settings = Json::array();
    for (const auto& [key, value] : values)
        settings.push_back({{"key", key}, {"value", value}});
    disturb();
    // A broker of the source that lags behind may not show the stop yet.
    target_->wait([&] {
        order("mirror.setup",
              {{"mode", mode}, {"source", source_->address()}, {"settings", settings}});
        if (rng_.chance(1, 2)) target_->disturb(*source_);
        const Json status = order("mirror.status", Json::object())["mirror"];
        const bool is_left = std::ranges::any_of(
            status["topics"], [](const Json& one) { return one["reason"] == "exists"; });
        return is_left ? status.dump() : "";
    });
    await_state("mirroring");
}

std::string MirrorRun::obstacle_of_promotion() {
    const Json status = order("mirror.status", {{"asksSource", true}})["mirror"];
    for (size_t i = 0; i < status["topics"].size(); ++i) {
        const Json& topic = status["topics"][i];
        const Json& detail = status["detail"][i];
        world.check(topic["state"] != "failed", "M6", topic.dump());
        const auto is_behind = [](const Json& one) {
            return one["endOffset"] != one["sourceEndOffset"];
        };
        if (!detail["unread"].empty() || !detail["transactions"].empty() ||
            std::ranges::any_of(topic["partitions"], is_behind)) {
            return topic.dump() + detail.dump();
        }
    }
    return "";
}

void MirrorRun::promote() {
    if (std::exchange(is_in_transaction_, false)) source_->end_transaction(transactional_, true);
    change("resume");
    disturb();
    // The source's ends are final only when every leader has learned of its replacement.
    source_->heal();
    target_->wait([this]() -> std::string {
        change("resume");
        if (std::string obstacle = obstacle_of_promotion(); !obstacle.empty()) return obstacle;
        const Json round = order("mirror.sync", {{"groups", true}});
        return round["changed"] == true ? "new partitions" : round["obstacle"].get<std::string>();
    });
    target_->disturb(*source_);
    change("stop");
    take_over(0, true);
}

void MirrorRun::fail_over() {
    const int64_t gap = rng_.chance(1, 2) ? rng_.between(1, 50) : 0;
    if (rng_.chance(2, 3)) source_->go_down();
    target_->disturb(*source_);
    change("stop", gap);
    take_over(gap, false);
}

/// The target becomes the source, with its own history.
void MirrorRun::take_over(int64_t gap, bool is_complete) {
    world.run_for(milliseconds(rng_.between(0, 60)));
    target_->disturb(*source_);
    Json status;
    await_state("stopped", &status);
    source_->come_back();
    std::swap(source_, target_);
    plain_ = {kSharedProducerId + (source_ == &first_ ? 1 : 0)};
    is_in_transaction_ = false;
    for (const TopicPartition& partition : partitions_) {
        const int64_t stop = status["detail"][partition.topic == kPlain ? 1 : 0]["stopOffsets"]
                                   [static_cast<size_t>(partition.partition.value)];
        History& history = history_[partition];
        source_->heal();
        const LogView log = source_->read(partition);
        check_copy(partition, log, is_complete ? history.end() : stop);
        world.check(log.stable >= log.end, "M3",
                    partition.to_string() + " has an open transaction after the stop");
        std::optional<int64_t> committed;
        source_->wait([&] {
            return !history.committed || (committed = source_->committed(partition)) || !is_complete
                       ? ""
                       : "no offset";
        });
        world.check(
            committed.value_or(0) <= stop, "M5",
            fmt::format("{}: the group is beyond the stop offset {}", partition.to_string(), stop));
        world.check(!is_complete || committed >= history.committed, "M2",
                    partition.to_string() + ": the group's offset is behind");
        history.acked.erase(history.acked.lower_bound(stop), history.acked.end());
        // The source may have compacted a record in favour of one that was not copied.
        for (const auto& [offset, stored] : history.acked) {
            if (partition.topic == kCompacted && !log.records.contains(offset))
                history.cleaned.insert(offset);
        }
        history.deleted_below = std::min(history.deleted_below, stop);
        history.committed.reset();
        const std::optional<int64_t> next = write(plain_, partition);
        world.check(
            next >= stop + gap, "M4",
            fmt::format("{}: a new record is below offset {}", partition.to_string(), stop + gap));
        check_copy(partition, source_->read(partition), history.end());
    }
}

/// M1, and M2 up to `complete_to`.
void MirrorRun::check_copy(const TopicPartition& partition, const LogView& log,
                           int64_t complete_to) {
    const History& history = history_[partition];
    for (const auto& [offset, stored] : log.records) {
        const auto acked = history.acked.find(offset);
        world.check(
            acked != history.acked.end()
                ? acked->second == stored
                : offset < log.start || unacknowledged_.contains(stored.value),
            "M1", fmt::format("{} has another record at offset {}", partition.to_string(), offset));
    }
    std::set<std::string> later_keys;
    for (auto at = history.acked.rbegin();
         at != history.acked.rend() && at->first >= history.deleted_below; ++at) {
        const auto& [offset, stored] = *at;
        if (history.cleaned.contains(offset)) continue;
        // The cleaner also removes aborted records.
        const bool may_be_cleaned =
            partition.topic == kCompacted &&
            (!later_keys.insert(stored.key).second || stored.key == stored.value);
        world.check(offset >= complete_to || may_be_cleaned ||
                        (offset >= log.start && log.records.contains(offset)),
                    "M2",
                    fmt::format("{} lacks the record at offset {}", partition.to_string(), offset));
    }
}

void MirrorRun::check_running(const TopicPartition& partition) {
    const std::optional<int64_t> committed = target_->committed(partition);
    // A deposed leader may still answer with an older end.
    if (committed > 0) target_->heal();
    const LogView log = target_->read(partition);
    check_copy(partition, log, log.end);
    world.check(committed.value_or(0) <= log.end, "M5",
                partition.to_string() + ": a copied group offset is beyond the end");
}

void MirrorRun::check_replicas(Side& side) {
    side.heal();
    for (const TopicPartition& partition : partitions_) {
        for (Process* node : side.cluster().all_servers()) {
            LogView log = side.read(partition);
            log.records.clear();
            add_records(ByteView(damage::batches_in(
                            *node, damage::folder_of(*node, partition.to_string()))),
                        log.records);
            check_copy(partition, log, history_[partition].end());
        }
    }
}

RunReport MirrorRun::run() {
    first_.heal();
    second_.heal();
    const std::string segment_bytes = std::to_string(rng_.between(1000, 4000));
    first_.create(kPlain, 2, {{"internal.segment.bytes", segment_bytes}});
    first_.create(kCompacted, 1,
                  {{"internal.segment.bytes", "1000"},
                   {"cleanup.policy", "compact"},
                   {"min.cleanable.dirty.ratio", "0.01"}});
    const int rounds = rng_.chance(1, 2) ? 2 : 1;
    for (int round = 0; round < rounds; ++round) {
        for (int64_t left = rng_.between(0, 40); left > 0; --left)
            act(false);
        set_up(round == 0 ? "create" : "failback");
        for (int64_t left = rng_.between(5, 50); left > 0; --left)
            act(true);
        if (rng_.chance(1, 4)) target_->flip_a_bit(partitions_[rng_.below(2)]);
        rng_.chance(1, 2) ? promote() : fail_over();
        check_replicas(*source_);
    }
    RunReport report;
    report.acked_records = values_;
    report.hash = world.hash();
    report.events = world.events();
    report.virtual_ms = world.now().nanos / 1'000'000;
    return report;
}

}  // namespace
}  // namespace mirror

RunReport run_mirror_seed(uint64_t seed, bool trace, const std::string& commit, int shards,
                          const PlantedFault* fault) {
    mirror::MirrorRun run(seed, shards, fault);
    run.world.trace = trace;
    run.world.title = fmt::format("mirror seed={} commit={}", seed, commit);
    return run.run();
}

}  // namespace millrace::sim
