// tests/unit/storage/witness_world.h: a log with transactions and keys, the truth about it, and
// faults for its files.
#pragma once

#include <map>
#include <set>

#include "millrace/record/record_reader.h"
#include "millrace/storage/cleaner.h"
#include "millrace/storage/log_damage.h"
#include "unit/storage/log_fixture.h"

namespace millrace::storage {

enum class FileFault : uint8_t { Remove, Empty, Half, Flip, Zero, Older, Unreadable };
inline constexpr FileFault kFileFaults[] = {
    FileFault::Remove, FileFault::Empty, FileFault::Half,      FileFault::Flip,
    FileFault::Zero,   FileFault::Older, FileFault::Unreadable};

class WitnessWorld : public LogWorld {
  public:
    using Files = std::map<std::string, std::string>;  // by name
    using View = std::map<std::string, int64_t>;       // the offset of each key's last value
    static constexpr const char* kFolder = "/data/t-0";

    WitnessWorld() {
        config->transaction_verification = false;
        config->index_interval_bytes = 200;
        config->delete_retention_ms = 1000;
        config->min_cleanable_dirty_ratio = 0;
        config->retention_ms = -1;
        config->local_retention_bytes = 1;
    }
    WallMs now() { return world.clock.wall(); }
    static std::string path(const std::string& name) { return join_path(kFolder, name); }
    static std::string name_of(int64_t base, SegmentFile file) {
        return segment_file_name(Offset(base), file);
    }

    // --- writing

