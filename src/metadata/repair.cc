// src/metadata/repair.cc: replicas of brokers that stay away are made anew on others.
//
// Ours, not Kafka's, and off unless dead.broker.repair.delay.ms is set. For unregistered brokers, a
// balancer.mode that repairs is enough. What it writes is what an operator's
// AlterPartitionReassignments would write; the placement engine says where to.
// This is the fallback: normally a broker claims the repair and runs it as a throttled plan.
#include <algorithm>
#include <charconv>
#include <set>
#include <utility>

#include "metadata/commands.h"
#include "metadata/placement.h"
#include "metadata/wire_nodes.h"
#include "millrace/base/log.h"
#include "millrace/metadata/maintenance.h"
#include "millrace/metadata/repair_claim.h"
#include "millrace/placement/planner.h"

namespace millrace::metadata {

namespace {

constexpr LogChannel kLog{"controller"};
constexpr const char* kDelayKey = "dead.broker.repair.delay.ms";
/// Partitions that move at the same time; the others wait for the next sweep.
constexpr size_t kRepairsAtOnce = 100;
/// Looks at further partitions when those found first have no place, and at refusals of one look.
constexpr int kLooksMax = 20;
constexpr int kRefusalsMax = 3;
constexpr uint8_t kRepairClaimVersion = 1;

std::optional<Duration> delay_of(const CommandContext& context) {
    const std::string text = effective_broker_value(context.layers(), kDelayKey).value_or("-1");
    int64_t ms = -1;
    std::from_chars(text.data(), text.data() + text.size(), ms);
    if (ms < 0) return std::nullopt;
    return milliseconds(ms);
}

std::string balancer_config(const CommandContext& context, const char* name) {
    const ConfigKey& key = *find_config_key(ConfigResource::Broker, name);
    return normal_config_text(key, effective_broker_value(context.layers(), name).value_or("")).value_or("");
}

bool repair_is_held(const CommandContext& context) {
    const auto is_registered = [&](NodeId id) { return context.image().cluster.broker(id) != nullptr; };
    return balancer_config(context, "balancer.paused") == "true" ||
           std::ranges::any_of(maintenance_brokers(context.image()), is_registered);
}

std::set<NodeId> unregistered_with_replicas(const Image& image) {
    std::set<NodeId> found;
    for (const auto& [id, topic] : image.topics.by_id) {
        for (const auto& [index, partition] : topic->partitions) {
            if (partition->isr.size() == partition->replicas.size()) continue;
            for (const NodeId node : partition->replicas) {
                if (image.cluster.broker(node) == nullptr) found.insert(node);
            }
        }
    }
    return found;
}

placement::BrokerState state_of(const BrokerImage& broker, const std::set<NodeId>& dead) {
    if (dead.contains(broker.id)) return placement::BrokerState::Dead;
    if (!broker.active()) return placement::BrokerState::Down;
    if (fully_cordoned(broker)) return placement::BrokerState::Cordoned;
    return placement::BrokerState::Up;
}

class Repair {
  public:
    Repair(const CommandContext& context, std::set<NodeId> dead)
        : context_(context), dead_(std::move(dead)) {}

    std::vector<Record> run() {
        describe_brokers();
        const size_t moving = repairs_in_progress();
        if (moving >= kRepairsAtOnce) return {};
        for (int look = 0; look < kLooksMax; ++look) {
            find_partitions(kRepairsAtOnce - moving);
            if (snapshot_.topics.empty()) {
                if (!std::exchange(only_last_copies_, false)) break;
                looked_at_ = {kZeroUuid, PartitionIndex(-1)};
                find_partitions(kRepairsAtOnce - moving);
                if (snapshot_.topics.empty()) break;
            }
            const placement::Outcome outcome = plan_what_has_a_place();
            if (!outcome.refusal && !outcome.plan.changes.empty()) return records_of(outcome.plan);
        }
        return {};  // their replicas stay until there is a place
    }

  private:
    /// The replicas that the partition has when its reassignment, if any, has ended.
    static std::vector<NodeId> target_of(const PartitionImage& partition) {
        std::vector<NodeId> target = partition.replicas;
        std::erase_if(target, [&](NodeId node) { return std::ranges::count(partition.removing, node) > 0; });
        return target;
    }

    bool any_dead(const std::vector<NodeId>& nodes) const {
        return std::ranges::any_of(nodes, [this](NodeId node) { return dead_.contains(node); });
    }

    /// Other reassignments, which may be slow or never end, do not count against the limit.
    size_t repairs_in_progress() const {
        size_t count = 0;
        for (const PartitionKey& key : context_.state.indexes.reassigning(context_.image())) {
            const PartitionImage& partition = *context_.image().topics.partition(key.topic, key.index);
            if (partition.has_leader() && any_dead(partition.removing) && !any_dead(target_of(partition))) ++count;
        }
        return count;
    }

    /// Those that have no place must not hold up the others.
    placement::Outcome plan_what_has_a_place() {
        placement::Outcome outcome = placement::make_plan(snapshot_, request_);
        for (int i = 0; i < kRefusalsMax && outcome.refusal && !outcome.refusal->blocking.empty();
             ++i) {
            leave_out(outcome.refusal->blocking);
            outcome = placement::make_plan(snapshot_, request_);
        }
        return outcome;
    }

