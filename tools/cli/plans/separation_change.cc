// tools/cli/plans/separation_change.cc: judges the replicas before and after the moves.
#include "cli/plans/separation_change.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <unordered_map>

#include "cli/cluster/cluster_state.h"
#include "cli/plans/plan_file.h"
#include "millrace/placement/violations.h"

namespace millrace::cli {
namespace {

using ReplicaList = std::span<const int32_t>;
/// The new replicas by topic and partition.
using TargetLists = std::map<std::string_view, std::unordered_map<int32_t, ReplicaList>>;

/// The partitions that are counted. The three vectors are parallel.
struct ReplicaLists {
    std::vector<std::pair<const std::string*, int32_t>> names;
    std::vector<ReplicaList> before;
    std::vector<ReplicaList> after;

    TopicPartition name(size_t at) const { return {*names[at].first, names[at].second}; }
};

ReplicaLists replica_lists(const placement::Snapshot& cluster, TargetLists targets,
                           const SeparationTerms& terms) {
    const std::set<std::string_view> selected(terms.topics.begin(), terms.topics.end());
    ReplicaLists lists;
    for (const placement::Topic& topic : cluster.topics) {
        if (!selected.empty() && !selected.contains(topic.name)) continue;
        if (terms.exclude_internal && placement::is_internal_topic(topic.name)) continue;
        const auto& moved = targets[topic.name];
        for (const placement::Partition& partition : topic.partitions) {
            const auto move = moved.find(partition.partition);
            lists.names.emplace_back(&topic.name, partition.partition);
            lists.before.emplace_back(partition.replicas);
            lists.after.push_back(move == moved.end() ? lists.before.back() : move->second);
        }
    }
    return lists;
}

/// One verdict for each list. Nothing if the planner refuses these brokers.
std::optional<std::vector<bool>> not_rack_safe(const placement::Snapshot& cluster,
                                               const std::vector<ReplicaList>& lists,
                                               const SeparationTerms& terms, std::string& refusal) {
    placement::Snapshot sample;
    sample.axes = cluster.axes;
    for (const placement::Broker& broker : cluster.brokers) {
        const bool down = broker.state == placement::BrokerState::Down;
        const auto has_it = [&](ReplicaList list) {
            return std::ranges::count(list, broker.id) > 0;
        };
        // An unregistered broker is known only by its replicas.
        if (down && broker.labels.empty() && std::ranges::none_of(lists, has_it)) continue;
        placement::Broker& copy = sample.brokers.emplace_back();
        copy.id = broker.id;
        copy.labels = broker.labels;
        copy.state = broker.state;
        if (!down && broker.id == terms.cordoned) copy.state = placement::BrokerState::Cordoned;
        if (!down && broker.id == terms.uncordoned) copy.state = placement::BrokerState::Up;
    }
    placement::Verdicts verdicts = placement::find_violations(sample, terms.soft_axes, lists);
    if (!verdicts.refusal) return std::move(verdicts.violates);
    refusal = verdicts.refusal->message.substr(0, verdicts.refusal->message.find(';'));
    return std::nullopt;
}

/// The domains of one axis.
class AxisDomains {
  public:
    AxisDomains(const placement::Snapshot& cluster, const std::string& axis) {
        for (const placement::Broker& broker : cluster.brokers) {
            for (const placement::Label& label : broker.labels) {
                if (label.first == axis) of_[broker.id] = &*names_.insert(domain_name(label)).first;
            }
        }
    }

    struct WorstLoss {
        const std::string* domain = nullptr;  // null: no replica is in a domain
        int64_t left = 0;                     // replicas
        int64_t ties = 0;                     // further replicas in a domain whose loss is as bad
    };

    WorstLoss worst_loss(ReplicaList replicas) {
        held_.clear();
        for (const int32_t id : replicas) {
            if (const auto found = of_.find(id); found != of_.end()) held_.push_back(found->second);
        }
        WorstLoss worst{nullptr, std::ssize(replicas)};
        for (const std::string* domain : held_) {
            const int64_t left = std::ssize(replicas) - std::ranges::count(held_, domain);
            if (left == worst.left) ++worst.ties;
            if (left < worst.left) worst = {domain, left};
        }
        return worst;
    }

