// tests/bench/frames.h: requests that are encoded before the clock starts.
#pragma once

#include <array>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <string>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/rng.h"

namespace millrace::bench {

/// Ends the process with what errno says.
[[noreturn]] void die(const std::string& what);

struct Options {
    std::string mode;
    std::map<std::string, std::string> values;
    int64_t number(const char* name, int64_t otherwise) const {
        const auto found = values.find(name);
        return found == values.end() ? otherwise : std::atoll(found->second.c_str());
    }
    std::string text(const char* name, const char* otherwise) const {
        const auto found = values.find(name);
        return found == values.end() ? otherwise : found->second;
    }
};

/// One batch of --batch-bytes, compressed by --codec. Its values are lines of the file --values, or else like JSON of
/// --record-bytes. `plain_bytes` gets its size before compression.
Buffer make_batch(const Options& options, Rng& rng, size_t* plain_bytes = nullptr);

/// Not one that a broker has given out, and another one for each `number` and each run.
int64_t producer_id(size_t number);

/// Makes a batch that of an idempotent producer, without a pass over its records: a CRC is linear in each bit.
class BatchStamp {
  public:
    static constexpr size_t kHeadBytes = 61;

    explicit BatchStamp(ByteView batch);
    /// Writes the first kHeadBytes of the batch, and advances `sequence` past it.
    void write(uint8_t* head, int64_t producer, int32_t& sequence) const;

  private:
    static constexpr size_t kFieldsAt = 43;  // producer id, epoch and first sequence
    static constexpr size_t kFieldsBytes = 14;
    std::array<uint8_t, kHeadBytes> head_{};  // with zeros in those fields
    std::array<uint32_t, kFieldsBytes * 8> crc_of_bit_{};
};

/// Whole frames, length first.
std::vector<uint8_t> produce_frame(const Options& options, const Buffer& batch, int partition);
std::vector<uint8_t> fetch_frame(const Options& options, int partition, int64_t offset,
                                 int32_t max_wait_ms);

}  // namespace millrace::bench
