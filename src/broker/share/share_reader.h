// src/broker/share/share_reader.h: the record batches at an offset, without waiting for a disk or a
// store.
//
// Keeps the batch list of its last read, because consecutive fetches take small parts of it. Local
// records stay in their file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <utility>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/broker/partition.h"
#include "millrace/share/log_batches.h"

namespace millrace::broker {

class ShareReader {
  public:
    /// Of one read. A larger batch is read whole.
    static constexpr int32_t kReadBytes = 1 << 20;

    /// `wake` is called when is_waiting() turns false. It may only take a note.
    ShareReader(Shard& shard, std::function<void()> wake) : shard_(shard), wake_(std::move(wake)) {}

    /// From the first batch that ends at or after `offset`; valid until the next call. Empty at the
    /// end of the log, after an error, and while is_waiting().
    std::span<const share::LogBatch> batches_at(Partition& partition, int64_t offset,
                                                bool read_committed);
    /// The positions of the batches refer to these bytes.
    const ChainPiece& records() const { return records_; }
    bool is_waiting() const { return waiting_; }
    /// Of the last read.
    ErrorCode error() const { return error_; }
    /// Lets go of the file or the memory, unless it was used since the last call. Records
    /// from the store stay while `spare_bytes` last, or a slow member would never find them here.
    void forget_if_unused(size_t& spare_bytes);

  private:
    class StoreRead;

    std::span<const share::LogBatch> known(int64_t offset, bool read_committed) const;
    void read(Partition& partition);
    void load(const Partition& partition, const storage::MissingBytes& missing);
    void read_store(const Partition& partition, PartitionRead described);
    Status take(const PartitionRead& result);
    void pause();
    void resume();

    Shard& shard_;
    std::function<void()> wake_;
    ChainPiece records_;
    std::vector<share::LogBatch> batches_;
    int64_t from_ = 0;  // the offset of the last read
    bool read_committed_ = false;
    bool waiting_ = false;
    bool used_ = false;
    bool copied_ = false;  // out of the read buffer of tiered storage
    uint8_t loads_ = 0;
    ErrorCode error_ = ErrorCode::None;
    Lifetime alive_;
};

}  // namespace millrace::broker
