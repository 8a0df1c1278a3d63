// src/coordinator/share_heartbeat.cc: the members of share groups (KAFKA.md 7.1).
#include <algorithm>
#include <utility>

#include "coordinator/assignor.h"
#include "coordinator/share_commands.h"
#include "coordinator/topic_hash.h"

namespace millrace::coordinator {

namespace {

using Request = wire::ShareGroupHeartbeatRequest;
using Response = wire::ShareGroupHeartbeatResponse;
using Outcome = ThenInitialize<Response>;

Refusal check_fields(const Request& request) {
    if (is_blank(request.member_id)) return invalid_request("MemberId can't be empty.");
    if (is_blank(request.group_id)) return invalid_request("GroupId can't be empty.");
    if (request.rack_id && is_blank(*request.rack_id)) {
        return invalid_request("RackId can't be empty.");
    }
    const auto& names = request.subscribed_topic_names;
    if (request.member_epoch == 0 && (!names || names->empty())) {
        return invalid_request("SubscribedTopicNames must be set in first request.");
    }
    if (request.member_epoch < kLeaveEpoch) return invalid_request("MemberEpoch is invalid.");
    return {};
}

Refusal check_membership(const GroupContext& context, const Request& request) {
    const int32_t epoch = request.member_epoch;
    const Group* known = context.state().find(request.group_id);
    if (known == nullptr && epoch == 0) return {};
    if (known == nullptr || known->type != GroupType::Share) {
        return group_not_found(context.state(), request.group_id, GroupType::Share);
    }
    const ShareMember* member = known->share->member(request.member_id);
    if (member == nullptr) {
        const int32_t max_size = context.settings->share.max_size;
        if (epoch >= 0 && std::cmp_greater_equal(known->share->members.size(), max_size)) {
            return group_full(max_size);
        }
        return epoch == 0 ? Refusal() : unknown_member(request.group_id, request.member_id);
    }
    const bool lost_response = epoch < member->epoch && epoch == member->previous_epoch;
    if (epoch <= 0 || epoch == member->epoch || lost_response) return {};
    return {ErrorCode::FencedMemberEpoch};
}

std::set<Uuid> subscribed_topics(const metadata::Image& image, const ShareMember& member) {
    std::set<Uuid> ids;
    for (const std::string_view name : member.metadata.subscribed_topic_names) {
        if (const auto* topic = image.topics.find(name)) ids.insert(topic->id);
    }
    return ids;
}

/// Whether the targets differ from the initialized partitions of the subscribed topics.
bool has_unassigned_partitions(const metadata::Image& image, const ShareGroup& group) {
    Partitions assigned;
    for (const auto& [member, target] : group.targets) {
        for (const auto& [topic, indexes] : *target)
            assigned[topic].insert(indexes.begin(), indexes.end());
    }
    const std::set<std::string> names = group.subscribed_names();
    for (const auto& [id, indexes] : group.topics().initialized) {
        const auto* topic = image.topics.find(id);
        if (topic != nullptr && names.contains(topic->name) && assigned[id] != indexes) return true;
    }
    return false;
}

void arm_session(GroupContext& context, const Tick& tick, const TimerKey& key) {
    const int32_t timeout_ms =
        GroupConfigs(*context.image, key.group)
            .bounded("share.session.timeout.ms", context.settings->share.session_timeout_ms);
    context.timers.arm(key, tick.now + milliseconds(timeout_ms));
}

Records remove_member(GroupContext& context, const std::string& id, const std::string& member) {
    GroupEdit edit(context.state(), id);
    for (CoordinatorRecord& record : share_member_tombstones(id, member))
        edit.add(std::move(record));
    const ShareGroup group = share_group_or_new(edit.state(), id);
    const int32_t epoch = next_epoch(group.epoch);
    edit.add(share_epoch_record(id, epoch, group_hash(*context.image, group.subscribed_names())));
    if (group.members.empty()) edit.add(share_target_epoch_record(id, epoch, 0));
    context.timers.cancel({TimerKind::ShareSession, id, member});
    return edit.take();
}

/// A heartbeat that has passed its checks and does not leave.
class ShareHeartbeat {
  public:
    ShareHeartbeat(const GroupCommand& command, const Request& request)
        : command_(command),
          context_(command.context),
          request_(request),
          edit_(context_.state(), request.group_id) {}