    void describe_brokers() {
        for (const auto& [id, image] : context_.image().cluster.brokers) {
            placement::Broker& broker = snapshot_.brokers.emplace_back();
            broker.id = id.value;
            broker.labels = placement::labels_of_rack(image->rack.value_or(""));
            broker.state = state_of(*image, dead_);
            if (broker.state == placement::BrokerState::Up)
                ++usable_;
            else if (broker.state != placement::BrokerState::Dead)
                keeping_.insert(id);
        }
        snapshot_.axes = placement::axes_of_labels(snapshot_.brokers);
        const bool labelled = std::all_of(
            snapshot_.brokers.begin(), snapshot_.brokers.end(), [this](const placement::Broker& b) {
                return b.labels.size() == snapshot_.axes.size();
            });
        if (!labelled) request_.soft_axes = snapshot_.axes;
        for (const NodeId id : dead_) {
            if (context_.image().cluster.broker(id) != nullptr) continue;
            // Its rack is unknown, which must not make the axes soft.
            placement::Broker& broker = snapshot_.brokers.emplace_back();
            broker.id = id.value;
            broker.state = placement::BrokerState::Dead;
            for (const std::string& axis : snapshot_.axes) broker.labels.emplace_back(axis, "unregistered");
        }
    }

    /// Whether there are as many brokers as the partition has replicas. Those without a place are
    /// not even looked at: however many there are, they must not use up the looks of a sweep.
    bool has_place(const std::vector<NodeId>& replicas) const {
        size_t places = usable_;
        for (const NodeId node : replicas)
            places += keeping_.contains(node) ? 1 : 0;
        return places >= replicas.size();
    }

    /// The next so many behind those of the last look.
    void find_partitions(size_t limit) {
        snapshot_.topics.clear();
        for (const auto& [id, topic] : context_.image().topics.by_id) {
            if (limit == 0) break;
            placement::Topic found;
            for (const auto& [index, partition] : topic->partitions) {
                if (limit == 0) break;
                if (std::pair(id, index) <= looked_at_) continue;
                looked_at_ = {id, index};
                if (!partition->has_leader() || !any_dead(partition->replicas)) continue;
                if (only_last_copies_ != (partition->isr.size() == 1)) continue;
                const std::vector<NodeId> target = target_of(*partition);
                if (!any_dead(target) || !has_place(target)) continue;
                --limit;
                placement::Partition& one = found.partitions.emplace_back();
                one.partition = index.value;
                one.replicas = to_numbers(target);
            }
            if (found.partitions.empty()) continue;
            found.name = topic->name;
            snapshot_.topics.push_back(std::move(found));
        }
    }

    void leave_out(const std::vector<placement::PartitionName>& names) {
        for (placement::Topic& topic : snapshot_.topics) {
            std::erase_if(topic.partitions, [&](const placement::Partition& p) {
                return std::find(names.begin(), names.end(),
                                 placement::PartitionName{topic.name, p.partition}) != names.end();
            });
        }
    }

    std::vector<Record> records_of(const placement::Plan& plan) {
        wire::AlterPartitionReassignmentsRequest request;
        for (const placement::Change& change : plan.changes) {
            if (request.topics.empty() || request.topics.back().name != change.name.topic)
                request.topics.emplace_back().name = change.name.topic;
            auto& partition = request.topics.back().partitions.emplace_back();
            partition.partition_index = change.name.partition;
            partition.replicas = change.to;
        }
        if (request.topics.empty()) return {};
        for (const NodeId id : dead_) {
            log_warn(kLog,
                     "broker {} is still down; reassigning its replicas to other brokers ({} partitions in this round), "
                     "without a throttle, because no broker can run a plan",
                     id.value, plan.changes.size());
        }
        return run_command(context_, request).records;
    }

    const CommandContext& context_;
    const std::set<NodeId> dead_;
    placement::Snapshot snapshot_;
    placement::Request request_;
    bool only_last_copies_ = true;  // partitions with one in-sync replica go first
    size_t usable_ = 0;
    std::set<NodeId> keeping_;  // brokers that keep what they have and get nothing
    std::pair<Uuid, PartitionIndex> looked_at_{kZeroUuid, PartitionIndex(-1)};
};

}  // namespace

void claim_repair(wire::BrokerHeartbeatRequest& request) {
    request.unknown_tags.add({kRepairClaimTag, Buffer::copy_of(ByteView(&kRepairClaimVersion, 1))});
}

bool claims_repair(const wire::BrokerHeartbeatRequest& request) {
    for (uint32_t i = 0; i < request.unknown_tags.count(); ++i) {
        const wire::RawTag& field = request.unknown_tags[i];
        if (field.tag == kRepairClaimTag) return field.data.size() > 0 && *field.data.data() >= kRepairClaimVersion;
    }
    return false;
}

std::vector<Record> repair_dead_brokers(const CommandContext& context, Instant& unclaimed_since) {
    const std::optional<Duration> delay = delay_of(context);
    const std::string mode = balancer_config(context, "balancer.mode");
    const bool repairs = delay || mode == "repair" || mode == "continuous";
    if (!repairs || context.heartbeats.repair_claimed()) {
        unclaimed_since = Instant::never();
        return {};
    }
    // After a change of the config, the controller or the responsible broker, a claim needs a heartbeat.
    unclaimed_since = std::min(unclaimed_since, context.tick.now);
    if (context.tick.now < unclaimed_since + context.options.session_timeout) return {};
    if (repair_is_held(context)) return {};
    std::set<NodeId> dead = unregistered_with_replicas(context.image());
    if (delay) {
        for (const NodeId id : context.heartbeats.silent(context.tick.now, *delay)) {
            if (context.state.indexes.replicas_of(id) > 0) dead.insert(id);
        }
    }
    if (dead.empty()) return {};
    return Repair(context, std::move(dead)).run();
}

}  // namespace millrace::metadata
