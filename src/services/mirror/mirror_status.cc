// src/services/mirror/mirror_status.cc: lag and progress, and what to do about a failed topic.
#include "services/mirror/mirror_status.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/mirroring/refresh.h"

namespace millrace::services {
namespace {

using metadata::MirrorState;

MirrorJson text_or_null(const std::string& text) {
    return text.empty() ? MirrorJson() : MirrorJson(text);
}

std::string mirror_fix(const std::string& link, const MirrorView::Topic& topic) {
    const std::string& reason = topic.mirror.failure.reason;
    if (reason == "exists") {
        return fmt::format(
            "If the source has taken this topic over, run `millrace mirror failback {0}`. If its "
            "records here are not needed, delete it. Otherwise exclude it: millrace mirror alter "
            "{0} --set topics.exclude=PATTERN",
            link);
    }
    if (!reason.empty()) {
        return fmt::format(
            "The records are kept. To use them here: millrace mirror failover {0} {1}. "
            "To discard them and copy again: millrace mirror resync {0} {1}",
            link, topic.name);
    }
    if (topic.late > 0) {
        return "Stop the source's producers. Read those records there, and produce them here if "
               "they are needed.";
    }
    if (topic.problem.empty()) return {};
    if (topic.problem.find("denies") != std::string::npos) {
        return "Allow the mirror's principal Read and DescribeConfigs on the source's topic. The "
               "mirror retries.";
    }
    return "The mirror retries. If this lasts, check both clusters with `millrace doctor`.";
}

const char* why_unreported(MirrorState state) {
    return state == MirrorState::Truncating
               ? "no leader of the target has reported; one may be waiting for disk space to set "
                 "the records aside, or for a repair"
               : "no leader of the target has reported";
}

MirrorView::Partition partition_view(const MirrorView::Topic& topic, const TopicPartition& name,
                                     const mirroring::PartitionReport* report,
                                     const SourceEnds& fresh, SourceEnds& known) {
    MirrorView::Partition view;
    if (const auto end = fresh.find(name); end != fresh.end()) {
        known[name] = end->second;
        view.is_source_end_fresh = true;
    } else if (report != nullptr && report->source_end >= 0) {
        known[name] =
            report->is_fetching ? report->source_end : std::max(known[name], report->source_end);
    }
    if (const auto end = known.find(name); end != known.end()) view.source_end = end->second;
    if (report == nullptr) return view;
    view.start = report->log_start;
    view.end = report->high_watermark;
    view.skipped = report->skipped;
    view.is_checked = report->is_fetching;
    view.transactions = report->transactions;
    const bool is_stopped = topic.mirror.is_writable();
    const int64_t copied =
        is_stopped ? topic.mirror.stop_offset(name.partition).value_or(Offset(0)).value : view.end;
    if (view.source_end >= 0) view.lag = std::max<int64_t>(0, view.source_end - copied);
    view.lag_ms = is_stopped || (view.is_source_end_fresh && view.lag == 0) ? 0 : report->lag_ms;
    return view;
}

template <class Visit>
void for_each_copied(const MirrorView& view, const Visit& visit) {
    for (const MirrorView::Topic& topic : view.topics) {
        if (!topic.mirror.is_writable()) std::ranges::for_each(topic.partitions, visit);
    }
}

}  // namespace

int64_t MirrorView::lag() const {
    constexpr int64_t kCountedLagMax = int64_t{1} << 42;
    int64_t sum = 0;
    for_each_copied(*this, [&](const Partition& one) {
        sum += std::clamp<int64_t>(one.lag, 0, kCountedLagMax);
    });
    return sum;
}

int64_t MirrorView::lag_ms() const {
    int64_t most = 0;
    for_each_copied(*this, [&](const Partition& one) { most = std::max(most, one.lag_ms); });
    return most;
}

double MirrorView::progress() const {
    double copied = 0;
    for_each_copied(*this, [&](const Partition& one) {
        copied += static_cast<double>(std::max<int64_t>(0, one.end - one.start));
    });
    return lag() == 0 ? 1 : copied / (copied + static_cast<double>(lag()));
}

MirrorView make_mirror_view(const metadata::Image& image, const metadata::MirrorLink& link,
                            const mirroring::Reports& reports, const SourceEnds& fresh,
                            SourceEnds& known, const std::set<std::string>& existing) {
    MirrorView view{link.name, link.source, link.source_cluster_id, {}};
    SourceEnds before = std::exchange(known, {});
    for (auto& [topic, mirror] : metadata::topics_of_mirror(image, link.name)) {
        MirrorView::Topic& shown =
            view.topics.emplace_back(MirrorView::Topic{topic->name, topic->id, std::move(mirror)});
        for (const auto& [index, state] : topic->partitions) {
            const TopicPartition name{topic->name, index};
            known.insert(before.extract(name));
            const mirroring::PartitionReport* report = mirroring::report_of(reports, *topic, index);
            shown.partitions.push_back(partition_view(shown, name, report, fresh, known));
            const MirrorView::Partition& added = shown.partitions.back();
            if (shown.mirror.is_writable() && added.is_source_end_fresh)
                shown.late += std::clamp<int64_t>(added.lag, 0, INT32_MAX);
            shown.epochs += state->leader_epoch.value;
            shown.is_in_effect =
                shown.is_in_effect && report != nullptr && report->state == shown.mirror.state;
            const std::string problem =
                report == nullptr ? why_unreported(shown.mirror.state) : report->problem;
            if (shown.problem.empty() && !problem.empty() && !shown.mirror.is_writable()) {
                shown.problem = fmt::format("partition {}: {}", index.value, problem);
            }
        }
        if (shown.late > 0) {
            shown.problem =
                fmt::format("the source has {} offsets after the end of the copy", shown.late);
        }
    }
    for (const std::string& name : existing) {
        const auto mirror = metadata::mirror_of(image.configs.topic(name));
        const metadata::TopicImage* const other = mirroring::topic_in_the_way(image, name);
        if (other == nullptr || (mirror && mirror->link == link.name)) continue;
        MirrorView::Topic& shown = view.topics.emplace_back(MirrorView::Topic{name});
        shown.mirror.state = MirrorState::Failed;
        shown.mirror.failure = {
            "exists",
            other->name == name
                ? "this cluster already has a topic of that name"
                : "its name collides with that of this cluster's topic " + other->name,
            {}};
    }
    std::ranges::sort(view.topics, {}, &MirrorView::Topic::name);
    return view;
}

MirrorJson mirror_json(const MirrorView& view) {
    MirrorJson topics = MirrorJson::array();
    MirrorJson details = MirrorJson::array();
    int64_t late = 0;
    for (const MirrorView::Topic& topic : view.topics) {
        MirrorJson partitions = MirrorJson::array();
        MirrorJson detail = {
            {"id", topic.id.to_string()},       {"epochs", topic.epochs},
            {"inEffect", topic.is_in_effect},   {"stopOffsets", topic.mirror.stop_offsets},
            {"unread", MirrorJson::array()},    {"transactions", MirrorJson::array()},
            {"unchecked", MirrorJson::array()}, {"offsetGap", topic.mirror.offset_gap}};
        for (const MirrorView::Partition& one : topic.partitions) {
            const size_t index = partitions.size();
            partitions.push_back({{"partition", index},
                                  {"sourceEndOffset", one.source_end},
                                  {"endOffset", one.end},
                                  {"lag", one.lag},
                                  {"lagMs", one.lag_ms},
                                  {"skipped", one.skipped}});
            if (!one.is_source_end_fresh) detail["unread"].push_back(index);
            if (!one.is_checked) detail["unchecked"].push_back(index);
            for (const int64_t offset : one.transactions)
                detail["transactions"].push_back({{"partition", index}, {"firstOffset", offset}});
        }
        const metadata::MirrorFailure& failure = topic.mirror.failure;
        topics.push_back(
            {{"topic", topic.name},
             {"state", metadata::mirror_state_name(topic.mirror.state)},
             {"reason", text_or_null(failure.reason)},
             {"cause", text_or_null(failure.reason.empty() ? topic.problem : failure.cause)},
             {"fix", text_or_null(mirror_fix(view.name, topic))},
             {"partitions", std::move(partitions)}});
        details.push_back(std::move(detail));
        late += topic.late;
    }
    return {{"name", view.name},
            {"sourceClusterId", view.source_cluster_id},
            {"connected", view.connection.ok()},
            {"source", view.source},
            {"problem", text_or_null(view.connection.message())},
            {"lag", view.lag()},
            {"lagMs", view.lag_ms()},
            {"lateOffsets", late},
            {"progress", view.progress()},
            {"remainingMs", view.remaining ? MirrorJson(view.remaining->millis()) : MirrorJson()},
            {"warnings", view.warnings},
            {"verification", view.verification},
            {"topics", std::move(topics)},
            {"detail", std::move(details)}};
}

void add_mirror_metrics(const MirrorView& view, std::vector<ServiceMetric>& out) {
    constexpr double kMsPerSecond = 1'000;
    const auto add = [&](const char* name, const char* help, double value) -> ServiceMetric& {
        return out.emplace_back(ServiceMetric{name, help, value, {{"mirror", view.name}}});
    };
    add("millrace_mirror_connected", "1 if the mirror's source responds.",
        view.connection.ok() ? 1 : 0);
    add("millrace_mirror_progress_ratio", "The part of the source's offsets that is copied.",
        view.progress());
    add("millrace_mirror_warnings",
        "Warnings that `mirror status` shows, such as ACLs that are not copied.",
        static_cast<double>(view.warnings.size()));
    if (view.remaining) {
        add("millrace_mirror_remaining_seconds", "Estimated time until the mirror has caught up.",
            static_cast<double>(view.remaining->millis()) / kMsPerSecond);
    }
    for (const MirrorState state :
         {MirrorState::Mirroring, MirrorState::Paused, MirrorState::Failed, MirrorState::Truncating,
          MirrorState::Stopping, MirrorState::Stopped}) {
        const auto count = std::ranges::count(view.topics, state,
                                              [](const auto& topic) { return topic.mirror.state; });
        add("millrace_mirror_topics", "Topics of the mirror, by state.", static_cast<double>(count))
            .labels.emplace_back("state", metadata::mirror_state_name(state));
    }
    for (const MirrorView::Topic& topic : view.topics) {
        if (topic.mirror.is_writable() || topic.partitions.empty()) continue;
        double lag = 0;
        double skipped = 0;
        int64_t lag_ms = 0;
        for (const MirrorView::Partition& one : topic.partitions) {
            lag += static_cast<double>(std::max<int64_t>(0, one.lag));
            skipped += static_cast<double>(one.skipped);
            lag_ms = std::max(lag_ms, one.lag_ms);
        }
        add("millrace_mirror_lag_records", "Offsets of the source that are not copied yet.", lag)
            .labels.emplace_back("topic", topic.name);
        add("millrace_mirror_lag_seconds", "The longest time since a partition was last caught up.",
            static_cast<double>(lag_ms) / kMsPerSecond)
            .labels.emplace_back("topic", topic.name);
        add("millrace_mirror_skipped_records",
            "Offsets that the source deleted before they were copied.", skipped)
            .labels.emplace_back("topic", topic.name);
    }
}

}  // namespace millrace::services
