// src/quorum/log_check.cc: one pass over the segments of the metadata log.
#include "quorum/log_check.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "millrace/quorum/quorum_records.h"
#include "millrace/storage/metadata_snapshot.h"
#include "quorum/synced_mark.h"

namespace millrace::quorum {

namespace {

constexpr size_t kCheckChunkBytes = size_t{256} * 1024;
constexpr uint64_t kEpochFileBytesMax = uint64_t{64} * 1024 * 1024;
constexpr size_t kSegmentNameDigits = 20;

/// Reads a file in chunks, from front to back.
class ChunkReader {
  public:
    ChunkReader(env::File& file, uint64_t size) : file_(file), size_(size) {}

    /// Fewer bytes at the end of the file. They are valid until the next call.
    Result<ByteView> read(uint64_t position, size_t bytes) {
        if (position + bytes > start_ + chunk_.size()) {
            Status status = fill(position, std::max(bytes, ahead_bytes_));
            // The batches before an unreadable block are intact, so they are read one by one.
            if (status.errc() == Errc::IoError && std::exchange(ahead_bytes_, 0) > bytes)
                status = fill(position, bytes);
            MILLRACE_TRY(status);
        }
        const size_t skipped = position - start_;
        return ByteView(chunk_.data() + skipped, std::min(bytes, chunk_.size() - skipped));
    }

    /// Empty if no whole batch begins there.
    Result<ByteView> batch_at(uint64_t position) {
        MILLRACE_TRY_ASSIGN(const ByteView header, read(position, record::kBatchHeaderBytes));
        if (header.size < record::kBatchHeaderBytes) return ByteView();
        const int64_t size =
            record::BatchView(header).length() + int64_t{record::kLogOverheadBytes};
        if (size < int64_t{record::kBatchHeaderBytes} || size > kCheckedBatchBytesMax)
            return ByteView();
        MILLRACE_TRY_ASSIGN(const ByteView batch, read(position, static_cast<size_t>(size)));
        return batch.size == static_cast<size_t>(size) ? batch : ByteView();
    }

  private:
    Status fill(uint64_t position, size_t bytes) {
        start_ = position;
        chunk_.resize(std::min<uint64_t>(bytes, size_ - position));
        const Result<size_t> got = file_.read_at(position, {chunk_.data(), chunk_.size()});
        chunk_.resize(got.ok() ? *got : 0);
        return got.status();
    }

    env::File& file_;
    uint64_t size_;
    size_t ahead_bytes_ = kCheckChunkBytes;
    uint64_t start_ = 0;
    std::vector<uint8_t> chunk_;
};

class LogChecker {
  public:
    LogChecker(env::FileSystem& files, const std::string& directory,
               std::optional<LeaderEpoch> known_epoch)
        : files_(files), directory_(directory), known_epoch_(known_epoch) {}

    Result<LogCheck> run() {
        MILLRACE_TRY(list_segments());
        MILLRACE_TRY(read_epochs());
        MILLRACE_TRY(read_mark());
        for (size_t i = 0; i < found_.segments.size(); ++i)
            MILLRACE_TRY(check_segment(i));
        if (at_.offset < mark_.end_offset) {
            note_gap(fmt::format("the log ends at offset {}, but was synced up to offset {}",
                                 at_.offset.value, mark_.end_offset.value));
        }
        check_unconfirmed_epoch();
        return std::move(found_);
    }

  private:
    using Kind = LogFault::Kind;

    Status list_segments() {
        MILLRACE_TRY_ASSIGN(const auto entries, files_.list(directory_));
        for (const env::DirectoryEntry& entry : entries) {
            const std::string& name = entry.name;
            if (name.size() < kSegmentNameDigits || name.substr(kSegmentNameDigits) != ".log")
                continue;
            Offset base(0);
            const char* const end = name.data() + kSegmentNameDigits;
            if (std::from_chars(name.data(), end, base.value).ptr == end)
                found_.segments.push_back({base, name});
        }
        return {};
    }

