// src/storage/log_load.cc: opening a partition folder: after a clean stop, after a crash, Kafka's.
#include "storage/log_load.h"

#include <fmt/core.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/log.h"
#include "storage/checkpoint_file.h"
#include "storage/load_checks.h"
#include "storage/read_errors.h"
#include "storage/segment_digests.h"
#include "storage/segment_recovery.h"
#include "storage/segment_removal.h"

namespace millrace::storage {
namespace {

const LogChannel kChannel{"storage"};

/// A small file of the folder that a crash kept from being renamed over the old one.
bool is_left_over(std::string_view name) {
    if (!name.ends_with(kTemporarySuffix)) return false;
    name.remove_suffix(kTemporarySuffix.size());
    return name == kLeaderEpochFile || name == kPartitionMetadataFile || parse_segment_file_name(name).has_value();
}

class LogLoader {
  public:
    LogLoader(env::FileSystem& files, FileCache& cache, const LogLoadJob::Input& input,
              LoadReport& report, LogLoadJob::Progress* progress, LoadChecks& checks)
        : files_(files), input_(input), report_(report), progress_(progress), checks_(checks),
          state_(std::make_unique<Log::State>(input.partition, input.directory, files, cache,
                                              input.config, input.seed)),
          durable_below_(input.durable_below) {}

    Result<std::unique_ptr<Log>> run() {
        const Status loaded = load();
        if (is_unreadable(loaded)) return replace_unreadable(loaded);
        MILLRACE_TRY(loaded);
        return std::make_unique<Log>(std::move(state_));
    }

  private:
    Status load() {
        Log::State& s = *state_;
        MILLRACE_TRY(read_metadata());
        if (s.config->withheld) return Status(Errc::Unsupported, input_.directory + ": the topic uses tiered storage");
        MILLRACE_TRY(settle_stages());
        MILLRACE_TRY(open_segments());
        MILLRACE_TRY(load_epochs());
        MILLRACE_TRY(read_recovery_point());
        MILLRACE_TRY(extend_epochs());
        MILLRACE_TRY(read_gaps_below());
        judge_synced();
        MILLRACE_TRY(read_digests());
        MILLRACE_TRY(checks_.begin(s, durable_below_, gaps_, digests_, epochs_lost_));
        MILLRACE_TRY(confirm_first_snapshot());
        MILLRACE_TRY(repair_indexes());
        MILLRACE_TRY(input_.clean ? find_end() : recover());
        MILLRACE_TRY(checks_.check_end());
        MILLRACE_TRY(settle_start());
        MILLRACE_TRY(checks_.finish());
        MILLRACE_TRY(s.mark_tier(s.first_base()));
        MILLRACE_TRY(settle_snapshots());
        MILLRACE_TRY(settle_gaps());
        s.markers.on_end_known(s.log_end);
        MILLRACE_TRY(checks_.check_witnesses(rebuilt_));
        MILLRACE_TRY(load_producers());
        MILLRACE_TRY(checks_.check_earlier_producers());
        MILLRACE_TRY(read_times());
        s.update_high_watermark(std::max(input_.high_watermark, s.local_start));
        s.last_flush = input_.now;
        for (size_t i = 0; i + 1 < s.segments.size(); ++i) {
            s.segments[i]->synced = s.segments[i + 1]->base() <= s.sync.recovery_point();
        }
        doubt_names();
        MILLRACE_TRY(store_digests(s, DigestsAt::LoadEnd));
        MILLRACE_TRY(sync_recovered());
        s.check_invariants();
        return {};
    }
    std::string path(Offset base, SegmentFile file, FileStage stage = FileStage::Live) const {
        return join_path(input_.directory, segment_file_name(base, file, stage));
    }
    /// What a killed process made and did not sync is there, but a crash may still take it: the
    /// next flush syncs it. An empty log is closed without syncing its folder (begin_close).
    void doubt_names() {
        Log::State& s = *state_;
        if (!input_.clean || s.log_end == Offset(0)) s.sync.on_folder_doubted();
        if (input_.clean) return;
        // A roll at the recovery point may have come after the last flush.
        for (const Offset at : s.snapshots) {
            if (at >= s.sync.recovery_point()) s.sync.on_snapshot_written(at);
        }
    }
    /// The first append needs them; there its shard would wait for the device.
    Status read_times() {
        Segment& active = state_->active();
        if (active.size_bytes() == 0) return {};
        for (const Status& read : {active.first_batch_timestamp().status(), active.largest_timestamp().status()}) {
            if (is_unreadable(read) || (!read.ok() && read.errc() != Errc::Corrupt)) return read;  // else the append tells
        }
        return {};
    }
    /// With flush.messages the high watermark stands for what is on the device. What a killed
    /// process left in the page cache is served again from here on: it has to be there first.
    Status sync_recovered() {
        Log::State& s = *state_;
        const bool promised = s.config->flush_messages < LogConfig::kForever;
        if (input_.clean || !promised || s.sync.recovery_point() >= s.log_end) return {};
        const bool acks_synced = s.config->flush_messages == 1 && !s.sync.is_point_lowered();
        Status dirtied = s.write_again(std::max({s.sync.recovery_point(), input_.durable_below,
                                                 acks_synced ? input_.high_watermark : Offset(0)}));
        // A full file system that copies on write leaves the bytes as they were, and must stop no start.
        if (dirtied.errc() != Errc::NoSpace) MILLRACE_TRY(dirtied);
        if (!dirtied.ok()) log_warn(kChannel, "{}; syncing the recovered records as they are", dirtied.message());
        MILLRACE_TRY_ASSIGN(const FlushWork work, s.plan_flush(false));
        MILLRACE_TRY(work.run());
        return s.flushed(work);
    }
    Status replace_unreadable(const Status& failure);
    Status settle_stages();
    Result<Offset> swap_end(Offset base) const;
    Status complete_swaps(const std::vector<SegmentFileName>& swaps);
    Status read_metadata();
    Status open_segments();
    Status load_epochs();
    Result<bool> load_remote_epochs();
    Status read_epochs_below(Offset end);
    Result<bool> restore_early_epochs();
    Status write_restored_epochs();
    Status extend_epochs();
    Status lose_remote_state(const char* what);
    Status confirm_first_snapshot();
    Status read_digests();
    Status read_recovery_point();
    Status read_gaps_below();
    void judge_synced();
    Status repair_indexes();
    Status repair(Segment& segment);
    Status find_end();
    Status recover();
    Status recover_segment(size_t index, uint64_t& done, uint64_t total, bool& cut);
    bool gap_behind(size_t index, Offset end) const;
    Status cut_tail(size_t index, const SegmentRecovery::Outcome& found);
    Status settle_start();
    Status settle_snapshots();
    Status settle_gaps();
    Status load_producers();
    Status corrupt(const Segment& segment, uint64_t position, std::string reason,
                   Offset offset = kNoOffset);

