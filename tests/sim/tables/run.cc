// tests/sim/tables/run.cc: one seed: the load, the faults, and the checks at the end.
#include "sim/tables/run.h"

#include <fmt/core.h>

#include <algorithm>

#include "sim/tables/stage.h"

namespace millrace::sim::tables {
namespace {

constexpr int kTicksPerInterval = 4;
constexpr int kFaultyIntervals = 100;
constexpr int kCalmIntervalsMax = 100;

constexpr Fault kTableFaults[] = {
    {"put-overwrites", "a commit replaces another of the same version", Lie::PutOverwrites,
     "captured-early"},
    {"offsets-unseen", "a turn commits although its offsets have moved", Lie::OffsetsUnseen,
     "row-twice"},
    {"cleaning-unseen", "a commit goes where the log was cleaned", Lie::CleaningUnseen,
     "captured-early"},
    {"checkpoint-bare", "a checkpoint lacks the offsets", Lie::CheckpointWithoutOffsets,
     "row-twice"},
    {"upload-unwritten", "a file is committed that was not stored", Lie::UploadUnwritten,
     "file-missing"},
    {"merge-drops-row", "a merged file lacks a row", Lie::MergeDropsRow, "merge-differs"},
    {"epoch-unchecked", "capture goes on behind records that the log lost", Lie::EpochUnchecked,
     "captured-early"},
    {"aborted-captured", "aborted records become rows", Lie::AbortedRead, "row-unwanted"},
    {"dead-letters-lost", "dead letters do not reach their table", Lie::DeadLettersUnseen,
     "row-missing"},
};

class TableRun {
  public:
    TableRun(uint64_t seed, const Fault* fault, bool trace) : stage_(seed, fault, trace) {
        constexpr int64_t kIntervals[] = {1000, 60'000, 600'000};
        stage_.interval = kIntervals[rng().below(3)];
        table::KeeperSettings& settings = stage_.settings;
        settings.store_location = "s3://lake";
        settings.interval = milliseconds(stage_.interval);
        settings.history_ms = 3 * table::kHourMs;
        settings.retention_ms = rng().chance(1, 3) ? stage_.interval * 40 : -1;
        settings.limits.class_bytes = {500, 2000, 8000};
        settings.limits.class_files = static_cast<size_t>(rng().between(3, 8));
        settings.limits.merged_bytes = 20'000;
        settings.limits.checkpoint_versions = rng().between(3, 20);
        settings.limits.manifests = settings.limits.snapshots = 4;
        settings.limits.expiry_every_ms = settings.limits.vacuum_every_ms = stage_.interval * 6;
        settings.limits.superseded_ms = stage_.interval * 20;

        node_count_ = static_cast<size_t>(rng().between(2, 4));
        for (size_t i = 0; i < node_count_; ++i)
            add(fmt::format("node{}", i), Process::Role::Node);
        if (rng().chance(1, 2)) add("other", Process::Role::OtherWriter);
        for (int32_t partition = 0, count = static_cast<int32_t>(rng().between(1, 5));
             partition < count; ++partition) {
            stage_.logs[partition] = std::make_shared<PartitionLog>();
            leaders_[partition] = rng().below(node_count_);
            processes_[leaders_[partition]]->leads[partition] = stage_.logs[partition];
        }
        const auto rate = [&] {
            return static_cast<uint32_t>(rng().chance(1, 3) ? 0 : rng().below(40));
        };
        stage_.store.faults = {rate() / 4, rate(), rate(), rate(), rate() * 5};
        loses_records_ = rng().chance(1, 3);
    }

    Report run() {
        for (int tick = 0; tick < kFaultyIntervals * kTicksPerInterval && sound(); ++tick) {
            produce();
            disturb();
            pass_tick();
        }
        stage_.event("run", "the faults end");
        stage_.store.faults = {};
        away_until_ = 0;
        for (auto& process : processes_)
            process->frozen_until = 0;
        for (Deposed& deposed : deposed_)
            deposed.learns = 0;
        if (processes_.size() > node_count_) processes_.back()->frozen_until = INT64_MAX;
        for (int tick = 0; tick < kCalmIntervalsMax * kTicksPerInterval && sound(); ++tick) {
            pass_tick();
            if (tick % kTicksPerInterval == 0 && unfinished().empty()) break;
        }
        if (sound()) judge_end();
        stage_.over = true;
        for (auto& process : processes_)
            process->resume();
        stage_.report.virtual_ms = stage_.now;
        return stage_.report;
    }

  private:
    /// A node that does not know yet that it has lost a partition.
    struct Deposed {
        size_t node = 0;
        int32_t partition = 0;
        int32_t epoch = 0;
        int64_t learns = 0;
    };

