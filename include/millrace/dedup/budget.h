// include/millrace/dedup/budget.h: how the windows of a node share dedup.memory.bytes.
#pragma once

#include <cstdint>
#include <vector>

namespace millrace::dedup {

/// The size that no window may exceed. While the windows fit into `limit`, the largest may take all
/// that is free. Otherwise the largest ones shrink to one size, until all fit.
uint64_t window_bytes_max(std::vector<uint64_t> window_bytes, uint64_t limit);

}  // namespace millrace::dedup
