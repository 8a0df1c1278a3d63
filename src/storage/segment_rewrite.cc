// src/storage/segment_rewrite.cc: a segment's intact batches and a patch become a new segment.
//
// Missing offsets are stored before the new file replaces the old one, and restored offsets are
// forgotten only afterwards. The old indexes go first, so after a crash a start rebuilds them.
#include "storage/segment_rewrite.h"

#include <algorithm>

#include "millrace/base/log.h"
#include "millrace/record/legacy_message.h"
#include "millrace/storage/presumed_gaps.h"
#include "millrace/storage/set_aside.h"
#include "storage/checked_batches.h"
#include "storage/read_errors.h"
#include "storage/segment_digests.h"
#include "storage/segment_removal.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kRewriteLog{"storage"};
constexpr size_t kRewriteOpenFiles = 4;
/// A patch behind so many bytes gets a segment of its own, or each patch would copy all before it.
constexpr uint64_t kAppendedToBytesMax = 32U << 20;
constexpr SegmentFile kRewrittenFiles[] = {SegmentFile::Log, SegmentFile::Index,
                                           SegmentFile::TimeIndex};

Status remove_if_present(env::FileSystem& files, const std::string& path) {
    Status removed = files.remove(path);
    return removed.errc() == Errc::NotFound ? Status{} : removed;
}

/// A segment on a device that may refuse some of its sectors.
class FailingSource final : public FileSource {
  public:
    FailingSource(FileSource& file, bool drops, std::set<uint64_t>& dropped)
        : file_(file), drops_(drops), dropped_(dropped) {}

    Result<size_t> read_at(uint64_t offset, MutableByteView out) override {
        Result<size_t> got = file_.read_at(offset, out);
        if (got.status().errc() != Errc::IoError) return got;
        if (!drops_) return Status(Errc::Busy, as_damage(got.status()).message());
        for (size_t done = 0; done < out.size;) {
            const size_t size =
                std::min(out.size - done, kPageBytes - (offset + done) % kPageBytes);
            MILLRACE_TRY_ASSIGN(const size_t part,
                                read_page(offset + done, {out.data + done, size}));
            done += part;
            if (part < size) return done;
        }
        return out.size;
    }
    int descriptor() const override { return -1; }

  private:
    static constexpr size_t kPageBytes = 4096;
    static constexpr int kTriesMax = 3;
    /// Beyond this, the disk is failing.
    static constexpr size_t kDroppedPagesMax = 256;

    Result<size_t> read_page(uint64_t offset, MutableByteView out) {
        const uint64_t page = offset / kPageBytes;
        for (int tries = 1; !dropped_.contains(page); ++tries) {
            Result<size_t> got = file_.read_at(offset, out);
            if (got.status().errc() != Errc::IoError) return got;
            if (dropped_.size() == kDroppedPagesMax)
                return Status(Errc::LimitExceeded, got.status().message());
            if (tries == kTriesMax) dropped_.insert(page);
        }
        // Zeros would pass for a torn write, and the intact batches behind them would be cut.
        std::fill_n(out.data, out.size, uint8_t{0xFF});
        return out.size;
    }

    FileSource& file_;
    bool drops_;
    std::set<uint64_t>& dropped_;
};

/// Consecutive batches of one leader epoch.
struct EpochRun {
    LeaderEpoch epoch;
    OffsetRange offsets;
};

/// `old`, changed so that it agrees with the runs of a segment that ends at `segment_end`.
LeaderEpochs agree_with(const LeaderEpochs& old, const std::vector<EpochRun>& runs, Offset start,
                        Offset segment_end) {
    LeaderEpochs next;
    auto entry = old.entries().begin();
    const auto take_until = [&](Offset end, LeaderEpoch highest) {
        for (; entry != old.entries().end() && entry->start_offset < end; ++entry) {
            const bool rises = !next.latest() || entry->epoch > next.latest()->epoch;
            if (rises && entry->epoch <= highest) next.assign(entry->epoch, entry->start_offset);
        }
    };
    for (const EpochRun& run : runs) {
        take_until(run.offsets.begin, run.epoch);
        next.assign(run.epoch, run.offsets.begin);
        take_until(run.offsets.end, kNoLeaderEpoch);
    }
    take_until(segment_end, LeaderEpoch(INT32_MAX));
    // If `old` has the last run's epoch, the next one was right and only began too early. Without
    // it, a leader would tell its followers to truncate the records of that epoch.
    const bool knew_last =
        std::ranges::count(old.entries(), runs.back().epoch, &EpochEntry::epoch) > 0;
    const LeaderEpoch following = old.epoch_at(segment_end).value_or(kNoLeaderEpoch);
    if (knew_last && segment_end != kOffsetMax && following > next.latest()->epoch)
        next.assign(following, segment_end);
    take_until(kOffsetMax, LeaderEpoch(INT32_MAX));
    next.truncate_from_start(start);
    return next;
}

