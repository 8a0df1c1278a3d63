// src/storage/segment.h: a data file and its three indexes as a unit.
//
// Owned by its log. The log decides offsets and when to roll; the segment keeps file, indexes and
// their bookkeeping in step. Source: Kafka's LogSegment (KAFKA.md F.1-F.3).
#pragma once

#include <algorithm>
#include <optional>
#include <utility>

#include "millrace/record/batch.h"
#include "millrace/storage/log_config.h"
#include "millrace/storage/log_types.h"
#include "storage/batch_scanner.h"
#include "storage/offset_index.h"
#include "storage/time_index.h"
#include "storage/txn_index.h"

namespace millrace::storage {

/// A batch found in a segment.
struct BatchPlace {
    uint64_t position = 0;
    uint64_t size_bytes = 0;
    Offset base_offset;
    Offset last_offset;
};

class Segment {
  public:
    /// `jitter_ms`: drawn by the log, uniform below segment.jitter.ms.
    Segment(FileHome& home, Offset base, WallMs created, int64_t jitter_ms);
    Segment(const Segment&) = delete;
    Segment& operator=(const Segment&) = delete;

    Offset base() const { return base_; }
    uint64_t size_bytes() const { return size_bytes_; }

    // --- life
    /// New empty files; what lies there under these names is replaced. `folder_new`: nothing does.
    Status create(const LogConfig& config, bool folder_new = false);
    /// Takes over existing files: sizes as found; index contents are checked by check_indexes.
    void adopt(uint64_t log_bytes) {
        size_bytes_ = log_bytes;
        if (log_bytes == 0) largest_ = TimeIndexEntry{kNoTimestamp, base_};
    }
    /// Looks at the index files on disk; false: missing or implausible, rebuild them.
    Result<bool> check_indexes();
    /// False when index entries speak of offsets at or behind `end`: rebuild them.
    Result<bool> indexes_below(Offset end);
    /// Becoming inactive: last time index entry, pending entries out, files trimmed.
    Status seal(const LogConfig& config);
    void close_files();
    /// This sealed segment is on stable storage as a whole.
    void note_synced();
    /// So are the bytes of the data file.
    void note_log_synced() { log_.note_synced(); }
    /// Renames every file of the segment to `.deleted` and returns the new paths.
    Result<std::vector<std::string>> rename_deleted();

    // --- append
    /// Whether `batch` must go to a new segment, when `pending_bytes` of accepted batches are still
    /// to be written before it (the first of them at `pending_first`).
    struct Pending {
        uint64_t bytes = 0;
        WallMs first_timestamp = kNoTimestamp;
    };
    Result<bool> should_roll(const record::BatchView& batch, const Pending& pending, WallMs now,
                             const LogConfig& config) {
        const int64_t relative = batch.last_offset() - base_;
        if (relative < 0 || relative > INT32_MAX) return true;
        return is_full_for(batch, pending, now, config);
    }
    /// The same but for its offsets, which it need not have yet.
    Result<bool> is_full_for(const record::BatchView& batch, const Pending& pending, WallMs now,
                             const LogConfig& config);
    /// One write at the end. REQUIRES: whole batches; note_batch for each afterwards. False: the
    /// device is full, and the file as it was.
    Result<bool> write(ByteView batches);
    /// The same in two steps: they join FileHome::unwritten, which is written later. `end`: the log's, before them.
    /// REQUIRES: may_defer(), or note_batch would have to read the file.
    void defer(Buffer batches, Offset end) {
        const uint64_t position = std::exchange(size_bytes_, size_bytes_ + batches.size());
        home_.unwritten.add(std::move(batches), {end, position});
        deferred_ = true;
    }
    bool may_defer() const { return largest_.has_value(); }
    bool write_may_wait() { return log_.write_may_wait(); }
    Result<std::shared_ptr<env::File>> log_file_to_write() { return log_.open_to_write(); }
    Status note_batch(const record::BatchView& header, uint64_t position, const LogConfig& config);
    Status note_aborted(const AbortedEntry& entry) { return txns_.append(entry); }