    Status read_epochs() {
        const auto file =
            files_.open(directory_ + "/leader-epoch-checkpoint", env::OpenMode::ReadOnly);
        if (!file.ok()) return file.status().errc() == Errc::NotFound ? Status() : file.status();
        MILLRACE_TRY_ASSIGN(const uint64_t size, (*file)->size());
        if (size == 0 || size > kEpochFileBytesMax) return {};
        ChunkReader reader(**file, size);
        const Result<ByteView> bytes = reader.read(0, size);
        if (!bytes.ok()) return bytes.status().errc() == Errc::IoError ? Status() : bytes.status();
        auto epochs = storage::LeaderEpochs::from_text(bytes->text());
        if (epochs.ok()) epochs_ = *std::move(epochs);
        return {};
    }

    Status read_mark() {
        MILLRACE_TRY_ASSIGN(const auto mark, read_synced_mark(files_, directory_));
        mark_ = mark.value_or(kNoSyncedMark);
        synced_below_ = mark_.end_offset;
        found_.has_mark = mark.has_value();
        if (found_.has_mark) return {};
        MILLRACE_TRY_ASSIGN(const auto snapshots,
                            storage::list_metadata_snapshots(files_, directory_));
        if (!snapshots.empty()) synced_below_ = snapshots.back().id.end_offset;
        return {};
    }

    Status check_segment(size_t index) {
        const SegmentName& segment = found_.segments[index];
        if (index > 0 && segment.base != at_.offset) {
            note_gap(fmt::format("the segment ends at offset {}, but the next begins at offset {}",
                                 at_.offset.value, segment.base.value));
        }
        at_ = {index, 0, segment.base};
        MILLRACE_TRY_ASSIGN(const auto file,
                            files_.open(directory_ + "/" + segment.name, env::OpenMode::ReadOnly));
        MILLRACE_TRY_ASSIGN(const uint64_t size, file->size());
        ChunkReader reader(*file, size);
        while (at_.position < size) {
            const Result<ByteView> read = reader.batch_at(at_.position);
            if (read.status().errc() == Errc::IoError) {
                found_.may_miss_voters = true;
                note(Kind::Refused, at_, "the batch cannot be read: " + read.status().message());
                break;
            }
            MILLRACE_TRY(read.status());
            const ByteView bytes = *read;
            if (bytes.empty()) {
                note_gap("no whole batch starts here");
                break;
            }
            const record::BatchView batch(bytes);
            check_batch(batch);
            at_.position += bytes.size;
            at_.offset = at_.offset + (int64_t{batch.last_offset_delta()} + 1);
        }
        return {};
    }

    void check_batch(const record::BatchView& batch) {
        if (batch.magic() != record::kMagicV2 && batch.valid_crc()) {
            return note(Kind::Doubtful, at_,
                        fmt::format("the batch has message format {}", batch.magic()));
        }
        if (!batch.valid_crc()) {
            found_.may_miss_voters |= batch.is_control();
            return note(Kind::Unreadable, at_, "the batch fails its checksum");
        }
        const std::optional<bool> begins_epoch = batch.is_control() ? read_control(batch) : false;
        if (batch.base_offset() != at_.offset) {
            // A torn write can leave zeros in the first bytes of a batch.
            const bool may_be_torn =
                batch.base_offset() < at_.offset && at_.offset >= synced_below_;
            return note(may_be_torn ? Kind::Unreadable : Kind::Misplaced, at_,
                        fmt::format("the batch has offset {} instead of {}",
                                    batch.base_offset().value, at_.offset.value));
        }
        if (found_.fault) return;
        check_epoch(batch, begins_epoch.value_or(batch.leader_epoch() != epoch_));
    }

    /// Whether it has a LeaderChange; nothing if it has records of a newer release.
    std::optional<bool> read_control(const record::BatchView& batch) {
        const auto records = decode_control_batch(batch);
        if (!records.ok()) return std::nullopt;
        bool begins_epoch = false;
        for (const raft::ControlRecord& record : *records) {
            if (const auto* leader = std::get_if<raft::LeaderChange>(&record)) {
                begins_epoch = true;
                found_.voters = leader->voters;
                found_.may_miss_voters = false;
            } else if (const auto* change = std::get_if<raft::VotersChange>(&record)) {
                found_.voters.clear();
                for (const raft::Voter& voter : change->voters.voters())
                    found_.voters.push_back(voter.key.id);
                found_.has_voters_record = true;
                found_.may_miss_voters = false;
            }
        }
        return begins_epoch;
    }

