// tools/cli/cluster/broker_status.cc: reads and words maintenance, cordons and drains.
#include "cli/cluster/broker_status.h"

#include <algorithm>
#include <iostream>

#include "cli/cluster/maintenance_client.h"
#include "cli/plans/cordon.h"
#include "cli/plans/plan_store.h"

namespace millrace::cli {
namespace {

constexpr int kStatusAnswerMs = 2'000;

/// A report goes on without a part that it cannot read. False then.
template <class Read>
bool try_reading(Client& client, const Read& read) {
    bool done = true;
    try {
        client.renew(client.broker_timeout_ms(kStatusAnswerMs));
        read();
    } catch (const Failure& failure) {
        if (failure.exit_code == kInterrupted) throw;
        if (failure.kafka_error == 0) client.forget_connections();
        done = false;
    }
    client.renew();
    return done;
}

/// PlanStore::refresh() would wait for a leader.
bool plan_topic_responds(const ClusterState& state) {
    const auto topic =
        std::ranges::find(state.snapshot.topics, kPlansTopic, &placement::Topic::name);
    if (topic == state.snapshot.topics.end() || topic->partitions.empty()) return false;
    return std::ranges::any_of(state.brokers, [&](const ClusterBroker& broker) {
        return broker.answers && topic->partitions.front().leader == broker.id;
    });
}

/// A full disk is reported as cordoned too. True also if the broker does not tell.
bool is_cordoned_on_purpose(Client& client, int32_t id) {
    bool on_purpose = true;
    try_reading(client, [&] { on_purpose = cordoned_dirs(client, id).has_value(); });
    return on_purpose;
}

}  // namespace

std::optional<std::set<int32_t>> read_maintenance(Client& client) {
    std::optional<BrokerIds> listed;
    try_reading(client, [&] { listed = MaintenanceClient(client).read_listed(); });
    return listed;
}

void read_drains(Client& client, PlanStore& store, ClusterState& state) {
    BrokerIds losing;
    for (const auto& [partition, ongoing] : state.reassignments.ongoing)
        losing.insert(ongoing.removing.begin(), ongoing.removing.end());
    const bool has_plans = std::ranges::any_of(state.brokers, &ClusterBroker::cordoned) &&
                           plan_topic_responds(state) &&
                           try_reading(client, [&store] { store.refresh(); });
    for (ClusterBroker& broker : state.brokers) {
        if (!broker.cordoned() && !broker.fenced) continue;
        const StoredPlan* plan =
            has_plans && broker.cordoned() ? plan_of_cordon(store.plans(), broker.id) : nullptr;
        if ((plan != nullptr && !is_over(plan->phase) && is_driven(*plan)) ||
            (losing.contains(broker.id) &&
             (broker.fenced || is_cordoned_on_purpose(client, broker.id)))) {
            broker.drain = Drain::Running;
        } else if (plan != nullptr && broker.replicas == 0 && !state.topics_hidden) {
            broker.drain = Drain::Done;
        }
    }
}

void read_broker_status(Client& client, PlanStore& store, ClusterState& state) {
    if (const auto listed = read_maintenance(client)) {
        for (ClusterBroker& broker : state.brokers)
            broker.maintenance = listed->contains(broker.id);
    }
    read_drains(client, store, state);
}

void read_broker_status(Client& client, ClusterState& state) {
    PlanStore store(client);
    read_broker_status(client, store, state);
}

Json broker_status_json(const ClusterBroker& broker) {
    return {{"maintenance", broker.maintenance ? Json(*broker.maintenance) : Json(nullptr)},
            {"drain", broker.drain == Drain::None ? Json(nullptr) : Json(broker.cordon_word())}};
}

std::string broker_status_line(const ClusterState& state) {
    std::map<std::string, BrokerIds> groups;
    for (const ClusterBroker& broker : state.brokers) {
        if (broker.in_maintenance()) groups["in maintenance"].insert(broker.id);
        if (!broker.cordon_word().empty()) groups[broker.cordon_word()].insert(broker.id);
    }
    std::string text;
    for (const auto& [word, ids] : groups)
        text += (text.empty() ? "" : " · ") + word + ": " + brokers_phrase(ids);
    return text.empty() ? "" : text + "\n";
}

void note_unknown_maintenance(const ClusterState& state) {
    if (state.brokers.empty() || state.brokers.front().maintenance) return;
    std::cerr << "note: maintenance is not shown: it needs DESCRIBE_CONFIGS on the cluster and a "
                 "broker that responds\n";
}

}  // namespace millrace::cli
