// src/services/group_survey.cc: the groups of the cluster, asked for in four rounds.
#include "millrace/services/group_survey.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "millrace/broker/cluster_client.h"
#include "millrace/broker/shard.h"
#include "millrace/wire/gen/consumer_group_describe_request.h"
#include "millrace/wire/gen/consumer_group_describe_response.h"
#include "millrace/wire/gen/describe_groups_request.h"
#include "millrace/wire/gen/describe_groups_response.h"
#include "millrace/wire/gen/describe_share_group_offsets_request.h"
#include "millrace/wire/gen/describe_share_group_offsets_response.h"
#include "millrace/wire/gen/list_groups_request.h"
#include "millrace/wire/gen/list_groups_response.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/offset_fetch_request.h"
#include "millrace/wire/gen/offset_fetch_response.h"
#include "millrace/wire/gen/share_group_describe_request.h"
#include "millrace/wire/gen/share_group_describe_response.h"
#include "millrace/wire/gen/streams_group_describe_request.h"
#include "millrace/wire/gen/streams_group_describe_response.h"

namespace millrace::services {

namespace {
constexpr Duration kAnswerTime = seconds(5);
constexpr size_t kGroupsPerRequest = 100;
constexpr int64_t kLatest = -1;
constexpr const char* kConsumerType = "consumer";
constexpr const char* kShareType = "share";
constexpr const char* kStreamsType = "streams";
// The oldest versions are the first that have the fields which a survey needs.
constexpr control::VersionSpan kListGroupsVersion{4, 5};
constexpr control::VersionSpan kOffsetFetchVersion{8, 8};
constexpr control::VersionSpan kDescribeGroupsVersion{0, 5};
constexpr control::VersionSpan kConsumerGroupDescribeVersion{0, 0};
constexpr control::VersionSpan kShareOffsetsVersion{0, 1};
constexpr control::VersionSpan kShareGroupDescribeVersion{1, 1};
constexpr control::VersionSpan kStreamsGroupDescribeVersion{0, 1};
constexpr control::VersionSpan kListOffsetsVersion{1, 7};
}  // namespace

/// One survey. Calls hold it weakly: it ends with its owner.
struct GroupSurvey::Run : std::enable_shared_from_this<Run> {
    Run(broker::Shard& shard, broker::ClusterClient& calls, std::map<TopicPartition, int64_t> looked_up,
        MoveFunction<void(SurveyedGroups)> when_done)
        : control(shard), brokers(calls), past(std::move(looked_up)), done(std::move(when_done)) {}

    /// A round is over when each of its questions has an answer, or none in time.
    template <class Response, class Request>
    void ask(NodeId node, const Request& request, control::VersionSpan versions,
             MoveFunction<void(const Response&)> on_answer) {
        unanswered += 1;
        brokers.call<Response>(
            node, request, {versions, kAnswerTime, nullptr},
            [weak = weak_from_this(), on_answer = std::move(on_answer)](const Result<Response>& answer) mutable {
                const std::shared_ptr<Run> self = weak.lock();
                if (self == nullptr) return;
                if (answer.ok()) on_answer(*answer);
                if (--self->unanswered == 0) self->next_round();
            });
    }

    /// At least one question of a round is asked inside `questions`, or the next round follows at once.
    template <class Questions>
    void round(Questions questions, void (Run::*next)()) {
        next_step = next;
        unanswered += 1;
        questions();
        if (--unanswered == 0) next_round();
    }
    void next_round() { (this->*next_step)(); }

    void list_groups();
    void choose_groups();
    void read_share_offsets();
    void take_share_offsets(const wire::DescribeShareGroupOffsetsResponse& answer);
    void take_tasks(const wire::StreamsGroupDescribeResponse& answer);
    void read_offsets();
    void describe();
    void read_ends();
    std::map<NodeId, wire::ListOffsetsRequest> offset_requests(const std::map<TopicPartition, int64_t>& times) const;
    template <class Take>
    void ask_offsets(const std::map<TopicPartition, int64_t>& times, Take take);
    void finish() { std::exchange(done, nullptr)(std::move(found)); }
    SurveyedGroup* group(const std::string& id);

