// tools/cli/plans/plan_advice.cc: advice that names the brokers and axes of this cluster.
#include "cli/plans/plan_advice.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "cli/client/visibility.h"
#include "cli/cluster/maintenance_check.h"

namespace millrace::cli {
namespace {

using placement::BrokerState;

bool is_leaving(const placement::Request& request, int32_t id) {
    return std::ranges::count(request.dead, id) + std::ranges::count(request.away_from, id) > 0;
}

BrokerIds staying_brokers(const placement::Snapshot& cluster, const placement::Request& request,
                          BrokerState state) {
    BrokerIds ids;
    for (const placement::Broker& broker : cluster.brokers) {
        if (broker.state == state && !is_leaving(request, broker.id)) ids.insert(broker.id);
    }
    return ids;
}

std::string fix_of_missing_racks(const placement::Snapshot& cluster,
                                 const placement::Request& request) {
    BrokerIds unknown;
    bool has_racks = false;
    for (const placement::Broker& broker : cluster.brokers) {
        has_racks = has_racks || !broker.labels.empty();
        if (broker.state == BrokerState::Down && broker.labels.empty()) unknown.insert(broker.id);
    }
    if (!has_racks) {
        return "Set broker.rack on the brokers (none has it), or plan without racks by adding "
               "--soft rack";
    }
    if (std::ranges::all_of(unknown, [&](int32_t id) { return is_leaving(request, id); })) {
        return fmt::format(
            "Set broker.rack on these brokers, or make the axes optional by adding --soft {}",
            fmt::join(cluster.axes, ","));
    }
    // Each of them would block a plan for the others.
    return fmt::format(
        "Start {}, whose rack is unknown. For a permanent loss, run: millrace rebalance-rackaware "
        "--dead {}",
        brokers_phrase(unknown), broker_id_list(unknown));
}

std::string fix_of_too_few_brokers(const placement::Snapshot& cluster,
                                   const placement::Request& request) {
    const BrokerIds down = staying_brokers(cluster, request, BrokerState::Down);
    const BrokerIds cordoned = staying_brokers(cluster, request, BrokerState::Cordoned);
    std::string fix = down.empty() ? "Add" : "Start " + brokers_phrase(down) + ", add";
    fix += " brokers, or lower the replication factor.";
    if (cordoned.empty()) return fix;
    return fmt::format("{} No replica can move to {}. See why: millrace doctor", fix,
                       brokers_phrase(cordoned));
}

struct KeptReplicas {
    int64_t count = 0;
    size_t largest_factor = 0;
};

std::map<int32_t, KeptReplicas> replicas_kept(const placement::Snapshot& cluster,
                                              const placement::Plan& plan) {
    std::map<int32_t, KeptReplicas> kept;
    for (const placement::Topic& topic : cluster.topics) {
        for (const placement::Partition& partition : topic.partitions) {
            for (const int32_t id : partition.replicas) {
                KeptReplicas& one = kept[id];
                ++one.count;
                // The plan topic shrinks when too few brokers remain.
                if (topic.name == placement::kPlansTopic) continue;
                one.largest_factor = std::max(one.largest_factor, partition.replicas.size());
            }
        }
    }
    for (const placement::Change& change : plan.changes) {
        for (const int32_t id : change.removing)
            --kept[id].count;
    }
    return kept;
}

}  // namespace

std::string fix_of_refusal(const placement::Refusal& refusal, const placement::Snapshot& cluster,
                           const placement::Request& request) {
    if (refusal.rule == "unlabelled-broker") return fix_of_missing_racks(cluster, request);
    if (refusal.rule == "no-usable-broker" || refusal.rule == "replication-factor-over-brokers")
        return fix_of_too_few_brokers(cluster, request);
    if (refusal.rule == "separation") {
        return fmt::format(
            "Add brokers in other domains, or make the axes optional by adding --soft {}",
            fmt::join(cluster.axes, ","));
    }
    if (refusal.rule != "down-broker") return "";
    for (const placement::Broker& broker : cluster.brokers) {
        if (broker.state != BrokerState::Down || !is_leaving(request, broker.id) ||
            std::ranges::count(request.dead, broker.id) > 0)
            continue;
        return fmt::format(
            "Start broker {0}. If it is permanently lost, run: millrace broker drain {0} --dead",
            broker.id);
    }
    return "";
}

std::string broker_notes(const placement::Snapshot& cluster, const placement::Plan& plan,
                         const placement::Request& request, const std::set<int32_t>& maintenance) {
    auto kept = replicas_kept(cluster, plan);
    const auto up = static_cast<size_t>(
        std::ranges::count(cluster.brokers, BrokerState::Up, &placement::Broker::state));
    std::string text;
    for (const placement::Broker& broker : cluster.brokers) {
        const int32_t id = broker.id;
        const bool down = broker.state == BrokerState::Down;
        if (maintenance.contains(id)) {
            text += fmt::format("broker {} is {}in maintenance\n", id, down ? "down and " : "");
        } else if (is_leaving(request, id)) {
            continue;
        } else if (down && kept[id].count > 0) {
            text += fmt::format(
                "broker {0} is down: it gets no new replicas and keeps {1}; if it is permanently "
                "lost, {2}run: millrace broker drain {0} --dead\n",
                id, counted(kept[id].count, "replica"),
                kept[id].largest_factor > up ? "add a broker, then " : "");
        } else if (broker.state == BrokerState::Cordoned) {
            text += fmt::format("broker {} gets no new replicas; see why: millrace doctor\n", id);
        }
    }
    return text;
}

std::string refill_note(const placement::Snapshot& cluster, const placement::Request& request) {
    std::string text;
    for (const placement::Broker& broker : cluster.brokers) {
        if (broker.state != BrokerState::Up ||
            std::ranges::count(request.away_from, broker.id) == 0)
            continue;
        text += fmt::format(
            "this plan does not cordon broker {0}, so it may get replicas again; to keep it empty: "
            "millrace broker drain {0}\n",
            broker.id);
    }
    return text;
}

std::string hidden_topics_note(Client& client) {
    client.renew();
    if (sees_all_topics(client)) return "";
    return "note: the plan and its counts omit topics on which the user lacks DESCRIBE\n";
}

std::string with_hidden_topics(Client& client, std::string json) {
    if (!hidden_topics_note(client).empty())
        json.insert(json.rfind('}'), R"(,"unknown":["topics"])");
    return json;
}

}  // namespace millrace::cli