    void begin() {
        ASSERT_TRUE(create().ok());
        watch_for_damage(*log, nullptr);
    }
    /// `producer` -1: outside a transaction.
    void put(const std::string& key, int64_t producer = -1, bool is_tombstone = false) {
        record::BatchOptions options;
        options.producer_id = ProducerId(producer);
        options.producer_epoch = ProducerEpoch(producer < 0 ? -1 : 0);
        options.is_transactional = producer >= 0;
        record::BatchBuilder builder;
        builder.start(options);
        record::NewRecord record;
        record.timestamp = now();
        record.key = ByteView(key);
        if (!is_tombstone) record.value = ByteView(value);
        builder.append(record);
        const int64_t offset = is_tombstone ? -1 : log->log_end_offset().value;
        write(builder.finish());
        producer < 0 ? apply(truth, key, offset) : apply_later(producer, key, offset);
    }
    void end(int64_t producer, bool commit) {
        write(record::make_end_txn_batch(ProducerId(producer), ProducerEpoch(0),
                                         {commit, CoordinatorEpoch(0)}, now()));
        for (const auto& [key, offset] : std::exchange(open_[producer], {})) {
            if (commit) apply(truth, key, offset);
        }
    }
    void roll() {
        ASSERT_TRUE(log->roll(now()).ok());
        world.settle();
    }
    /// As the broker does: the checkpoint says where the dirty part begins.
    void clean() {
        world.settle();
        world.clock.advance(seconds(2));
        Result<CleaningPlan> plan = plan_cleaning(*log, cleaner_line, now());
        world.settle();
        plan = plan_cleaning(*log, cleaner_line, now());
        if (!plan.ok() || plan->dirty_bytes == 0 || damage_of(*log).needs_repair()) return;
        const auto job = LogCompaction::create(world.disk, *log, *plan, {24'000, 0.9, 4096}, now());
        for (bool goes_on = job.ok(); goes_on;) {
            const auto step = (*job)->step(UINT32_MAX);
            if (!step.ok()) {
                const auto damaged = (*job)->damaged_segment();
                if (damaged) suspect_segment(*log, *damaged, step.status().message());
                EXPECT_TRUE(damaged || note_failed_read(*log, step.status()));
                return (*job)->discard();
            }
            goes_on = step->progress != LogCompaction::Progress::Done;
            if (step->progress == LogCompaction::Progress::GroupReady) {
                const Status swapped = (*job)->swap();
                if (damage_of(*log).needs_repair()) return (*job)->discard();
                ASSERT_TRUE(swapped.ok());
            }
        }
        if (job.ok()) cleaner_line = (*job)->end_offset();
    }

    // --- stops and starts

    /// Notes the checkpoints, and returns the files.
    Files shut_down(bool cleanly) {
        world.settle();
        if (cleanly) {
            EXPECT_TRUE(log->close(now()).ok());
        }
        const auto starts = store->log_starts();
        from = {cleanly, log->recovery_point().value, starts.empty() ? 0 : starts[0].offset.value,
                log->high_watermark().value, true};
        stop();
        return files();
    }
    Files files() {
        Files all;
        const auto entries = world.disk.list(kFolder);
        for (const env::DirectoryEntry& entry : *entries) {
            const auto segment = parse_segment_file_name(entry.name);
            if (!segment || segment->stage == FileStage::Live)
                all[entry.name] = world.disk.contents(path(entry.name));
        }
        return all;
    }
    void restore(const Files& saved) {
        stop();
        world.disk.kill_process();
        world.disk.erase_folder("/data");
        ASSERT_TRUE(world.disk.make_directories(kFolder).ok());
        for (const auto& [name, bytes] : saved)
            world.disk.put(path(name), bytes);
        failures.clear();
    }
    /// False: the fault changes nothing.
    bool spoil(const std::string& name, FileFault fault, const Files& older, Rng& rng) {
        const std::string before = world.disk.contents(path(name));
        std::string bytes = before;
        if (fault == FileFault::Remove) return world.disk.remove(path(name)).ok();
        if (fault == FileFault::Older && older.contains(name)) bytes = older.at(name);
        if (fault == FileFault::Empty) bytes.clear();
        if (fault == FileFault::Half) bytes.resize(bytes.size() / 2);
        if (fault == FileFault::Zero)
            std::fill_n(bytes.begin(), std::min<size_t>(bytes.size(), 4096), '\0');
        if (fault == FileFault::Flip && !bytes.empty()) {
            size_t at = rng.below(bytes.size());
            // Kafka's format hides a base offset that changes within a gap of compaction.
            const bool has_gaps = config->cleanup_compact && name.ends_with(".log");
            for (record::BatchIterator walk{ByteView(before)}; has_gaps && walk.next();)
                at += at >= walk.start() && at < walk.start() + 8 ? 8 : 0;
            char& byte = bytes[at];
            byte = static_cast<char>(byte ^ (1 << rng.below(8)));
        }
        if (fault == FileFault::Unreadable && !bytes.empty()) {
            world.disk.make_unreadable(path(name), rng.below(bytes.size()));
            return true;
        }
        if (bytes != before) world.disk.put(path(name), bytes);
        return bytes != before;
    }

    // --- reading

    /// What a read_committed consumer gets from the local log. Nothing if a read is refused.
    std::optional<View> committed() {
        View view;
        for (Offset at = log->local_start_offset(); at < log->last_stable_offset();) {
            const ReadInput input{at, 300, log->last_stable_offset(), true, true};
            Result<ReadOutcome> read = log->read(input);
            if (read.ok() && read->error != ErrorCode::None) {
                world.settle();
                read = log->read(input);
            }
            EXPECT_TRUE(read.ok()) << read.status().to_string();
            if (!read.ok() || read->error != ErrorCode::None) return std::nullopt;
            const Offset next = consume(*read, at, view);
            if (next == at && damage_of(*log).impairs()) return std::nullopt;
            if (next == at) break;
            at = next;
        }
        return view;
    }
    View truth_from(Offset start) const {
        View view = truth;
        std::erase_if(view, [&](const auto& entry) { return entry.second < start.value; });
        return view;
    }

    View truth;
    From from;
    std::optional<Offset> cleaner_line;
    int32_t epoch = 0;
    std::string value = "value";

  private:
    static void apply(View& view, const std::string& key, int64_t offset) {
        view[key] = std::max(offset, offset < 0 ? offset : view[key]);
        if (offset < 0) view.erase(key);
    }
    void apply_later(int64_t producer, const std::string& key, int64_t offset) {
        open_[producer].emplace_back(key, offset);
    }
    void write(Buffer batch) {
        AppendInput input;
        input.batch = std::move(batch);
        input.leader_epoch = LeaderEpoch(epoch);
        input.origin = AppendOrigin::Coordinator;
        input.now = now();
        ASSERT_EQ(log->append(std::move(input))->error, ErrorCode::None);
        log->set_high_watermark(log->log_end_offset());
    }
    /// The rule of Kafka's consumer. Returns its next offset.
    static Offset consume(const ReadOutcome& read, Offset at, View& view) {
        std::vector<AbortedTransaction> aborted = read.aborted;
        std::set<ProducerId> skipped;
        const Buffer bytes = read.records.flatten().value();
        for (record::BatchIterator walk(bytes.view()); walk.next();) {
            const record::BatchView batch = walk.batch();
            at = batch.next_offset();
            std::erase_if(aborted, [&](const AbortedTransaction& one) {
                if (one.first_offset <= batch.last_offset()) skipped.insert(one.producer_id);
                return one.first_offset <= batch.last_offset();
            });
            if (batch.is_control()) {
                const auto marker = record::read_end_txn_batch(batch);
                if (marker && !marker->commit) skipped.erase(batch.producer_id());
                continue;
            }
            if (batch.is_transactional() && skipped.contains(batch.producer_id())) continue;
            record::RecordReader records;
            records.start(batch);
            for (record::RecordView one; records.next_key(one);)
                apply(view, std::string(one.key->text()),
                      one.value ? batch.base_offset().value : -1);
        }
        return at;
    }

    std::map<int64_t, std::vector<std::pair<std::string, int64_t>>> open_;
};

}  // namespace millrace::storage
