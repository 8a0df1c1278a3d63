// src/admin/journal_metrics.cc: the journals of each log directory, over all shards.
#include <map>

#include "admin/metrics.h"
#include "millrace/broker/log_dirs.h"

namespace millrace::admin {
namespace {

constexpr Metric kJournalCommits{"", "", "millrace_journal_commits_total", true,
                                 "Synced writes to the journals."};
constexpr Metric kJournalBytes{"", "", "millrace_journal_bytes_total", true,
                               "Bytes of those writes, with headers and padding."};
constexpr Metric kJournalBypasses{"", "", "millrace_journal_bypasses_total", true,
                                  "Syncs for which a partition flushed its own files instead."};
constexpr Metric kJournalCheckpoints{
    "", "", "millrace_journal_checkpoints_total", true,
    "Completed checkpoints, each of which frees space in a journal."};
constexpr Metric kJournalUsed{"", "", "millrace_journal_used_bytes", false,
                              "Bytes in the journals that a start after a crash would replay."};
constexpr Metric kJournalCommitTime{"", "", "millrace_journal_commit_seconds", false,
                                    "Time of one synced write to a journal."};
constexpr Metric kJournalsDamaged{"", "", "millrace_journal_damaged_total", true,
                                  "Damaged journals that the start of this node found."};
constexpr double kMillisPerSecond = 1000;

}  // namespace

void add_journal_metrics(MetricPage& page, const MetricSource& source) {
    for (const auto& dir : source.control.log_dirs().dirs()) {
        page.add(kJournalsDamaged, {{"path", dir->path}},
                 static_cast<double>(dir->damaged_journals));
    }
    std::map<std::string, storage::JournalFigures> sums;
    for (const ShardFacts& shard : source.shards) {
        for (const auto& [path, figures] : shard.journals) {
            storage::JournalFigures& sum = sums[path];
            sum.commits += figures.commits;
            sum.bytes += figures.bytes;
            sum.bypasses += figures.bypasses;
            sum.checkpoints += figures.checkpoints;
            sum.used_bytes += figures.used_bytes;
            sum.commit_times += figures.commit_times;
        }
    }
    for (const auto& [path, sum] : sums) {
        const Labels labels{{"path", path}};
        page.add(kJournalCommits, labels, static_cast<double>(sum.commits));
        page.add(kJournalBytes, labels, static_cast<double>(sum.bytes));
        page.add(kJournalBypasses, labels, static_cast<double>(sum.bypasses));
        page.add(kJournalCheckpoints, labels, static_cast<double>(sum.checkpoints));
        page.add(kJournalUsed, labels, static_cast<double>(sum.used_bytes));
        std::vector<Quantile> quantiles = quantiles_of(sum.commit_times);
        for (Quantile& quantile : quantiles)
            quantile.value /= kMillisPerSecond;
        page.add(kJournalCommitTime, labels, sum.commits, quantiles);
    }
}

}  // namespace millrace::admin
