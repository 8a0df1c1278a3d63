// src/services/mirror/mirror_groups.cc: the calls mirror.offsets and mirror.lower, on both sides.
//
// Each call concerns one partition of __consumer_offsets, and goes to its leader.
#include "services/mirror/mirror_groups.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "millrace/base/internal_topics.h"
#include "millrace/broker/coordinator_host.h"
#include "millrace/broker/group_offsets.h"
#include "millrace/wire/copied_offset.h"

namespace millrace::services {
namespace {

using mirroring::CommittedOffset;
using mirroring::GroupOffset;
using PresentOffsets = std::map<std::pair<std::string, int32_t>, CommittedOffset>;
struct OffsetChoice {
    /// The offsets to commit for a group, from those that it has. It may note what stays different.
    std::function<std::vector<GroupOffset>(const std::string&, const PresentOffsets&,
                                           DifferingOffsets&)>
        choose;
    bool skips_members = false;  // otherwise a group with members is a failure
};

struct Commits {
    ServiceResponse failure;
    std::vector<std::string> refused;  // a client has changed their offsets meanwhile
    DifferingOffsets differing;
};

constexpr Duration kOffsetsCallTime = seconds(10);
constexpr size_t kOffsetsCallBytesMax = size_t{128} << 10;  // JSON's escapes may multiply it by six
constexpr size_t kOffsetEntryBytes = 80;
constexpr size_t kOffsetCallsInFlight = 16;

const metadata::TopicImage* offsets_topic(const MirrorContext& context) {
    return context.shard.image().topics.find(std::string_view(internal_topics::kOffsets));
}

std::string is_changing(const std::string& group) {
    return fmt::format("a client of the target is changing offsets of the group {}", group);
}

ServiceResponse coordinator_is_away() {
    return {ErrorCode::CoordinatorNotAvailable, "a group coordinator is not available"};
}

wire::OffsetCommitRequest commit_request(const std::string& group,
                                         const std::vector<GroupOffset>& offsets) {
    wire::OffsetCommitRequest request;
    request.group_id = group;
    for (const GroupOffset& offset : offsets) {
        if (request.topics.empty() || request.topics.back().name != offset.topic) {
            request.topics.emplace_back().name = offset.topic;
            request.topics.back().topic_id = offset.topic_id;
        }
        // Its leader epoch stays -1: the source's epochs mean nothing here.
        auto& partition = request.topics.back().partitions.emplace_back();
        partition.partition_index = offset.partition;
        partition.committed_offset = offset.offset;
        partition.committed_metadata = offset.metadata;
        wire::mark_as_copied(partition.unknown_tags);
    }
    return request;
}

void note_commit(Commits& commits, const OffsetChoice& choice, const std::string& group,
                 const DifferingOffsets& changed, ErrorCode error) {
    // The second says that the id belongs to a kind of group without offsets.
    if (error == ErrorCode::None || error == ErrorCode::GroupIdNotFound) return;
    if (error == ErrorCode::UnstableOffsetCommit && choice.skips_members) {
        commits.refused.push_back(group);
        // Release 1.0.0 ignores that list, but warns of these.
        commits.differing.insert(changed.begin(), changed.end());
    } else if (error == ErrorCode::UnstableOffsetCommit) {
        commits.failure = {error, is_changing(group)};
    } else if (error != ErrorCode::UnknownMemberId) {
        commits.failure = {error, fmt::format("cannot commit the offsets of the group {}: {}",
                                              group, error_code_name(error))};
    } else if (choice.skips_members) {
        commits.differing.insert(changed.begin(), changed.end());
    } else {
        commits.failure = {error, fmt::format("the offsets of the group {} are above the cut, and "
                                              "cannot be lowered until its members stop",
                                              group)};
    }
}

void commit_chosen(broker::Shard& shard, const wire::OffsetFetchResponse& fetched,
                   const OffsetChoice& choice, Respond respond) {
    const auto all =
        Gathering<Commits>::begin([then = std::move(respond)](Commits commits) mutable {
            if (commits.failure.error != ErrorCode::None) return then(std::move(commits.failure));
            then({ErrorCode::None,
                  mirror_body({{"differing", commits.differing}, {"refused", commits.refused}})});
        });
    const auto shared = std::make_shared<const OffsetChoice>(choice);
    for (const auto& group : fetched.groups) {
        PresentOffsets present;
        for (const auto& topic : group.topics) {
            for (const auto& one : topic.partitions)
                present[{topic.name, one.partition_index}] = {
                    one.committed_offset, one.metadata.value_or(""),
                    wire::is_marked_as_copied(one.unknown_tags)};
        }
        const std::vector<GroupOffset> chosen =
            choice.choose(group.group_id, present, all->state.differing);
        if (chosen.empty()) continue;
        DifferingOffsets changed;
        std::map<TopicPartition, int64_t> read;
        for (const GroupOffset& one : chosen) {
            const auto found = present.find({one.topic, one.partition});
            if (found != present.end())
                read[{one.topic, PartitionIndex(one.partition)}] = found->second.offset;
            if (found == present.end() || found->second.offset != one.offset)
                changed.emplace(group.group_id, one.topic);
        }
        all->add_part();
        broker::commit_group_offsets(
            shard, commit_request(group.group_id, chosen), std::move(read),
            [all, shared, name = group.group_id, changed](ErrorCode error) {
                note_commit(all->state, *shared, name, changed, error);
                all->end_part();
            });
    }
    all->close();
}

void change_offsets(const MirrorContext& context, PartitionIndex partition,
                    std::vector<std::string> groups, OffsetChoice choose, Respond respond) {
    const metadata::TopicImage* topic = offsets_topic(context);
    if (topic == nullptr || topic->partition(partition) == nullptr)
        return respond(coordinator_is_away());
    broker::fetch_partition_offsets(
        context.shard, topic->id, partition, std::move(groups),
        [&shard = context.shard, choice = std::move(choose), then = std::move(respond)](
            const std::optional<wire::OffsetFetchResponse>& fetched) mutable {
            if (!fetched) return then(coordinator_is_away());
            commit_chosen(shard, *fetched, choice, std::move(then));
        });
}

PartitionIndex partition_in(const MirrorJson& body) {
    return PartitionIndex(static_cast<int32_t>(number_in(field_in(body, "partition"), -1)));
}

struct OffsetCalls {
    struct One {
        int32_t partition = 0;
        MirrorJson body;
        std::set<std::string> groups{};
    };
    MirrorContext context;
    const char* name;
    std::vector<One> left{};
};
struct OffsetFailures {
    std::set<std::string> groups;
    std::string problem;
    DifferingOffsets differing;
};

void note_response(const std::string& body, OffsetFailures& failures) {
    const MirrorJson response = parse_mirror_body(body);
    // They stay undelivered, so that the next round repeats their other offsets.
    for (const MirrorJson& group : array_in(response, "refused")) {
        if (!group.is_string()) continue;
        failures.groups.insert(group.get<std::string>());
        failures.problem = is_changing(group.get<std::string>());
    }
    DifferingOffsets& differing = failures.differing;
    for (const MirrorJson& pair : array_in(response, "differing")) {
        if (differing.size() < kDifferingOffsetsMax && pair.is_array() && pair.size() == 2 &&
            pair[0].is_string() && pair[1].is_string())
            differing.emplace(pair[0].get<std::string>(), pair[1].get<std::string>());
    }
}

void make_next_call(const std::shared_ptr<OffsetCalls>& calls,
                    const std::shared_ptr<Gathering<OffsetFailures>>& all) {
    if (calls->left.empty()) return all->end_part();
    OffsetCalls::One call = std::move(calls->left.back());
    calls->left.pop_back();
    call.body["partition"] = call.partition;
    broker::ClusterClient& cluster = calls->context.cluster;
    cluster.call_service(
        cluster.leader_of({internal_topics::kOffsets, PartitionIndex(call.partition)}),
        {calls->name, mirror_body(std::move(call.body))}, kOffsetsCallTime,
        [calls, all, groups = std::move(call.groups)](const Result<ServiceResponse>& response) {
            if (!response.ok() || response->error != ErrorCode::None) {
                all->state.problem = response.ok() ? response->body : coordinator_is_away().body;
                all->state.groups.insert(groups.begin(), groups.end());
            } else {
                note_response(response->body, all->state);
            }
            make_next_call(calls, all);
        });
}

void make_calls(OffsetCalls calls, MoveFunction<void(OffsetFailures)> done) {
    const auto shared = std::make_shared<OffsetCalls>(std::move(calls));
    const auto all = Gathering<OffsetFailures>::begin(std::move(done));
    for (size_t i = 0; i < kOffsetCallsInFlight; ++i) {
        all->add_part();
        make_next_call(shared, all);
    }
    all->close();
}

}  // namespace

void deliver_group_offsets(const MirrorContext& context, const CopiedOffsets& groups, bool renews,
                           MoveFunction<void(OffsetsDelivery)> done) {
    if (groups.empty()) return done({});
    if (offsets_topic(context) == nullptr) {
        broker::create_offsets_topic(context.shard);
        return done({{}, "the target's __consumer_offsets does not exist yet"});
    }
    OffsetCalls calls{context, "mirror.offsets"};
    std::map<int32_t, std::pair<size_t, size_t>> open;  // a partition's last call, and its bytes
    std::vector<std::string> names;
    for (const auto& [group, offsets] : groups) {
        names.push_back(group);
        const int32_t partition =
            context.cluster.coordinator_partition(broker::CoordinatorKind::Group, group)
                .partition.value;
        for (const GroupOffset& one : offsets) {
            auto& [place, bytes] = open[partition];
            if (bytes == 0 || bytes > kOffsetsCallBytesMax) {
                place = calls.left.size();
                bytes = 0;
                calls.left.push_back({partition, {{"renews", renews}}});
            }
            bytes += kOffsetEntryBytes + group.size() + one.metadata.size();
            calls.left[place].groups.insert(group);
            calls.left[place].body["offsets"].push_back(
                MirrorJson::array({group, one.topic_id.to_string(), one.partition, one.offset,
                                   one.metadata, one.may_lower}));
        }
    }
    make_calls(std::move(calls), [all = std::move(names),
                                  then = std::move(done)](OffsetFailures failures) mutable {
        std::erase_if(all,
                      [&](const std::string& group) { return failures.groups.contains(group); });
        then({std::move(all), std::move(failures.problem), std::move(failures.differing)});
    });
}

void lower_group_offsets(const MirrorContext& context, const std::vector<std::string>& topics,
                         MoveFunction<void(const std::string&)> done) {
    OffsetCalls calls{context, "mirror.lower"};
    const metadata::TopicImage* offsets = offsets_topic(context);
    for (int32_t i = 0;
         offsets != nullptr && !topics.empty() && i < std::ssize(offsets->partitions); ++i)
        calls.left.push_back({i, {{"topics", topics}}});
    make_calls(std::move(calls), [then = std::move(done)](const OffsetFailures& failures) mutable {
        then(failures.problem);
    });
}

void serve_mirror_offsets(const MirrorContext& context, const MirrorJson& body, Respond respond) {
    constexpr size_t kEntryFields = 6;
    const metadata::Image& image = context.shard.image();
    CopiedOffsets wanted;
    for (const MirrorJson& entry : array_in(body, "offsets")) {
        if (!entry.is_array() || entry.size() != kEntryFields || !entry[0].is_string() ||
            !entry[1].is_string() || !entry[4].is_string()) {
            return respond({ErrorCode::InvalidRequest, "an offset is malformed"});
        }
        const auto* topic =
            image.topics.find(Uuid::parse(entry[1].get<std::string>()).value_or(Uuid()));
        if (topic == nullptr) return respond(coordinator_is_away());
        const auto& mirror = context.shard.settings_for(topic->name)->mirror;
        if (!mirror || (mirror->state != metadata::MirrorState::Mirroring &&
                        mirror->state != metadata::MirrorState::Paused)) {
            continue;
        }
        wanted[entry[0].get<std::string>()].push_back(
            {topic->name, topic->id, static_cast<int32_t>(number_in(entry[2])), number_in(entry[3]),
             entry[4].get<std::string>(), entry[5] == true});
    }
    std::vector<std::string> groups;
    for (const auto& [group, offsets] : wanted)
        groups.push_back(group);
    auto choose = [all = std::move(wanted), renews = field_in(body, "renews") == true](
                      const std::string& group, const PresentOffsets& present,
                      DifferingOffsets& differing) {
        std::vector<GroupOffset> chosen = all.at(group);
        std::erase_if(chosen, [&](const GroupOffset& one) {
            const auto found = present.find({one.topic, one.partition});
            if (found == present.end() || mirroring::is_to_commit(one, found->second, renews))
                return false;
            if (found->second.offset != one.offset) differing.emplace(group, one.topic);
            return true;
        });
        return chosen;
    };
    change_offsets(context, partition_in(body), std::move(groups), {std::move(choose), true},
                   std::move(respond));
}

void serve_mirror_lower(const MirrorContext& context, const MirrorJson& body, Respond respond) {
    const metadata::Image& image = context.shard.image();
    std::map<std::string, std::pair<Uuid, metadata::MirrorTopic>> cuts;
    for (const MirrorJson& name : array_in(body, "topics")) {
        const auto* topic = name.is_string()
                                ? image.topics.find(std::string_view(name.get<std::string>()))
                                : nullptr;
        auto mirror =
            topic == nullptr ? std::nullopt : metadata::mirror_of(image.configs.topic(topic->name));
        if (!mirror || mirror->state != metadata::MirrorState::Truncating)
            return respond(coordinator_is_away());
        cuts[topic->name] = {topic->id, *std::move(mirror)};
    }
    auto choose = [all = std::move(cuts)](const std::string&, const PresentOffsets& present,
                                          DifferingOffsets&) {
        std::vector<GroupOffset> chosen;
        for (const auto& [key, committed] : present) {
            const auto topic = all.find(key.first);
            if (topic == all.end()) continue;
            const std::optional<Offset> cut =
                topic->second.second.stop_offset(PartitionIndex(key.second));
            if (!cut || committed.offset <= cut->value) continue;
            chosen.push_back(
                {key.first, topic->second.first, key.second, cut->value, committed.metadata});
        }
        return chosen;
    };
    const metadata::TopicImage* topic = offsets_topic(context);
    const PartitionIndex partition = partition_in(body);
    if (topic == nullptr || topic->partition(partition) == nullptr)
        return respond(coordinator_is_away());
    broker::list_partition_groups(
        context.shard, topic->id, partition,
        [context, partition, choice = OffsetChoice{std::move(choose)},
         then = std::move(respond)](std::optional<std::vector<std::string>> groups) mutable {
            if (!groups) return then(coordinator_is_away());
            change_offsets(context, partition, *std::move(groups), std::move(choice),
                           std::move(then));
        });
}

}  // namespace millrace::services
