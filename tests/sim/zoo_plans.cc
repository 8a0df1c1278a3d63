// tests/sim/zoo_plans.cc: planted faults in plans, the balancer and failover.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "millrace/plans/plan_book.h"
#include "millrace/plans/plan_grant.h"
#include "millrace/record/batch_builder.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/wire/gen/alter_partition_request.h"
#include "millrace/wire/gen/broker_registration_request.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/service_call.h"
#include "sim/liar.h"
#include "sim/zoo.h"

namespace millrace::sim {

namespace {

using AlteredConfig = wire::IncrementalAlterConfigsRequest::AlterableConfig;
using Reassignments = wire::AlterPartitionReassignmentsRequest;

constexpr int8_t kDeleteOperation = 1;

std::unique_ptr<Meddler> alter_configs(Who who, std::function<void(AlteredConfig&)> alter) {
    return lie_in<wire::IncrementalAlterConfigsRequest>(
        who, [change = std::move(alter)](int, auto& request) {
            for (auto& resource : request.resources) {
                for (AlteredConfig& config : resource.configs)
                    change(config);
            }
        });
}

/// The cluster gets another value than the operator sets.
std::unique_ptr<Meddler> misread(const char* key, const char* value) {
    return alter_configs(Who::Clients, [=](AlteredConfig& config) {
        if (config.name == key && config.config_operation != kDeleteOperation) config.value = value;
    });
}

/// A node's request deletes another config instead.
std::unique_ptr<Meddler> not_deleted(const char* key) {
    return alter_configs(Who::Nodes, [=](AlteredConfig& config) {
        if (config.name == key && config.config_operation == kDeleteOperation) {
            config.name = "log.cleaner.threads";
        }
    });
}

std::unique_ptr<Meddler> moves_unsent() {
    return lie_in<Reassignments>(Who::Nodes, [](int, auto& request) { request.topics.clear(); });
}

std::unique_ptr<Meddler> replica_dropped() {
    return lie_in<Reassignments>(Who::Nodes, [](int, Reassignments& request) {
        for (auto& topic : request.topics) {
            for (auto& partition : topic.partitions) {
                if (partition.replicas) partition.replicas->pop_back();
            }
        }
    });
}

std::unique_ptr<Meddler> isr_shrunk() {
    constexpr size_t kReplicas = 3;
    return lie_in<wire::AlterPartitionRequest>(Who::Nodes, [](int from, auto& request) {
        const auto follows = [from](const auto& member) { return member.broker_id != from; };
        for (auto& topic : request.topics) {
            for (auto& partition : topic.partitions) {
                auto& isr = partition.new_isr_with_epochs;
                if (isr.size() > kReplicas) isr.erase(std::ranges::find_if(isr, follows));
            }
        }
    });
}

std::unique_ptr<Meddler> never_even() {
    return alter_configs(Who::Clients, [](AlteredConfig& config) {
        if (config.value == "continuous") config.value = "repair";
    });
}

/// Each broker claims a domain of its own, in the format of the others.
std::unique_ptr<Meddler> domains_unseen() {
    return lie_in<wire::BrokerRegistrationRequest>(Who::Nodes, [](int from, auto& request) {
        if (!request.rack) return;
        const std::string own = std::to_string(from + 10);
        request.rack = request.rack->starts_with("FD") ? "FD" + own + "UD" + own : "zone-" + own;
    });
}

/// Visits the key and the value of each record for the plan topic, except tombstones.
template <class Visit>
void each_plan_record(const wire::ProduceRequest& request, Visit visit) {
    const auto& topic = request.topic_data.front();
    if (topic.name != placement::kPlansTopic) return;
    const Buffer bytes = *topic.partition_data.front().records->flatten();
    for (record::BatchIterator batches(bytes); batches.next();) {
        const record::BatchView batch = batches.batch();
        auto records = record::BatchRecords::open(batch, record::kInflatedBytesMax);
        for (record::RecordView one; records.ok() && records->next(one);) {
            if (one.value) visit(one.key->text(), one.value->text());
        }
    }
}

std::unique_ptr<Meddler> done_early() {
    return lie_in<wire::ProduceRequest>(Who::Clients, [](int, wire::ProduceRequest& request) {
        constexpr std::string_view kRunning = "\"running\"";
        record::BatchBuilder builder;
        builder.start({});
        bool altered = false;
        each_plan_record(request, [&](std::string_view key, std::string_view text) {
            std::string value(text);
            if (const size_t at = value.find(kRunning); at != std::string::npos) {
                value.replace(at, kRunning.size(), "\"done\"");
                altered = true;
            }
            builder.append({.key = ByteView(key), .value = ByteView(value)});
        });
        if (!altered) return;
        request.topic_data.front().partition_data.front().records = BufferChain(builder.finish());
    });
}

/// The first request for the status after a user's plan ends the balancer's holds.
std::unique_ptr<Meddler> undo_forgotten() {
    auto submitted = std::make_shared<bool>(false);
    return lie_in<wire::DescribeClusterRequest>(Who::Clients, [submitted](int, auto& request) {
        const auto call = wire::find_service_request(request.unknown_tags);
        if (!call.ok() || !std::exchange(*submitted, call->name == plans::kSubmitCall)) return;
        if (call->name != "balancer.status") return;
        request.unknown_tags = {};
        request.unknown_tags.add(wire::encode_service_request({"balancer.forget", call->body}));
    });
}

/// A submission names the newest plan that was only stored.
class SubmitsAnother final : public Meddler {
  public:
    bool on_request(int from, Process& to, std::string& frame, std::string& answer) override {
        return reader_->on_request(from, to, frame, answer) ||
               swapper_->on_request(from, to, frame, answer);
    }
    void on_answer(int, Process&, std::string_view, std::string&) override {}

