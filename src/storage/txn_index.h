// src/storage/txn_index.h: the aborted transactions of a segment; its .txnindex file.
//
// 34 bytes each: version int16 0, producer id, first and last offset, and the last stable offset
// as it was once the transaction ended. In order of last offset. The file exists only when there
// are entries, and has no checksum: txn_index_check.h says when it is believed. Source: Kafka's TransactionIndex and AbortedTxn.
#pragma once

#include <vector>

#include "millrace/storage/log_types.h"
#include "storage/file_cache.h"

namespace millrace::storage {

struct AbortedEntry {
    ProducerId producer_id;
    Offset first_offset;
    Offset last_offset;
    Offset last_stable_offset;
    friend bool operator==(const AbortedEntry&, const AbortedEntry&) = default;
};

class TxnIndex {
  public:
    static constexpr size_t kEntryBytes = 34;
    /// One segment of 2 GiB cannot hold more markers than this.
    static constexpr uint64_t kFileBytesMax = uint64_t{1} << 31;
    TxnIndex(FileHome& home, Offset base) : handle_(home, base, SegmentFile::TxnIndex) {}

    bool exists() const { return count_ > 0 || on_disk_; }
    uint32_t count() const { return count_; }
    /// Takes over a file of `file_bytes`, unchecked; false: rebuild it.
    bool load(uint64_t file_bytes);
    /// The file is gone, and the entries that follow are the right ones.
    void forget() {
        count_ = 0;
        on_disk_ = false;
        vouch(0);
    }
    /// Whether the CRC-32C of the right entries is known. Each read of the file then compares it.
    bool is_checked() const { return checked_; }
    uint32_t crc() const { return crc_; }
    void vouch(uint32_t crc) {
        crc_ = crc;
        checked_ = true;
    }
    void distrust() { checked_ = false; }
    static std::string encode(const std::vector<AbortedEntry>& entries);
    Status append(const AbortedEntry& entry);
    /// Corrupt: the index is unchecked from then on.
    Result<std::vector<AbortedEntry>> entries();
    /// Collects into `out` what a read over [fetch_offset, upper) must know. Returns true when no
    /// later segment can add anything.
    Result<bool> collect(Offset fetch_offset, Offset upper, std::vector<AbortedTransaction>& out);
    /// Drops entries with last offset >= `offset`.
    Status truncate(Offset offset);
    SegmentFileHandle& handle() { return handle_; }

    /// The device has refused a read, so the file is replaced without another.
    bool is_unreadable = false;

  private:
    Result<std::vector<AbortedEntry>> read_entries();
    SegmentFileHandle handle_;
    uint32_t count_ = 0;
    uint32_t crc_ = 0;
    bool on_disk_ = false;
    bool checked_ = true;
};

}  // namespace millrace::storage
