// tools/cli/groups/group_client.h: groups over the protocol: list, describe, offsets,
// delete.
//
// One GroupClient serves one command. Every request goes to the group's coordinator, and is
// repeated until the deadline while the coordinator moves or loads (what Kafka's admin client does:
// org.apache.kafka.clients.admin.internals.CoordinatorStrategy and the *Handler classes). Failures
// carry the broker's error code, so that the shims can print Kafka's words.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "cli/client/client.h"
#include "cli/client/offsets.h"

namespace millrace::cli {

struct GroupListing {
    std::string id;
    std::string protocol_type;  // "consumer", or "" for a group that only commits
    std::string state;
    std::string type;  // "classic", "consumer", "share", "streams"
    int32_t coordinator = -1;
};

struct StreamsTask {
    std::string subtopology;
    int32_t partition = 0;

    auto operator<=>(const StreamsTask&) const = default;
    /// As Kafka Streams names it: "0_3".
    std::string to_string() const { return subtopology + "_" + std::to_string(partition); }
};

struct Subtopology {
    std::vector<std::string> source_topics;  // including repartition topics
    std::vector<std::string> changelog_topics;
};

struct GroupMember {
    std::string id;
    std::optional<std::string> instance_id;
    std::string client_id;
    std::string host;
    std::vector<TopicPartition> assignment;
    std::vector<TopicPartition> target;
    std::optional<int32_t> epoch;   // not in classic groups
    std::optional<bool> upgraded;   // consumer protocol only: false for a classic member
    // Streams groups only. Their `assignment` is what the active tasks read.
    std::string process_id;
    std::vector<StreamsTask> active_tasks;
    std::vector<StreamsTask> standby_tasks;
    std::vector<StreamsTask> warmup_tasks;
};

struct GroupDescription {
    std::string id;
    std::string type;
    std::string state;
    std::string protocol_type;
    std::string assignor;
    int32_t coordinator = -1;
    Address coordinator_address;
    std::optional<int32_t> epoch;
    std::optional<int32_t> target_epoch;
    std::vector<GroupMember> members;
    std::map<std::string, Subtopology> subtopologies;  // of a streams group, by id
    int32_t authorized_operations = 0;  // a bit for each operation; only from describe() with `with_operations`
};

struct Committed {
    int64_t offset = -1;
    int32_t leader_epoch = -1;
    std::string metadata;
    // Share groups only. Their `offset` is the start offset.
    std::optional<int64_t> share_lag{};
    int16_t error = 0;
};
using CommittedOffsets = std::map<TopicPartition, Committed>;

class GroupClient {
  public:
    explicit GroupClient(Client& client) : client_(client) {}

    /// Groups of every broker, by id. Empty filters let all pass.
    std::vector<GroupListing> list(const std::vector<std::string>& states = {},
                                   const std::vector<std::string>& types = {});
    /// A group of any type; nothing if it does not exist.
    std::optional<GroupDescription> find(const std::string& group, bool with_operations = false);
    /// The methods for offsets then use the requests of share groups. list() and find() call this.
    void treat_as_share_group(const std::string& group) { share_groups_.insert(group); }
    bool is_share_group(const std::string& group) const { return share_groups_.contains(group); }
    /// A classic or consumer group, or a Failure with GroupIdNotFound.
    GroupDescription describe(const std::string& group, bool with_operations = false);
    CommittedOffsets committed(const std::string& group, bool require_stable = false);
    /// Many groups with few requests. Those whose coordinator moved, or that are gone, are left
    /// out: ask for them alone.
    std::map<std::string, GroupDescription> describe_many(const std::vector<std::string>& groups);
    /// `refused` gets the error codes of groups for which another attempt would not help.
    std::map<std::string, CommittedOffsets> committed_many(const std::vector<std::string>& groups,
                                                           std::map<std::string, int16_t>& refused);
    /// Commits as a tool, not as a member: only a group without members accepts it.
    void commit(const std::string& group, const std::map<TopicPartition, int64_t>& offsets);
    /// The error code of deleting one group.
    int16_t remove(const std::string& group);
    /// The group's error code, and one for each partition.
    int16_t remove_offsets(const std::string& group, const std::set<TopicPartition>& partitions,
                           std::map<TopicPartition, int16_t>& results);

    int32_t coordinator(const std::string& group);
    void forget_coordinator(const std::string& group) { coordinators_.erase(group); }
    Client& client() { return client_; }
    /// Runs `attempt` (which answers the group's error code) until the coordinator is there.
    int16_t with_coordinator(const std::string& group,
                             const std::function<int16_t(Connection&)>& attempt);

  private:
    std::optional<GroupDescription> describe_consumer(const std::string& group, bool with_operations);
    GroupDescription describe_classic(const std::string& group, bool with_operations);
    /// The groups by coordinator, so many at a time as one request names.
    std::vector<std::pair<int32_t, std::vector<std::string>>> parts_of(
        const std::vector<std::string>& groups);

    Client& client_;
    std::map<std::string, int32_t> coordinators_;
    std::map<int32_t, Address> addresses_;
    std::set<std::string> share_groups_;
};

/// True while another attempt at the coordinator can help.
bool coordinator_may_come(ErrorCode code);
/// Waits before the next attempt; throws when the time limit is over.
void wait_for_coordinator(Client& client, const std::string& group, ErrorCode code);

/// The partitions of an assignment as the consumer protocol writes it; nothing when unreadable.
std::optional<std::vector<TopicPartition>> parse_assignment(const Buffer& bytes);

/// GroupIdNotFound with did-you-mean, or why a listed group cannot be described.
Failure unknown_group(GroupClient& groups, const std::string& group);
/// For "share" or "streams". `is_supported`: the coordinator has the APIs, so the feature is off.
Failure group_type_unavailable(const std::string& type, bool is_supported);
Failure group_type_unavailable(Client& client, const GroupListing& group);
Failure not_a_share_group(const GroupDescription& group);

}  // namespace millrace::cli
