// tests/sim/share/streams_group.cc: compares what the members of the streams group own.
#include "sim/share/streams_group.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/wire/gen/offset_fetch_response.h"
#include "millrace/wire/gen/streams_group_describe_request.h"
#include "millrace/wire/gen/streams_group_describe_response.h"

namespace millrace::sim::share {

StreamsGroup::StreamsGroup(Stage& stage)
    : stage_(stage),
      rng_(stage.world.rng().fork()),
      client_(stage.world, stage.cluster, "streams-admin") {
    for (int64_t left = rng_.between(2, 3); left > 0; --left) {
        add_member(nullptr);
    }
}

void StreamsGroup::add_member(const StreamsMember* predecessor) {
    StreamsMember::Identity identity;
    identity.member = fmt::format("thread-{}", members_.size());
    identity.process = fmt::format("process-{}", rng_.below(3));
    if (predecessor != nullptr && predecessor->identity().instance) {
        identity.instance = predecessor->identity().instance;
        identity.process = predecessor->identity().process;
        stage_.coverage.add(Covered::StaticReplaced);
    } else if (rng_.chance(1, 4)) {
        identity.instance = fmt::format("instance-{}", members_.size());
    }
    members_.emplace_back(stage_, *this, std::move(identity));
}

std::vector<StreamsMember*> StreamsGroup::running() {
    std::vector<StreamsMember*> members;
    for (StreamsMember& member : members_) {
        if (member.is_running()) members.push_back(&member);
    }
    return members;
}

void StreamsGroup::disturb() {
    constexpr size_t kMembersMax = 5;
    const std::vector<StreamsMember*> members = running();
    StreamsMember& member = *members[rng_.below(members.size())];
    switch (rng_.below(5)) {
        case 0: return member.hang(milliseconds(rng_.between(500, 3 * kSessionTimeoutMs)));
        case 1: return member.disconnect();
        case 2: member.leave(); break;
        case 3: member.vanish(); break;
        default:
            if (members.size() < kMembersMax) add_member(nullptr);
            return;
    }
    stage_.world.say(member.identity().member + " ends");
    if (members.size() == 1 || rng_.chance(2, 3)) add_member(&member);
}

void StreamsGroup::check_claims(const StreamsMember& member) {
    const Tasks claimed = member.claims();
    for (const StreamsMember& other : members_) {
        if (&other == &member) continue;
        for (const auto& [task, role] : other.claims()) {
            const auto same = claimed.find(task);
            if (same == claimed.end()) continue;
            const bool both_active = role == Role::Active && same->second == Role::Active;
            if (!both_active && other.identity().process != member.identity().process) continue;
            stage_.world.fail(
                kExitSafety, both_active ? "K1" : "K2",
                fmt::format("{} and {} both have task {}_{} {}", member.identity().member,
                            other.identity().member, task.first, task.second,
                            both_active ? "as active" : "in one process"));
        }
    }
}

StreamsGroup::Commit StreamsGroup::begin_commit(const StreamsMember& member, int32_t partition) {
    const bool by_zombie = std::ranges::any_of(members_, [&](const StreamsMember& other) {
        const Tasks claimed = other.claims();
        const auto task = claimed.find({"0", partition});
        return &other != &member && task != claimed.end() && task->second == Role::Active;
    });
    offsets_[partition].in_doubt.insert(++last_offset_);
    return {partition, last_offset_, by_zombie};
}

void StreamsGroup::end_commit(const Commit& commit, ErrorCode error) {
    Offsets& offsets = offsets_[commit.partition];
    if (commit.by_zombie) stage_.coverage.add(Covered::ZombieCommit);
    if (error == ErrorCode::None) {
        stage_.world.check(!commit.by_zombie, "K3",
                           "a former owner of a task has committed its offset");
        stage_.coverage.add(Covered::TaskCommit);
        offsets.confirmed = std::max(offsets.confirmed, commit.offset);
    }
    if (error == ErrorCode::None || error == ErrorCode::StaleMemberEpoch || is_fencing(error)) {
        offsets.in_doubt.erase(commit.offset);
    }
}

std::string StreamsGroup::wrong_tasks(int64_t standbys) {
    std::map<std::pair<Task, Role>, int64_t> owners;
    std::set<std::string> processes;
    for (const StreamsMember* member : running()) {
        processes.insert(member->identity().process);
        for (const auto& [task, role] : member->owned()) {
            if (role == Role::Warmup) return "a warm-up task does not end";
            ++owners[{task, role}];
        }
    }
    for (int32_t partition = 0; partition < stage_.partition_count(kQueue); ++partition) {
        for (const Task& task : {Task{"0", partition}, Task{"1", partition}}) {
            const int64_t active = owners[{task, Role::Active}];
            const int64_t standby = owners[{task, Role::Standby}];
            const int64_t wanted =
                task.first == "1" ? std::min(standbys, std::ssize(processes) - 1) : 0;
            if (active == 1 && standby == wanted) continue;
            return fmt::format("task {}_{} has {} active owners and {} of {} standbys", task.first,
                               partition, active, standby, wanted);
        }
    }
    return "";
}

std::string StreamsGroup::wrong_description(const char* state) {
    wire::StreamsGroupDescribeRequest request;
    request.group_ids.emplace_back(kApplication);
    client_.talk_to(stage_.leader_of(kOffsets, 0));
    const auto response = client_.call_now<wire::StreamsGroupDescribeResponse>(request, 1);
    if (!response || response->groups.at(0).error_code != 0) return "the group cannot be described";
    const auto& group = response->groups[0];
    for (const auto& member : group.members) {
        stage_.world.check(group.group_epoch >= group.assignment_epoch &&
                               group.assignment_epoch >= member.member_epoch,
                           "K4", "the epochs of group, assignment and member are out of order");
    }
    if (group.group_state == state && group.members.size() == running().size()) return "";
    return fmt::format("the group is {} with {} of {} members", group.group_state,
                       group.members.size(), running().size());
}

std::string StreamsGroup::check_offsets() {
    wire::OffsetFetchRequest request;
    request.group_id = kApplication;
    auto& topic = request.topics->emplace_back();
    topic.name = kQueue;
    for (int32_t partition = 0; partition < stage_.partition_count(kQueue); ++partition) {
        topic.partition_indexes.push_back(partition);
    }
    client_.talk_to(stage_.leader_of(kOffsets, 0));
    const auto response = client_.call_now<wire::OffsetFetchResponse>(request, 7);
    if (!response || response->error_code != 0) return "the offsets cannot be fetched";
    for (const auto& entry : response->topics.at(0).partitions) {
        const Offsets& offsets = offsets_[entry.partition_index];
        stage_.world.check(
            entry.committed_offset == offsets.confirmed ||
                offsets.in_doubt.contains(entry.committed_offset),
            "K3",
            fmt::format("queue-{} has the offset {}, but {} was confirmed", entry.partition_index,
                        entry.committed_offset, offsets.confirmed));
    }
    return "";
}

void StreamsGroup::verify_not_ready() {
    stage_.wait("K5", [this] {
        const bool idle = std::ranges::all_of(
            running(), [](const auto* member) { return member->owned().empty(); });
        return idle ? wrong_description("NotReady")
                    : "a member keeps tasks while the group is not ready";
    });
    stage_.coverage.add(Covered::NotReady);
}

void StreamsGroup::verify(int64_t standbys) {
    stage_.wait("K5", [&] {
        const std::string wrong = wrong_tasks(standbys);
        return wrong.empty() ? wrong_description("Stable") : wrong;
    });
    stage_.wait("K3", [this] { return check_offsets(); });
}

}  // namespace millrace::sim::share