    /// Reads the table at the end, as a process that starts then.
    struct Reader final : table::Io {
        explicit Reader(Stage& shared) : stage(shared) {}
        env::ObjectResponse store(const env::ObjectRequest& request) override {
            return stage.store.apply(request);
        }
        void pause(Duration /*time*/) override {}
        Result<std::string> read_checkpoint(std::string_view text) override {
            return std::string(text);
        }
        Instant now() override { return {}; }
        WallMs wall() override { return stage.wall(); }
        Rng& rng() override { return stage.rng; }
        Stage& stage;
    };

    Rng& rng() { return stage_.rng; }
    bool sound() const { return stage_.report.invariant.empty(); }
    void add(const std::string& name, Process::Role role) {
        processes_.push_back(std::make_unique<Process>(stage_, name, role));
    }
    void happen(const char* kind, const std::string& text) {
        ++stage_.report.exercised[kind];
        stage_.event("run", fmt::format("{}: {}", kind, text));
    }

    void pass_tick() {
        stage_.store.away.reset();
        if (stage_.now < away_until_) stage_.store.away = env::ObjectOutcome::Unavailable;
        std::erase_if(deposed_, [&](const Deposed& deposed) {
            if (deposed.learns > stage_.now) return false;
            LedLogs& leads = processes_[deposed.node]->leads;
            const auto found = leads.find(deposed.partition);
            if (found != leads.end() && found->second->epoch == deposed.epoch) leads.erase(found);
            return true;
        });
        const int64_t end = stage_.now + stage_.interval / kTicksPerInterval;
        while (sound()) {
            Process& next = **std::ranges::min_element(
                processes_, {}, [](const auto& process) { return process->due(); });
            if (next.due() > end) break;
            stage_.now = std::max(stage_.now, next.due());
            next.resume();
            if (stage_.store.late_writes() > 0 && rng().chance(1, 30)) land();
        }
        stage_.now = end;
        while (stage_.store.late_writes() > 0)
            land();
    }

    void land() {
        stage_.store.now = stage_.wall();
        stage_.store.land_late_write();
        happen("late-writes", "one arrives");
        stage_.look();
    }

    void produce() {
        for (auto& [partition, log] : stage_.logs) {
            for (uint64_t count = rng().chance(1, 2) ? rng().below(4) : 0; count > 0; --count) {
                Record record{std::ssize(kinds_), Record::Kind::Row, log->epoch, stage_.wall()};
                if (rng().chance(1, 15)) record.kind = Record::Kind::DeadLetter;
                if (rng().chance(1, 10)) record.kind = Record::Kind::Aborted;
                // New columns keep coming, in all partitions at about the same time.
                record.column =
                    static_cast<int>(rng().between(0, stage_.now / stage_.interval / 10));
                if (rng().chance(1, 2)) record.type = columns::Kind::String;
                kinds_.push_back(record.kind);
                log->records.push_back(record);
            }
            if (rng().chance(1, 80)) log->start = std::max(log->start, stage_.holds[partition]);
        }
    }

    void excuse(const PartitionLog& log, int64_t from, int64_t to) {
        for (; from < to; ++from)
            excused_.insert(log.records[static_cast<size_t>(from)].id);
    }

    void move_leader(int32_t partition, size_t to, int64_t learns) {
        const PartitionLog& old = *stage_.logs[partition];
        auto log = std::make_shared<PartitionLog>(old);
        ++log->epoch;
        if (loses_records_ && rng().chance(1, 2)) {
            const int64_t end =
                std::max(log->start, std::ssize(log->records) - rng().between(1, 12));
            excuse(old, end, std::ssize(old.records));
            log->records.resize(static_cast<size_t>(end));
        }
        happen("elections", fmt::format("partition {} goes to node{} in epoch {}, at offset {}",
                                        partition, to, log->epoch, log->records.size()));
        deposed_.push_back({leaders_[partition], partition, old.epoch, learns});
        leaders_[partition] = to;
        stage_.holds[partition] = 0;
        processes_[to]->leads[partition] = stage_.logs[partition] = log;
    }