    void run() {
        const GroupConfigs configs(*context_.image, edit_.id());
        const MembershipSettings& settings = context_.settings->share;
        const bool resubscribed = update_member();
        const StartOffsets missing = update_epoch(resubscribed);
        const int32_t interval_ms =
            configs.bounded("share.assignment.interval.ms", settings.assignment_interval_ms);
        if (group().target_epoch < group().epoch &&
            is_target_due(command_.tick, group().target_timestamp_ms, interval_ms)) {
            update_target();
        }
        const bool reassigned = follow_target(resubscribed);
        arm_session(context_, command_.tick,
                    {TimerKind::ShareSession, edit_.id(), request_.member_id});

        Outcome outcome;
        outcome.step = begin_initialization(context_, command_.tick, edit_, missing);
        Response& response = outcome.response;
        response.member_id = request_.member_id;
        response.member_epoch = member().epoch;
        response.heartbeat_interval_ms =
            configs.bounded("share.heartbeat.interval.ms", settings.heartbeat_interval_ms);
        if (request_.subscribed_topic_names || reassigned) {
            list_partitions(member().assigned, response.assignment.emplace().topic_partitions);
        }
        ErrorShape failed = [&context = context_, step = outcome.step](ErrorCode error) {
            abandon_initialization(context, step);
            return failure_as<Outcome>(error);
        };
        command_.respond(edit_.take(), std::move(outcome), std::move(failed));
    }

  private:
    const ShareGroup& group() const { return share_group_or_new(edit_.state(), edit_.id()); }
    const ShareMember& member() const { return *group().member(request_.member_id); }

    /// Returns whether the subscription changed.
    bool update_member() {
        const ShareMember* known = group().member(request_.member_id);
        ShareMember next;
        auto& metadata = next.metadata;
        if (known != nullptr) metadata = known->metadata;
        if (known == nullptr || request_.rack_id) metadata.rack_id = request_.rack_id;
        metadata.client_id = command_.caller.client_id;
        metadata.client_host = command_.caller.client_host;
        bool resubscribed = false;
        if (const auto& given = request_.subscribed_topic_names) {
            auto& stored = metadata.subscribed_topic_names;
            const std::set<std::string> names(given->begin(), given->end());
            resubscribed = names != std::set<std::string>(stored.begin(), stored.end());
            if (resubscribed) stored.assign(names.begin(), names.end());
        }
        if (known == nullptr || metadata != known->metadata) {
            edit_.add(share_member_record(edit_.id(), request_.member_id, next));
        }
        return resubscribed;
    }

    /// Returns the partitions to initialize. Each attempt gets a new epoch, so that the share
    /// coordinator fences a late request of an earlier one, which would reset the start offset.
    StartOffsets update_epoch(bool resubscribed) {
        ShareSoftState& soft = context_.share_groups[edit_.id()];
        if (soft.settled && !resubscribed) return {};
        StartOffsets missing = partitions_to_initialize(context_, command_.tick, edit_);
        const int64_t hash = group_hash(*context_.image, group().subscribed_names());
        const bool target_is_current = group().target_epoch >= group().epoch;
        if (resubscribed || !missing.empty() || hash != group().metadata_hash ||
            (target_is_current && has_unassigned_partitions(*context_.image, group()))) {
            edit_.add(share_epoch_record(edit_.id(), next_epoch(group().epoch), hash));
        }
        soft.settled = missing.empty() && soft.attempts.empty() && soft.deletions.empty();
        return missing;
    }

    void update_target() {
        const ShareGroup before = group();
        std::vector<AssignorMember> members;
        members.reserve(before.members.size());
        for (const auto& [id, each] : before.members) {
            members.push_back({id, std::nullopt, subscribed_topics(*context_.image, *each),
                               before.target_of(id)});
        }
        for (const auto& [id, target] : assign_simple(members, before.topics().initialized)) {
            if (before.targets.contains(id) && before.target_of(id) == target) continue;
            edit_.add(share_target_record(edit_.id(), id, target));
        }
        edit_.add(share_target_epoch_record(edit_.id(), before.epoch, command_.tick.wall.value));
    }