class Rewrite final : public SegmentRewrite {
  public:
    Rewrite(Log::State& log, size_t index, Patch patch, LoadBounds bounds, WallMs now)
        : files_(*log.home.files),
          token_(log.share_token()),
          generation_(log.sync.generation()),
          config_(log.config),
          epochs_(log.epochs),
          offsets_{log.segments[index]->base(),
                   index + 1 < log.segments.size() ? log.end_of_segment(index) : kOffsetMax},
          size_(log.segments[index]->size_bytes()),
          patch_(std::move(patch)),
          bounds_(std::move(bounds)),
          now_(now),
          aside_path_(set_aside_path(log.home.directory, log.partition, offsets_.begin, now)),
          noted_(log.known_damage().missing),
          dense_from_(log.dense_from()),
          had_many_gaps_(log.has_many_gaps(index)),
          cache_(kRewriteOpenFiles),
          home_{&files_, &cache_, log.home.directory, FileStage::Rewritten},
          segment_(home_, offsets_.begin, now, 0) {}

    uint64_t bytes() const override { return size_ + patch_.bytes; }
    void run() override {
        status_ = write_segment();
        segment_.close_files();
        aside_.reset();
    }
    Status install() override;

  private:
    std::string path(SegmentFile file, FileStage stage = FileStage::Live) const {
        return join_path(home_.directory, segment_file_name(offsets_.begin, file, stage));
    }
    Status write_segment();
    Status copy_intact(FileSource& file, uint64_t size);
    void note_hole(OffsetRange hole);
    Status keep_batch(FileSource& file, CheckedBatches& walk);
    Result<bool> has_wrong_epoch(CheckedBatches& walk);
    Result<std::optional<LeaderEpoch>> epoch_between_neighbours(CheckedBatches& walk) const;
    Status put_aside(FileSource& file, uint64_t from, uint64_t to);
    Status write_patch();
    Status write_out();
    Status replace(Log::State& log, size_t index);
    Status report_uncertain(Log::State& log) const;
    Status rename_files(const Log::State& log);
    Status correct_epochs(Log::State& log, Segment& segment);

    env::FileSystem& files_;
    std::shared_ptr<Log::State*> token_;
    uint32_t generation_;
    std::shared_ptr<const LogConfig> config_;
    LeaderEpochs epochs_;
    OffsetRange offsets_;
    uint64_t size_;
    Patch patch_;
    LoadBounds bounds_;
    WallMs now_;
    std::string aside_path_;
    OffsetRanges noted_;  // as missing, before this rewrite
    Offset dense_from_;
    bool had_many_gaps_;

    FileCache cache_;
    FileHome home_;
    Segment segment_;
    std::shared_ptr<env::File> aside_;
    std::vector<uint8_t> out_;
    std::vector<std::pair<Offset, uint32_t>> patched_;  // base offset and checksum, rising
    bool previous_contradicts_ = false;
    LeaderEpoch previous_epoch_ = kNoLeaderEpoch;

    Status status_;
    OffsetRanges lost_;
    OffsetRanges holes_;    // without damaged bytes in their place
    OffsetRanges present_;  // although noted
    OffsetRanges doubted_;
    OffsetRanges uncertain_;
    std::vector<EpochRun> runs_;
    std::set<uint64_t> dropped_pages_;
    bool has_unnoted_holes_ = false;
    bool patched_markers_ = false;
    bool met_transactions_ = false;
};

