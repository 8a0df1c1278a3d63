// include/millrace/mirroring/progress.h: what leaders report, and the transitions that follow from
// it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/metadata/mirror_change.h"

namespace millrace::mirroring {

struct PartitionReport {
    Uuid topic_id;
    int32_t partition = 0;
    int32_t leader_epoch = 0;
    std::optional<metadata::MirrorState>
        state{};  // as the leader knows it; nothing: an ordinary topic
    /// The log is committed, and every in-sync replica has fetched in this epoch.
    bool is_settled = false;
    /// Stopping: the markers and the gap are in the log. Truncating: the log is cut.
    bool has_done_its_part = false;
    bool is_fetching = false;  // `source_end` is up to date
    int64_t log_start = 0;
    int64_t log_end = 0;
    int64_t high_watermark = 0;
    int64_t source_end = -1;
    int64_t lag_ms = 0;
    int64_t skipped = 0;
    /// A cut below it would remove records that are uploaded, or are in a table.
    int64_t kept_end = 0;
    /// First offsets of the open transactions, and of those that the stop has aborted.
    std::vector<int64_t> transactions{};
    std::string problem{};  // why the copy does not advance
};

/// By topic id and partition. A partition whose leader did not respond is missing.
using Reports = std::map<std::pair<Uuid, int32_t>, PartitionReport>;

/// Keeps the report of the later leader epoch.
void add_report(Reports& reports, PartitionReport report);
/// Null unless the present leader has made it.
const PartitionReport* report_of(const Reports& reports, const metadata::TopicImage& topic,
                                 PartitionIndex partition);

bool is_in_transition(metadata::MirrorState state);
/// The next step of a topic that is stopping or truncating, once all its leaders are ready for it.
std::optional<metadata::MirrorStep> next_transition(const metadata::MirroredTopic& topic,
                                                    const Reports& reports);

/// Estimates when the lag will be zero, from its fall in the last half minute.
class CatchUpEstimate {
  public:
    void on_lag(Instant now, int64_t lag);
    /// Nothing while the lag does not fall.
    std::optional<Duration> remaining() const;

  private:
    using Sample = std::pair<Instant, int64_t>;
    std::optional<Sample> older_;
    std::optional<Sample> newer_;
    Sample last_{};
};

}  // namespace millrace::mirroring
