// tests/fuzz/seeded_harness.h: the harnesses that are linked into millrace_seeded_fuzz.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>

namespace millrace::fuzz {

using Entry = int (*)(const uint8_t* data, size_t size);

/// By the name of their source. The files that tools/dev/unity.py writes add them before main().
inline std::map<std::string_view, Entry>& harnesses() {
    static std::map<std::string_view, Entry> all;
    return all;
}

}  // namespace millrace::fuzz
