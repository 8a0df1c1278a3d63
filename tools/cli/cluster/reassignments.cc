// tools/cli/cluster/reassignments.cc: reads the reassignments that belong to a Metadata response.
#include "cli/cluster/reassignments.h"

#include <algorithm>

namespace millrace::cli {
namespace {

/// Without an active controller the request is not answered.
constexpr int kReassignmentsAnswerMs = 2'000;

/// False when the controller does not list them.
bool add_reassignments(Client& client, Reassignments& reassignments) {
    const int left_ms = client.timeout_ms();
    client.renew(std::min(left_ms, kReassignmentsAnswerMs));
    bool listed = true;
    try {
        reassignments.ongoing.merge(list_reassignments(client));
    } catch (const Failure& failure) {
        if (failure.exit_code == kInterrupted) throw;
        if (failure.kafka_error == 0) client.forget_connections();
        listed = false;
    }
    client.renew(left_ms);
    return listed;
}

}  // namespace

const OngoingReassignment* Reassignments::find(const std::string& topic, int32_t partition) const {
    if (ongoing.empty()) return nullptr;
    const auto found = ongoing.find({topic, partition});
    return found == ongoing.end() ? nullptr : &found->second;
}

bool Reassignments::is_adding(const std::string& topic, int32_t partition, int32_t broker) const {
    const OngoingReassignment* found = find(topic, partition);
    return found != nullptr && std::count(found->adding.begin(), found->adding.end(), broker) > 0;
}

std::vector<int32_t> Reassignments::without_adding(const std::string& topic, int32_t partition,
                                                   std::vector<int32_t> replicas) const {
    // Metadata from after the end of the reassignment has no replica left to remove.
    const OngoingReassignment* found = find(topic, partition);
    if (found == nullptr || replicas.size() < found->replicas.size()) return replicas;
    std::erase_if(replicas, [&](int32_t id) { return is_adding(topic, partition, id); });
    return replicas;
}

size_t Reassignments::replication_factor(const std::string& topic, int32_t partition,
                                         const std::vector<int32_t>& replicas) const {
    if (find(topic, partition) == nullptr) return replicas.size();
    return without_adding(topic, partition, replicas).size();
}

int64_t count_under_replicated(const MetadataTopics& topics, const Reassignments& reassignments) {
    int64_t count = 0;
    for (const auto& topic : topics) {
        const std::string name = topic.name.value_or("");
        for (const auto& p : topic.partitions) {
            if (p.isr_nodes.size() <
                reassignments.replication_factor(name, p.partition_index, p.replica_nodes))
                ++count;
        }
    }
    return count;
}

Reassignments reassignments_of(Client& client, MetadataTopics& topics,
                               const std::function<MetadataTopics()>& read_again) {
    Reassignments found;
    if (count_under_replicated(topics, found) == 0) return found;
    found.known = add_reassignments(client, found);
    if (!found.known || count_under_replicated(topics, found) == 0) return found;
    topics = read_again();
    // The next wave of a plan may have begun since the first list.
    if (count_under_replicated(topics, found) > 0) found.known = add_reassignments(client, found);
    return found;
}

}  // namespace millrace::cli
