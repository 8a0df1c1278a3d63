// tests/unit/storage/journal_sim_test.cc: logs with tiny journals, under crashes at any disk
// operation.
//
// J2  Each log recovers at least its last durable end.
// J3  Truncated, compacted or deleted bytes never return through a replay.
// J4  A second replay gives the same files, and they have the bytes that were appended.
// J5  A crash alone never reports damage. A changed bit in a live group does, except in the last.
// J6  Without a guard there is no journal, and the segments alone have everything.
// J7  A journal stays within its file, and every waiter ends.
// J8  What a log takes for synced is synced, apart from the exceptions in unsynced_files.h.
// J1, that a cluster keeps every acknowledged record, is checked by tests/sim.
// MILLRACE_JOURNAL_SEEDS=N runs more seeds.
#include <fmt/core.h>

#include <cstdlib>
#include <set>

#include "millrace/storage/cleaner.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/set_aside.h"
#include "unit/storage/journal_world.h"
#include "unit/storage/unsynced_files.h"

namespace millrace::storage {
namespace {

enum class JournalFault : uint8_t { None, NoRelease, NoBypassWait, NoCheckpointFlush };

/// One life of a partition's folder.
struct ReplicaModel {
    struct Batch {
        std::string bytes;
        std::string key;
    };
    int number = 0;  // a file in the folder has it as its name
    Uuid topic_id;
    std::map<int64_t, Batch> batches;  // may be in the log
    int64_t start = 0;
    int64_t durable = 0;
    int64_t compacted_below = 0;
    int32_t epoch = 0;

