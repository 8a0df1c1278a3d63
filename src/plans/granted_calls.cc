// src/plans/granted_calls.cc: the requests that a node may send for a granted plan.
#include <algorithm>

#include "millrace/plans/cluster_view.h"
#include "millrace/plans/plan_grant.h"
#include "plans/replica_reports.h"

namespace millrace::plans {

GrantedCalls::GrantedCalls(const std::vector<PlannedMove>& moves, bool may_throttle)
    : may_throttle_(may_throttle) {
    for (const PlannedMove& move : moves) {
        moves_.emplace(move.partition, move);
        topics_.insert(move.partition.topic);
        for (const int32_t id : move.from)
            brokers_.insert(std::to_string(id));
        for (const int32_t id : move.to)
            brokers_.insert(std::to_string(id));
    }
}

bool GrantedCalls::allows(const Call& call) const {
    if (const auto* reassign = std::get_if<Reassign>(&call)) return allows(reassign->request);
    if (const auto* elect = std::get_if<Elect>(&call)) return allows(elect->request);
    if (const auto* alter = std::get_if<AlterConfigs>(&call)) return allows(alter->request);
    if (const auto* dirs = std::get_if<MoveDirs>(&call)) return allows(dirs->broker, dirs->request);
    if (const auto* ask = std::get_if<AskService>(&call)) return ReplicaReports::is_own_call(*ask);
    return std::holds_alternative<ListMoves>(call) || std::holds_alternative<DescribeDirs>(call);
}

const PlannedMove* GrantedCalls::find(const std::string& topic, int32_t partition) const {
    const auto found = moves_.find({topic, partition});
    return found == moves_.end() ? nullptr : &found->second;
}

bool GrantedCalls::allows(const wire::AlterPartitionReassignmentsRequest& request) const {
    for (const auto& topic : request.topics) {
        for (const auto& partition : topic.partitions) {
            const PlannedMove* move = find(topic.name, partition.partition_index);
            if (move == nullptr) return false;
            if (partition.replicas && !std::ranges::is_permutation(*partition.replicas, move->to) &&
                !std::ranges::is_permutation(*partition.replicas, move->from))
                return false;
        }
    }
    return true;
}

bool GrantedCalls::allows(const wire::ElectLeadersRequest& request) const {
    constexpr int8_t kPreferredElection = 0;
    if (request.election_type != kPreferredElection || !request.topic_partitions) return false;
    for (const auto& topic : *request.topic_partitions) {
        for (const int32_t partition : topic.partitions) {
            if (find(topic.topic, partition) == nullptr) return false;
        }
    }
    return true;
}

bool GrantedCalls::allows(const wire::IncrementalAlterConfigsRequest& request) const {
    constexpr int8_t kDeleteOperation = 1;
    constexpr int8_t kSubtractOperation = 3;
    for (const auto& resource : request.resources) {
        const bool topic = resource.resource_type == placement::ThrottleNote::kTopic;
        const bool broker = resource.resource_type == placement::ThrottleNote::kBroker &&
                            !resource.resource_name.empty();
        const bool planned = (topic ? topics_ : brokers_).contains(resource.resource_name);
        for (const auto& config : resource.configs) {
            const std::string& key = config.name;
            const bool list = key == kLeaderListKey || key == kFollowerListKey;
            const bool rate =
                key == kLeaderRateKey || key == kFollowerRateKey || key == kDirRateKey;
            const bool throttle = (topic && list) || (broker && rate);
            // The cluster removes noted throttles and cordons for every plan, also without a grant.
            const bool removes = config.config_operation == kDeleteOperation ||
                                 config.config_operation == kSubtractOperation;
            const bool allowed = removes ? throttle || (broker && key == kCordonKey)
                                         : throttle && planned && may_throttle_;
            if (!allowed) return false;
        }
    }
    return true;
}

bool GrantedCalls::allows(int32_t broker, const wire::AlterReplicaLogDirsRequest& request) const {
    for (const auto& dir : request.dirs) {
        for (const auto& topic : dir.topics) {
            for (const int32_t partition : topic.partitions) {
                // Any directory: to cancel a move, the replica's current one is requested.
                const PlannedMove* move = find(topic.name, partition);
                if (move == nullptr || !move->wanted_dirs().contains(broker)) return false;
            }
        }
    }
    return true;
}

}  // namespace millrace::plans
