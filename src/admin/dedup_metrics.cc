// src/admin/dedup_metrics.cc: the message id windows of the partitions that this node leads.
#include "admin/metrics.h"

namespace millrace::admin {
namespace {

constexpr Metric kDedupDuplicates{"", "", "millrace_dedup_duplicates_total", true,
                                  "Records that were dropped because their message id was known."};
constexpr Metric kDedupForgotten{
    "", "", "millrace_dedup_forgotten_early_total", true,
    "Message ids that were forgotten before dedup.window.ms, by the limit that was reached."};
constexpr Metric kDedupIds{"", "", "millrace_dedup_ids", false,
                           "Message ids in the windows of the partitions that this broker leads."};
constexpr Metric kDedupBytes{"", "", "millrace_dedup_memory_bytes", false,
                             "Memory of these windows, as it counts for dedup.memory.bytes."};
constexpr Metric kDedupRebuilding{
    "", "", "millrace_dedup_rebuilding_partitions", false,
    "Partitions whose produce requests wait while their window is read from the log."};

}  // namespace

void add_dedup_metrics(MetricPage& page, const MetricSource& source) {
    broker::DedupFiguresByTopic sums;
    for (const ShardFacts& shard : source.shards) {
        for (const auto& [topic, figures] : shard.dedup) {
            sums[topic] += figures;
        }
    }
    for (const auto& [topic, sum] : sums) {
        const Labels labels{{"topic", topic}};
        page.add(kDedupDuplicates, labels, static_cast<double>(sum.duplicates));
        page.add(kDedupForgotten, {{"topic", topic}, {"limit", "dedup.window.ids"}},
                 static_cast<double>(sum.forgotten_for_count));
        page.add(kDedupForgotten, {{"topic", topic}, {"limit", "dedup.memory.bytes"}},
                 static_cast<double>(sum.forgotten_for_memory));
        page.add(kDedupIds, labels, static_cast<double>(sum.ids));
        page.add(kDedupBytes, labels, static_cast<double>(sum.bytes));
        page.add(kDedupRebuilding, labels, static_cast<double>(sum.rebuilding));
    }
}

}  // namespace millrace::admin
