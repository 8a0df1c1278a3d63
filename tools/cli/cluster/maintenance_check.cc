// tools/cli/cluster/maintenance_check.cc: the safety rules of `maintenance begin`.
#include "cli/cluster/maintenance_check.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <utility>

#include "cli/advice.h"
#include "cli/client/login.h"
#include "cli/did_you_mean.h"
#include "cli/text/number_text.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

constexpr const char* kOrForce = " To begin anyway, add --force.";

BrokerIds brokers_of_domain(const std::vector<Domain>& domains, const std::string& word) {
    const Domain* found = nullptr;
    std::vector<std::string> names;
    for (const Domain& domain : domains) {
        names.push_back(domain.name);
        if (domain.name != word && domain.axis + "=" + domain.value != word) continue;
        if (found == nullptr || domain.axis == "ud") found = &domain;
    }
    if (found != nullptr) return {found->brokers.begin(), found->brokers.end()};
    throw Failure{kNotFound, fmt::format("no broker is in the domain '{}'", word),
                  did_you_mean(word, names, "List the brokers' domains: millrace rack list")};
}

BrokerIds unresponsive_brokers(const ClusterState& state) {
    BrokerIds ids;
    for (const ClusterBroker& broker : state.brokers) {
        if (!broker.answers) ids.insert(broker.id);
    }
    return ids;
}

/// Counts partitions, and names the first ones.
struct PartitionsAtRisk {
    static constexpr int64_t kNamedMax = 3;
    int64_t count = 0;
    std::string names;

    void add(const std::string& topic, int32_t partition) {
        if (++count > kNamedMax) return;
        names += fmt::format("{}{}-{}", names.empty() ? "" : ", ", topic, partition);
    }
    std::string text(const char* what) const {
        return fmt::format("{} would be {} ({}{})", counted(count, "partition"), what, names,
                           count > kNamedMax ? ", ..." : "");
    }
};

class MaintenanceRules {
  public:
    MaintenanceRules(const ClusterState& state, const BrokerIds& listed, const BrokerIds& wanted)
        : state_(state), listed_(listed), wanted_(wanted), stopped_(unresponsive_brokers(state)) {
        for (const int32_t id : listed) {
            if (!wanted.contains(id)) stopped_.insert(id);
        }
    }

    std::optional<Failure> unknown() const {
        if (!state_.quorum.known) {
            return denied("the controller quorum cannot be read", "describe cluster");
        }
        if (state_.topics_hidden) {
            return denied("the user may not describe all topics", "describe 'topic:*'");
        }
        if (state_.min_isr_unknown.empty()) return std::nullopt;
        return denied(
            fmt::format("the configs of topic {} cannot be read", *state_.min_isr_unknown.begin()),
            "describe-configs 'topic:*'");
    }

    std::optional<Failure> other_maintenance() const {
        std::set<std::string> domains;
        for (const int32_t id : wanted_)
            domains.insert(update_domain_of(state_.broker(id).rack));
        BrokerIds others;
        for (const ClusterBroker& broker : state_.brokers) {
            if (!listed_.contains(broker.id) || wanted_.contains(broker.id)) continue;
            if (broker.rack.empty() || !domains.contains(update_domain_of(broker.rack))) {
                others.insert(broker.id);
            }
        }
        if (others.empty()) return std::nullopt;
        std::string arguments = broker_id_list(others);
        std::replace(arguments.begin(), arguments.end(), ',', ' ');
        return unsafe(
            fmt::format("{} of another update domain {} in maintenance", brokers_phrase(others),
                        others.size() == 1 ? "is" : "are"),
            fmt::format("When that work is done, run `millrace maintenance end {}`.", arguments));
    }

    std::optional<Failure> quorum() const {
        const QuorumState& quorum = state_.quorum;
        if (quorum.leaderless()) return unsafe(quorum.headline(), quorum.trouble()->fix);
        size_t before = 0;
        size_t after = 0;
        for (const QuorumVoter& voter : quorum.voters) {
            if (voter.away || stopped_.contains(voter.id)) continue;
            ++before;
            if (!wanted_.contains(voter.id)) ++after;
        }
        if (after == before || after >= quorum.majority()) return std::nullopt;
        return unsafe(
            fmt::format("only {} of {} would run, and the quorum needs {}", after,
                        counted(static_cast<int64_t>(quorum.voters.size()), "controller"),
                        quorum.majority()),
            before < quorum.voters.size()
                ? "Start the controllers that are down; `millrace quorum status` lists them."
                : "Name fewer brokers, or add controllers in other domains.");
    }