    void check_epoch(const record::BatchView& batch, bool begins_epoch) {
        const LeaderEpoch epoch = batch.leader_epoch();
        const bool is_new = begins_epoch || epoch_ == kNoLeaderEpoch;
        if (is_new ? epoch <= epoch_ : epoch != epoch_) {
            // If the previous batch is alone in its epoch, either of the two can be wrong.
            const bool is_listed = unconfirmed_ && epochs_.epoch_at(unconfirmed_->offset) == epoch_;
            return note(
                Kind::Misplaced, is_listed ? at_ : unconfirmed_.value_or(at_),
                fmt::format("the batch at offset {} has leader epoch {}, which cannot follow {}",
                            at_.offset.value, epoch.value, epoch_.value));
        }
        if (is_new) check_unconfirmed_epoch();
        epoch_ = epoch;
        unconfirmed_ = is_new ? std::optional(at_) : std::nullopt;
        if (at_.offset >= mark_.end_offset || epoch == mark_.epoch) return;
        if (epoch < mark_.epoch && batch.next_offset() < mark_.end_offset) return;
        if (is_new && epochs_.epoch_at(at_.offset) != epoch) {
            return note(
                Kind::Misplaced, at_,
                fmt::format("the batch has leader epoch {}, but the log was synced in epoch {}",
                            epoch.value, mark_.epoch.value));
        }
        // A release that knows no mark has truncated the log.
        mark_ = kNoSyncedMark;
        synced_below_ = Offset(0);
        found_.has_mark = false;
    }

    /// An epoch with a single batch can only be compared with other files.
    void check_unconfirmed_epoch() {
        if (!unconfirmed_) return;
        const bool contradicted =
            unconfirmed_->offset < mark_.end_offset
                ? epoch_ != mark_.epoch && is_listed_otherwise(unconfirmed_->offset)
                : epoch_ > known_epoch_.value_or(epoch_);
        if (!contradicted) return;
        note(Kind::Doubtful, *unconfirmed_,
             fmt::format("the batch has leader epoch {}, which this node did not record",
                         epoch_.value));
    }

    bool is_listed_otherwise(Offset start) const {
        return std::ranges::any_of(epochs_.entries(), [&](const storage::EpochEntry& entry) {
            return entry.start_offset == start && entry.epoch != epoch_;
        });
    }

    void note_gap(const std::string& reason) {
        found_.may_miss_voters = true;
        note(Kind::Unreadable, at_, reason);
    }

    void note(Kind kind, const LogPlace& place, const std::string& reason) {
        if (found_.fault) return;
        const std::string path = found_.segments.empty()
                                     ? directory_
                                     : directory_ + "/" + found_.segments[place.segment].name;
        found_.fault =
            LogFault{kind, place, fmt::format("{} at {}: {}", path, place.position, reason),
                     place.offset < synced_below_};
    }

    env::FileSystem& files_;
    const std::string& directory_;
    std::optional<LeaderEpoch> known_epoch_;
    storage::LeaderEpochs epochs_;
    storage::EpochEnd mark_ = kNoSyncedMark;
    Offset synced_below_{0};
    LogCheck found_;
    LogPlace at_;
    LeaderEpoch epoch_ = kNoLeaderEpoch;   // of the previous batch
    std::optional<LogPlace> unconfirmed_;  // the previous batch, if it is the first of its epoch
};

}  // namespace

Result<LogCheck> check_log(env::FileSystem& files, const std::string& directory,
                           std::optional<LeaderEpoch> known_epoch) {
    return LogChecker(files, directory, known_epoch).run();
}

Status as_damage(const Status& read, const std::string& path) {
    if (read.errc() != Errc::IoError) return read;
    return {Errc::Corrupt, fmt::format("{} cannot be read: {}", path, read.message())};
}

Status check_snapshot(env::FileSystem& files, const std::string& path) {
    MILLRACE_TRY_ASSIGN(const auto reader, storage::MetadataSnapshotReader::open(files, path));
    Buffer last;
    while (true) {
        MILLRACE_TRY_ASSIGN(std::optional<Buffer> batch, as_damage(reader->next(), path));
        if (!batch) break;
        last = *std::move(batch);
    }
    if (last.empty()) return {Errc::Corrupt, path + " is empty"};
    const record::BatchView view(last.view());
    if (view.is_control() && !decode_snapshot_header(view).ok()) return {};
    return {Errc::Corrupt, path + " ends before its footer"};
}

}  // namespace millrace::quorum