    env::FileSystem& files_;
    const LogLoadJob::Input& input_;
    LoadReport& report_;
    LogLoadJob::Progress* progress_;
    LoadChecks& checks_;
    std::unique_ptr<Log::State> state_;
    Offset durable_below_;
    Offset synced_below_{0};  // what Input::synced says, once it is believed
    std::vector<Offset> bases_;
    bool epochs_lost_ = false;  // also those of a log without batches
    bool epochs_rebuilt_ = false;
    FoundMarkers found_;
    std::optional<GapsBelow> gaps_;
    std::optional<SegmentDigests> digests_;
    std::vector<Offset> rebuilt_;  // segments whose offset or time index was wrong
    bool epochs_confirmed_ = false;  // by the tier mark
    LeaderEpochs earlier_epochs_;  // of Marker::RemoteEpochs
};

Status LogLoader::corrupt(const Segment& segment, uint64_t position, std::string reason,
                          Offset offset) {
    report_.corruption = Corruption{segment.log_path(), position, reason, offset};
    return {Errc::Corrupt, fmt::format("{} at {}: {}", segment.log_path(), position, reason)};
}

/// Ends this attempt. If the file can be replaced, another attempt follows.
Status LogLoader::replace_unreadable(const Status& failure) {
    const auto file = segment_file_in(failure);
    if (!file || state_->segments.empty()) return failure;
    Segment& segment = *state_->segments[state_->segment_index(file->base)];
    if (const Status replaced = checks_.replace(*state_, *file, failure.message()); !replaced.ok()) {
        report_.unreadable.push_back(failure.message());
        return replaced;
    }
    return corrupt(segment, 0, failure.message());
}

Status LogLoader::settle_stages() {
    MILLRACE_TRY_ASSIGN(const auto entries, files_.list(input_.directory));
    std::vector<SegmentFileName> live;
    std::vector<SegmentFileName> swaps;
    std::optional<Offset> lowest_cleaned;
    for (const env::DirectoryEntry& entry : entries) {
        if (is_left_over(entry.name)) {
            MILLRACE_TRY(files_.remove(join_path(input_.directory, entry.name)));
        }
        MILLRACE_TRY(found_.note(state_->home, entry.name));
        const auto name = parse_segment_file_name(entry.name);
        if (!name || entry.is_directory || is_start_mark(entry.name)) continue;
        switch (name->stage) {
            case FileStage::Live: live.push_back(*name); break;
            case FileStage::Swap: swaps.push_back(*name); break;
            case FileStage::Cleaned:
                lowest_cleaned = std::min(lowest_cleaned.value_or(name->base), name->base);
                [[fallthrough]];
            case FileStage::Rewritten:
            case FileStage::Deleted:
                MILLRACE_TRY(files_.remove(join_path(input_.directory, entry.name)));
                break;
        }
    }
    // Renaming .cleaned to .swap goes from the highest base down: swaps at or above a .cleaned are
    // of a compaction that had not decided yet.
    std::vector<SegmentFileName> complete;
    for (const SegmentFileName& swap : swaps) {
        if (lowest_cleaned && swap.base >= *lowest_cleaned) {
            MILLRACE_TRY(files_.remove(path(swap.base, swap.file, FileStage::Swap)));
        } else {
            complete.push_back(swap);
        }
    }
    if (!complete.empty()) {
        MILLRACE_TRY(complete_swaps(complete));
        return settle_stages();
    }
    for (const SegmentFileName& name : live) {
        if (name.file == SegmentFile::Log) bases_.push_back(name.base);
        if (name.file == SegmentFile::Snapshot) state_->snapshots.push_back(name.base);
    }
    for (const SegmentFileName& name : live) {
        const bool index = name.file != SegmentFile::Log && name.file != SegmentFile::Snapshot;
        if (index && !std::binary_search(bases_.begin(), bases_.end(), name.base)) {
            log_warn(kChannel, "{}: deleting an index file that has no log segment", path(name.base, name.file));
            MILLRACE_TRY(files_.remove(path(name.base, name.file)));
        }
    }
    return {};
}

Result<Offset> LogLoader::swap_end(Offset base) const {
    MILLRACE_TRY_ASSIGN(auto file, files_.open(path(base, SegmentFile::Log, FileStage::Swap),
                                               env::OpenMode::ReadOnly));
    MILLRACE_TRY_ASSIGN(const uint64_t size, file->size());
    BatchScanner scanner(*file, 0, size, BatchScanner::kRecoveryChunkBytes);
    Offset end = base;
    while (true) {
        MILLRACE_TRY_ASSIGN(const bool more, scanner.next());
        if (!more) return end;
        end = scanner.header().next_offset();
    }
}

Status LogLoader::complete_swaps(const std::vector<SegmentFileName>& swaps) {
    std::optional<Offset> low;
    Offset high = kNoOffset;
    for (const SegmentFileName& swap : swaps) {
        if (swap.file != SegmentFile::Log) continue;
        MILLRACE_TRY_ASSIGN(const Offset end, swap_end(swap.base));
        low = std::min(low.value_or(swap.base), swap.base);
        // Also of an empty segment, the files of the old one must not stay (a transaction index).
        high = std::max({high, end, swap.base + 1});
    }
    MILLRACE_TRY_ASSIGN(const auto entries, files_.list(input_.directory));
    for (const env::DirectoryEntry& entry : entries) {
        const auto name = parse_segment_file_name(entry.name);
        if (!name || name->stage != FileStage::Live || name->file == SegmentFile::Snapshot) continue;
        if (low && name->base >= *low && name->base < high) {
            MILLRACE_TRY(files_.remove(join_path(input_.directory, entry.name)));
        }
    }
    for (const SegmentFileName& swap : swaps) {
        MILLRACE_TRY(files_.rename(path(swap.base, swap.file, FileStage::Swap),
                                   path(swap.base, swap.file)));
    }
    return files_.sync_directory(input_.directory);
}

Status LogLoader::read_metadata() {
    MILLRACE_TRY_ASSIGN(const auto text,
                        read_replaceable_file(files_, join_path(input_.directory,
                                                          kPartitionMetadataFile)));
    if (!text) return {};
    std::string_view rest = *text;
    std::string_view line;
    constexpr std::string_view kTopicId = "topic_id:";
    while (next_line(rest, line)) {
        if (!line.starts_with(kTopicId)) continue;
        line.remove_prefix(kTopicId.size());
        while (!line.empty() && line.front() == ' ') line.remove_prefix(1);
        if (const auto id = Uuid::parse(line)) state_->topic_id = report_.topic_id = *id;
    }
    if (state_->topic_id.is_zero()) {
        log_warn(kChannel, "{}: unreadable partition.metadata", input_.directory);
    }
    return {};
}

Status LogLoader::open_segments() {
    Log::State& s = *state_;
    for (const Offset base : bases_) {
        MILLRACE_TRY_ASSIGN(const auto info, files_.stat(path(base, SegmentFile::Log)));
        if (!info) return Status(Errc::NotFound, path(base, SegmentFile::Log) + ": file no longer exists");
        auto segment = std::make_unique<Segment>(s.home, base, input_.now, s.draw_jitter());
        segment->adopt(info->size_bytes);
        s.segments.adopt(std::move(segment));
    }
    if (s.segments.empty()) MILLRACE_TRY(s.segments.add(s, Offset(0), input_.now));
    s.log_start = s.segments.front()->base();
    s.log_end = s.log_start;
    return {};
}

Status LogLoader::load_epochs() {
    MILLRACE_TRY_ASSIGN(auto text, read_replaceable_file(files_, join_path(input_.directory, kLeaderEpochFile)));
    state_->markers.adopt(found_);
    state_->producers_gap.on_lost(state_->markers.producers_lost_from());
    if (input_.heals && found_.has(Marker::Unconfirmed)) MILLRACE_TRY(state_->markers.load_unconfirmed(state_->home));
    const std::optional<TierMark> mark = state_->markers.tier();
    if (text && mark && mark->correct(*text)) {
        log_error(kChannel, "{}: correcting a flipped bit in leader-epoch-checkpoint", input_.directory);
        MILLRACE_TRY(replace_file(files_, input_.directory, kLeaderEpochFile, ByteView(*text), Durability::Synced));
    }
    // A log without batches has no epochs to lose, and may have no file or an empty one.
    const bool empty = std::all_of(state_->segments.begin(), state_->segments.end(),
                                   [](const auto& segment) { return segment->size_bytes() == 0; });
    if (text && !text->empty()) {
        Result<LeaderEpochs> epochs = LeaderEpochs::from_text(*text);
        if (epochs.ok()) {
            state_->epochs = std::move(epochs).value();
            // An older release has changed the log, or a crash came before the mark followed.
            const bool is_stale = mark && mark->epochs_crc != crc32c(ByteView(*text));
            epochs_confirmed_ = mark && !is_stale;
            return is_stale && !input_.heals ? state_->mark_tier(state_->first_base(), &*text) : Status{};
        }
    }
    epochs_lost_ = true;
    // Tiering was switched off. New epochs remove its mark, and the uploaded segments would then pass for lost.
    const std::optional<StartMark> start = state_->markers.start();
    if (mark && !input_.config->tiered && start && start->log_start < mark->first_segment) {
        MILLRACE_TRY(state_->markers.set_start(state_->home, state_->sync, StartMark{mark->first_segment}));
    }
    MILLRACE_TRY_ASSIGN(const bool has_remote, load_remote_epochs());
    if (empty && !has_remote && (!text || text->empty())) return {};
    // No crash took the file. Going on would raise the log start, and the remote segments would expire.
    const bool starts_remotely = mark ? mark->log_start < std::min(mark->first_segment, state_->log_start)
                                      : input_.clean && input_.log_start < state_->log_start;
    if (input_.config->tiered && !has_remote && starts_remotely) {
        return lose_remote_state("leader epochs");
    }
    log_warn(kChannel, "{}: leader-epoch-checkpoint is {}; rebuilding it from the log",
             input_.directory, text ? "unreadable" : "missing");
    epochs_rebuilt_ = true;
    MILLRACE_TRY(read_epochs_below(Offset(std::numeric_limits<int64_t>::max())));
    return write_restored_epochs();
}

/// The tier mark keeps its first segment, which may be lost too.
Status LogLoader::write_restored_epochs() {
    const std::optional<TierMark> mark = state_->markers.tier();
    MILLRACE_TRY(state_->write_epochs());
    return mark ? state_->mark_tier(std::min(mark->first_segment, *state_->first_base())) : Status{};
}

Status LogLoader::lose_remote_state(const char* what) {
    report_.lacks_remote_state = true;
    return corrupt(*state_->segments.front(), 0, fmt::format("the {} of the remote segments before it are lost", what));
}

/// A file from an earlier time lacks the later epochs. The checks of the log's end see only the last segment.
Status LogLoader::extend_epochs() {
    Log::State& s = *state_;
    if (!input_.heals || epochs_rebuilt_ || epochs_confirmed_ || !s.epochs.latest()) return {};
    const EpochEntry stored = *s.epochs.latest();
    const Offset first_base = s.segments.front()->base();
    if (input_.config->tiered && stored.start_offset < first_base) {
        MILLRACE_TRY_ASSIGN(const auto remote, LogMarkers::read_remote_epochs(s.home));
        MILLRACE_TRY_ASSIGN(const auto local, first_epoch(*s.segments.front()));
        if (!remote && s.markers.tier() && local && local->epoch > stored.epoch && local->epoch <= input_.leader_epoch) {
            return lose_remote_state("leader epochs");
        }
        for (const EpochEntry& entry : remote ? remote->entries() : std::vector<EpochEntry>()) {
            if (entry.epoch > stored.epoch && entry.start_offset < first_base) s.epochs.assign(entry.epoch, entry.start_offset);
        }
    }
    size_t last = input_.clean ? s.segments.size() - 1 : s.segment_index(s.sync.recovery_point());
    while (last > 0 && s.segments[last]->size_bytes() == 0) --last;
    if (last > 0) {
        MILLRACE_TRY_ASSIGN(const auto first, first_epoch(*s.segments[last]));
        if (first && first->epoch > s.epochs.latest()->epoch) MILLRACE_TRY(read_epochs_below(s.segments[last]->base()));
    }
    if (s.epochs.latest() != stored) {
        log_error(kChannel, "{}: leader-epoch-checkpoint is older than the log; adding the later epochs", input_.directory);
        return write_restored_epochs();
    }
    if (!s.markers.tier()) return {};
    const std::string text = s.epochs.to_text();
    return s.mark_tier(s.first_base(), &text);
}

Status LogLoader::confirm_first_snapshot() {
    Log::State& s = *state_;
    const auto oldest = s.epochs.earliest();
    if (!input_.heals || !input_.config->tiered || !oldest || oldest->start_offset >= s.segments.front()->base()) return {};
    s.met_transactions = digests_ && digests_->has_transactions;
    MILLRACE_TRY_ASSIGN(const bool confirmed, s.confirm_first_snapshot(found_.has(Marker::RemoteProducers)));
    if (confirmed) return {};
    if (input_.replicated) return lose_remote_state("open transactions");
    log_error(kChannel, "{}: the snapshot at its first segment is lost; a transaction that was open there is forgotten",
              input_.directory);
    UnconfirmedOffsets unconfirmed = s.markers.unconfirmed();
    const OffsetRange remote{oldest->start_offset, s.segments.front()->base()};
    if (!unconfirmed.accepted.contains(remote)) unconfirmed.served.add(remote);
    unconfirmed.accepted.add(remote);  // the next start finds the same loss
    // Not trimmed yet, because the log start is not known.
    return s.markers.store_unconfirmed(s.home, std::move(unconfirmed));
}

Status LogLoader::read_digests() {
    if (!input_.heals || !found_.has(Marker::Digests)) return {};
    MILLRACE_TRY_ASSIGN(digests_, state_->markers.load_digests(state_->home));
    return {};
}

/// The epochs below a tiered log's first segment. False: there are none.
Result<bool> LogLoader::load_remote_epochs() {
    if (!input_.config->tiered) return false;
    MILLRACE_TRY_ASSIGN(auto epochs, LogMarkers::read_remote_epochs(state_->home));
    if (!epochs) return false;
    state_->epochs = earlier_epochs_ = std::move(epochs).value();
    state_->epochs.truncate_from_end(state_->segments.front()->base());
    return state_->epochs.latest().has_value();
}

Status LogLoader::read_epochs_below(Offset end) {
    Log::State& s = *state_;
    bool rose = false;  // the last batch began an epoch
    const auto note = [&](const EpochEntry& seen) {
        // No checksum covers an epoch. One that is above those of both neighbours is damaged.
        const std::vector<EpochEntry>& known = s.epochs.entries();
        if (input_.heals && rose && seen.epoch < known.back().epoch && seen.epoch.value >= 0 &&
            (known.size() == 1 || seen.epoch >= known[known.size() - 2].epoch)) {
            const Offset damaged = known.back().start_offset;
            s.epochs.truncate_from_end(damaged);
            if (!s.epochs.latest()) s.epochs.assign(seen.epoch, damaged);
        }
        const auto latest = s.epochs.latest();
        rose = (!latest || seen.epoch > latest->epoch) && seen.epoch <= input_.leader_epoch &&
               s.epochs.assign(seen.epoch, seen.start_offset);
    };
    // Of batches that are lost, an earlier version of the file may still have the epochs.
    Offset expected = s.segments.front()->base();
    const auto note_batch = [&](const EpochEntry& seen) {
        for (const EpochEntry& entry : earlier_epochs_.entries()) {
            if (seen.start_offset <= expected || entry.start_offset >= seen.start_offset) break;
            if (entry.start_offset < expected || entry.epoch > seen.epoch) continue;
            note(entry);
            rose = false;
        }
        note(seen);
    };
    std::vector<std::optional<EpochEntry>> firsts(s.segments.size() + 1);
    for (size_t i = 0; i < s.segments.size() && s.segments[i]->base() < end; ++i) {
        MILLRACE_TRY_ASSIGN(firsts[i], first_epoch(*s.segments[i]));
    }
    for (size_t i = 0; i < s.segments.size() && s.segments[i]->base() < end; ++i) {
        if (firsts[i] && firsts[i + 1] && firsts[i]->epoch == firsts[i + 1]->epoch) {
            note_batch(*firsts[i]);  // epochs do not fall: all of it is of this one
            expected = s.segments[i + 1]->base();
            continue;
        }
        Segment& segment = *s.segments[i];
        MILLRACE_TRY_ASSIGN(auto file, segment.log_file());
        BatchScanner scanner(*file, 0, segment.size_bytes(), BatchScanner::kRecoveryChunkBytes);
        while (true) {
            MILLRACE_TRY_ASSIGN(const bool more, next_readable(scanner));
            if (!more || scanner.header().base_offset() >= end) break;
            note_batch({scanner.header().leader_epoch(), scanner.header().base_offset()});
            expected = scanner.header().next_offset();
        }
    }
    return {};
}

/// The file of epochs follows the log's start at once, its checkpoint later: a crash may bring back records whose
/// epochs are gone. As a leader the log would tell no follower that it differs there. True: some were read.
Result<bool> LogLoader::restore_early_epochs() {
    Log::State& s = *state_;
    const Offset known_from = s.epochs.earliest().value_or(EpochEntry{kNoLeaderEpoch, s.log_end}).start_offset;
    if (known_from <= s.log_start) return false;
    // Old messages have no epoch, and a copy of a compacted log may begin with a gap.
    bool lost = false;
    for (size_t i = 0; !lost && i < s.segments.size() && s.segments[i]->base() < known_from; ++i) {
        MILLRACE_TRY_ASSIGN(const auto first, first_epoch(*s.segments[i]));
        lost = first && first->epoch.value >= 0 && first->start_offset < known_from;
    }
    if (!lost) return false;
    const LeaderEpochs known = std::exchange(s.epochs, {});
    MILLRACE_TRY(read_epochs_below(known_from));
    for (const EpochEntry& entry : known.entries()) s.epochs.assign(entry.epoch, entry.start_offset);
    return true;
}

Status LogLoader::read_recovery_point() {
    Log::State& s = *state_;
    s.sync.on_loaded(std::max(input_.recovery_point, Offset(0)));
    MILLRACE_TRY_ASSIGN(const auto lowered, LogMarkers::read_lowered_point(s.home));
    if (!lowered) return {};
    s.sync.on_point_lowered(s.sync.recovery_point());
    if (input_.clean) return LogMarkers::forget_lowered_point(s.home, s.sync);  // a clean stop wrote the checkpoints
    s.sync.on_cut(*lowered);
    durable_below_ = s.sync.recovery_point();
    return {};
}

Status LogLoader::read_gaps_below() {
    if (found_.has(Marker::GapsBelow)) {
        MILLRACE_TRY_ASSIGN(gaps_, state_->markers.load_gaps(state_->home));
    }
    if (input_.cleaned_to && (!gaps_ || gaps_->offset == Offset(0))) state_->markers.on_cleaned_unlisted(!input_.heals);
    if (found_.has(Marker::UnsureEpochs)) MILLRACE_TRY(state_->markers.load_unsure_epochs(state_->home));
    // All below was synced before the cleaner came, whatever the checkpoint still says.
    if (gaps_) durable_below_ = std::max(durable_below_, gaps_->offset);
    return {};
}

void LogLoader::judge_synced() {
    if (!input_.synced) return;
    const auto [epoch, end] = *input_.synced;
    if (state_->epochs.epoch_at(end - 1) != epoch) {
        log_warn(kChannel, "{}: the log does not match its recorded sync point (offset {}, epoch {})",
                 input_.directory, end.value, epoch.value);
        return;
    }
    synced_below_ = end;
    durable_below_ = std::max(durable_below_, end);
}

Status LogLoader::repair_indexes() {
    Log::State& s = *state_;
    const size_t floor = input_.clean ? s.segments.size() : s.segment_index(s.sync.recovery_point());
    for (size_t i = 0; i < floor; ++i) {
        Segment& segment = *s.segments[i];
        MILLRACE_TRY_ASSIGN(bool good, segment.check_indexes());
        if (good && i + 1 < s.segments.size()) {
            MILLRACE_TRY_ASSIGN(good, segment.indexes_below(s.segments[i + 1]->base()));
        }
        if (good && !input_.clean && i + 1 == floor) {
            // Sealed when it was flushed already: its indexes may not have reached the disk.
            MILLRACE_TRY_ASSIGN(good, segment.indexes_rise());
        }
        if (!good) MILLRACE_TRY(repair(segment));
        MILLRACE_TRY(checks_.check_sealed(i));
    }
    return {};
}

Status LogLoader::repair(Segment& segment) {
    Log::State& s = *state_;
    log_warn(kChannel, "{}: rebuilding indexes", segment.log_path());
    ++report_.rebuilt_indexes;
    rebuilt_.push_back(segment.base());
    const bool with_txns = !segment.txn_index_good();
    if (with_txns) {
        MILLRACE_TRY(s.rebuild_producers(segment.base(), input_.now,
                                         Log::State::LaterSnapshots::Keep));
    }
    MILLRACE_TRY(checks_.keep_evidence(segment));
    SegmentRecovery recovery(
        s, segment, {.verify = true, .epochs = false, .txns = with_txns, .keep_damaged = true});
    MILLRACE_TRY_ASSIGN(const SegmentRecovery::Outcome found, recovery.run());
    report_.scanned_bytes += found.valid_bytes;
    if ((!found.reason.empty() || found.damaged_batches > 0) && (!found.unknown_format || input_.replicated)) {
        MILLRACE_TRY(checks_.mend(s.segment_index(segment.base()),
                                  found.reason.empty() ? "a batch fails its checksum" : found.reason));
    }
    if (!found.reason.empty()) return corrupt(segment, found.valid_bytes, found.reason);
    if (found.damaged_batches > 0) {
        // The batches around it are good, and readers check each by itself: all are kept.
        const Status told = corrupt(segment, found.damaged_position, "a batch fails its checksum");
        log_error(kChannel,
                  "{} (corrupt batches in this segment: {}); the file is unchanged. Restore it from a backup, or "
                  "re-create the replica",
                  told.message(), found.damaged_batches);
    }
    const bool active = &segment == s.segments.back().get();
    return active ? Status{} : segment.seal(*s.config);
}

Status LogLoader::find_end() {
    Log::State& s = *state_;
    Result<Offset> next = s.active().read_next_offset();
    if (next.status().errc() == Errc::Corrupt && !is_unreadable(next.status())) {
        // An index entry that points between batches, or a log that is bad: the repair tells.
        MILLRACE_TRY(repair(s.active()));
        next = s.active().read_next_offset();
    }
    MILLRACE_TRY_ASSIGN(s.log_end, std::move(next));
    MILLRACE_TRY_ASSIGN(const bool good, s.active().indexes_below(s.log_end));
    if (!good) MILLRACE_TRY(repair(s.active()));
    s.sync.on_loaded(s.log_end);
    return {};
}

Status LogLoader::recover() {
    Log::State& s = *state_;
    report_.recovered = true;
    const size_t first = s.segment_index(s.sync.recovery_point());
    MILLRACE_TRY(checks_.keep_start_snapshot(s.segments[first]->base()));
    // Snapshots behind the recovery point may be of a past that was truncated: not to be used.
    MILLRACE_TRY(s.rebuild_producers(s.segments[first]->base(), input_.now,
                                     Log::State::LaterSnapshots::Remove));
    uint64_t total = 0;
    for (size_t i = first; i < s.segments.size(); ++i) total += s.segments[i]->size_bytes();
    uint64_t done = 0;
    bool cut = false;
    s.log_end = s.segments[first]->base();
    for (size_t i = first; i < s.segments.size() && !cut; ++i) {
        MILLRACE_TRY(recover_segment(i, done, total, cut));
    }
    if (const Offset from = s.segments[first]->base(); s.known_damage().missing.overlaps({from, s.log_end})) {
        MILLRACE_TRY(s.replay_later(from));
    }
    if (s.log_end < synced_below_) {
        return corrupt(s.active(), s.active().size_bytes(),
                       fmt::format("the log ends at offset {}, but was synced up to offset {}",
                                   s.log_end.value, synced_below_.value),
                       s.log_end);
    }
    s.sync.on_cut(s.log_end);
    return {};
}

bool LogLoader::gap_behind(size_t index, Offset end) const {
    const Log::State& s = *state_;
    if (index + 1 == s.segments.size() || s.segments[index + 1]->base() <= end) return false;
    if (s.known_damage().missing.contains({end, s.end_of_segment(index)})) return false;
    return !checks_.may_be_cleaned(end);
}

Status LogLoader::recover_segment(size_t index, uint64_t& done, uint64_t total, bool& cut) {
    Log::State& s = *state_;
    Segment& segment = *s.segments[index];
    SegmentRecovery::Options options{.verify = true, .epochs = true, .txns = true};
    checks_.expect_epochs(index, options);
    MILLRACE_TRY(checks_.keep_evidence(segment));
    SegmentRecovery recovery(s, segment, std::move(options));
    MILLRACE_TRY_ASSIGN(SegmentRecovery::Outcome found, recovery.run());
    report_.scanned_bytes += found.valid_bytes;
    done += segment.size_bytes();
    if (progress_ != nullptr) (*progress_)(done, total);
    s.log_end = std::max(found.next_offset, segment.base());
    MILLRACE_TRY(found.reason.empty() ? checks_.check_gap(index, s.log_end) : checks_.mend_unless_torn(index, found));
    if (found.unknown_format) return corrupt(segment, found.valid_bytes, found.reason, s.log_end);
    if (found.reason.empty() && gap_behind(index, s.log_end)) {
        found.reason = "the file ends before the next segment begins";
    }
    if (found.reason.empty() && index + 1 < s.segments.size() &&
        s.segments[index + 1]->base() < s.log_end) {
        found.reason = "the next segment begins before this one ends";
        found.affected = s.segments[index + 1]->base();
    }
    if (!found.reason.empty()) {
        cut = true;
        return cut_tail(index, found);
    }
    if (index + 1 < s.segments.size()) {
        MILLRACE_TRY(segment.seal(*s.config));
        s.replay_from(std::max(s.producers_end, s.segments[index + 1]->base()));
        MILLRACE_TRY(s.take_snapshot());
    }
    return {};
}

Status LogLoader::cut_tail(size_t index, const SegmentRecovery::Outcome& found) {
    Log::State& s = *state_;
    Segment& segment = *s.segments[index];
    const Offset durable = std::max(s.sync.recovery_point(), durable_below_);
    const Offset lost = std::min(s.log_end, found.affected);
    if (lost < durable) return corrupt(segment, found.valid_bytes, found.reason, lost);
    uint64_t dropped = segment.size_bytes() - found.valid_bytes;
    for (size_t i = index + 1; i < s.segments.size(); ++i) dropped += s.segments[i]->size_bytes();
    MILLRACE_TRY(s.segments.cut_torn(s, index, found.valid_bytes));
    report_.truncated_bytes += dropped;
    log_warn(kChannel, "{} at {}: {}; truncated {} bytes, log end offset is {}", segment.log_path(),
             found.valid_bytes, found.reason, dropped, s.log_end.value);
    return {};
}

Status LogLoader::settle_start() {
    Log::State& s = *state_;
    Offset first = s.segments.front()->base();
    // The epochs follow a tiered log's start at once, its checkpoint later.
    if (const auto oldest = s.epochs.earliest(); oldest && s.config->tiered) first = std::min(first, oldest->start_offset);
    MILLRACE_TRY_ASSIGN(const auto checkpointed, checks_.log_start(epochs_rebuilt_));
    s.log_start = std::max({first, checkpointed.confirmed, checks_.marked_start()});
    MILLRACE_TRY(checks_.note_unconfirmed(checkpointed.unconfirmed));
    if (s.log_end < s.log_start) {
        log_warn(kChannel,
                 "{}: log end offset {} is below log start offset {}; starting with an empty log", input_.directory,
                 s.log_end.value, s.log_start.value);
        MILLRACE_TRY(checks_.keep_start_snapshot(s.log_end));
        MILLRACE_TRY(s.truncate_fully(s.log_start, input_.now));
        return {};
    }
    size_t below = 0;
    while (below + 1 < s.segments.size() && s.segments[below + 1]->base() <= s.log_start) ++below;
    if (below > 0) MILLRACE_TRY(remove_oldest(s, below, RemovalReason::Retention));
    s.note_starts();
    const bool from_end = s.epochs.truncate_from_end(s.log_end);
    MILLRACE_TRY_ASSIGN(const bool restored, restore_early_epochs());
    MILLRACE_TRY(checks_.check_lone_start(restored, epochs_rebuilt_));
    const bool from_start = s.epochs.truncate_from_start(s.log_start);
    s.epochs.forget_deleted();  // the file may be older than a delete_all_records
    return from_end || restored || from_start ? s.write_epochs() : Status{};
}

Status LogLoader::settle_snapshots() {
    Log::State& s = *state_;
    // Kept: those at a segment's base, and the newest when it lies behind all bases.
    const Offset newest = s.snapshots.empty() ? kNoOffset : s.snapshots.back();
    return s.remove_snapshots_if([&](Offset at) {
        if (at > s.log_end) return true;
        if (at == newest && at > s.active().base()) return false;
        return s.segments[s.segment_index(at)]->base() != at;
    });
}

Status LogLoader::settle_gaps() {
    Log::State& s = *state_;
    s.batches_end = s.log_end;
    if (!s.markers.gaps_below() && s.segments.size() > 1) return s.markers.give_up_gaps(s.home, s.log_end);
    return s.markers.lower_gaps(s.home, s.log_end);
}

Status LogLoader::load_producers() {
    Log::State& s = *state_;
    if (report_.recovered) {
        s.producers_end = s.log_end;
        return {};
    }
    if (s.snapshots.empty() && input_.clean && s.segments.size() > 1 && !input_.heals) {
        // Written before snapshots existed, or they were removed: Kafka starts without producers.
        s.producers_end = s.log_end;
        return {};
    }
    return s.rebuild_producers(s.log_end, input_.now, Log::State::LaterSnapshots::Remove);
}

}  // namespace

Result<std::unique_ptr<Log>> load_log(
    env::FileSystem& files, FileCache& cache, const LogLoadJob::Input& input, LoadReport& report,
    LogLoadJob::Progress* progress) {
    // Each further attempt follows the rewrite of another segment.
    for (LoadChecks checks(input);;) {
        Result<std::unique_ptr<Log>> log = LogLoader(files, cache, input, report, progress, checks).run();
        if (!checks.wants_another_attempt()) return log;
    }
}

}  // namespace millrace::storage
