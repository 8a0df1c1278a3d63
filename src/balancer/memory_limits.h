// src/balancer/memory_limits.h: the values that the stored Memory can hold.
#pragma once

#include <cstdint>

namespace millrace::balancer {

/// Of times, counts and bytes. The sum of two does not overflow.
inline constexpr int64_t kStoredNumberMax = (int64_t{1} << 60) - 1;

/// Of a plan id.
inline bool is_word_char(char c) { return c > ' ' && c <= '~'; }

/// The hold of a refill names its topics with this, so that it stops no other move of them.
inline constexpr const char* kHeldRefillSuffix = "+refill";

}  // namespace millrace::balancer
