// tests/sim/read_committed.h: reads a replica's committed batches without a disk operation.
#pragma once

#include <fmt/core.h>

#include <string>

#include "millrace/broker/partition.h"
#include "millrace/record/batch_iterator.h"
#include "support/sim_disk.h"

namespace millrace::sim {

/// The batch as it was appended. A bit may have flipped on the leader before the commit.
inline std::string without_flipped_bit(const record::BatchView& batch) {
    std::string bytes(batch.bytes().text());
    if (batch.valid_crc()) return bytes;
    for (char& byte : bytes) {
        const char found = byte;
        for (int bit = 0; bit < 8; ++bit) {
            byte = static_cast<char>(found ^ (1 << bit));
            if (record::BatchView(ByteView(bytes)).valid_crc()) return bytes;
        }
        byte = found;
    }
    return bytes;
}

/// Visits the batches from `next` to `end`, and advances `next`.
template <class Visit>
void read_batches(const support::SimDisk& disk, broker::Partition& partition, int64_t& next,
                  int64_t end, const Visit& visit) {
    for (int64_t before = -1; next < end && next != before;) {
        before = next;
        const std::string& folder = partition.log().directory();
        const std::string name =
            disk.peek_last_name(folder, fmt::format("{:020}.log", next), ".log");
        const std::string file = disk.peek(fmt::format("{}/{}", folder, name), 0, SIZE_MAX);
        for (record::BatchIterator walk{ByteView(file)}; walk.next();) {
            if (walk.batch().next_offset().value <= next) continue;
            const std::string bytes = without_flipped_bit(walk.batch());
            const record::BatchView batch{ByteView(bytes)};
            if (batch.next_offset().value <= next) continue;
            if (batch.base_offset().value >= end) break;
            visit(batch);
            next = batch.next_offset().value;
        }
    }
}

/// The same up to the high watermark.
template <class Visit>
void read_committed(const support::SimDisk& disk, broker::Partition& partition, int64_t& next,
                    const Visit& visit) {
    read_batches(disk, partition, next, partition.high_watermark().value, visit);
}

}  // namespace millrace::sim
