// tools/cli/cluster/cluster_losses.cc: what is short now, and what the loss of a domain would add.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cli/cluster/cluster_state.h"
#include "cli/text/output.h"

namespace millrace::cli {
namespace {

bool is_number(const std::string& text) {
    return !text.empty() && text.find_first_not_of("0123456789") == std::string::npos;
}

int32_t min_isr_of(const ClusterState& state, const placement::Topic& topic) {
    const auto found = state.min_isr.find(topic.name);
    return found == state.min_isr.end() ? 1 : found->second;
}

/// Kafka asks for no more in-sync copies than there are copies.
int32_t needed_of(int32_t min_isr, const placement::Partition& partition) {
    return std::min(min_isr, static_cast<int32_t>(partition.replicas.size()));
}

/// Brokers that do not answer count as lost from the first moment; the controller takes them out of
/// the ISR only when their sessions end.
std::set<int32_t> silent_brokers(const ClusterState& state) {
    std::set<int32_t> silent;
    for (const ClusterBroker& broker : state.brokers) {
        if (!broker.answers) silent.insert(broker.id);
    }
    return silent;
}

int32_t in_sync_without(const std::set<int32_t>& lost, const placement::Partition& partition) {
    if (!partition.isr) return 0;
    return static_cast<int32_t>(std::count_if(partition.isr->begin(), partition.isr->end(),
                                              [&](int32_t id) { return !lost.contains(id); }));
}

bool has_domain_on(const ClusterState& state, int32_t id, const std::string& axis) {
    const auto broker = std::ranges::find(state.snapshot.brokers, id, &placement::Broker::id);
    return broker != state.snapshot.brokers.end() &&
           std::ranges::count(broker->labels, axis, &placement::Label::first) > 0;
}

void lose_voters(const ClusterState& state, const std::set<int32_t>& lost, Domain& domain) {
    size_t left = 0;
    std::vector<int32_t> unplaced;
    for (const QuorumVoter& voter : state.quorum.voters) {
        if (voter.away || lost.contains(voter.id)) continue;
        ++left;
        if (!has_domain_on(state, voter.id, domain.axis)) unplaced.push_back(voter.id);
    }
    const size_t majority = state.quorum.majority();
    domain.takes_quorum = !state.quorum.voters.empty() && domain.up > 0 && left < majority;
    if (left >= majority && left - unplaced.size() < majority) domain.unplaced_voters = std::move(unplaced);
}

void lose(const ClusterState& state, const std::set<int32_t>& silent, Domain& domain) {
    std::set<int32_t> lost = silent;
    lost.insert(domain.brokers.begin(), domain.brokers.end());
    lose_voters(state, lost, domain);
    const bool no_controller = domain.takes_quorum || state.quorum.leaderless();
    for (const placement::Topic& topic : state.snapshot.topics) {
        const int32_t min_isr = min_isr_of(state, topic);
        const bool min_isr_unknown = state.min_isr_unknown.contains(topic.name);
        for (const placement::Partition& partition : topic.partitions) {
            const int32_t before = in_sync_without(silent, partition);
            if (partition.leader.value_or(-1) < 0 || before == 0) continue;  // nothing left to lose
            const int32_t after = in_sync_without(lost, partition);
            const int32_t needed = needed_of(min_isr, partition);
            const bool loses_leader = after == 0 || (after < before && lost.contains(*partition.leader));
            const bool loses_min_isr = after > 0 && after < needed && before >= needed;
            domain.offline_without_quorum += loses_leader ? 1 : 0;
            domain.takes_whole_isr = domain.takes_whole_isr || after == 0;
            domain.takes_min_isr = domain.takes_min_isr || loses_min_isr;
            if (after == 0 || (no_controller && loses_leader)) {
                domain.offline.push_back({topic.name, partition.partition});
            } else if (loses_min_isr) {
                domain.under_min_isr.push_back({topic.name, partition.partition});
            } else if (after < before) {
                if (no_controller) domain.stalled.push_back({topic.name, partition.partition});
                if (min_isr_unknown) domain.min_isr_unknown = true;
            }
        }
    }
}

/// "1 partition offline (orders-0)".
std::string loss_text(const Domain& domain) {
    const auto amount = [](const std::vector<placement::PartitionName>& names, const char* what) {
        constexpr size_t kShown = 3;
        std::string text = fmt::format("{} would be {} (", counted(static_cast<int64_t>(names.size()),
                                                          "partition"), what);
        for (size_t i = 0; i < std::min(kShown, names.size()); ++i)
            text += fmt::format("{}{}-{}", i == 0 ? "" : ", ", names[i].topic, names[i].partition);
        return text + (names.size() > kShown ? ", …)" : ")");
    };
    std::string text = domain.takes_quorum ? "the controller quorum would lose its majority (no leader elections)" : "";
    if (!domain.offline.empty()) text += (text.empty() ? "" : " and ") + amount(domain.offline, "offline");
    if (!domain.under_min_isr.empty()) {
        text += text.empty() ? "" : " and ";
        text += amount(domain.under_min_isr, "below min.insync.replicas");
    }
    if (!domain.stalled.empty())
        text += (text.empty() ? "" : " and ") + amount(domain.stalled, "unable to commit writes");
    return text;
}

std::string joined(const std::vector<std::string>& words) {
    std::string text;
    for (size_t i = 0; i < words.size(); ++i) {
        if (i > 0) text += i + 1 == words.size() ? " or " : ", ";
        text += words[i];
    }
    return text;
}

std::string axis_word(const std::string& axis) {
    return axis == "fd" ? "fault domain" : axis == "ud" ? "update domain" : axis;
}

/// Whether the planner could find fault with these replicas: one is on a broker of which nothing is known, or two
/// share a domain.
bool may_be_crowded(const std::vector<placement::Broker>& brokers, const std::vector<int32_t>& replicas) {
    std::set<placement::Label> taken;
    for (const int32_t id : replicas) {
        const auto broker = std::find_if(brokers.begin(), brokers.end(), [id](const auto& one) { return one.id == id; });
        if (broker == brokers.end()) return true;
        for (const placement::Label& label : broker->labels) {
            if (!taken.insert(label).second) return true;
        }
    }
    return false;
}

/// Only the partitions that are worth the planner's time, without the replicas that are being added.
std::vector<placement::Topic> suspects_of(const placement::Snapshot& snapshot, const Reassignments& reassignments) {
    std::vector<placement::Topic> suspects;
    std::map<std::vector<int32_t>, bool> verdicts;  // many partitions have the same replicas
    for (const placement::Topic& topic : snapshot.topics) {
        for (const placement::Partition& partition : topic.partitions) {
            const auto [verdict, is_new] = verdicts.try_emplace(partition.replicas);
            if (is_new) verdict->second = may_be_crowded(snapshot.brokers, partition.replicas);
            if (!verdict->second) continue;
            if (suspects.empty() || suspects.back().name != topic.name) suspects.emplace_back().name = topic.name;
            placement::Partition& suspect = suspects.back().partitions.emplace_back(partition);
            suspect.replicas = reassignments.without_adding(topic.name, partition.partition, partition.replicas);
            if (!suspect.isr) continue;
            std::erase_if(*suspect.isr, [&suspect](int32_t id) {
                return std::count(suspect.replicas.begin(), suspect.replicas.end(), id) == 0;
            });
        }
    }
    return suspects;
}

}  // namespace

std::string domain_name(const placement::Label& label) {
    const bool numbered = label.first == "fd" || label.first == "ud";
    if (!numbered || !is_number(label.second)) return label.second;
    return (label.first == "fd" ? "FD" : "UD") + label.second;
}

Json Shortage::under_min_isr_json() const {
    return under_min_isr == 0 && maybe_under_min_isr > 0 ? Json(nullptr) : Json(under_min_isr);
}

Shortage shortage_of(const ClusterState& state) {
    const std::set<int32_t> silent = silent_brokers(state);
    Shortage shortage;
    shortage.topics = static_cast<int64_t>(state.snapshot.topics.size());
    for (const placement::Topic& topic : state.snapshot.topics) {
        const int32_t min_isr = min_isr_of(state, topic);
        const bool min_isr_unknown = state.min_isr_unknown.contains(topic.name);
        for (const placement::Partition& partition : topic.partitions) {
            ++shortage.partitions;
            shortage.replicas += static_cast<int64_t>(partition.replicas.size());
            const int32_t in_sync = in_sync_without(silent, partition);
            const size_t factor =
                state.reassignments.replication_factor(topic.name, partition.partition, partition.replicas);
            if (in_sync < static_cast<int32_t>(factor)) ++shortage.under_replicated;
            if (partition.leader.value_or(-1) < 0 || in_sync == 0)
                ++shortage.offline;
            else if (in_sync < needed_of(min_isr, partition))
                ++shortage.under_min_isr;
            else if (min_isr_unknown && in_sync < static_cast<int32_t>(partition.replicas.size()))
                ++shortage.maybe_under_min_isr;
        }
    }
    return shortage;
}

std::vector<Domain> domains_of(const ClusterState& state) {
    const std::set<int32_t> silent = silent_brokers(state);
    std::vector<Domain> domains;
    for (const std::string& axis : state.snapshot.axes) {
        std::map<std::pair<size_t, std::string>, Domain> found;  // numbers in their own order
        for (const ClusterBroker& broker : state.brokers) {
            for (const placement::Label& label : state.labels_of(broker.id).labels) {
                if (label.first != axis) continue;
                const size_t size = is_number(label.second) ? label.second.size() : 0;
                Domain& domain = found[{size, label.second}];
                domain.axis = axis;
                domain.value = label.second;
                domain.name = domain_name(label);
                domain.brokers.push_back(broker.id);
                domain.up += broker.answers ? 1 : 0;
                domain.leaders += broker.leaders;
                domain.replicas += broker.replicas;
            }
        }
        for (auto& [key, domain] : found) {
            lose(state, silent, domain);
            domains.push_back(std::move(domain));
        }
    }
    return domains;
}

Spread spread_of(const ClusterState& state) {
    placement::Snapshot snapshot;
    snapshot.axes = state.snapshot.axes;
    snapshot.brokers = state.snapshot.brokers;
    bool has_labels = false;
    for (placement::Broker& broker : snapshot.brokers) {
        broker.log_dirs.clear();  // the question is where copies are, not what fits
        has_labels = has_labels || !broker.labels.empty();
    }
    if (has_labels) snapshot.topics = suspects_of(state.snapshot, state.reassignments);  // else no copies can share a domain
    placement::Request request;
    request.leaders = placement::Leaders::Keep;
    const placement::Outcome outcome = placement::make_plan(snapshot, request);
    Spread spread;
    if (outcome.refusal) {
        spread.refused = outcome.refusal->message;
        return spread;
    }
    spread.violations = outcome.plan.summary.violations_before;
    const auto note = [&spread](const std::string& topic) {
        const bool known = !spread.topics.empty() && spread.topics.back() == topic;
        if (!known && spread.topics.size() < kMaxSpreadTopics) spread.topics.push_back(topic);
    };
    for (const placement::Change& change : outcome.plan.changes)
        note(change.name.topic);
    return spread;
}

std::string what_if_text(const std::vector<Domain>& domains, const std::string& axis) {
    std::string text;
    std::vector<std::string> harmless;
    bool certain = true;
    std::set<int32_t> unplaced;
    for (const Domain& domain : domains) {
        if (domain.axis != axis) continue;
        unplaced.insert(domain.unplaced_voters.begin(), domain.unplaced_voters.end());
        if (domain.harmless()) {
            harmless.push_back(domain.name);
            certain = certain && !domain.min_isr_unknown;
        } else {
            text += fmt::format("{}if {} failed, {}", text.empty() ? "" : "; ", domain.name,
                                loss_text(domain));
        }
    }
    constexpr size_t kNamed = 4;
    const std::string condition =
        unplaced.empty() ? ""
                         : fmt::format(", provided that the controller quorum keeps its majority; the {} of {} {} is "
                                       "unknown", axis_word(axis), unplaced.size() == 1 ? "controller" : "controllers",
                                       fmt::join(unplaced, ", "));
    if (harmless.empty()) return text + condition;
    if (text.empty()) return fmt::format("losing any one {} takes no partition offline{}", axis_word(axis), condition);
    return fmt::format("{}; if {} failed, no further partition would be offline{}{}", text,
                       harmless.size() > kNamed ? "any other domain" : joined(harmless),
                       certain ? " or below min.insync.replicas" : "", condition);
}

}  // namespace millrace::cli
