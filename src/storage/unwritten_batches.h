// src/storage/unwritten_batches.h: the last batches of a log, which have their offsets and are not in its file yet.
//
// They wait for one write that takes them all; while that runs beside the shard, more may gather behind it.
// Look-ups read them as if they were in the file. Nobody is sent them, or told of them.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/env/disk.h"

namespace millrace::storage {

class UnwrittenBatches {
  public:
    /// Where in the log, and in the file of its active segment.
    struct Place {
        Offset offset;
        uint64_t position = 0;
    };

    bool empty() const { return parts_.empty(); }
    size_t count() const { return parts_.size(); }
    size_t bytes() const { return bytes_; }
    std::span<const Buffer> parts() const { return parts_; }
    /// Where the file ends. REQUIRES: not empty.
    const Place& begin() const { return begin_; }

    /// `batches` follow those before; `at` is the log's end without them.
    void add(Buffer batches, Place at) {
        if (parts_.empty()) begin_ = at;
        bytes_ += batches.size();
        parts_.push_back(std::move(batches));
    }
    /// As env::File::read_at. REQUIRES: `position` is not before begin().
    size_t read_at(uint64_t position, MutableByteView out) const;

    /// The file was cut there. REQUIRES: not behind begin(), and no write is under way.
    void drop(uint64_t position);

    /// All of them, now. REQUIRES: no write is under way. After a failure they stay: the file does not have them.
    Status write(env::File& file);
    /// The same beside the shard; `end` is the log's. When `done` comes, finish_write() does not wait.
    void begin_write(env::File& file, Offset end, MoveFunction<void()> done);
    bool is_being_written() const { return under_way_ != nullptr; }
    /// Blocking. REQUIRES: is_being_written().
    Status finish_write();

  private:
    struct UnderWay {
        std::shared_ptr<env::PendingWrite> write;
        size_t count = 0;  // of the first parts
        Place end;
    };
    std::vector<Buffer> parts_;
    size_t bytes_ = 0;
    Place begin_;
    std::unique_ptr<UnderWay> under_way_;
};

}  // namespace millrace::storage
