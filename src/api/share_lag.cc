// src/api/share_lag.cc: DescribeShareGroupOffsets (90).
//
// Served: v0-1.
// Behavior: the group's coordinator lists the partitions unless the request names them. Share
//   coordinators give the start offsets, and each leader its high watermarks. A leader that does
//   not respond in time fails only its own partitions.
// Version notes: v1 adds the lag (KIP-1226). Needs share.version 1.
// ACLs: access_share_streams.cc.
#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "api/group_call.h"
#include "api/group_checks.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/broker/share_persister.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"

namespace millrace::api {

namespace {

using Request = wire::DescribeShareGroupOffsetsRequest;
using Response = wire::DescribeShareGroupOffsetsResponse;
using GroupOffsets = Response::DescribeShareGroupOffsetsResponseGroup;
using PartitionOffsets = Response::DescribeShareGroupOffsetsResponsePartition;

constexpr int16_t kLagFrom = 1;
constexpr Duration kLeaderTimeout = seconds(3);
constexpr control::VersionSpan kListOffsetsVersions{5, 7};
constexpr int64_t kLatestTimestamp = -1;

/// Fills in the offsets of the partitions that one group's entry lists.
class LagLookup : public std::enable_shared_from_this<LagLookup> {
  public:
    LagLookup(broker::Shard& shard, bool with_lag, MoveFunction<void(GroupOffsets)> done)
        : shard_(shard), with_lag_(with_lag), done_(std::move(done)) {}

    void start(GroupOffsets group) {
        group_ = std::move(group);
        wire::ReadShareGroupStateSummaryRequest request;
        request.group_id = group_.group_id;
        for (const auto& topic : group_.topics) {
            const auto* known = shard_.image().topics.find(topic.topic_id);
            if (known == nullptr || group_.group_id.empty()) continue;
            names_[topic.topic_id] = topic.topic_name;
            auto& wanted = request.topics.emplace_back();
            wanted.topic_id = topic.topic_id;
            for (const auto& partition : topic.partitions) {
                const PartitionIndex index(partition.partition_index);
                if (known->partitions.contains(index) &&
                    found_.try_emplace({topic.topic_name, index}).second) {
                    wanted.partitions.emplace_back().partition = index.value;
                }
            }
            if (wanted.partitions.empty()) request.topics.pop_back();
        }
        if (request.topics.empty()) return release();
        broker::summarize_share_state(
            shard_, request,
            [self = shared_from_this()](const auto& summary) { self->on_summary(summary); });
    }

  private:
    struct Found {
        ErrorCode error = ErrorCode::None;
        int64_t start_offset = -1;
        int32_t leader_epoch = 0;
        int32_t completed = -1;  // records after the start offset
        int64_t end_offset = -1;
    };

    void on_summary(const wire::ReadShareGroupStateSummaryResponse& summary) {
        std::map<NodeId, std::vector<TopicPartition>> by_leader;
        for (const auto& topic : summary.results) {
            for (const auto& result : topic.partitions) {
                const TopicPartition partition{names_[topic.topic_id],
                                               PartitionIndex(result.partition)};
                Found& found = found_[partition];
                found.error = static_cast<ErrorCode>(result.error_code);
                if (found.error != ErrorCode::None) continue;
                found.start_offset = result.start_offset;
                found.leader_epoch = result.leader_epoch;
                found.completed = result.delivery_complete_count;
                if (!with_lag_ || found.start_offset < 0 || found.completed < 0) continue;
                found.error = ErrorCode::LeaderNotAvailable;  // until the leader responds
                const NodeId leader = shard_.coordinators().lag_client().leader_of(partition);
                if (leader != kNoNode) by_leader[leader].push_back(partition);
            }
        }
        for (auto& [leader, partitions] : by_leader)
            ask_leader(leader, std::move(partitions));
        release();
    }

