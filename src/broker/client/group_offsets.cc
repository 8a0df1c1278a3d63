// src/broker/client/group_offsets.cc: ListGroups and OffsetFetch of one group coordinator.
#include "millrace/broker/group_offsets.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "millrace/broker/coordinator_host.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/coordinator/group_request.h"
#include "millrace/wire/copied_offset.h"

namespace millrace::broker {
namespace {

using PartitionAnswers = std::optional<std::vector<coordinator::GroupResponse>>;

struct GatheredPartitionAnswers {
    PartitionAnswers answers{std::in_place};
    size_t missing = 1;
    Reply<PartitionAnswers> reply;
    ~GatheredPartitionAnswers() { reply.abandon(); }
    void release() {
        if (--missing == 0) reply.send(std::move(answers));
    }
};

void ask_owned_partition(Shard& owner, PartitionIndex partition, int16_t version,
                         std::vector<coordinator::GroupRequest> requests,
                         Reply<PartitionAnswers> reply) {
    if (std::ranges::count(owner.coordinators().group_partitions(), partition) == 0) {
        return reply.send(std::nullopt);
    }
    const auto all = std::make_shared<GatheredPartitionAnswers>();
    all->reply = std::move(reply);
    for (coordinator::GroupRequest& request : requests) {
        ++all->missing;
        owner.coordinators().run_group(
            partition,
            [version, asked = std::move(request)](
                coordinator::GroupCoordinator& machine, const coordinator::Tick& tick,
                coordinator::RequestId id, coordinator::GroupCoordinator::Output& out) mutable {
                machine.run(tick, id, {version, "", ""}, std::move(asked), out);
            },
            Reply<coordinator::GroupResponse>([all](coordinator::GroupResponse answer) {
                all->answers->push_back(std::move(answer));
                all->release();
            }));
    }
    all->release();
}

void ask_group_partition(Shard& here, const Uuid& topic_id, PartitionIndex partition,
                         int16_t version, std::vector<coordinator::GroupRequest> requests,
                         MoveFunction<void(PartitionAnswers)> done) {
    here.shards().ask<PartitionAnswers>(
        here.shards().owner(topic_id, partition),
        [partition, version, asked = std::move(requests)](Shard& owner,
                                                          Reply<PartitionAnswers> reply) mutable {
            ask_owned_partition(owner, partition, version, std::move(asked), std::move(reply));
        },
        std::move(done));
}

void commit_here(Shard& owner, wire::OffsetCommitRequest request,
                 std::map<TopicPartition, int64_t> read, Reply<coordinator::GroupResponse> reply) {
    constexpr int16_t kVersionWithNames = 9;
    const auto route = owner.coordinators().group_route(request.group_id);
    if (route.error != ErrorCode::None)
        return reply.send(coordinator::group_error(request, kVersionWithNames, route.error));
    owner.coordinators().run_group(
        route.partition,
        [commit = std::move(request), offsets = std::move(read)](
            coordinator::GroupCoordinator& machine, const coordinator::Tick& tick,
            coordinator::RequestId id, coordinator::GroupCoordinator::Output& out) mutable {
            machine.commit_unless_changed(tick, id, {kVersionWithNames, "", ""}, std::move(commit),
                                          offsets, out);
        },
        std::move(reply));
}

}  // namespace

void list_partition_groups(Shard& here, const Uuid& topic_id, PartitionIndex partition,
                           MoveFunction<void(std::optional<std::vector<std::string>>)> done) {
    std::vector<coordinator::GroupRequest> requests;
    requests.emplace_back(wire::ListGroupsRequest{});
    ask_group_partition(here, topic_id, partition, wire::ListGroupsRequest::kMaxVersion,
                        std::move(requests),
                        [then = std::move(done)](PartitionAnswers answers) mutable {
                            if (!answers) return then(std::nullopt);
                            auto& listed = std::get<wire::ListGroupsResponse>(answers->front());
                            if (listed.error_code != 0) return then(std::nullopt);
                            std::vector<std::string> groups;
                            groups.reserve(listed.groups.size());
                            for (auto& group : listed.groups) {
                                groups.push_back(std::move(group.group_id));
                            }
                            then(std::move(groups));
                        });
}

void fetch_partition_offsets(Shard& here, const Uuid& topic_id, PartitionIndex partition,
                             std::vector<std::string> groups,
                             MoveFunction<void(std::optional<wire::OffsetFetchResponse>)> done) {
    constexpr int16_t kVersionWithGroups = 8;
    std::vector<coordinator::GroupRequest> requests;
    for (std::string& group : groups) {
        wire::OffsetFetchRequest request;
        auto& wanted = request.groups.emplace_back();
        wanted.group_id = std::move(group);
        wanted.topics.reset();  // all
        wire::mark_as_copied(wanted.unknown_tags);
        requests.emplace_back(std::move(request));
    }
    ask_group_partition(here, topic_id, partition, kVersionWithGroups, std::move(requests),
                        [then = std::move(done)](PartitionAnswers answers) mutable {
                            if (!answers) return then(std::nullopt);
                            wire::OffsetFetchResponse all;
                            for (coordinator::GroupResponse& answer : *answers) {
                                auto& one = std::get<wire::OffsetFetchResponse>(answer);
                                if (one.groups.empty() || one.groups[0].error_code != 0) {
                                    return then(std::nullopt);
                                }
                                all.groups.push_back(std::move(one.groups[0]));
                            }
                            then(std::move(all));
                        });
}

void commit_group_offsets(Shard& here, wire::OffsetCommitRequest request,
                          std::map<TopicPartition, int64_t> read,
                          MoveFunction<void(ErrorCode)> done) {
    const ShardId shard = here.coordinators().shard_of(CoordinatorKind::Group, request.group_id);
    here.shards().ask<coordinator::GroupResponse>(
        shard,
        [commit = std::move(request), offsets = std::move(read)](
            Shard& owner, Reply<coordinator::GroupResponse> reply) mutable {
            commit_here(owner, std::move(commit), std::move(offsets), std::move(reply));
        },
        [then = std::move(done)](const coordinator::GroupResponse& answer) mutable {
            for (const auto& topic : std::get<wire::OffsetCommitResponse>(answer).topics) {
                for (const auto& partition : topic.partitions) {
                    if (partition.error_code == 0) continue;
                    return then(static_cast<ErrorCode>(partition.error_code));
                }
            }
            then(ErrorCode::None);
        });
}

void create_offsets_topic(Shard& here) { here.coordinators().find(CoordinatorKind::Group, ""); }

}  // namespace millrace::broker