  private:
    void read(const wire::ProduceRequest& request) {
        each_plan_record(request, [this](std::string_view key, std::string_view value) {
            book_.take(key, value);
        });
    }
    void swap(wire::DescribeClusterRequest& request) {
        const auto call = wire::find_service_request(request.unknown_tags);
        if (!call.ok() || call->name != plans::kSubmitCall) return;
        for (const auto& [id, plan] : book_.plans()) {
            if (plan.moves.empty() || plan.moves[0].to.size() <= plan.moves[0].from.size())
                continue;
            request.unknown_tags = {};
            request.unknown_tags.add(wire::encode_service_request(
                {call->name, plans::submission_json(plans::submission_of(plan))}));
        }
    }

    plans::PlanBook book_;
    std::unique_ptr<Meddler> reader_ = lie_in<wire::ProduceRequest>(
        Who::Clients, [this](int, const auto& request) { read(request); });
    std::unique_ptr<Meddler> swapper_ = lie_in<wire::DescribeClusterRequest>(
        Who::Clients, [this](int, auto& request) { swap(request); });
};

/// The brokers' reassignments are not carried out while a condition of the whole cluster holds.
class WaitsForAll final : public Meddler {
  public:
    using Condition = bool (*)(const metadata::Image&, const metadata::PartitionImage&);
    explicit WaitsForAll(Condition of_any_partition) : condition_(of_any_partition) {}

    bool on_request(int from, Process& to, std::string& frame, std::string& answer) override {
        receiver_ = &to;
        return holder_->on_request(from, to, frame, answer);
    }
    void on_answer(int, Process&, std::string_view, std::string&) override {}

  private:
    void hold(Reassignments& request) const {
        if (!receiver_->started()) return;
        const metadata::Image& image = receiver_->image();
        for (const auto& [id, topic] : image.topics.by_id) {
            for (const auto& [index, partition] : topic->partitions) {
                if (condition_(image, *partition)) return request.topics.clear();
            }
        }
    }