Status Rewrite::write_segment() {
    MILLRACE_TRY(segment_.create(*config_));
    MILLRACE_TRY_ASSIGN(const auto info, files_.stat(path(SegmentFile::Log)));
    if (info) {
        MILLRACE_TRY_ASSIGN(const auto file,
                            files_.open(path(SegmentFile::Log), env::OpenMode::ReadOnly));
        FailingSource source(*file, patch_.drops_unreadable, dropped_pages_);
        MILLRACE_TRY(copy_intact(source, std::min(size_, info->size_bytes)));
    } else {
        lost_.add(offsets_);
    }
    MILLRACE_TRY(write_patch());
    MILLRACE_TRY(write_out());
    MILLRACE_TRY(segment_.seal(*config_));
    for (const SegmentFile kind : kRewrittenFiles) {
        MILLRACE_TRY_ASSIGN(const auto file,
                            files_.open(path(kind, home_.stage), env::OpenMode::ReadWrite));
        MILLRACE_TRY(file->sync());
    }
    if (aside_) {
        MILLRACE_TRY(aside_->sync());
        MILLRACE_TRY(files_.sync_directory(aside_path_.substr(0, aside_path_.rfind('/'))));
    }
    return info ? files_.set_modified(segment_.log_path(), info->modified) : Status{};
}

Status Rewrite::copy_intact(FileSource& file, uint64_t size) {
    CheckedBatches::Options options;
    options.size = size;
    options.offsets = offsets_;
    options.stored_end = bounds_.stored_end;
    CheckedBatches walk(file, options);
    bool in_damage = false;
    std::optional<BatchEvidence> evidence;
    if (bounds_.recovered_base == offsets_.begin) evidence = bounds_.recovered;
    while (true) {
        const Offset expected = walk.next_offset();
        const uint64_t position = walk.position();
        MILLRACE_TRY_ASSIGN(const bool more, walk.next());
        if (more) {
            const record::BatchView header = walk.batch().header();
            if (std::exchange(in_damage, false)) {
                lost_.add({expected, header.base_offset()});
            } else if (leaves_hole(header, expected, dense_from_)) {
                note_hole({expected, header.base_offset()});
            }
            // From the missing offsets on, because one of the source's batches may cover both.
            if (!walk.is_batch_certain()) doubted_.add({expected, header.next_offset()});
            if (!walk.is_batch_certain() && patch_.is_only_copy)
                uncertain_.add({header.base_offset(), header.next_offset()});
            MILLRACE_TRY(keep_batch(file, walk));
        } else if (walk.problem() != nullptr) {
            if (!evidence) {
                MILLRACE_TRY_ASSIGN(evidence,
                                    read_batch_evidence(files_, home_.directory, offsets_.begin,
                                                        config_->max_message_bytes));
            }
            MILLRACE_TRY_ASSIGN(in_damage,
                                walk.skip_damage(expected >= bounds_.durable_below, *evidence));
            if (!in_damage) return {};  // the log ends at a torn write
            MILLRACE_TRY(put_aside(file, position, walk.position()));
        } else {
            if ((in_damage || size < size_) && offsets_.end != kOffsetMax)
                lost_.add({expected, offsets_.end});
            return {};
        }
    }
}

/// Reads fail at those that are left out, and the rewrite for a noted one finds them.
void Rewrite::note_hole(OffsetRange hole) {
    if (has_unnoted_holes_ || noted_.overlaps(hole) ||
        (hole.begin >= patch_.range.begin && hole.end <= patch_.range.end))
        return;
    has_unnoted_holes_ = had_many_gaps_ || holes_.all().size() > kClosedGapsMax;
    if (!has_unnoted_holes_) holes_.add(hole);
}

