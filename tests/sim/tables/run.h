// tests/sim/tables/run.h: leaders, keepers and another writer of one table, on a failing store.
//
// It needs only the table library, so millrace_table_test runs it as well as millrace_sim --tables.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

namespace millrace::sim::tables {

/// A lie at a port, which makes the product act as if it had a bug.
enum class Lie : uint8_t {
    None,
    PutOverwrites,
    OffsetsUnseen,
    CleaningUnseen,
    CheckpointWithoutOffsets,
    UploadUnwritten,
    MergeDropsRow,
    EpochUnchecked,
    AbortedRead,
    DeadLettersUnseen,
};

struct Fault {
    const char* name;
    const char* text;
    Lie lie;
    const char* invariant;  // that must find it
};
std::span<const Fault> faults();
/// Null for a name that is none of them.
const Fault* find_fault(std::string_view name);

struct Report {
    std::string invariant;  // the first that broke, or empty
    std::string failure;
    bool liveness = false;
    uint64_t hash = 0;
    uint64_t events = 0;
    int64_t virtual_ms = 0;
    std::map<std::string, int64_t> exercised;
};

/// With a fault, only the fault's invariant is reported.
Report run_seed(uint64_t seed, const Fault* fault = nullptr, bool trace = false);

}  // namespace millrace::sim::tables
