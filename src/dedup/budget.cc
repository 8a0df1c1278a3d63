// src/dedup/budget.cc: windows below an equal share leave the rest to the larger ones.
#include "millrace/dedup/budget.h"

#include <algorithm>

namespace millrace::dedup {

uint64_t window_bytes_max(std::vector<uint64_t> window_bytes, uint64_t limit) {
    std::sort(window_bytes.begin(), window_bytes.end());
    for (size_t i = 0; i + 1 < window_bytes.size(); ++i) {
        const uint64_t share = limit / (window_bytes.size() - i);
        if (window_bytes[i] > share) return share;
        limit -= window_bytes[i];
    }
    return limit;
}

}  // namespace millrace::dedup