    std::optional<Failure> moves(const RunningPlans& plans) const {
        if (!plans.of_user.empty()) {
            return unsafe(
                fmt::format("the reassignment plan {} is running", plans.of_user),
                fmt::format(
                    "Wait for it by adding --wait 30m, or run `millrace reassign-partitions "
                    "pause {}`.",
                    plans.of_user));
        }
        const auto moving = static_cast<int64_t>(state_.reassignments.ongoing.size());
        if (moving == 0 || plans.of_balancer) return std::nullopt;  // maintenance holds that one
        return unsafe(fmt::format("{} {} being reassigned", counted(moving, "partition"),
                                  moving == 1 ? "is" : "are"),
                      "Wait for the reassignment by adding --wait 30m.");
    }

    std::optional<Failure> partitions() const {
        PartitionsAtRisk offline;
        PartitionsAtRisk below;
        bool waiting_helps = true;
        for (const placement::Topic& topic : state_.snapshot.topics) {
            const auto configured = state_.min_isr.find(topic.name);
            const int64_t min_isr = configured == state_.min_isr.end() ? 1 : configured->second;
            for (const placement::Partition& partition : topic.partitions) {
                const std::optional<int64_t> left = in_sync_left(topic.name, partition);
                if (!left) continue;
                const auto factor = static_cast<int64_t>(state_.reassignments.replication_factor(
                    topic.name, partition.partition, partition.replicas));
                const int64_t needed = std::max<int64_t>(std::min(min_isr, factor), 1);
                if (*left >= needed) continue;
                (*left == 0 ? offline : below).add(topic.name, partition.partition);
                const int64_t outside =
                    std::count_if(partition.replicas.begin(), partition.replicas.end(),
                                  [this](int32_t id) { return !wanted_.contains(id); });
                waiting_helps = waiting_helps && outside >= needed;
            }
        }
        if (offline.count + below.count == 0) return std::nullopt;
        std::string text = offline.count > 0 ? offline.text("offline") : "";
        if (below.count > 0) {
            text += (text.empty() ? "" : " and ") + below.text("below min.insync.replicas");
        }
        return unsafe(text, waiting_helps
                                ? "Start the brokers that are down, and wait for their replicas "
                                  "by adding --wait 30m."
                                : "Name fewer brokers, or give these partitions more replicas on "
                                  "other brokers.");
    }

  private:
    Failure unsafe(const std::string& why, const std::string& fix) const {
        return {kConflict,
                fmt::format("it is not safe to stop {}: {}", brokers_phrase(wanted_), why),
                fix + kOrForce};
    }
    static Failure denied(const std::string& why, const char* grant) {
        const std::string user = client_principal().name;
        return {kDenied, "cannot check that maintenance is safe: " + why,
                fmt::format("Grant the permission with `millrace acl add {} {}`.{}",
                            user.empty() ? "USER" : shell_word(user), grant, kOrForce)};
    }

    /// Nothing if `wanted_` takes no replica from this ISR.
    std::optional<int64_t> left_of(const std::vector<int32_t>& isr,
                                   const std::vector<int32_t>& removed) const {
        int64_t left = 0;
        bool loses = false;
        for (const int32_t id : isr) {
            if (stopped_.contains(id) || std::count(removed.begin(), removed.end(), id) > 0)
                continue;
            if (wanted_.contains(id)) {
                loses = true;
            } else {
                ++left;
            }
        }
        return loses ? std::optional(left) : std::nullopt;
    }

    /// A reassignment may complete or be cancelled during the maintenance. The worse case counts.
    std::optional<int64_t> in_sync_left(const std::string& topic,
                                        const placement::Partition& partition) const {
        const std::vector<int32_t>& isr = partition.isr ? *partition.isr : partition.replicas;
        const OngoingReassignment* move = state_.reassignments.find(topic, partition.partition);
        if (move == nullptr) return left_of(isr, {});
        std::vector<int32_t> grown = isr;
        for (const int32_t id : move->adding) {
            if (std::count(isr.begin(), isr.end(), id) == 0) grown.push_back(id);
        }
        const auto cancelled = left_of(isr, move->adding);
        const auto completed = left_of(grown, move->removing);
        if (cancelled && completed) return std::min(*cancelled, *completed);
        return cancelled ? cancelled : completed;
    }