    void ask_leader(NodeId leader, std::vector<TopicPartition> partitions) {
        std::sort(partitions.begin(), partitions.end());
        wire::ListOffsetsRequest request;
        request.replica_id = -1;
        for (const auto& [topic, index] : partitions) {
            if (request.topics.empty() || request.topics.back().name != topic)
                request.topics.emplace_back().name = topic;
            auto& entry = request.topics.back().partitions.emplace_back();
            entry.partition_index = index.value;
            entry.timestamp = kLatestTimestamp;
        }
        ++pending_;
        shard_.coordinators().lag_client().call<wire::ListOffsetsResponse>(
            leader, std::move(request), {kListOffsetsVersions, kLeaderTimeout},
            [self = shared_from_this()](const Result<wire::ListOffsetsResponse>& response) {
                if (response.ok()) self->on_end_offsets(*response);
                self->release();
            });
    }

    void on_end_offsets(const wire::ListOffsetsResponse& response) {
        for (const auto& topic : response.topics) {
            for (const auto& result : topic.partitions) {
                Found& found = found_[{topic.name, PartitionIndex(result.partition_index)}];
                found.error = static_cast<ErrorCode>(result.error_code);
                found.end_offset = result.offset;
            }
        }
    }

    static void fill(const Found& found, PartitionOffsets& into) {
        into.start_offset = found.start_offset;
        into.leader_epoch = found.leader_epoch;
        if (found.error != ErrorCode::None) return set_error(into, found.error);
        if (found.end_offset < 0) return;
        // A reset may have put the start offset beyond the end of the log.
        const int64_t span = std::max<int64_t>(found.end_offset - found.start_offset, 0);
        into.lag = std::max<int64_t>(span - found.completed, 0);
    }

    void release() {
        if (--pending_ > 0) return;
        for (auto& topic : group_.topics) {
            for (auto& partition : topic.partitions) {
                const auto found =
                    found_.find({topic.topic_name, PartitionIndex(partition.partition_index)});
                fill(found == found_.end() ? Found() : found->second, partition);
            }
        }
        done_(std::move(group_));
    }

    broker::Shard& shard_;
    bool with_lag_;
    MoveFunction<void(GroupOffsets)> done_;
    GroupOffsets group_;
    std::map<Uuid, std::string> names_;
    std::map<TopicPartition, Found> found_;
    size_t pending_ = 1;  // the summary, and each leader
};

GroupOffsets named_partitions(const metadata::Image& image,
                              const Request::DescribeShareGroupOffsetsRequestGroup& wanted) {
    GroupOffsets group;
    group.group_id = wanted.group_id;
    for (const auto& named : *wanted.topics) {
        auto& topic = group.topics.emplace_back();
        topic.topic_name = named.topic_name;
        if (const auto* known = image.topics.find(std::string_view(named.topic_name)))
            topic.topic_id = known->id;
        for (const int32_t index : named.partitions)
            topic.partitions.emplace_back().partition_index = index;
    }
    return group;
}

}  // namespace

void handle(RequestContext&& context, Request request, Reply<Response> reply) {
    if (!serves_share_groups(context)) {
        return reply.send(std::get<Response>(
            coordinator::group_error(request, context.version, ErrorCode::UnsupportedVersion)));
    }
    const auto all = gather<GroupOffsets, Response>(request.groups.size(), std::move(reply),
                                                    [](std::vector<GroupOffsets> groups) {
                                                        Response response;
                                                        response.groups = std::move(groups);
                                                        return response;
                                                    });
    for (size_t i = 0; i < request.groups.size(); ++i) {
        const auto lookup = std::make_shared<LagLookup>(
            context.shard(), context.version >= kLagFrom,
            [all, i](GroupOffsets group) { all->put(i, std::move(group)); });
        if (request.groups[i].topics) {
            lookup->start(named_partitions(context.shard().image(), request.groups[i]));
            continue;
        }
        Request single;
        const std::string group = single.groups.emplace_back(std::move(request.groups[i])).group_id;
        run_group(context, group, std::move(single), [lookup](coordinator::GroupResponse answer) {
            lookup->start(std::move(std::get<Response>(answer).groups.front()));
        });
    }
}

}  // namespace millrace::api
