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