    broker::Shard& control;
    broker::ClusterClient& brokers;
    std::map<TopicPartition, int64_t> past;
    MoveFunction<void(SurveyedGroups)> done;
    SurveyedGroups found;
    size_t unanswered = 0;
    void (Run::*next_step)() = nullptr;
};

SurveyedGroup* GroupSurvey::Run::group(const std::string& id) {
    const auto at = std::lower_bound(found.groups.begin(), found.groups.end(), id,
                                     [](const SurveyedGroup& a, const std::string& b) { return a.id < b; });
    return at == found.groups.end() || at->id != id ? nullptr : &*at;
}

void GroupSurvey::Run::list_groups() {
    round([this] {
        for (const auto& [id, broker] : control.image().cluster.brokers) {
            ask<wire::ListGroupsResponse>(
                id, wire::ListGroupsRequest{}, kListGroupsVersion,
                [this, node = id](const wire::ListGroupsResponse& answer) {
                    for (const auto& listed : answer.groups) {
                        const std::string type = listed.group_type.empty() ? "classic" : listed.group_type;
                        if (node == control.config().node_id) ++found.coordinated[type][listed.group_state];
                        // Groups of Kafka Connect and the like have no offsets.
                        const bool consumes = listed.protocol_type == kConsumerType || listed.protocol_type.empty();
                        if (!consumes && type != kShareType && type != kStreamsType) continue;
                        SurveyedGroup& group = found.groups.emplace_back();
                        group.id = listed.group_id;
                        group.state = listed.group_state;
                        group.protocol_type = listed.protocol_type;
                        group.coordinator = node;
                        group.type = type;
                    }
                });
        }
    }, &Run::read_share_offsets);
}

void GroupSurvey::Run::choose_groups() {
    const NodeId self = control.config().node_id;
    std::vector<SurveyedGroup>& groups = found.groups;
    std::sort(groups.begin(), groups.end(), [&](const SurveyedGroup& a, const SurveyedGroup& b) {
        const bool here = a.coordinator == self;
        return here != (b.coordinator == self) ? here : a.id < b.id;
    });
    if (groups.size() > kSurveyedGroupsMax) {
        found.left_out = groups.size() - kSurveyedGroupsMax;
        groups.resize(kSurveyedGroupsMax);
    }
    std::sort(groups.begin(), groups.end(),
              [](const SurveyedGroup& a, const SurveyedGroup& b) { return a.id < b.id; });
    // A coordinator that moved between two answers lets both name the group.
    groups.erase(std::unique(groups.begin(), groups.end(),
                             [](const SurveyedGroup& a, const SurveyedGroup& b) { return a.id == b.id; }),
                 groups.end());
}

/// A round of its own: responses that wait for a share coordinator must not delay those of other groups.
void GroupSurvey::Run::read_share_offsets() {
    choose_groups();
    std::map<NodeId, std::vector<wire::DescribeShareGroupOffsetsRequest>> requests;
    for (const SurveyedGroup& group : found.groups) {
        if (group.type != kShareType) continue;
        auto& parts = requests[group.coordinator];
        if (parts.empty() || parts.back().groups.size() == kGroupsPerRequest) parts.emplace_back();
        auto& wanted = parts.back().groups.emplace_back();
        wanted.group_id = group.id;
        wanted.topics.reset();  // all
    }
    round([&] {
        for (const auto& [node, parts] : requests) {
            for (const auto& request : parts) {
                ask<wire::DescribeShareGroupOffsetsResponse>(
                    node, request, kShareOffsetsVersion,
                    [this](const wire::DescribeShareGroupOffsetsResponse& answer) { take_share_offsets(answer); });
            }
        }
    }, &Run::read_offsets);
}

void GroupSurvey::Run::take_share_offsets(const wire::DescribeShareGroupOffsetsResponse& answer) {
    for (const auto& result : answer.groups) {
        SurveyedGroup* const known = group(result.group_id);
        if (known == nullptr) continue;
        for (const auto& topic : result.topics) {
            for (const auto& one : topic.partitions) {
                if (one.error_code != 0 || one.start_offset < 0) continue;
                const TopicPartition partition{topic.topic_name, PartitionIndex(one.partition_index)};
                known->committed[partition] = one.start_offset;
                if (one.lag >= 0) known->share_lags[partition] = one.lag;
            }
        }
    }
}

void GroupSurvey::Run::take_tasks(const wire::StreamsGroupDescribeResponse& answer) {
    for (const auto& described : answer.groups) {
        SurveyedGroup* const known = group(described.group_id);
        if (known == nullptr || described.error_code != 0) continue;
        known->members = static_cast<int32_t>(described.members.size());
        known->protocol = described.assignor_name.value_or("");
        SurveyedTasks& tasks = known->tasks.emplace();
        for (const auto& member : described.members) {
            for (const auto& ids : member.assignment.active_tasks) tasks.active += ids.partitions.size();
            for (const auto& ids : member.assignment.standby_tasks) tasks.standby += ids.partitions.size();
            for (const auto& ids : member.assignment.warmup_tasks) tasks.warmup += ids.partitions.size();
        }
    }
}

void GroupSurvey::Run::read_offsets() {
    std::map<NodeId, std::vector<wire::OffsetFetchRequest>> requests;
    for (const SurveyedGroup& group : found.groups) {
        if (group.type == kShareType) continue;
        auto& parts = requests[group.coordinator];
        if (parts.empty() || parts.back().groups.size() == kGroupsPerRequest) parts.emplace_back();
        auto& wanted = parts.back().groups.emplace_back();
        wanted.group_id = group.id;
        wanted.topics.reset();  // all
    }
    round([&] {
        for (const auto& [node, parts] : requests) {
            for (const wire::OffsetFetchRequest& request : parts) {
                ask<wire::OffsetFetchResponse>(
                    node, request, kOffsetFetchVersion, [this](const wire::OffsetFetchResponse& answer) {
                        for (const auto& result : answer.groups) {
                            SurveyedGroup* const known = group(result.group_id);
                            if (known == nullptr) continue;
                            for (const auto& topic : result.topics) {
                                for (const auto& place : topic.partitions) {
                                    if (place.error_code != 0 || place.committed_offset < 0) continue;
                                    known->committed[{topic.name, PartitionIndex(place.partition_index)}] =
                                        place.committed_offset;
                                }
                            }
                        }
                    });
            }
        }
        describe();
    }, &Run::read_ends);
}

void GroupSurvey::Run::describe() {
    const NodeId self = control.config().node_id;
    std::map<std::string, std::vector<std::string>> ids;  // by type
    for (const SurveyedGroup& one : found.groups) {
        if (one.coordinator == self) ids[one.type].push_back(one.id);
    }
    const auto note = [this](const auto& answer, auto protocol) {
        for (const auto& described : answer.groups) {
            SurveyedGroup* const known = group(described.group_id);
            if (known == nullptr || described.error_code != 0) continue;
            known->members = static_cast<int32_t>(described.members.size());
            known->protocol = described.*protocol;
        }
    };
    if (ids.contains("classic")) {
        wire::DescribeGroupsRequest request;
        request.groups = ids["classic"];
        ask<wire::DescribeGroupsResponse>(
            self, request, kDescribeGroupsVersion, [note](const wire::DescribeGroupsResponse& answer) {
                note(answer, &wire::DescribeGroupsResponse::DescribedGroup::protocol_data);
            });
    }
    if (ids.contains(kConsumerType)) {
        wire::ConsumerGroupDescribeRequest request;
        request.group_ids = ids[kConsumerType];
        ask<wire::ConsumerGroupDescribeResponse>(
            self, request, kConsumerGroupDescribeVersion, [note](const wire::ConsumerGroupDescribeResponse& answer) {
                note(answer, &wire::ConsumerGroupDescribeResponse::DescribedGroup::assignor_name);
            });
    }
    if (ids.contains(kShareType)) {
        wire::ShareGroupDescribeRequest request;
        request.group_ids = ids[kShareType];
        ask<wire::ShareGroupDescribeResponse>(
            self, request, kShareGroupDescribeVersion, [note](const wire::ShareGroupDescribeResponse& answer) {
                note(answer, &wire::ShareGroupDescribeResponse::DescribedGroup::assignor_name);
            });
    }
    if (ids.contains(kStreamsType)) {
        wire::StreamsGroupDescribeRequest request;
        request.group_ids = ids[kStreamsType];
        ask<wire::StreamsGroupDescribeResponse>(
            self, request, kStreamsGroupDescribeVersion,
            [this](const wire::StreamsGroupDescribeResponse& answer) { take_tasks(answer); });
    }
}

/// By leader; partitions without one are left out.
std::map<NodeId, wire::ListOffsetsRequest> GroupSurvey::Run::offset_requests(
    const std::map<TopicPartition, int64_t>& times) const {
    std::map<NodeId, wire::ListOffsetsRequest> requests;
    for (const auto& [partition, time] : times) {
        const metadata::PartitionImage* state =
            control.image().topics.partition(std::string_view(partition.topic), partition.partition);
        if (state == nullptr || !state->has_leader()) continue;
        wire::ListOffsetsRequest& request = requests[state->leader];
        request.replica_id = -1;
        if (request.topics.empty() || request.topics.back().name != partition.topic) {
            request.topics.emplace_back().name = partition.topic;
        }
        auto& wanted = request.topics.back().partitions.emplace_back();
        wanted.partition_index = partition.partition.value;
        wanted.timestamp = time;
    }
    return requests;
}

template <class Take>
void GroupSurvey::Run::ask_offsets(const std::map<TopicPartition, int64_t>& times, Take take) {
    for (const auto& [leader, request] : offset_requests(times)) {
        ask<wire::ListOffsetsResponse>(
            leader, request, kListOffsetsVersion, [take](const wire::ListOffsetsResponse& answer) {
                for (const auto& topic : answer.topics) {
                    for (const auto& place : topic.partitions) {
                        if (place.error_code != 0) continue;
                        take({topic.name, PartitionIndex(place.partition_index)}, place.offset, place.timestamp);
                    }
                }
            });
    }
}

void GroupSurvey::Run::read_ends() {
    std::map<TopicPartition, int64_t> latest;
    for (const SurveyedGroup& group : found.groups) {
        for (const auto& [partition, offset] : group.committed) latest[partition] = kLatest;
    }
    round([&] {
        ask_offsets(latest, [this](const TopicPartition& partition, int64_t offset, int64_t) {
            found.ends[partition] = offset;
        });
        ask_offsets(past, [this](const TopicPartition& partition, int64_t offset, int64_t timestamp) {
            found.past[partition] = {past[partition], offset, timestamp};
        });
    }, &Run::finish);
}

GroupSurvey::GroupSurvey(broker::Shard& control)
    : control_(control),
      brokers_(std::make_unique<broker::ClusterClient>(control, env::PeerPurpose::Survey, "survey")) {}
GroupSurvey::~GroupSurvey() = default;

void GroupSurvey::start(std::map<TopicPartition, int64_t> past, MoveFunction<void(SurveyedGroups)> done) {
    if (run_ != nullptr && run_->done) return;
    run_ = std::make_shared<Run>(control_, *brokers_, std::move(past), std::move(done));
    run_->list_groups();
}

}  // namespace millrace::services