    bool is_required(int64_t offset) const {
        if (offset < start || offset >= durable) return false;
        const auto is_successor = [&](const auto& later) {
            return later.second.key == batches.at(offset).key;
        };
        return offset >= compacted_below ||
               std::none_of(batches.upper_bound(offset), batches.end(), is_successor);
    }
    void cut(int64_t offset) { batches.erase(batches.lower_bound(offset), batches.end()); }
};

struct PartitionModel {
    TopicPartition name;
    ReplicaModel current;
    std::vector<ReplicaModel> former;  // a crash may undo their renaming
    Log* log = nullptr;
    bool is_syncing = false;
    bool is_in_cut = false;
    uint64_t cuts = 0;
};

struct JournalCoverage {
    uint64_t commits = 0;
    uint64_t bypasses = 0;
    uint64_t checkpoints = 0;
    uint64_t replayed_bytes = 0;
    uint64_t flips = 0;
    uint64_t compactions = 0;
    uint64_t repairs = 0;
    uint64_t beginnings = 0;
    uint64_t uploaded_deleted = 0;
};

/// Gives each release another chain.
void spoil_releases(std::string& bytes) {
    auto* const group = reinterpret_cast<uint8_t*>(bytes.data());
    const Uuid run_id = Uuid::from_bytes(group + 4);
    const auto header = read_group_header(ByteView(bytes), run_id);
    if (!header) return;
    const size_t releases =
        read_group_entries({group + kGroupHeaderBytes, header->entries_bytes})->releases.size();
    for (size_t i = 1; i <= releases; ++i)
        write_release(group + kGroupHeaderBytes + header->entries_bytes - i * kReleaseBytes, -1);
    seal_group(group, run_id, header->sequence, header->entries_bytes);
}

class JournalRun {
  public:
    JournalRun(uint64_t seed, JournalFault fault, JournalCoverage& coverage)
        : w_(seed), fault_(fault), coverage_(coverage) {
        w_.journal_bytes = static_cast<uint64_t>(rng_.between(16, 48)) * kJournalBlockBytes;
        w_.bypass_bytes = static_cast<uint64_t>(rng_.between(1000, 9000));
        w_.checkpoint_interval = milliseconds(rng_.chance(1, 2) ? 500 : 30'000);
        w_.config->segment_bytes = rng_.chance(1, 2) ? 12'000 : 200'000;
        w_.config->cleanup_compact = rng_.chance(1, 2);
        w_.config->tiered = !w_.config->cleanup_compact;
        w_.config->local_retention_bytes = 1;
        w_.config->transaction_verification = false;
        w_.config->cleanup_delete = false;
        changes_percent_ = rng_.chance(1, 2) ? 3 : 15;
        events_percent_ = rng_.chance(1, 2) ? 30 : 60;
        for (int64_t i = rng_.between(1, 6); i > 0; --i)
            partitions_.emplace_back().name = {"t", PartitionIndex(static_cast<int32_t>(i))};
        if (fault == JournalFault::NoRelease) w_.disk.filter_durable_writes(spoil_releases);
        if (fault == JournalFault::NoBypassWait) w_.disk.sync_after_reporting();
    }

    /// The broken invariant; empty: none.
    std::string run() {
        for (int life = 0; life < 4 && violation_.empty(); ++life) {
            start();
            if (rng_.chance(1, 2)) w_.disk.halt_after(w_.disk.steps() + rng_.below(600));
            for (uint64_t step = rng_.below(400); step > 0 && goes_on(); --step) {
                act();
                check_syncs();
            }
            if (goes_on() && rng_.chance(1, 4)) stop();
            count();
            crash();
        }
        if (violation_.empty() && !flip_a_bit()) start();
        return violation_;
    }

  private:
    bool goes_on() const { return violation_.empty() && !w_.disk.halted(); }
    void check(bool holds, const std::string& what) {
        if (!holds && violation_.empty()) violation_ = what;
    }
    /// Only a halted disk may fail.
    bool works(const Status& status) {
        check(status.ok() || w_.disk.halted(), "J5: " + status.to_string());
        return status.ok();
    }
    LogStore& store_of(const PartitionModel& p) { return w_.store_of(p.name, p.current.topic_id); }

    void check_syncs() {
        // The other faults are disks that only pretend to sync, and J2 and J3 have to find them.
        if (fault_ != JournalFault::None || !goes_on()) return;
        for (const PartitionModel& p : partitions_) {
            const std::string name = p.log != nullptr ? forgotten_sync(*p.log, w_.disk) : "";
            check(name.empty(), "J8: no flush will sync " + name);
        }
    }

    // --- work

    void act() {
        w_.clock.advance(milliseconds(rng_.chance(1, 50) ? 200 : 1));
        PartitionModel& p = partitions_[rng_.below(partitions_.size())];
        if (rng_.chance(events_percent_, 100)) return run_event();
        if (p.log == nullptr) {
            create(p);
        } else if (rng_.chance(changes_percent_, 100)) {
            change(p);
        } else {
            append(p);
        }
        if (rng_.chance(1, 2)) with_checkpoint_fault([this] { w_.pool.end_event(); });
    }
    void run_event() {
        with_checkpoint_fault([this] { w_.pool.run_one(rng_); });
    }
    /// The flushes of a checkpoint begin inside events, those of a bypass outside.
    void with_checkpoint_fault(MoveFunction<void()> event) {
        if (fault_ == JournalFault::NoCheckpointFlush) {
            w_.disk.set_hook([this](support::DiskOp op, const std::string&) {
                w_.disk.lie_about_syncs(op == support::DiskOp::SyncAsync ? ".log" : "");
                return std::optional<Status>();
            });
        }
        event();
        w_.disk.set_hook(nullptr);
        w_.disk.lie_about_syncs("");
    }

    void create(PartitionModel& p) {
        const bool is_same_topic = !p.current.topic_id.is_zero() && rng_.chance(2, 3);
        const Uuid topic_id = is_same_topic ? p.current.topic_id : Uuid{rng_.next(), rng_.next()};
        p.current = {};
        p.current.number = ++replicas_;
        p.current.topic_id = topic_id;
        LogStore& store = store_of(p);
        const bool is_moved = rng_.chance(1, 4);
        Result<Log*> log = is_moved
                               ? store.create_future(p.name, topic_id, nullptr, w_.clock.wall())
                               : store.create(p.name, topic_id, nullptr, w_.clock.wall());
        if (log.ok() && is_moved) log = store.promote_future(p.name);
        if (!works(log.status())) return;
        p.log = *log;
        const std::string folder = JournalWorld::folder(p.name);
        if (works(w_.disk
                      .open(fmt::format("{}/life-{}", folder, p.current.number),
                            env::OpenMode::CreateNew)
                      .status())) {
            works(w_.disk.sync_directory(folder));
        }
    }

    void append(PartitionModel& p) {
        BatchSpec spec;
        spec.key = std::to_string(rng_.below(4));
        spec.timestamp = ++appends_;
        spec.value_bytes = rng_.below(rng_.chance(1, 20) ? 10'000 : 900);
        AppendInput input;
        input.batch = make_batch(spec);
        // The first abort in a segment creates a file. The cleaner would change these batches.
        if (w_.config->tiered && rng_.chance(1, 3)) {
            spec.transactional = true;
            spec.producer_id = spec.producer_epoch = 0;
            input.origin = AppendOrigin::Coordinator;
            input.batch = rng_.chance(1, 2) ? make_batch(spec)
                                            : record::make_end_txn_batch(
                                                  ProducerId(0), ProducerEpoch(0),
                                                  {false, CoordinatorEpoch(0)}, w_.clock.wall());
        }
        const Buffer batch = input.batch;
        input.leader_epoch = LeaderEpoch(p.current.epoch);
        input.now = w_.clock.wall();
        input.may_defer = rng_.chance(1, 3);
        const int64_t offset = p.log->log_end_offset().value;
        const Status appended = p.log->append(std::move(input)).status();
        p.current.batches[offset] = {std::string(batch.text()), spec.key};
        if (!works(appended) || (rng_.chance(3, 4) && !works(p.log->write_out()))) return;
        if (!p.is_syncing && rng_.chance(4, 5)) sync(p);
    }

    void sync(PartitionModel& p) {
        p.is_syncing = true;
        ++waiting_;
        p.log->make_durable(
            [this, &p, cuts = p.cuts, end = p.log->written_end_offset()](const Status& status) {
                --waiting_;
                p.is_syncing = false;
                if (cuts != p.cuts || !works(status)) return;
                check(p.log->durable_end() >= end, "J2: the durable end did not rise");
                check(p.log->recovery_point() <= p.log->durable_end() &&
                          p.log->durable_end() <= p.log->written_end_offset(),
                      "J2: recovery point <= durable end <= written end");
                p.current.durable = std::max(p.current.durable, p.log->durable_end().value);
            });
    }

    void change(PartitionModel& p) {
        ReplicaModel& model = p.current;
        const WallMs now = w_.clock.wall();
        Offset some(rng_.between(std::max(model.start, model.compacted_below),
                                 p.log->log_end_offset().value));
        if (!works(p.log->write_out())) return;
        switch (rng_.below(11)) {
            case 0: ++model.epoch; return;
            case 1: works(p.log->roll(now)); return;
            case 2: return cut(p, some, [&] { return p.log->truncate_to(some, now).status(); });
            case 3:
                return cut(p, some, [&] { return truncate_and_set_aside(*p.log, some, 0, now); });
            case 4: return empty(p, rng_.chance(1, 2) ? p.log->active_segment_base() : some);
            case 5:
                some = rng_.chance(1, 2) ? some : p.log->log_end_offset();
                p.log->set_high_watermark(some);
                model.start = some.value;
                if (works(p.log->advance_start(some).status()))
                    works(p.log->delete_old_segments(now).status());
                return;
            case 6: return remove(p);
            case 7: return repair(p, some);
            case 8: return w_.config->tiered ? begin_at(p, some + 1) : compact(p);
            default: return w_.config->tiered ? delete_uploaded(p, some) : compact(p);
        }
    }
    /// Replaces the batches from there to the end of their segment, as if by another replica's.
    void repair(PartitionModel& p, Offset from) {
        Patch patch{{from, from}};
        const Offset end = patch_limit(*p.log, from);
        while (patch.range.end < end && p.current.batches.contains(patch.range.end.value)) {
            patch.append(Buffer::copy_of(p.current.batches[patch.range.end.value].bytes),
                         patch.range.end + 1);
        }
        if (patch.range.empty()) return;
        ++p.cuts;  // a flush under way no longer counts
        const auto rewrite = SegmentRewrite::plan(*p.log, std::move(patch), w_.clock.wall());
        if (!works(rewrite.status())) return;
        (*rewrite)->run();
        if (!works((*rewrite)->install())) return;
        if (!damage_of(*p.log).unreplayed.empty()) works(replay_repaired(*p.log, w_.clock.wall()));
        ++coverage_.repairs;
        // The batches were its own, so a compacted log needs no copy of the others.
        LogDamage damage = damage_of(*p.log);
        if (std::exchange(damage.doubted, {}).empty() || p.log->failed()) return;
        works(store_damage(*p.log, damage));
    }
    void begin_at(PartitionModel& p, Offset offset) {
        const LogBeginning beginning{
            Offset(0), offset, {{LeaderEpoch(p.current.epoch), Offset(0)}}, {}};
        cut(p, Offset(0), [&] { return p.log->begin_at(beginning, w_.clock.wall()); });
        p.current.start = offset.value;
        ++coverage_.beginnings;
    }
    void delete_uploaded(PartitionModel& p, Offset end) {
        p.log->set_high_watermark(p.log->written_end_offset());
        p.current.start = end.value;
        const Result<size_t> deleted = p.log->delete_uploaded_segments({w_.clock.wall(), end});
        if (works(deleted.status())) coverage_.uploaded_deleted += *deleted;
    }
    void cut(PartitionModel& p, Offset at, MoveFunction<Status()> truncate) {
        ++p.cuts;
        // Without records, only the checkpoint of log starts says where a log ends. This test has
        // none.
        p.current.durable = at.value > p.current.start ? std::min(p.current.durable, at.value) : 0;
        p.is_in_cut = !works(truncate());
        if (p.is_in_cut) return;
        p.current.cut(at.value);
        p.current.epoch += rng_.chance(1, 2) ? 1 : 0;
    }
    void empty(PartitionModel& p, Offset start) {
        cut(p, Offset(0),
            [&] { return p.log->truncate_fully_and_start_at(start, w_.clock.wall()); });
        p.current.start = start.value;
        p.current.compacted_below = 0;
    }
    void remove(PartitionModel& p) {
        ++p.cuts;
        p.log = nullptr;
        p.former.push_back(p.current);
        p.current.durable = 0;
        p.current.number = 0;
        works(rng_.chance(1, 4) ? store_of(p).set_aside(p.name)
                                : store_of(p).remove(p.name, w_.clock.now(), seconds(60)));
    }
    void compact(PartitionModel& p) {
        p.log->set_high_watermark(p.log->written_end_offset());
        const Result<CleaningPlan> plan = plan_cleaning(*p.log, std::nullopt, w_.clock.wall());
        if (!works(plan.status()) || plan->dirty_bytes == 0) return;
        p.current.compacted_below =
            std::max(p.current.compacted_below, plan->first_uncleanable.value);
        const auto compaction =
            LogCompaction::create(w_.disk, *p.log, *plan, {24'000, 0.9, 12'000}, w_.clock.wall());
        for (bool ok = works(compaction.status()); ok;) {
            const Result<LogCompaction::Step> step = (*compaction)->step(UINT32_MAX);
            ok = works(step.status()) && step->progress != LogCompaction::Progress::Done;
            if (ok && step->progress == LogCompaction::Progress::GroupReady)
                ok = works((*compaction)->swap());
        }
        ++coverage_.compactions;
    }

    // --- ends and starts

    void stop() {
        if (rng_.chance(1, 2)) w_.disk.halt_after(w_.disk.steps() + rng_.below(60));
        const Status stopped = w_.stop_cleanly();
        check(waiting_ == 0, "J7: a waiter did not end");
        if (!works(stopped)) return;
        w_.disk.clear_faults();
        check(!w_.journals().has_guard && w_.journals().journals.empty(),
              "J6: a clean stop left a journal");
        for (PartitionModel& p : partitions_) {
            if (p.log != nullptr) p.current.durable = p.log->log_end_offset().value;
        }
    }
    void count() {
        check(w_.failures.empty() || w_.disk.halted(), "J5: a store failed");
        for (const auto& store : w_.stores) {
            const JournalFigures figures = store->journal_figures();
            check(figures.used_bytes <= w_.journal_bytes, "J7: a journal has outgrown its file");
            coverage_.commits += figures.commits;
            coverage_.bypasses += figures.bypasses;
            coverage_.checkpoints += figures.checkpoints;
        }
    }
    void crash() {
        const uint64_t kind = rng_.below(6);
        w_.crash(kind == 0 ? std::nullopt
                           : std::optional(kind < 3 ? support::CrashStyle::DropUnsynced
                                                    : support::CrashStyle::Random));
        waiting_ = 0;
        check(w_.journals().has_guard || w_.journals().journals.empty(),
              "J6: a journal has no guard");
    }

    std::map<std::string, std::string> all_segments() {
        std::map<std::string, std::string> segments;
        for (const PartitionModel& p : partitions_)
            segments.merge(w_.segments_in(JournalWorld::folder(p.name)));
        return segments;
    }

    JournalReplay replay() {
        while (rng_.chance(1, 4)) {
            w_.disk.halt_after(w_.disk.steps() + rng_.below(12));
            works(w_.replay().status());
            crash();
        }
        std::map<std::string, std::string> journals;
        for (const std::string& path : w_.journals().journals)
            journals[path] = w_.disk.contents(path);
        Result<JournalReplay> replayed = w_.replay();
        if (!works(replayed.status())) return {};
        if (!replayed->damage.empty()) check(false, "J5: " + replayed->damage.front());
        coverage_.replayed_bytes += replayed->bytes;
        if (!journals.empty() && rng_.chance(1, 4)) {
            const auto first = all_segments();
            works(w_.disk.make_directories(fmt::format("{}/{}", kJournalDirectory, kJournalGuard)));
            for (const auto& [path, bytes] : journals)
                w_.disk.put(path, bytes);
            works(w_.replay().status());
            check(all_segments() == first, "J4: a second replay changed the segments");
        }
        if (rng_.chance(1, 4)) {
            crash();
            works(w_.replay().status());
        }
        return *std::move(replayed);
    }

    /// The life that the folder has now; null: there is no folder, or it was never used.
    ReplicaModel* find_life(PartitionModel& p) {
        p.former.push_back(p.current);
        for (ReplicaModel& life : p.former) {
            const auto mark =
                w_.disk.stat(fmt::format("{}/life-{}", JournalWorld::folder(p.name), life.number));
            if (!mark.ok() || !*mark) continue;
            check(p.current.durable <= p.current.start || life.number == p.current.number,
                  "J3: a deleted log is back");
            return &life;
        }
        check(p.current.durable <= p.current.start,
              fmt::format("J2: {} is gone", p.name.to_string()));
        for (const auto& [path, bytes] : w_.segments_in(JournalWorld::folder(p.name)))
            check(bytes.empty(), "J3: a new log has bytes of a deleted one");
        return nullptr;
    }

    void start() {
        const JournalReplay replayed = replay();
        w_.make_stores(static_cast<uint32_t>(rng_.between(1, 3)));
        for (PartitionModel& p : partitions_) {
            p.log = nullptr;
            p.is_syncing = false;
            const ReplicaModel* life = find_life(p);
            if (life == nullptr) {
                w_.disk.erase_folder(JournalWorld::folder(p.name));
                p.current = {};
            } else {
                p.current = *life;
                load(p, replayed);
            }
            p.former.clear();
        }
        works(w_.disk.sync_directory(kJournalDirectory));
    }

    void load(PartitionModel& p, const JournalReplay& replayed) {
        ReplicaModel& model = p.current;
        const Result<Log*> log = w_.load(p.name, model.topic_id, replayed);
        check(log.ok(), "J2: " + log.status().to_string());
        if (!log.ok()) return;
        p.log = *log;
        works(p.log->set_topic_id(model.topic_id));
        // A later crash may undo a truncation that never ended, also without a journal.
        if (std::exchange(p.is_in_cut, false))
            works(w_.disk.sync_directory(JournalWorld::folder(p.name)));
        const std::set<int64_t> found = compare_segments(p);
        for (const auto& [offset, batch] : model.batches) {
            check(found.contains(offset) || !model.is_required(offset),
                  fmt::format("J2: {} lacks offset {}; {} were durable", p.name.to_string(), offset,
                              model.durable));
        }
        std::erase_if(model.batches,
                      [&](const auto& batch) { return !found.contains(batch.first); });
        const int64_t end = p.log->log_end_offset().value;
        check(end >= model.durable, fmt::format("J2: {} ends at {}; {} were durable",
                                                p.name.to_string(), end, model.durable));
        model.start = std::clamp(model.start, p.log->local_start_offset().value, end);
        model.compacted_below = std::min(model.compacted_below, end);
        model.durable = p.log->durable_end().value;
    }

    /// The offsets that its files have.
    std::set<int64_t> compare_segments(const PartitionModel& p) {
        std::set<int64_t> found;
        for (const auto& [path, bytes] : w_.segments_in(JournalWorld::folder(p.name))) {
            for (record::BatchIterator walk{ByteView(bytes)}; walk.next();) {
                const int64_t offset = walk.header().base_offset().value;
                const auto known = p.current.batches.find(offset);
                check(
                    known != p.current.batches.end() && known->second.bytes == walk.stored().text(),
                    fmt::format("J3: {} has another batch at offset {}", path, offset));
                found.insert(offset);
            }
        }
        return found;
    }

    bool flip_a_bit() {
        const std::vector<std::string> journals = w_.journals().journals;
        if (journals.empty() || rng_.chance(1, 2)) return false;
        const std::vector<StoredGroup> groups =
            w_.live_groups(journals[rng_.below(journals.size())]);
        if (groups.size() < 2) return false;
        const StoredGroup& group = groups[rng_.below(groups.size() - 1)];
        const uint64_t byte =
            rng_.below(kGroupHeaderBytes + (rng_.chance(1, 2) ? group.header.entries_bytes : 0));
        w_.disk.flip_bit(group.journal, group.position + byte, static_cast<int>(rng_.below(8)));
        ++coverage_.flips;
        const Result<JournalReplay> replayed = w_.replay();
        check(replayed.ok() && replayed->damage.size() == 1, "J5: a changed bit was not reported");
        w_.make_stores(1);
        for (PartitionModel& p : partitions_) {
            const ReplicaModel* life = violation_.empty() ? find_life(p) : nullptr;
            if (life == nullptr) continue;
            p.current = *life;
            const Result<Log*> log = w_.load(p.name, life->topic_id, *replayed, true);
            check(log.ok() && damage_of(**log).lost_end,
                  "J5: a log does not know that it may lack records");
            compare_segments(p);
        }
        return true;
    }

    JournalWorld w_;
    Rng& rng_ = w_.rng;
    JournalFault fault_;
    JournalCoverage& coverage_;
    std::deque<PartitionModel> partitions_;
    uint64_t changes_percent_ = 0;
    uint64_t events_percent_ = 0;
    int replicas_ = 0;
    int64_t appends_ = 0;
    int waiting_ = 0;
    std::string violation_;
};

TEST(JournalSimulation, KeepsItsInvariants) {
    const char* const wanted = std::getenv("MILLRACE_JOURNAL_SEEDS");
    const uint64_t seeds = wanted == nullptr ? 400 : std::strtoull(wanted, nullptr, 10);
    JournalCoverage seen;
    for (uint64_t seed = 1; seed <= seeds; ++seed)
        EXPECT_EQ(JournalRun(seed, JournalFault::None, seen).run(), "") << "seed " << seed;
    fmt::print(
        "{} seeds: {} commits, {} bypasses, {} checkpoints, {} compactions, {} bytes replayed, {} "
        "flips\n",
        seeds, seen.commits, seen.bypasses, seen.checkpoints, seen.compactions, seen.replayed_bytes,
        seen.flips);
    EXPECT_GT(std::min({seen.commits, seen.bypasses, seen.checkpoints, seen.compactions, seen.flips,
                        seen.repairs, seen.beginnings, seen.uploaded_deleted}),
              seeds / 20);
}

/// A killed process left the snapshot of a roll at the recovery point unsynced.
TEST(JournalSimulation, ALoadDoubtsTheSnapshotAtTheRecoveryPoint) {
    JournalCoverage seen;
    for (const uint64_t seed : {613U, 722U, 1713U, 2117U})
        EXPECT_EQ(JournalRun(seed, JournalFault::None, seen).run(), "") << "seed " << seed;
}

TEST(JournalSimulation, FindsPlantedFaults) {
    for (const JournalFault fault :
         {JournalFault::NoRelease, JournalFault::NoBypassWait, JournalFault::NoCheckpointFlush}) {
        JournalCoverage seen;
        std::string violation;
        uint64_t seed = 0;
        while (violation.empty() && seed < 500)
            violation = JournalRun(++seed, fault, seen).run();
        fmt::print("fault {}, seed {}: {}\n", static_cast<int>(fault), seed, violation);
        EXPECT_TRUE(violation.starts_with("J2") || violation.starts_with("J3")) << violation;
    }
}

}  // namespace
}  // namespace millrace::storage
