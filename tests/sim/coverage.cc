// tests/sim/coverage.cc: the names of the counters, and how many seeds each needs.
#include "sim/coverage.h"

#include <iterator>

namespace millrace::sim {

namespace {

struct CoveredRow {
    const char* name;
    uint64_t seeds;  // of its mode, from which the count must not be 0
};
constexpr uint64_t kNeverRequired = ~uint64_t{0};
constexpr uint64_t kFewSeeds = 48;
constexpr uint64_t kManySeeds = 500;  // the rarest occur in 2% of the seeds
constexpr CoveredRow kCoveredRows[] = {
    {"plan-done", kManySeeds},
    {"plan-taken-over", kManySeeds},
    {"plan-paused", kNeverRequired},
    {"plan-cancelled", kNeverRequired},
    {"plan-undone", kNeverRequired},
    {"plan-unsubmitted", kNeverRequired},
    {"plan-overwritten", kNeverRequired},
    {"command-killed", kNeverRequired},
    {"kill-in-plan", kManySeeds},
    {"crash-in-plan", kNeverRequired},
    {"full-disk-in-plan", kManySeeds},
    {"off-repaired", kManySeeds},
    {"advised", kFewSeeds},
    {"repair-moved", kFewSeeds},
    {"continuous-moved", kFewSeeds},
    {"repair-moves", kManySeeds},
    {"separation-moves", kManySeeds},
    {"evening-moves", kManySeeds},
    {"leader-moves", kNeverRequired},  // only --steady has enough traffic, and it demands them
    {"join", kManySeeds},
    {"loss", kManySeeds},
    {"roll", kManySeeds},
    {"outage", kManySeeds},
    {"maintenance", kManySeeds},
    {"pause", kManySeeds},
    {"preemption", kManySeeds},
    {"undo", kManySeeds},
    {"fault-in-plan", kManySeeds},
    {"hang", kManySeeds},
    {"busy", kManySeeds},
    {"duplicates-dropped", kNeverRequired},
    {"ids-forgotten", kNeverRequired},
    {"segments-uploaded", kFewSeeds},
    {"segments-deleted", kFewSeeds},
    {"uploads-abandoned", kFewSeeds},
    {"segments-overlapping", kFewSeeds},
    {"remote-reads", kFewSeeds},
    {"remote-aborts", kFewSeeds},
    {"remote-lookups", kFewSeeds},
    {"replicas-begun", kFewSeeds},
    {"batches-resent", kFewSeeds},
    {"dead-branches", kManySeeds},
    {"kills-at-requests", kManySeeds},
    {"store-outages", kManySeeds},
    {"gets-damaged", kManySeeds},
    {"objects-vanished", kManySeeds},
    {"objects-lost", kManySeeds},
    {"uploaded-again", kManySeeds},
    {"logs-continued", kManySeeds},
    {"late-writes", kManySeeds},
    {"late-objects-left", kNeverRequired},
    {"records-doubled", kManySeeds},
    {"metadata-outages", kManySeeds},
    {"leaders-paused", kManySeeds},
    {"topics-swept", kManySeeds},
    {"switched-off", kManySeeds},
    {"records-deleted", kManySeeds},
    {"full-while-away", kManySeeds},
    {"buffers-full", kManySeeds},
    {"restores", kManySeeds},
    {"broker-lost", kFewSeeds},
    {"directory-failed", kFewSeeds},
    {"disk-full", kFewSeeds},
    {"disk-crowded", kManySeeds},
    {"target-damaged", kManySeeds},
    {"broker-loaded", kManySeeds},
    {"throttle-left", kFewSeeds},
    {"plan-crawls", kFewSeeds},
    {"plan-stalls", kManySeeds},
    {"plan-outdated", kManySeeds},
    {"move-to-damage", kManySeeds},
    {"tool-move", kFewSeeds},
    {"skewed", kFewSeeds},
    {"damaged-roll", kManySeeds},
    {"damaged-maintenance", kManySeeds},
    {"damaged-outage", kManySeeds},
    {"repairs-due", kFewSeeds},
    {"separations-due", kFewSeeds},
    {"disks-due", kManySeeds},
    {"bytes-due", kManySeeds},
    {"repairs-beside-user", kManySeeds},
    {"moves-replaced", kManySeeds},
    {"disk-plans", kManySeeds},
    {"bytes-plans", kManySeeds},
    {"writes-in-moves", kFewSeeds},
    {"delivered", kFewSeeds},
    {"redelivered", kFewSeeds},
    {"accepted", kFewSeeds},
    {"released", kFewSeeds},
    {"rejected", kFewSeeds},
    {"renewed", kFewSeeds},
    {"gaps", kFewSeeds},
    {"acks-too-late", kFewSeeds},
    {"acks-failed", kFewSeeds},
    {"exhausted", kFewSeeds},
    {"dead-letters", kFewSeeds},
    {"dead-letters-failed", kNeverRequired},
    {"record-limit", kFewSeeds},
    {"locks-full", kManySeeds},
    {"aborted-skipped", kFewSeeds},
    {"compacted-gaps", kManySeeds},
    {"removed-undelivered", kManySeeds},
    {"deposed-deliveries", kNeverRequired},
    {"consumers-hung", kFewSeeds},
    {"consumers-vanished", kFewSeeds},
    {"state-snapshots", kFewSeeds},
    {"state-pruned", kFewSeeds},
    {"state-taken-over", kFewSeeds},
    {"reassignments", kFewSeeds},
    {"offset-resets", kManySeeds},
    {"task-assignments", kFewSeeds},
    {"task-revocations", kFewSeeds},
    {"members-fenced", kFewSeeds},
    {"static-replacements", kManySeeds},
    {"task-commits", kFewSeeds},
    {"zombie-commits", kManySeeds},
    {"not-ready", kManySeeds},
    {"warm-up-reports", kManySeeds},
    {"two-files", kFewSeeds},
    {"two-nodes", kFewSeeds},
    {"file-and-power-cut", kFewSeeds},
    {"damaged-leaders", kFewSeeds},
    {"aborts-listed", kFewSeeds},
    {"tombstones-removed", kFewSeeds},
    {"deletions-acked", kFewSeeds},
    {"starts-refused", kManySeeds},
};
static_assert(std::size(kCoveredRows) == static_cast<size_t>(Covered::Count));

}  // namespace

void Coverage::add(const Coverage& other) {
    for (size_t i = 0; i < counts_.size(); ++i)
        counts_[i] += other.counts_[i];
}

std::string Coverage::text() const {
    std::string all;
    for (size_t i = 0; i < counts_.size(); ++i) {
        if (counts_[i] == 0) continue;
        if (!all.empty()) all += ' ';
        all.append(kCoveredRows[i].name).append("=").append(std::to_string(counts_[i]));
    }
    return all;
}

std::string Coverage::missing(uint64_t seeds, Covered first, Covered end) const {
    std::string all;
    for (auto i = static_cast<size_t>(first); i < static_cast<size_t>(end); ++i) {
        if (counts_[i] > 0 || seeds < kCoveredRows[i].seeds) continue;
        all.append(all.empty() ? "" : ", ").append(kCoveredRows[i].name);
    }
    return all;
}

}  // namespace millrace::sim