/// One batch that contradicts the stored epochs is wrong. Several in a row are right.
Result<bool> Rewrite::has_wrong_epoch(CheckedBatches& walk) {
    const record::BatchView header = walk.batch().header();
    const Offset base = epoch_offset(epochs_, header);
    const bool differs = contradicts(epochs_, base, header.leader_epoch());
    if (std::exchange(previous_contradicts_, differs) || !differs) return false;
    if (*epochs_.epoch_at(base) > bounds_.epoch_max) return false;
    MILLRACE_TRY_ASSIGN(const auto next, walk.successor());
    if (next) return !contradicts(epochs_, next->base, next->epoch);
    // The file may be an older one, and the other batches of the new epoch may be the missing ones.
    const OffsetRange before{base - 1, base};
    if ((noted_.overlaps(before) || lost_.overlaps(before)) &&
        header.leader_epoch() > epochs_.latest()->epoch &&
        header.leader_epoch() <= bounds_.epoch_max && bounds_.stored_end != kNoOffset) {
        doubted_.add({base, header.next_offset()});
        return false;
    }
    return base < bounds_.durable_below || header.leader_epoch() > bounds_.epoch_max ||
           header.leader_epoch() < *epochs_.epoch_at(base);
}

/// The stored epochs begin at the log start, and after a crash they may lack the latest ones. The
/// neighbours then show which bit has flipped.
Result<std::optional<LeaderEpoch>> Rewrite::epoch_between_neighbours(CheckedBatches& walk) const {
    std::optional<LeaderEpoch> found;
    const record::BatchView header = walk.batch().header();
    const LeaderEpoch epoch = header.leader_epoch();
    const auto first = epochs_.earliest();
    const bool is_suspect = epoch > bounds_.epoch_max || epoch < kNoLeaderEpoch || !first ||
                            header.base_offset() < first->start_offset;
    if (!is_suspect || record::is_legacy(header)) return found;
    MILLRACE_TRY_ASSIGN(const auto next, walk.successor());
    const auto highest = next ? next->epoch : deleted_epoch_max(epochs_, header, bounds_.epoch_max);
    if (!highest || (epoch >= previous_epoch_ && epoch <= *highest)) return found;
    for (int bit = 0; bit < 32; ++bit) {
        const LeaderEpoch other(
            static_cast<int32_t>(static_cast<uint32_t>(epoch.value) ^ (1U << bit)));
        if (other.value >= 0 && other >= previous_epoch_ && other <= *highest)
            found = std::max(found.value_or(other), other);
    }
    return found;
}

Status Rewrite::keep_batch(FileSource& file, CheckedBatches& walk) {
    BatchScanner& batch = walk.batch();
    const OffsetRange span{batch.header().base_offset(), batch.header().next_offset()};
    if (span.end > patch_.range.begin && !patch_.range.empty()) {
        MILLRACE_TRY(write_patch());
        if (span.begin < patch_.range.end) {
            // Only a batch without records can overlap a patch in part. The rest of it stays.
            Patch rest{{patch_.range.end, patch_.range.end}};
            rest.pad_to(span.end, epochs_);
            patch_.batches = std::move(rest.batches);
            const bool inside = span.begin >= patch_.range.begin && span.end <= patch_.range.end;
            if (batch.header().record_count() == 0) return {};
            if (!inside) return {Errc::Cancelled, "the patch ends inside a batch"};
            if (std::ranges::binary_search(patched_, std::pair(span.begin, batch.header().crc())))
                return {};
            return put_aside(file, batch.position(), batch.valid_end());
        }
    }
    MILLRACE_TRY_ASSIGN(const bool wrong_epoch, has_wrong_epoch(walk));
    MILLRACE_TRY_ASSIGN(std::optional<LeaderEpoch> right_epoch, epoch_between_neighbours(walk));
    if (wrong_epoch) right_epoch = epochs_.epoch_at(epoch_offset(epochs_, batch.header()));
    previous_epoch_ = right_epoch.value_or(batch.header().leader_epoch());
    const size_t size = batch.size_bytes();
    out_.resize(out_.size() + size);
    const MutableByteView copy{&out_[out_.size() - size], size};
    MILLRACE_TRY_ASSIGN(const ByteView buffered, batch.bytes());
    std::copy(buffered.begin(), buffered.end(), copy.data);
    if (buffered.empty()) MILLRACE_TRY(file.read_at(batch.position(), copy).status());
    if (right_epoch) {
        record::stamp_leader_epoch(copy, *right_epoch);
        doubted_.add(span);
    }
    if (noted_.overlaps(span)) present_.add(span);
    return out_.size() >= BatchScanner::kRecoveryChunkBytes ? write_out() : Status{};
}