    // --- find
    /// First batch whose last offset is >= `offset`.
    Result<std::optional<BatchPlace>> find(Offset offset);
    /// The batch that starts at `position`.
    Result<std::optional<BatchPlace>> batch_at(uint64_t position);
    /// Offset after the last batch (scan behind the last index entry).
    Result<Offset> read_next_offset();
    /// The same without a read, if the segment has not changed since the last.
    Result<Offset> next_offset();
    /// Largest record timestamp and the last offset of the first batch with it; (-1, base) if none.
    Result<TimeIndexEntry> largest_timestamp();
    /// Largest record timestamp of the first batch. REQUIRES: not empty.
    Result<WallMs> first_batch_timestamp();
    /// The largest for retention: file modification time when there is no record timestamp.
    Result<WallMs> largest_timestamp_or_modified();
    /// The answer of a look-up by time. It rests on the batches from an offset to a position.
    struct TimeScan {
        std::optional<TimestampOffset> found;
        uint64_t end_position = 0;
        Offset from{0};
    };
    /// First record with timestamp >= target and offset >= from.
    Result<TimeScan> find_timestamp(WallMs target, Offset from);
    /// First record of the batch that ends at `batch_last` with exactly this timestamp.
    Result<TimeScan> find_record_at(WallMs timestamp, Offset batch_last);

    // --- cut
    /// Drops batches from the one that holds `offset` on; durable on return. Returns the new end
    /// position. The log's next offset is then min(offset, base of the cut batch).
    Result<uint64_t> truncate(Offset offset, WallMs now);
    Status truncate_bytes(uint64_t bytes);
    /// Empties the indexes before a rebuild.
    Status reset_indexes(const LogConfig& config, bool with_txn_index);
    /// Of a segment without batches: whatever the indexes hold goes; empty files are left alone.
    Status clear_indexes(bool with_txn_index);
    /// Reads all entries: false when they do not rise (pages lost in a crash read as zeros).
    Result<bool> indexes_rise();
    Status remove_txn_index();
    bool txn_index_good() const { return txn_index_good_; }

    Result<std::shared_ptr<env::File>> log_file() { return log_.open(); }
    Result<LookUpFile> look_up_file() {
        MILLRACE_TRY_ASSIGN(std::shared_ptr<env::File> file, log_.open());
        const bool goes_on = deferred_ && !home_.unwritten.empty();
        return LookUpFile(home_, std::move(file), goes_on ? home_.unwritten.begin().position : size_bytes_, goes_on,
                          unchecked);
    }
    std::string log_path() const { return log_.path(); }
    OffsetIndex& offsets() { return offsets_; }
    TimeIndex& times() { return times_; }
    TxnIndex& txns() { return txns_; }

    /// Everything of this sealed segment is on stable storage.
    bool synced = false;
    /// Its batches contradict the log's leader epochs, and a rewrite could not change that.
    bool has_odd_epochs = false;
    /// The device has refused a read of it, so reads do not wait for the device again.
    bool is_unreadable = false;
    /// A read checks them first. One miss of the page cache adds all, because the kernel reads ahead.
    UncheckedBytes unchecked;

  private:
    /// largest_timestamp(), or for a damaged segment the last entry of its time index.
    Result<TimeIndexEntry> largest_timestamp_to_index();
    /// find() from an index entry's position on. False: the entry is wrong.
    Result<bool> find_from(uint64_t from, Offset offset, std::optional<BatchPlace>& place);
    Result<TimeScan> scan_records(uint64_t from, uint64_t end, WallMs target, Offset from_offset, bool exact);
    FileHome& home_;
    Offset base_;
    uint64_t size_bytes_ = 0;
    uint64_t bytes_since_index_ = 0;
    WallMs created_;
    int64_t jitter_ms_;
    bool txn_index_good_ = true;
    bool deferred_ = false;  // since it is the active one: what the log has unwritten is its
    std::optional<TimeIndexEntry> largest_;      // loaded on demand
    std::optional<WallMs> first_batch_timestamp_;
    std::pair<Offset, uint64_t> found_end_;      // by read_next_offset, and the size at that time
    SegmentFileHandle log_;
    OffsetIndex offsets_;
    TimeIndex times_;
    TxnIndex txns_;
};

}  // namespace millrace::storage