  private:
    std::set<std::string> names_;
    std::unordered_map<int32_t, const std::string*> of_;
    std::vector<const std::string*> held_;  // a member only to save allocations
};

/// Assumes that all replicas are in sync, as they are when a plan has ended.
void warn_of_losses(AxisDomains domains, const ReplicaLists& lists, const MinIsrByTopic& min_isr,
                    std::vector<std::string>& warnings) {
    std::map<std::pair<std::string, std::string_view>, std::vector<TopicPartition>> harmed;
    for (size_t at = 0; at < lists.names.size(); ++at) {
        if (std::ranges::equal(lists.before[at], lists.after[at])) continue;
        const auto before = domains.worst_loss(lists.before[at]);
        const auto [domain, after, ties] = domains.worst_loss(lists.after[at]);
        if (domain == nullptr || std::pair(after, -ties) >= std::pair(before.left, -before.ties))
            continue;
        const auto needed = min_isr.find(*lists.names[at].first);
        std::string_view harm;
        if (after == 0)
            harm = "would be offline";
        else if (needed == min_isr.end())
            harm = "might be below min.insync.replicas, whose value is unknown";
        else if (after < needed->second)
            harm = "would be below min.insync.replicas";
        if (!harm.empty()) harmed[{*domain, harm}].push_back(lists.name(at));
    }
    for (auto& [loss, names] : harmed) {
        std::sort(names.begin(), names.end());
        warnings.push_back(fmt::format("if {} failed after this plan, {} {}: {}", loss.first,
                                       counted(std::ssize(names), "partition"), loss.second,
                                       some_names(names)));
    }
}

SeparationChange compare_separation(const placement::Snapshot& cluster, TargetLists targets,
                                    const SeparationTerms& terms) {
    SeparationChange change;
    change.has_racks = std::ranges::any_of(
        cluster.brokers, [](const placement::Broker& broker) { return !broker.labels.empty(); });
    const ReplicaLists lists = replica_lists(cluster, std::move(targets), terms);
    const auto before =
        not_rack_safe(cluster, lists.before, {-1, -1, terms.soft_axes}, change.unknown);
    const auto after = not_rack_safe(cluster, lists.after, terms, change.unknown);
    if (before) change.before = std::count(before->begin(), before->end(), true);
    if (after) change.after = std::count(after->begin(), after->end(), true);
    for (size_t at = 0; before && after && at < lists.names.size(); ++at) {
        if ((*after)[at] && !(*before)[at]) change.lost.push_back(lists.name(at));
    }
    std::sort(change.lost.begin(), change.lost.end());
    if (!change.lost.empty()) {
        change.warnings.push_back(fmt::format("{} would no longer be rack-safe: {}",
                                              counted(std::ssize(change.lost), "partition"),
                                              some_names(change.lost)));
    }
    for (const std::string& axis : cluster.axes)
        warn_of_losses({cluster, axis}, lists, terms.min_isr, change.warnings);
    return change;
}

}  // namespace

SeparationChange separation_change(const placement::Snapshot& cluster,
                                   const std::vector<PlannedMove>& moves,
                                   const SeparationTerms& terms) {
    TargetLists targets;
    for (const PlannedMove& move : moves)
        targets[move.partition.topic][move.partition.partition] = move.to;
    return compare_separation(cluster, std::move(targets), terms);
}

PlanVerdict judge_plan(const placement::Snapshot& cluster, const placement::Request& request,
                       placement::Plan& plan, MinIsrByTopic min_isr, int32_t cordoned) {
    TargetLists targets;
    for (const placement::Change& change : plan.changes)
        targets[change.name.topic][change.name.partition] = change.to;
    SeparationChange change =
        compare_separation(cluster, std::move(targets),
                           {cordoned, -1, request.soft_axes, std::move(min_isr), request.topics,
                            request.exclude_internal});
    placement::Summary& summary = plan.summary;
    const bool pending = !plan.changes.empty() || summary.violations_after > 0;
    summary.violations_before = change.before.value_or(summary.violations_before);
    summary.violations_after = change.after.value_or(summary.violations_after);
    return {std::move(change), pending};
}

std::string SeparationChange::warnings_text() const {
    std::string lines;
    for (const std::string& warning : warnings)
        lines += "warning: " + warning + "\n";
    return lines;
}

std::string SeparationChange::with_warnings(std::string json) const {
    if (warnings.empty()) return json;
    const std::string list = Json(warnings).dump(-1, ' ', false, Json::error_handler_t::replace);
    json.insert(json.rfind('}'), R"(,"warnings":)" + list);
    return json;
}

std::string SeparationChange::text() const {
    if (!has_racks) return "";
    const auto count = [](std::optional<int64_t> n) { return n ? grouped(*n) : "unknown"; };
    return fmt::format("not rack-safe   {} → {}{}\n{}", count(before), count(after),
                       unknown.empty() ? "" : " (" + unknown + ")", warnings_text());
}

Json SeparationChange::json() const {
    Json names = Json::array();
    for (const TopicPartition& one : lost)
        names.push_back({{"topic", one.topic}, {"partition", one.partition}});
    return {{"violations_before", before ? Json(*before) : Json(nullptr)},
            {"violations_after", after ? Json(*after) : Json(nullptr)},
            {"loses_separation", std::move(names)},
            {"warnings", warnings}};
}

}  // namespace millrace::cli