Status Rewrite::put_aside(FileSource& file, uint64_t from, uint64_t to) {
    if (!aside_) {
        MILLRACE_TRY_ASSIGN(aside_, files_.open(aside_path_, env::OpenMode::CreateOrOpen));
    }
    return append_file_part(file, from, to, *aside_);
}

Status Rewrite::write_patch() {
    for (const Buffer& batches : std::exchange(patch_.batches, {})) {
        for (record::BatchIterator walk(batches.view()); walk.next();) {
            patched_markers_ = patched_markers_ || walk.header().is_control();
            patched_.emplace_back(walk.header().base_offset(), walk.header().crc());
        }
        out_.insert(out_.end(), batches.data(), batches.data() + batches.size());
        if (out_.size() >= BatchScanner::kRecoveryChunkBytes) MILLRACE_TRY(write_out());
    }
    return {};
}

Status Rewrite::write_out() {
    if (out_.empty()) return {};
    const uint64_t position = segment_.size_bytes();
    if (position + out_.size() > INT32_MAX)
        return {Errc::NoSpace, "the repaired segment would exceed 2 GiB"};
    const ByteView batches(out_.data(), out_.size());
    MILLRACE_TRY_ASSIGN(const bool written, segment_.write(batches));
    if (!written) return {Errc::NoSpace, "not enough free space for " + segment_.log_path()};
    for (record::BatchIterator walk(batches); walk.next();) {
        const record::BatchView header = walk.header();
        MILLRACE_TRY(segment_.note_batch(header, position + walk.start(), *config_));
        met_transactions_ = met_transactions_ || header.is_transactional();
        if (header.leader_epoch() == kNoLeaderEpoch) continue;
        if (runs_.empty() || runs_.back().epoch != header.leader_epoch()) {
            runs_.push_back({header.leader_epoch(), {header.base_offset(), header.base_offset()}});
        }
        runs_.back().offsets.end = header.base_offset() + 1;
    }
    out_.clear();
    return {};
}

Status Rewrite::install() {
    Log::State* log = *token_;
    if (log == nullptr || log->failed) return {Errc::Cancelled, "the log is closed"};
    const size_t index = log->segment_index(offsets_.begin);
    const Segment& old = *log->segments[index];
    const bool changed = log->sync.generation() != generation_ || old.base() != offsets_.begin ||
                         old.size_bytes() != size_;
    if (changed && status_.errc() != Errc::IoError)
        status_ = {Errc::Cancelled, "the log has changed"};
    if (status_.errc() == Errc::Cancelled || status_.errc() == Errc::NoSpace ||
        status_.errc() == Errc::Busy) {
        for (const SegmentFile kind : kRewrittenFiles)
            MILLRACE_TRY(remove_if_present(files_, path(kind, home_.stage)));
        return status_;
    }
    if (status_.ok()) status_ = replace(*log, index);
    // A log that is being loaded has no offsets yet.
    if (status_.ok() && log->keeper != nullptr && is_verifying()) log->check_invariants();
    return status_.ok() ? status_ : log->fail({Errc::IoError, status_.message()});
}