    /// Returns whether the member's partitions changed.
    bool follow_target(bool resubscribed) {
        const bool behind = member().epoch != group().target_epoch;
        if (!behind && !resubscribed) return false;
        ShareMember next = member();
        if (behind) next.previous_epoch = std::exchange(next.epoch, group().target_epoch);
        const std::set<Uuid> topics = subscribed_topics(*context_.image, next);
        next.assigned = group().target_of(request_.member_id);
        std::erase_if(next.assigned,
                      [&](const auto& entry) { return !topics.contains(entry.first); });
        const bool reassigned = next.assigned != member().assigned;
        if (behind || reassigned) {
            edit_.add(share_current_record(edit_.id(), request_.member_id, next));
        }
        return reassigned;
    }

    const GroupCommand& command_;
    GroupContext& context_;
    const Request& request_;
    GroupEdit edit_;
};

void describe_group(const metadata::Image& image, const ShareGroup& group,
                    wire::ShareGroupDescribeResponse::DescribedGroup& into) {
    into.group_state = group.state_name();
    into.group_epoch = group.epoch;
    into.assignment_epoch = group.target_epoch;
    into.assignor_name = "simple";
    for (const auto& [id, member] : group.members) {
        auto& entry = into.members.emplace_back();
        entry.member_id = id;
        entry.rack_id = member->metadata.rack_id;
        entry.member_epoch = member->epoch;
        entry.client_id = member->metadata.client_id;
        entry.client_host = member->metadata.client_host;
        entry.subscribed_topic_names = member->metadata.subscribed_topic_names;
        for (const auto& [topic_id, indexes] : member->assigned) {
            const auto* known = image.topics.find(topic_id);
            if (known == nullptr) continue;
            auto& topic = entry.assignment.topic_partitions.emplace_back();
            topic.topic_id = topic_id;
            topic.topic_name = known->name;
            topic.partitions.assign(indexes.begin(), indexes.end());
        }
    }
}

}  // namespace

void run_command(const GroupCommand& command, const Request& request) {
    Refusal wrong = check_fields(request);
    if (!wrong.refused()) wrong = check_membership(command.context, request);
    if (wrong.refused()) return command.respond({}, Outcome{wrong.as<Response>()});
    if (request.member_epoch != kLeaveEpoch) return ShareHeartbeat(command, request).run();
    Outcome left;
    left.response.member_id = request.member_id;
    left.response.member_epoch = kLeaveEpoch;
    command.respond(remove_member(command.context, request.group_id, request.member_id),
                    std::move(left));
}

void run_command(const GroupCommand& command, const wire::ShareGroupDescribeRequest& request) {
    const GroupState& state = command.context.core.committed();
    wire::ShareGroupDescribeResponse response;
    for (const std::string& id : request.group_ids) {
        auto& entry = response.groups.emplace_back();
        entry.group_id = id;
        if (id.empty()) {
            entry.error_code = code(ErrorCode::InvalidGroupId);
        } else if (const Group* known = state.find(id, GroupType::Share)) {
            describe_group(*command.context.image, *known->share, entry);
        } else {
            group_not_found(state, id, GroupType::Share).put_into(entry);
        }
    }
    command.respond_now(std::move(response));
}

void expire_share_member(GroupContext& context, const Tick& tick, const TimerKey& key,
                         GroupOutput& out) {
    if (!share_group_or_new(context.state(), key.group).members.contains(key.member)) return;
    context.write(tick, remove_member(context, key.group, key.member), out);
}

void restore_share_groups(GroupContext& context, const Tick& tick) {
    std::erase_if(context.share_groups, [&](const auto& entry) {
        return context.state().find(entry.first, GroupType::Share) == nullptr;
    });
    for (auto& [id, soft] : context.share_groups)
        soft.settled = false;
    for (const auto& [id, group] : context.state().groups) {
        if (group.type != GroupType::Share) continue;
        await_share_deletions(context, tick, id);
        for (const auto& [member_id, member] : group.share->members) {
            const TimerKey key{TimerKind::ShareSession, id, member_id};
            if (!context.timers.armed(key)) arm_session(context, tick, key);
        }
    }
}

}  // namespace millrace::coordinator
