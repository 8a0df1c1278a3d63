// tests/unit/table/simulation_test.cc: the simulation of `millrace_sim --tables`, as a unit test.
//
// MILLRACE_TABLE_SEEDS=N runs more seeds. MILLRACE_TABLE_TRACE=SEED prints the events of one.
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <string>

#include "sim/tables/run.h"

namespace millrace::sim::tables {
namespace {

uint64_t number_in_environment(const char* name, uint64_t otherwise) {
    const char* text = std::getenv(name);
    return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

TEST(TableSimulation, EveryRecordIsInATableOnce) {
    const uint64_t traced = number_in_environment("MILLRACE_TABLE_TRACE", 0);
    const uint64_t last = traced > 0 ? traced : number_in_environment("MILLRACE_TABLE_SEEDS", 20);
    std::map<std::string, int64_t> total;
    for (uint64_t seed = traced > 0 ? traced : 1; seed <= last; ++seed) {
        const Report report = run_seed(seed, nullptr, traced > 0);
        EXPECT_EQ(report.invariant, "") << "seed " << seed << " " << report.failure;
        for (const auto& [name, count] : report.exercised)
            total[name] += count;
    }
    if (traced > 0) return;
    for (const char* name : {"rows",           "dead-letters",    "given-up",
                             "races",          "unclear",         "late-writes",
                             "kills",          "frozen",          "outages",
                             "pauses",         "offsets-skipped", "offsets-repeated",
                             "merges",         "checkpoints",     "loaded-checkpoints",
                             "cleaned",        "files-expired",   "objects-deleted",
                             "foreign-merges", "foreign-columns"}) {
        EXPECT_GT(total[name], 0) << "never exercised: " << name;
        RecordProperty(name, std::to_string(total[name]));
    }
}

TEST(TableSimulation, ASeedRepeats) {
    const uint64_t hash = run_seed(3).hash;
    EXPECT_EQ(run_seed(3).hash, hash);
    EXPECT_NE(run_seed(4).hash, hash);
}

TEST(TableSimulation, FindsThePlantedFaults) {
    constexpr uint64_t kSeedsMax = 60;
    for (const Fault& fault : faults()) {
        uint64_t seed = 1;
        while (seed <= kSeedsMax && run_seed(seed, &fault).invariant != fault.invariant)
            ++seed;
        EXPECT_LE(seed, kSeedsMax) << "not found: " << fault.name;
        RecordProperty(fault.name, std::to_string(seed));
    }
}

}  // namespace
}  // namespace millrace::sim::tables