Status Rewrite::replace(Log::State& log, size_t index) {
    LogDamage damage = log.known_damage();
    log.met_transactions = log.met_transactions || met_transactions_;
    holes_.remove(patch_.range);
    for (const OffsetRange& range : holes_.all()) {
        lost_.add(range);
        // Apache Kafka or an earlier release may have copied the log from a compacted one.
        damage.presumed.add(range);
    }
    lost_.remove(patch_.range);
    for (const OffsetRange& range : lost_.all())
        damage.missing.add(range);
    for (const OffsetRange& range : doubted_.all())
        damage.doubted.add(range);
    const bool is_compacted = patch_.is_compacted || log.may_be_compacted();
    const bool changes_transactions = is_compacted && log.met_transactions && !patch_.range.empty();
    if (patched_markers_ || changes_transactions) damage.unreplayed.add(offsets_);
    // The other replica may have compacted more or less, so a value and its tombstone must come
    // from the same one. After a crash, the high watermark may lie below what was compacted.
    const bool mixes = is_compacted && !patch_.range.empty() && !patch_.is_gap;
    const bool begins_to_mix = mixes && !damage.is_mixed();
    if (mixes) damage.mixed_end = std::max(damage.mixed_end, patch_.range.end);
    // The copy may outlast the policy, and this replica's cleaner may have left no file.
    if (mixes) MILLRACE_TRY(log.markers.allow_gaps(log.home));
    if (begins_to_mix || (is_compacted && noted_.overlaps(patch_.range))) {
        const Offset cleaned = std::min(log.markers.dense_from(), log.log_end);
        damage.doubted.add({log.segments.front()->base(),
                            std::max({log.high_watermark, patch_.range.end, cleaned})});
    }
    const auto rename = [&]() -> Status {
        MILLRACE_TRY(report_uncertain(log));
        MILLRACE_TRY(log.store_damage(damage));
        log.segments[index]->close_files();
        return rename_files(log);
    };
    const SegmentList::Replacement by{index, 1, segment_.size_bytes(), false, now_};
    MILLRACE_TRY(replace_segments(log, by, RemovalReason::OneWitness, rename).status());
    Segment& segment = *log.segments[index];
    if (has_unnoted_holes_) segment.unchecked = {0, segment.size_bytes()};
    log.note_truncation(offsets_.begin);
    MILLRACE_TRY(correct_epochs(log, segment));

    present_.add(patch_.range);
    for (const OffsetRange& range : present_.all()) {
        damage.missing.remove(range);
        damage.presumed.remove(range);
    }
    if (!noted_.overlaps(patch_.range)) damage.doubted.remove(patch_.range);
    damage.suspects.erase(offsets_.begin);
    if (!lost_.empty())
        log_error(kRewriteLog, "{}: offsets {} are missing", segment.log_path(), lost_.to_string());
    MILLRACE_TRY(log.store_damage(std::move(damage)));
    MILLRACE_TRY(store_digests(log));
    log.flush_in_background();
    return {};
}

Status Rewrite::report_uncertain(Log::State& log) const {
    if (uncertain_.empty()) return {};
    log_error(kRewriteLog,
              "{}: offsets {} follow damaged bytes, and may be a part of a record's value",
              log.partition.to_string(), uncertain_.to_string());
    UnconfirmedOffsets next = log.markers.unconfirmed();
    for (const OffsetRange& range : uncertain_.all())
        next.served.add(range);
    return log.store_unconfirmed(std::move(next));
}

Status Rewrite::rename_files(const Log::State& log) {
    MILLRACE_TRY(remove_if_present(files_, path(SegmentFile::Index)));
    MILLRACE_TRY(remove_if_present(files_, path(SegmentFile::TimeIndex)));
    FileStage data_stage = home_.stage;
    if (!dropped_pages_.empty()) {
        // A later read may succeed, so the old file is kept. A start completes the swap.
        data_stage = FileStage::Swap;
        MILLRACE_TRY(
            files_.rename(path(SegmentFile::Log, home_.stage), path(SegmentFile::Log, data_stage)));
        MILLRACE_TRY(files_.sync_directory(home_.directory));
        const WallMs later{now_.value + 1};  // the damaged bytes have the name of this millisecond
        const std::string aside =
            set_aside_path(home_.directory, log.partition, offsets_.begin, later);
        MILLRACE_TRY(files_.rename(path(SegmentFile::Log), aside));
        MILLRACE_TRY(files_.sync_directory(aside.substr(0, aside.rfind('/'))));
    }
    for (const SegmentFile kind : kRewrittenFiles) {
        const FileStage stage = kind == SegmentFile::Log ? data_stage : home_.stage;
        MILLRACE_TRY(files_.rename(path(kind, stage), path(kind)));
    }
    return files_.sync_directory(home_.directory);
}