    const ClusterState& state_;
    const BrokerIds& listed_;
    const BrokerIds& wanted_;
    BrokerIds stopped_;  // whether or not this maintenance begins
};

MaintenancePhase maintenance_phase_of(const MaintenanceProgress& progress,
                                      const MaintenanceLists& lists) {
    const int32_t id = progress.broker->id;
    if (lists.listed.contains(id)) {
        return progress.leaders_to_move > 0 ? MaintenancePhase::Entering
                                            : MaintenancePhase::InMaintenance;
    }
    return lists.returning.contains(id) && progress.leaders_to_return > 0
               ? MaintenancePhase::Returning
               : MaintenancePhase::Normal;
}

}  // namespace

std::string update_domain_of(const std::string& rack) {
    for (const auto& [axis, value] : placement::labels_of_rack(rack)) {
        if (axis != "ud") continue;
        return value.find_first_not_of("0123456789") == std::string::npos ? "UD" + value : value;
    }
    return rack;
}

BrokerIds brokers_named(const ClusterState& state, const std::vector<std::string>& words) {
    const std::vector<Domain> domains = domains_of(state);
    BrokerIds ids;
    for (const std::string& word : words) {
        if (const auto id = number_of<int32_t>(word)) {
            ids.insert(state.broker(*id).id);
        } else {
            ids.merge(brokers_of_domain(domains, word));
        }
    }
    return ids;
}

std::string broker_id_list(const BrokerIds& ids) { return joined(ids, ","); }

std::string brokers_phrase(const BrokerIds& ids) {
    return (ids.size() == 1 ? "broker " : "brokers ") + joined(ids, ", ");
}

std::optional<Failure> maintenance_obstacle(const ClusterState& state, const BrokerIds& listed,
                                            const BrokerIds& wanted, const RunningPlans& plans) {
    const MaintenanceRules rules(state, listed, wanted);
    if (auto found = rules.unknown()) return found;
    if (auto found = rules.other_maintenance()) return found;
    if (auto found = rules.quorum()) return found;
    if (auto found = rules.moves(plans)) return found;
    return rules.partitions();
}

const char* maintenance_phase_name(MaintenancePhase phase) {
    switch (phase) {
        case MaintenancePhase::Entering: return "entering";
        case MaintenancePhase::InMaintenance: return "maintenance";
        case MaintenancePhase::Returning: return "returning";
        case MaintenancePhase::Normal: break;
    }
    return "normal";
}

std::vector<MaintenanceProgress> maintenance_progress(const ClusterState& state,
                                                      const MaintenanceLists& lists,
                                                      const BrokerIds& ids) {
    std::map<int32_t, MaintenanceProgress> by_id;
    BrokerIds successors;
    for (const ClusterBroker& broker : state.brokers) {
        if (ids.contains(broker.id)) by_id[broker.id].broker = &broker;
        if (!broker.fenced && !lists.listed.contains(broker.id)) successors.insert(broker.id);
    }
    for (const placement::Topic& topic : state.snapshot.topics) {
        for (const placement::Partition& partition : topic.partitions) {
            if (partition.replicas.empty()) continue;
            const int32_t leader = partition.leader.value_or(-1);
            const int32_t preferred = partition.replicas.front();
            if (leader != preferred && by_id.contains(preferred) &&
                !state.reassignments.is_adding(topic.name, partition.partition, preferred)) {
                ++by_id[preferred].leaders_to_return;
            }
            if (!by_id.contains(leader) || !partition.isr) continue;
            if (std::any_of(partition.isr->begin(), partition.isr->end(),
                            [&](int32_t id) { return id != leader && successors.contains(id); })) {
                ++by_id[leader].leaders_to_move;
            }
        }
    }
    std::vector<MaintenanceProgress> all;
    for (auto& [id, progress] : by_id) {
        progress.phase = maintenance_phase_of(progress, lists);
        all.push_back(progress);
    }
    return all;
}

}  // namespace millrace::cli
