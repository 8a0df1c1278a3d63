// include/millrace/services/group_survey.h: where the cluster's consumer groups are, and how far their topics go.
//
// Asks the brokers by Kafka's protocol, this one included: each for the groups it coordinates, their offsets
// and members, then the leaders for the ends of what these groups read. Whoever does not answer in time, or is
// fenced meanwhile, is left out.
// The brokers' user must be allowed to describe groups and topics, as super.users are.
// Owner: admin, on the control shard; one survey at a time.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"

namespace millrace::broker {
class ClusterClient;
class Shard;
}  // namespace millrace::broker

namespace millrace::services {

/// Groups of one survey; those of this broker come first, and what goes beyond is counted.
inline constexpr size_t kSurveyedGroupsMax = 1'000;

struct SurveyedTasks {
    size_t active = 0;
    size_t standby = 0;
    size_t warmup = 0;
};

/// Numbers of groups, by type and then by state.
using GroupCounts = std::map<std::string, std::map<std::string, size_t>>;

struct SurveyedGroup {
    std::string id;
    std::string state;          // "Stable"
    std::string protocol_type;  // "consumer"
    std::string protocol;       // the assignor; of groups that are coordinated here, as are the members
    NodeId coordinator = kNoNode;
    std::optional<int32_t> members;
    std::map<TopicPartition, int64_t> committed;  // of a share group: its start offsets
    std::string type{};                           // "classic", "consumer", "share", "streams"
    std::map<TopicPartition, int64_t> share_lags{};
    std::optional<SurveyedTasks> tasks{};  // of a streams group that is coordinated here
};

/// The first record of a partition that is not older than a time.
struct RecordAt {
    int64_t asked_ms = 0;       // since 1970
    int64_t offset = -1;        // -1: there is none
    int64_t timestamp_ms = -1;
};

struct SurveyedGroups {
    std::vector<SurveyedGroup> groups;        // by id
    std::map<TopicPartition, int64_t> ends;   // high watermarks
    std::map<TopicPartition, RecordAt> past;  // what was asked for beside it
    size_t left_out = 0;                      // groups beyond kSurveyedGroupsMax
    GroupCounts coordinated{};                // all groups of this broker
};

class GroupSurvey {
  public:
    explicit GroupSurvey(broker::Shard& control);
    ~GroupSurvey();
    GroupSurvey(const GroupSurvey&) = delete;
    GroupSurvey& operator=(const GroupSurvey&) = delete;

    /// Calls `done` once, on this shard. `past`: times for which records are looked up as well. Nothing happens
    /// while another survey is under way.
    void start(std::map<TopicPartition, int64_t> past, MoveFunction<void(SurveyedGroups)> done);

  private:
    struct Run;
    broker::Shard& control_;
    std::unique_ptr<broker::ClusterClient> brokers_;
    std::shared_ptr<Run> run_;
};

}  // namespace millrace::services
