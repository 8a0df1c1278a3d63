// src/coordinator/share_offsets.cc: which partitions of a share group have state (KAFKA.md 7.3).
#include <algorithm>
#include <utility>

#include "coordinator/share_commands.h"

namespace millrace::coordinator {

namespace {

constexpr int64_t kOffsetByResetPolicy = -1;

Instant step_deadline(const GroupContext& context, const Tick& tick) {
    return tick.now + milliseconds(context.settings->share_initialize_retry_interval_ms);
}

/// The soft state without the steps whose outcome is overdue.
ShareSoftState& pending_steps(GroupContext& context, const Tick& tick, const std::string& id) {
    ShareSoftState& soft = context.share_groups[id];
    std::erase_if(soft.attempts, [&](const auto& e) { return e.second.deadline <= tick.now; });
    std::erase_if(soft.deletions, [&](const auto& e) { return e.second <= tick.now; });
    return soft;
}

/// Returns the partitions for which `step` was the latest attempt.
std::vector<PartitionKey> end_attempts(GroupContext& context,
                                       const wire::InitializeShareGroupStateRequest& step) {
    std::vector<PartitionKey> ended;
    const auto soft = context.share_groups.find(step.group_id);
    if (soft == context.share_groups.end()) return ended;
    soft->second.settled = false;
    auto& attempts = soft->second.attempts;
    for (const auto& topic : step.topics) {
        for (const auto& partition : topic.partitions) {
            const auto found = attempts.find({topic.topic_id, partition.partition});
            if (found == attempts.end() || found->second.epoch != partition.state_epoch) continue;
            ended.push_back(found->first);
            attempts.erase(found);
        }
    }
    return ended;
}

/// A Delete has no epoch, so a late one would remove newer state. Changes therefore wait for it.
Refusal check_idle_group(const GroupCommand& command, const std::string& id, bool may_create) {
    if (id.empty()) return {ErrorCode::InvalidGroupId};
    const Group* known = command.context.state().find(id);
    if (known == nullptr && may_create) return {};
    if (known == nullptr || known->type != GroupType::Share) {
        return group_not_found(command.context.state(), id, GroupType::Share);
    }
    if (!known->share->members.empty()) return {ErrorCode::NonEmptyGroup};
    for (const auto& [topic, deadline] :
         pending_steps(command.context, command.tick, id).deletions) {
        if (!known->share->topics().deleting.contains(topic)) continue;
        return {ErrorCode::CoordinatorLoadInProgress, "Offsets of the group are being deleted."};
    }
    return {};
}

/// Moves the topic to `deleting` and adds it to the step. The step names all its partitions,
/// because an initialization that was reported as failed may have left state too.
void begin_deletion(const GroupCommand& command, const Uuid& id, ShareTopics& topics,
                    wire::DeleteShareGroupStateRequest& step) {
    topics.initializing.erase(id);
    topics.initialized.erase(id);
    topics.deleting.insert(id);
    const auto* known = command.context.image->topics.find(id);
    if (known == nullptr) return;  // share coordinators drop the state of a deleted topic
    command.context.share_groups[step.group_id].deletions[id] =
        step_deadline(command.context, command.tick);
    auto& topic = step.topics.emplace_back();
    topic.topic_id = id;
    for (const auto& [index, partition] : known->partitions)
        topic.partitions.emplace_back().partition = index.value;
}

}  // namespace

StartOffsets partitions_to_initialize(GroupContext& context, const Tick& tick,
                                      const GroupEdit& edit) {
    const ShareGroup& group = share_group_or_new(edit.state(), edit.id());
    const ShareTopics& topics = group.topics();
    const ShareSoftState& soft = pending_steps(context, tick, edit.id());
    StartOffsets missing;
    for (const std::string_view name : group.subscribed_names()) {
        const auto* topic = context.image->topics.find(name);
        if (topic == nullptr) continue;
        if (topics.deleting.contains(topic->id) && soft.deletions.contains(topic->id)) continue;
        for (const auto& [index, partition] : topic->partitions) {
            const PartitionKey key{topic->id, index.value};
            if (has_partition(topics.initialized, topic->id, index.value)) continue;
            const bool tried = has_partition(topics.initializing, topic->id, index.value);
            if (tried && soft.attempts.contains(key)) continue;
            // The first records of a partition that was added to a topic must not be skipped.
            const bool added = topics.initialized.contains(topic->id) ||
                               (!tried && topics.initializing.contains(topic->id));
            missing[key] = added ? 0 : kOffsetByResetPolicy;
        }
    }
    return missing;
}

wire::InitializeShareGroupStateRequest begin_initialization(GroupContext& context, const Tick& tick,
                                                            GroupEdit& edit,
                                                            const StartOffsets& offsets) {
    wire::InitializeShareGroupStateRequest step;
    step.group_id = edit.id();
    if (offsets.empty()) return step;
    const ShareGroup& group = share_group_or_new(edit.state(), edit.id());
    ShareTopics topics = group.topics();
    ShareSoftState& soft = context.share_groups[edit.id()];
    for (const auto& [key, offset] : offsets) {
        const auto& [topic, index] = key;
        if (step.topics.empty() || step.topics.back().topic_id != topic) {
            step.topics.emplace_back().topic_id = topic;
            topics.names[topic] = context.image->topics.find(topic)->name;
            topics.deleting.erase(topic);
        }
        auto& partition = step.topics.back().partitions.emplace_back();
        partition.partition = index;
        partition.state_epoch = group.epoch;
        partition.start_offset = offset;
        topics.initializing[topic].insert(index);
        soft.attempts[key] = {group.epoch, step_deadline(context, tick)};
    }
    edit.add(share_topics_record(edit.id(), topics));
    return step;
}

void abandon_initialization(GroupContext& context,
                            const wire::InitializeShareGroupStateRequest& step) {
    end_attempts(context, step);
    if (context.state().find(step.group_id, GroupType::Share) == nullptr) {
        context.share_groups.erase(step.group_id);
    }
}

void run_command(const GroupCommand& command, const ShareStateInitialized& outcome) {
    const std::string& id = outcome.step.group_id;
    ShareTopics topics = share_group_or_new(command.context.state(), id).topics();
    bool changed = false;
    for (const auto& [topic, index] : end_attempts(command.context, outcome.step)) {
        const auto found = topics.initializing.find(topic);
        if (found == topics.initializing.end() || found->second.erase(index) == 0) continue;
        if (found->second.empty()) topics.initializing.erase(found);
        if (outcome.succeeded) topics.initialized[topic].insert(index);
        changed = true;
    }
    StepResult result;
    for (const auto& topic : outcome.step.topics) {
        for (const auto& partition : topic.partitions) {
            if (has_partition(topics.initialized, topic.topic_id, partition.partition)) continue;
            // The step failed or was overtaken. Clients retry after this error.
            result.error_code = code(ErrorCode::CoordinatorNotAvailable);
        }
    }
    command.respond(changed ? Records{share_topics_record(id, topics)} : Records(), result);
}

void run_command(const GroupCommand& command,
                 const wire::DescribeShareGroupOffsetsRequest& request) {
    wire::DescribeShareGroupOffsetsResponse response;
    for (const auto& wanted : request.groups) {
        auto& entry = response.groups.emplace_back();
        entry.group_id = wanted.group_id;
        const ShareGroup& group =
            share_group_or_new(command.context.core.committed(), wanted.group_id);
        for (const auto& [id, indexes] : group.topics().initialized) {
            const auto* known = command.context.image->topics.find(id);
            if (known == nullptr) continue;
            auto& topic = entry.topics.emplace_back();
            topic.topic_id = id;
            topic.topic_name = known->name;
            for (const int32_t index : indexes)
                topic.partitions.emplace_back().partition_index = index;
        }
    }
    command.respond_now(std::move(response));
}

void run_command(const GroupCommand& command, const wire::AlterShareGroupOffsetsRequest& request) {
    using Response = wire::AlterShareGroupOffsetsResponse;
    using Outcome = ThenInitialize<Response>;
    GroupContext& context = command.context;
    const std::string& id = request.group_id;
    const Refusal wrong = check_idle_group(command, id, true);
    if (wrong.refused()) return command.respond({}, Outcome{wrong.as<Response>()});
    Outcome outcome;
    StartOffsets offsets;
    for (const auto& topic : request.topics) {
        const auto* known = context.image->topics.find(std::string_view(topic.topic_name));
        auto& results = outcome.response.responses.emplace_back();
        results.topic_name = topic.topic_name;
        if (known != nullptr) results.topic_id = known->id;
        for (const auto& partition : topic.partitions) {
            const int32_t index = partition.partition_index;
            auto& result = results.partitions.emplace_back();
            result.partition_index = index;
            if (known != nullptr && known->partitions.contains(PartitionIndex(index))) {
                offsets[{known->id, index}] = partition.start_offset;
            } else {
                Refusal{ErrorCode::UnknownTopicOrPartition}.put_into(result);
            }
        }
    }
    GroupEdit edit(context.state(), id);
    outcome.step = begin_initialization(context, command.tick, edit, offsets);
    ErrorShape failed = [&context, step = outcome.step](ErrorCode error) {
        abandon_initialization(context, step);
        return failure_as<Outcome>(error);
    };
    command.respond(edit.take(), std::move(outcome), std::move(failed));
}

void run_command(const GroupCommand& command, const wire::DeleteShareGroupOffsetsRequest& request) {
    using Response = wire::DeleteShareGroupOffsetsResponse;
    const GroupContext& context = command.context;
    const Refusal wrong = check_idle_group(command, request.group_id, false);
    if (wrong.refused()) return command.respond({}, ThenDelete<Response>{wrong.as<Response>()});
    const ShareGroup& group = share_group_or_new(context.state(), request.group_id);
    ThenDelete<Response> outcome;
    if (!group.stored_topics) return command.respond({}, std::move(outcome));
    outcome.step.group_id = request.group_id;
    ShareTopics topics = group.topics();
    std::set<std::string_view> seen;
    for (const auto& topic : request.topics) {
        if (!seen.insert(topic.topic_name).second) continue;
        auto& result = outcome.response.responses.emplace_back();
        result.topic_name = topic.topic_name;
        const auto* known = context.image->topics.find(std::string_view(topic.topic_name));
        if (known == nullptr) {
            Refusal{ErrorCode::UnknownTopicOrPartition}.put_into(result);
        } else if (topics.initialized.contains(known->id) || topics.deleting.contains(known->id)) {
            result.topic_id = known->id;
            begin_deletion(command, known->id, topics, outcome.step);
        } else {
            Refusal{ErrorCode::UnknownTopicOrPartition, "The group has no offsets for this topic."}
                .put_into(result);
        }
    }
    command.respond({share_topics_record(request.group_id, topics)}, std::move(outcome));
}

void run_command(const GroupCommand& command, const PrepareGroupDeletion& request) {
    const ShareGroup& group = share_group_or_new(command.context.state(), request.group_id);
    ThenDelete<StepResult> outcome;
    if (!group.stored_topics) return command.respond_now(std::move(outcome));
    if (const Refusal wrong = check_idle_group(command, request.group_id, false); wrong.refused()) {
        outcome.response.error_code = code(wrong.error);
        return command.respond({}, std::move(outcome));
    }
    outcome.step.group_id = request.group_id;
    ShareTopics topics = group.topics();
    for (const auto& [id, name] : group.topics().names)
        begin_deletion(command, id, topics, outcome.step);
    command.respond({share_topics_record(request.group_id, topics)}, std::move(outcome));
}

void run_command(const GroupCommand& command, const ShareStateDeleted& outcome) {
    ShareTopics topics = share_group_or_new(command.context.state(), outcome.group_id).topics();
    bool changed = false;
    for (const Uuid& id : outcome.topics) {
        if (topics.deleting.erase(id) == 0) continue;
        command.context.share_groups[outcome.group_id].deletions.erase(id);
        changed = true;
    }
    command.respond(changed ? Records{share_topics_record(outcome.group_id, topics)} : Records(),
                    StepResult());
}

void await_share_deletions(GroupContext& context, const Tick& tick, const std::string& id) {
    for (const Uuid& topic : share_group_or_new(context.state(), id).topics().deleting)
        context.share_groups[id].deletions.try_emplace(topic, step_deadline(context, tick));
}

void forget_deleted_share_topics(GroupContext& context, const Tick& tick,
                                 const std::map<Uuid, std::string>& deleted, GroupOutput& out) {
    const auto is_deleted = [&](const auto& entry) { return deleted.contains(entry.first); };
    Records records;
    for (const auto& [id, group] : context.state().groups) {
        if (group.type != GroupType::Share) continue;
        if (std::ranges::none_of(group.share->topics().names, is_deleted)) continue;
        ShareTopics topics = group.share->topics();
        std::erase_if(topics.initializing, is_deleted);
        std::erase_if(topics.initialized, is_deleted);
        std::erase_if(topics.deleting, [&](const Uuid& topic) { return deleted.contains(topic); });
        records.push_back(share_topics_record(id, topics));
    }
    context.write(tick, std::move(records), out, false);
}

}  // namespace millrace::coordinator