    void disturb() {
        const int64_t interval = stage_.interval;
        const size_t node = rng().below(node_count_);
        const auto partition = static_cast<int32_t>(rng().below(stage_.logs.size()));
        if (rng().chance(1, 40)) {
            happen("kills", fmt::format("node{}", node));
            processes_[node]->killed = true;
        }
        if (rng().chance(1, 20)) {
            move_leader(partition, node, stage_.now + rng().between(0, 5 * interval));
        }
        if (rng().chance(1, 40)) {
            // Some pauses outlast the history. The node loses its partitions and does not know.
            const int64_t until =
                stage_.now + rng().between(1, interval * (rng().chance(1, 3) ? 35 : 4));
            happen("frozen", fmt::format("node{} until {}", node, until));
            processes_[node]->frozen_until = until;
            for (const auto& [led, leader] : leaders_) {
                if (leader != node) continue;
                move_leader(led, (node + 1) % node_count_, until + rng().between(0, 3 * interval));
            }
        }
        if (rng().chance(1, 200)) {
            away_until_ = stage_.now + rng().between(1, 8 * interval);
            happen("outages", fmt::format("the store is away until {}", away_until_));
        }
        if (loses_records_ && rng().chance(1, 100)) {
            PartitionLog& log = *stage_.logs[partition];
            const int64_t end = std::ssize(log.records);
            const int64_t start = std::max(log.start, end - rng().between(0, 3));
            // What retention could delete was captured, so only the rest may be missing.
            excuse(log, std::max(log.start, stage_.holds[partition]), start);
            log.start = start;
            happen("delete-records", fmt::format("partition {} starts at {}", partition, start));
        }
    }

    /// What is not in the tables yet, or "".
    std::string unfinished() const {
        for (int64_t id = 0; id < std::ssize(kinds_); ++id) {
            const Record::Kind kind = kinds_[static_cast<size_t>(id)];
            if (kind == Record::Kind::Aborted) continue;
            if (excused_.contains(id) && !stage_.rows.carried.contains(id)) continue;
            const Witness& table = kind == Record::Kind::Row ? stage_.rows : stage_.dead_letters;
            if (!table.ids.contains(id)) return fmt::format("record {} is in no table", id);
        }
        const auto& objects = stage_.store.objects;
        const auto hint = objects.find("orders/_iceberg/metadata/version-hint.text");
        if (hint == objects.end()) return "Iceberg has no version";
        const auto metadata =
            objects.find("orders/_iceberg/metadata/v" + hint->second.bytes + ".metadata.json");
        const std::string newest =
            fmt::format(R"("last-sequence-number":{},)", stage_.rows.snapshot().version + 1);
        if (metadata == objects.end() || metadata->second.bytes.find(newest) == std::string::npos) {
            return "Iceberg is behind Delta";
        }
        return {};
    }

    void judge_table(const Witness& witness, Record::Kind kind, table::DeltaLog log) {
        for (const int64_t id : witness.ids) {
            if (kinds_[static_cast<size_t>(id)] == kind) continue;
            stage_.violate("row-unwanted", fmt::format("{} has record {}", log.folder(), id));
        }
        Reader reader(stage_);
        const Status loaded = log.refresh(reader);
        const table::Snapshot& found = log.snapshot();
        const table::Snapshot& expected = witness.snapshot();
        const auto same_path = [](const auto& a, const auto& b) { return a.first == b.first; };
        if (loaded.ok() && found.version == expected.version && found.txns == expected.txns &&
            found.metadata == expected.metadata && found.rows == expected.rows &&
            std::ranges::equal(found.files, expected.files, same_path)) {
            return;
        }
        stage_.violate("reader-differs",
                       fmt::format("{} loads as version {} with {} rows, not {} with {}: {}",
                                   log.folder(), found.version, found.rows, expected.version,
                                   expected.rows, loaded.to_string()));
    }

    void judge_end() {
        const table::Owner owner = table_settings().owner;
        judge_table(stage_.rows, Record::Kind::Row, table::DeltaLog("orders", owner));
        judge_table(stage_.dead_letters, Record::Kind::DeadLetter,
                    table::DeltaLog("orders__errors", {owner.cluster, owner.topic, "errors"}));
        stage_.report.exercised["rows"] = std::ssize(stage_.rows.ids);
        stage_.report.exercised["dead-letters"] = std::ssize(stage_.dead_letters.ids);
        const std::string left = unfinished();
        if (left.empty() || !sound()) return;
        stage_.violate(left.starts_with("record") ? "row-missing" : "iceberg-behind", left);
        stage_.report.liveness = !sound();
    }

    Stage stage_;
    std::vector<std::unique_ptr<Process>> processes_;  // the nodes, then the other writer
    size_t node_count_ = 0;
    std::map<int32_t, size_t> leaders_;
    std::vector<Deposed> deposed_;
    bool loses_records_ = false;  // by unclean elections and DeleteRecords
    int64_t away_until_ = 0;
    std::vector<Record::Kind> kinds_;  // by id
    std::set<int64_t> excused_;        // lost by the topic: in a table once, or not at all
};

}  // namespace

std::span<const Fault> faults() { return kTableFaults; }

const Fault* find_fault(std::string_view name) {
    for (const Fault& fault : kTableFaults) {
        if (name == fault.name) return &fault;
    }
    return nullptr;
}

Report run_seed(uint64_t seed, const Fault* fault, bool trace) {
    return TableRun(seed, fault, trace).run();
}

}  // namespace millrace::sim::tables
