// src/mirroring/progress.cc: the steps of a stop and of a cut, and the time to catch up.
#include "millrace/mirroring/progress.h"

#include <algorithm>

namespace millrace::mirroring {

using metadata::MirrorState;
using metadata::MirrorStep;

void add_report(Reports& reports, PartitionReport report) {
    const std::pair key(report.topic_id, report.partition);
    const auto known = reports.find(key);
    if (known != reports.end() && known->second.leader_epoch > report.leader_epoch) return;
    reports.insert_or_assign(key, std::move(report));
}

const PartitionReport* report_of(const Reports& reports, const metadata::TopicImage& topic,
                                 PartitionIndex partition) {
    const auto found = reports.find({topic.id, partition.value});
    const metadata::PartitionImage* state = topic.partition(partition);
    if (found == reports.end() || state == nullptr) return nullptr;
    return found->second.leader_epoch >= state->leader_epoch.value ? &found->second : nullptr;
}

bool is_in_transition(MirrorState state) {
    return state == MirrorState::Stopping || state == MirrorState::Truncating;
}

std::optional<MirrorStep> next_transition(const metadata::MirroredTopic& topic,
                                          const Reports& reports) {
    const metadata::MirrorTopic& mirror = topic.mirror;
    if (!is_in_transition(mirror.state)) return std::nullopt;
    const bool is_cut = mirror.state == MirrorState::Truncating;
    const bool records_stops = !is_cut && mirror.stop_offsets.empty();
    MirrorStep step = MirrorStep::of(is_cut          ? MirrorStep::Kind::FinishCut
                                     : records_stops ? MirrorStep::Kind::RecordStops
                                                     : MirrorStep::Kind::FinishStop,
                                     *topic.topic);
    for (const auto& [index, state] : topic.topic->partitions) {
        const PartitionReport* report = report_of(reports, *topic.topic, index);
        if (report == nullptr || report->state != mirror.state || !report->is_settled ||
            (!records_stops && !report->has_done_its_part)) {
            return std::nullopt;
        }
        step.epochs.push_back(report->leader_epoch);
        step.offsets.push_back(report->log_end);
    }
    return step;
}

metadata::MirrorNotes updated_notes(metadata::MirrorNotes notes, const metadata::TopicImage& topic,
                                    const Reports& reports, const NoteRules& rules) {
    constexpr int64_t kBehindMs = 15'000;
    constexpr int64_t kBehindStepMs = 60'000;
    constexpr int64_t kCompactedStepMsMin = 2'000;
    int64_t current_ms = rules.now.value;
    for (const auto& [index, state] : topic.partitions) {
        const PartitionReport* report = report_of(reports, topic, index);
        current_ms = std::min(current_ms, report == nullptr ? -1 : report->current_ms);
        if (report == nullptr) continue;
        if (report->skipped > metadata::noted_at(notes.skipped, index.value))
            metadata::note_at(notes.skipped, index.value, report->skipped);
        if (report->damaged_from >= 0 && metadata::noted_at(notes.suspects, index.value) == 0)
            metadata::note_at(notes.suspects, index.value, report->damaged_from + 1);
        if (rules.retention_ms >= 0 && report->last_time >= 0 &&
            report->last_end == report->high_watermark &&
            rules.now.value - report->last_time > rules.retention_ms / 2) {
            metadata::note_at(notes.last_ends, index.value, report->last_end);
            metadata::note_at(notes.last_times, index.value, report->last_time);
        }
    }
    if (current_ms < 0) return notes;
    const bool is_behind = rules.now.value - current_ms > kBehindMs;
    int64_t step_ms = is_behind ? kBehindStepMs : INT64_MAX;
    if (rules.is_compacted)
        step_ms = std::min(step_ms, std::max(rules.delete_retention_ms / 4, kCompactedStepMsMin));
    if (is_behind != notes.is_behind || current_ms - notes.current_ms > step_ms) {
        notes.current_ms = std::max(notes.current_ms, current_ms);
        notes.is_behind = is_behind;
    }
    return notes;
}

void CatchUpEstimate::on_lag(Instant now, int64_t lag) {
    constexpr Duration kSampleTime = seconds(15);
    // A lag that rises, as with a new topic, begins another estimate.
    if (!newer_ || lag > newer_->second) older_ = newer_ = Sample(now, lag);
    if (now - newer_->first >= kSampleTime) older_ = std::exchange(newer_, Sample(now, lag));
    last_ = {now, lag};
}

std::optional<Duration> CatchUpEstimate::remaining() const {
    if (!older_) return std::nullopt;
    if (last_.second == 0) return Duration();
    const int64_t fall = older_->second - last_.second;
    if (fall <= 0) return std::nullopt;
    constexpr double kRemainingMsMax = 1e12;
    const double ms = static_cast<double>((last_.first - older_->first).millis()) *
                      static_cast<double>(last_.second) / static_cast<double>(fall);
    return milliseconds(static_cast<int64_t>(std::min(ms, kRemainingMsMax)));
}

}  // namespace millrace::mirroring
