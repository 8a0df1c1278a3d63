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

    // Release 1.0.0 does not report the following, and leaves `last_stable` at -1.
    int64_t last_stable = -1;
    int64_t current_ms = -1;  // the log has all that the source had then; -1: unknown
    int64_t last_end = 0;     // of LastBatch
    int64_t last_time = -1;
    int64_t damaged_from = -1;  // the first offset that cannot be read
    bool is_doubted = false;    // `log status` reports offsets that nothing confirms
    bool is_transactional = false;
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

struct NoteRules {
    WallMs now;
    bool is_compacted = false;
    int64_t retention_ms = -1;
    int64_t delete_retention_ms = 0;
};
/// The notes with what the reports add. They change seldom, and only where a new leader needs it:
/// each change is a record in the metadata log.
metadata::MirrorNotes updated_notes(metadata::MirrorNotes notes, const metadata::TopicImage& topic,
                                    const Reports& reports, const NoteRules& rules);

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