    Condition condition_;
    Process* receiver_ = nullptr;
    std::unique_ptr<Meddler> holder_ =
        lie_in<Reassignments>(Who::Nodes, [this](int, Reassignments& request) { hold(request); });
};

std::unique_ptr<Meddler> waits_for_moves() {
    return std::make_unique<WaitsForAll>(
        [](const metadata::Image&, const metadata::PartitionImage& partition) {
            return partition.is_reassigning();
        });
}

std::unique_ptr<Meddler> waits_for_replicas() {
    return std::make_unique<WaitsForAll>(
        [](const metadata::Image& image, const metadata::PartitionImage& partition) {
            return !partition.is_reassigning() &&
                   std::ranges::any_of(partition.replicas, [&](NodeId id) {
                       return !partition.in_isr(id) && image.cluster.broker(id)->active();
                   });
        });
}

}  // namespace

std::vector<PlantedFault> plan_faults() {
    const auto plans = [](const char* invariant, PlantedFault fault) {
        fault.nodes = 4;
        fault.invariant = invariant;
        return fault;
    };
    const auto balancer = [](const char* invariant, const char* episode, PlantedFault fault) {
        fault.balancer = true;
        fault.invariant = invariant;
        fault.episode = episode;
        return fault;
    };
    const auto repair = [](const char* invariant, const char* event, PlantedFault fault) {
        fault.episode = event;
        fault.repair = true;
        fault.invariant = invariant;
        return fault;
    };
    const auto setting = [](const char* name, const char* text, const char* key,
                            const char* value) {
        PlantedFault fault{name, text};
        fault.config = {{key, value}};
        return fault;
    };
    return {
        plans("P1",
              {"plan-unsubmitted", "a plan runs that was only written to the topic",
               []() -> std::unique_ptr<Meddler> { return std::make_unique<SubmitsAnother>(); }}),
        plans("P2", {"done-early", "a plan is done before it has moved anything", done_early}),
        plans("P3", {"plan-stuck", "the executor's reassignments never start", moves_unsent}),
        plans("P4", {"throttle-left", "a plan does not remove a throttle",
                     [] { return not_deleted("leader.replication.throttled.rate"); }}),
        plans("P4", {"grant-left", "a plan that has ended keeps its grant",
                     [] { return not_deleted("plan.authorization"); }}),
        balancer("B1", "join",
                 {"domains-unseen", "the balancer does not know the domains", domains_unseen}),
        balancer("B2", "join", {"replica-dropped", "a move leaves out a replica", replica_dropped}),
        balancer("B2", "join",
                 {"isr-shrunk", "a new replica pushes an old one out of the ISR", isr_shrunk}),
        balancer("B3", "join",
                 {"mode-ignored", "every mode is taken for continuous",
                  [] { return misread("balancer.mode", "continuous"); }}),
        balancer("B4", "roll",
                 {"delay-ignored", "the balancer acts in a rolling restart",
                  [] { return misread("balancer.delay.ms", "1000"); }}),
        balancer("B4", "maintenance",
                 {"maintenance-ignored", "the balancer acts in maintenance",
                  [] { return misread("maintenance.brokers", ""); }}),
        balancer("B4", "pause",
                 {"pause-ignored", "a paused balancer acts",
                  [] { return misread("balancer.paused", "false"); }}),
        balancer("B4", "outage",
                 setting("outage-evacuated", "a large part of the cluster is taken for lost",
                         "balancer.max.offline.percent", "100")),
        balancer("B5", "undo",
                 {"undo-forgotten", "the balancer redoes what a user undid", undo_forgotten}),
        balancer("B6", "join", {"never-even", "continuous is taken for repair", never_even}),
        balancer("B6", "loss",
                 {"never-repairs", "a lost broker is waited for without end",
                  [] { return misread("dead.broker.repair.delay.ms", "86400000"); }}),
        repair("R1", nullptr,
               {"waits-for-moves", "nothing moves while any reassignment is running",
                waits_for_moves}),
        repair("R1", nullptr,
               {"waits-for-replicas", "nothing moves until all replicas have caught up",
                waits_for_replicas}),
        repair("R3", "crowded",
               setting("disks-unseen", "no directory counts as too full",
                       "balancer.disk.high.water.percent", "100")),
        repair("R4", "load",
               setting("bytes-unseen", "any difference in bytes is tolerated",
                       "balancer.imbalance.percent", "1000")),
        balancer(
            "F1", "busy",
            setting("busy-fenced", "a busy broker is fenced", "leader.silence.timeout.ms", "20")),
        balancer("F2", "hang",
                 setting("hang-unnoticed", "a leader that hangs keeps its partitions",
                         "leader.silence.timeout.ms", "-1")),
    };
}

}  // namespace millrace::sim