Status Rewrite::correct_epochs(Log::State& log, Segment& segment) {
    const auto differs = [&](const EpochRun& run) {
        return contradicts(log.epochs, run.offsets.begin, run.epoch) ||
               contradicts(log.epochs, run.offsets.end - 1, run.epoch);
    };
    const Offset known_from =
        log.epochs.earliest().value_or(EpochEntry{{}, kOffsetMax}).start_offset;
    // The file was lost together with the first segment, and a patch has brought that back.
    const bool begins_late = !patch_.range.empty() && !runs_.empty() &&
                             std::max(runs_.front().offsets.begin, log.log_start) < known_from;
    if (!begins_late && std::ranges::none_of(runs_, differs)) return {};
    // Old releases of Kafka could write falling epochs. And a loaded log never gains a later epoch.
    const auto latest = log.epochs.latest();
    const LeaderEpoch highest =
        bounds_.stored_end == kNoOffset && latest ? latest->epoch : bounds_.epoch_max;
    segment.has_odd_epochs =
        !std::ranges::is_sorted(runs_, {}, &EpochRun::epoch) || runs_.back().epoch > highest;
    if (segment.has_odd_epochs) return {};
    log_warn(kRewriteLog, "{}: correcting leader-epoch-checkpoint from the batches",
             segment.log_path());
    log.epochs =
        agree_with(log.epochs, runs_, begins_late ? log.log_start : known_from, offsets_.end);
    return log.write_epochs();
}

/// Returns the index of the sealed segment that takes the patch.
Result<size_t> make_room(Log& log, const OffsetRange& range, WallMs now) {
    Log::State& s = log.state();
    if (range.begin < s.segments.front()->base()) {
        // The batch that contains the log start begins before the empty segment that stood for it.
        MILLRACE_TRY(s.segments.lower_first_base(s, range.begin, now));
    }
    const size_t index = s.segment_index(range.begin);
    if (index + 1 == s.segments.size()) MILLRACE_TRY(s.roll_to(s.log_end, now));
    const Segment& segment = *s.segments[index];
    const bool at_end = s.known_damage().missing.contains({range.begin, s.end_of_segment(index)});
    const bool is_full =
        segment.size_bytes() >=
            std::min(kAppendedToBytesMax, static_cast<uint64_t>(s.config->segment_bytes)) ||
        range.end - segment.base() > INT32_MAX;
    if (range.empty() || range.begin == segment.base() || !at_end || !is_full) return index;
    MILLRACE_TRY(s.segments.insert(s, index + 1, range.begin, now));
    return index + 1;
}

}  // namespace

Offset patch_limit(const Log& log, Offset begin) {
    const Log::State& s = log.state();
    const size_t index = s.segment_index(begin);
    const Offset end = s.end_of_segment(index);
    const bool may_split = s.known_damage().missing.contains({begin, end});
    return std::min(end, (may_split ? begin : s.segments[index]->base()) + INT32_MAX);
}

Result<std::shared_ptr<SegmentRewrite>> SegmentRewrite::plan(Log& log, Patch patch, WallMs now) {
    const CheckedChange checked(log.state());
    Log::State& s = log.state();
    MILLRACE_TRY(s.ready());
    if (patch.range.begin < s.segments.front()->base() &&
        (s.segments.front()->size_bytes() > 0 || s.segments.size() == 1)) {
        return Status(Errc::Cancelled, "the patch begins before the log");
    }
    MILLRACE_TRY_ASSIGN(const size_t index, s.settle(make_room(log, patch.range, now)));
    if (patch.range.end > s.end_of_segment(index))
        return Status(Errc::Cancelled, "the log has changed");
    if (index + 1 == s.segments.size()) {  // it has no batches
        LogDamage damage = s.known_damage();
        damage.suspects.erase(patch.range.begin);
        MILLRACE_TRY(store_damage(log, damage));
        return Status(Errc::Cancelled, "the segment was truncated");
    }
    return std::shared_ptr<SegmentRewrite>(
        std::make_shared<Rewrite>(s, index, std::move(patch), LoadBounds{}, now));
}

Status rewrite_at_load(Log::State& log, size_t index, const LoadBounds& bounds, WallMs now) {
    Patch patch;
    patch.drops_unreadable = true;
    patch.is_only_copy = bounds.is_only_copy;
    Rewrite rewrite(log, index, std::move(patch), bounds, now);
    rewrite.run();
    return rewrite.install();
}

}  // namespace millrace::storage
