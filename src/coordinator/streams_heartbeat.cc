// src/coordinator/streams_heartbeat.cc: StreamsGroupHeartbeat (KAFKA.md 9.1).
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "coordinator/group_records.h"
#include "coordinator/streams_commands.h"

namespace millrace::coordinator {

namespace {

using Request = wire::StreamsGroupHeartbeatRequest;
using Response = wire::StreamsGroupHeartbeatResponse;
using Outcome = ThenCreate<Response>;
using MemberMetadata = wire::StreamsGroupMemberMetadataValue;
using AssignmentConfigs = std::vector<wire::StreamsGroupMetadataValue::LastAssignmentConfig>;

constexpr int16_t kMissingTagsStatusFrom = 1;

MemberMetadata updated_metadata(MemberMetadata next, const Request& request,
                                const GroupCaller& caller) {
    next.client_id = caller.client_id;
    next.client_host = caller.client_host;
    if (request.instance_id) next.instance_id = request.instance_id;
    if (request.rack_id) next.rack_id = request.rack_id;
    if (request.rebalance_timeout_ms != -1)
        next.rebalance_timeout_ms = request.rebalance_timeout_ms;
    if (request.topology) next.topology_epoch = request.topology->epoch;
    if (request.process_id) next.process_id = *request.process_id;
    if (request.user_endpoint) {
        auto& endpoint = next.user_endpoint.emplace();
        endpoint.host = request.user_endpoint->host;
        endpoint.port = request.user_endpoint->port;
    } else if (request.member_epoch == 0) {
        next.user_endpoint.reset();
    }
    if (request.client_tags) {
        std::map<std::string, std::string> sorted;
        for (const auto& tag : *request.client_tags)
            sorted[tag.key] = tag.value;
        next.client_tags.clear();
        for (const auto& [key, value] : sorted) {
            auto& tag = next.client_tags.emplace_back();
            tag.key = key;
            tag.value = value;
        }
    }
    return next;
}

/// The configs whose change needs a new target, as record 17 stores them.
AssignmentConfigs assignment_configs(const StreamsConfigs& configs) {
    AssignmentConfigs stored(1);
    stored[0].key = "num.standby.replicas";
    stored[0].value = std::to_string(configs.standby_replicas);
    if (configs.rack_tags.empty()) return stored;
    auto& tags = stored.emplace_back();
    tags.key = "rack.aware.assignment.tags";
    for (const std::string& tag : configs.rack_tags) {
        if (tags.value.size() + tag.size() >= INT16_MAX) break;  // the longest string of a record
        tags.value.append(tags.value.empty() ? "" : ",").append(tag);
    }
    return stored;
}

/// Keeps only a few offsets of unknown tasks. All tasks are unknown until the group is ready.
TaskOffsets offsets_by_task(const std::vector<Request::TaskOffset>& list,
                            const TaskCounts& counts) {
    constexpr size_t kUnknownTasksMax = 100;
    TaskOffsets offsets;
    size_t unknown = 0;
    for (const auto& entry : list) {
        const TaskId task{entry.subtopology_id, entry.partition};
        if (is_task_of(counts, task) || unknown++ < kUnknownTasksMax) offsets[task] = entry.offset;
    }
    return offsets;
}

void leave_group(const GroupCommand& command, const Request& request) {
    GroupContext& context = command.context;
    auto& requester = context.streams_groups[request.group_id].shutdown_requester;
    if (request.shutdown_application && !requester) requester = request.member_id;
    Outcome left;
    left.response.member_id = request.member_id;
    left.response.member_epoch = request.member_epoch;
    if (request.member_epoch == kLeaveEpoch) {
        return command.respond(remove_streams_member(context, request.group_id, request.member_id),
                               std::move(left));
    }
    // A static member keeps its tasks until it returns or its session ends.
    TaskAssignment away =
        streams_group_or_new(context.state(), request.group_id).member(request.member_id)->current;
    away.epoch = kLeaveStaticEpoch;
    away.revoking.clear();
    for (auto& [task, epoch] : away.active_since)
        epoch = 0;
    command.respond({streams_current_record(request.group_id, request.member_id, away)},
                    std::move(left));
}

/// A heartbeat of a member that may join or stay.
class StreamsHeartbeat {
  public:
    StreamsHeartbeat(const GroupCommand& command, const Request& request,
                     const std::optional<OwnedTasks>& owned)
        : command_(command),
          context_(command.context),
          request_(request),
          owned_(owned),
          configs_(context_, request.group_id),
          soft_(context_.streams_groups[request.group_id]),
          edit_(context_.state(), request.group_id) {}

    void run() {
        if (const Refusal wrong = configure(); wrong.refused()) {
            return command_.respond({}, Outcome{wrong.as<Response>()});
        }
        const bool converts = context_.state().find(edit_.id(), GroupType::Classic) != nullptr;
        if (converts) edit_.add(make_classic_tombstone(edit_.id()));
        if (group().members.empty()) start_initial_delay();
        replace_static_member();
        const bool member_changed = update_member();
        if (!group().topology) {
            edit_.add(keyed_record({edit_.id()}, topology_value(*request_.topology)));
        }
        if (has_stale_topology()) {
            add_status(StreamsStatus::StaleTopology,
                       fmt::format("The member has topology epoch {}, but the group has {}.",
                                   member().metadata.topology_epoch, group().topology->epoch));
        }
        const bool warmup_ended = note_offsets();
        update_epoch(member_changed || warmup_ended);
        update_target();
        follow_target();
        add_endpoints();
        add_group_statuses();
        respond();
        if (converts) {
            drop_classic_group(context_, command_.tick, edit_.id(), ErrorCode::UnknownMemberId,
                               command_.out);
        }
    }

  private:
    const StreamsGroup& group() const { return streams_group_or_new(edit_.state(), edit_.id()); }
    const StreamsMember& member() const { return *group().member(request_.member_id); }
    bool has_stale_topology() const {
        return member().metadata.topology_epoch < group().topology->epoch;
    }
    TimerKey delay_timer() const { return {TimerKind::StreamsDelay, edit_.id(), ""}; }
    void add_status(StreamsStatus status, std::string detail) {
        auto& entry = outcome_.response.status->emplace_back();
        entry.status_code = static_cast<int8_t>(status);
        entry.status_detail = std::move(detail);
    }

    /// Brings soft_.configured up to date. No later step refuses the request.
    Refusal configure() {
        TopologyPtr topology = group().topology;
        if (request_.topology && (!topology || request_.topology->epoch >= topology->epoch)) {
            auto sent = std::make_shared<const Topology>(topology_value(*request_.topology));
            if (!topology) {
                topology = std::move(sent);
            } else if (*sent != *topology) {
                return invalid_request(
                    "The topology differs from the group's and cannot be updated. Use another "
                    "application.id, or delete the group.");
            }
        }
        if (!soft_.configured || soft_.configured->topology != topology || soft_.topics_changed) {
            soft_.configured =
                std::make_shared<ConfiguredTopology>(configure_topology(topology, *context_.image));
            soft_.topics_changed = false;
            std::erase_if(soft_.creations, [&](const auto& entry) {
                return !soft_.configured->missing.contains(entry.first);
            });
        }
        if (!soft_.configured->ready() || !owned_) return soft_.configured->invalid;
        return check_owned_tasks(*owned_, soft_.configured->tasks);
    }

    void start_initial_delay() {
        soft_.shutdown_requester.reset();
        if (configs_.initial_rebalance_delay_ms == 0 || context_.timers.armed(delay_timer()))
            return;
        context_.timers.arm(delay_timer(),
                            command_.tick.now + milliseconds(configs_.initial_rebalance_delay_ms));
    }

    /// A static member that returns takes over the tasks and the target of its old member id.
    void replace_static_member() {
        if (request_.member_epoch != 0 || !request_.instance_id) return;
        const StreamsGroup before = group();
        const std::string* old_id = before.static_members.find(*request_.instance_id);
        if (old_id == nullptr) return;
        StreamsMember old = *before.member(*old_id);
        if (old.current.epoch != kLeaveStaticEpoch) return;
        old.current.epoch = old.current.previous_epoch = 0;
        for (CoordinatorRecord& record : streams_member_tombstones(edit_.id(), *old_id))
            edit_.add(std::move(record));
        edit_.add(keyed_record({edit_.id(), request_.member_id}, old.metadata));
        edit_.add(streams_target_record(edit_.id(), request_.member_id, before.target_of(*old_id)));
        edit_.add(streams_current_record(edit_.id(), request_.member_id, old.current));
        // Its session timer runs on, in case this write is refused.
        soft_.reports.erase(*old_id);
    }

    /// Returns whether the change needs a new target.
    bool update_member() {
        const bool is_new = !group().members.contains(request_.member_id);
        const MemberMetadata old = is_new ? StreamsMember().metadata : member().metadata;
        const MemberMetadata next = updated_metadata(old, request_, command_.caller);
        if (!is_new && next == old) return false;
        edit_.add(keyed_record({edit_.id(), request_.member_id}, next));
        endpoints_changed_ = next.user_endpoint != old.user_endpoint;
        return is_new || !request_.instance_id || next.topology_epoch != old.topology_epoch ||
               next.rack_id != old.rack_id || next.client_tags != old.client_tags ||
               next.process_id != old.process_id;
    }

    /// Returns whether the end of a warm-up needs a new epoch.
    bool note_offsets() {
        const std::string& id = request_.member_id;
        const TaskCounts& counts = soft_.configured->tasks;
        if (request_.task_offsets)
            soft_.reports[id].offsets = offsets_by_task(*request_.task_offsets, counts);
        if (request_.task_end_offsets)
            soft_.reports[id].end_offsets = offsets_by_task(*request_.task_end_offsets, counts);
        return track_warmups(group(), id, configs_.warmup, command_.tick.now, soft_.reports) &&
               group().target_epoch >= group().metadata.epoch;
    }

    void update_epoch(bool bump) {
        wire::StreamsGroupMetadataValue next = group().metadata;
        next.metadata_hash = soft_.configured->metadata_hash;
        next.validated_topology_epoch = soft_.configured->ready() ? group().topology->epoch : -1;
        next.last_assignment_configs = assignment_configs(configs_);
        if (!bump && next == group().metadata) return;
        next.epoch = next_epoch(next.epoch);
        edit_.add(keyed_record({edit_.id()}, next));
    }

    void update_target() {
        if (context_.timers.armed(delay_timer())) {
            add_status(StreamsStatus::AssignmentDelayed,
                       "The assignment waits for streams.initial.rebalance.delay.ms.");
        } else if (!update_streams_target(command_.tick, configs_, soft_, edit_)) {
            add_status(StreamsStatus::AssignmentDelayed,
                       "The assignment waits for streams.assignment.interval.ms.");
        }
    }

    void follow_target() {
        const std::string& id = request_.member_id;
        bool reassigned = false;
        if (const auto next = reconcile_tasks(group(), id, owned_)) {
            reassigned = next->assigned != member().current.assigned;
            edit_.add(streams_current_record(edit_.id(), id, *next));
            context_.timers.cancel({TimerKind::StreamsRebalance, edit_.id(), id});
        }
        if (reassigned && member().metadata.user_endpoint) endpoints_changed_ = true;
        // A member that reports other tasks may have lost the response that changed them.
        const Tasks& assigned = member().current.assigned;
        const bool differs = owned_ && *owned_ != OwnedTasks(assigned.begin(), assigned.end());
        if (reassigned || differs || request_.member_epoch == 0) {
            Response& response = outcome_.response;
            list_tasks(assigned, response.active_tasks.emplace(), response.standby_tasks.emplace(),
                       response.warmup_tasks.emplace());
        }
        context_.timers.arm({TimerKind::StreamsSession, edit_.id(), id},
                            command_.tick.now + milliseconds(configs_.session_timeout_ms));
        arm_streams_timers(context_, command_.tick, edit_.id(), id, member());
    }

    void add_endpoints() {
        if (endpoints_changed_) soft_.endpoint_epoch = next_epoch(soft_.endpoint_epoch);
        if (soft_.endpoint_epoch != request_.endpoint_information_epoch) {
            outcome_.response.partitions_by_user_endpoint =
                partitions_by_endpoint(group(), *context_.image);
        }
        // As in Kafka, the heartbeat that creates the group does not count.
        if (context_.state().find(edit_.id()) == nullptr) soft_.endpoint_epoch = 0;
        outcome_.response.endpoint_information_epoch = soft_.endpoint_epoch;
    }

    void add_group_statuses() {
        if (soft_.configured->status) {
            std::string detail = soft_.configured->status_detail;
            outcome_.step = plan_internal_topics(command_, soft_, detail);
            add_status(*soft_.configured->status, std::move(detail));
        }
        auto& requester = soft_.shutdown_requester;
        if (request_.shutdown_application && !requester) requester = request_.member_id;
        if (requester) {
            add_status(StreamsStatus::ShutdownApplication,
                       fmt::format("Member {:.1000} requested the shutdown of the application.",
                                   *requester));
        }
        std::set<std::string> missing(configs_.rack_tags.begin(), configs_.rack_tags.end());
        for (const auto& tag : member().metadata.client_tags)
            missing.erase(tag.key);
        if (!missing.empty() && command_.caller.version >= kMissingTagsStatusFrom) {
            add_status(
                StreamsStatus::MissingClientTags,
                fmt::format("The member lacks client tags: {}. Set client.tag.<name> for each.",
                            summarize(missing)));
        }
    }

    void respond() {
        Response& response = outcome_.response;
        response.member_id = request_.member_id;
        response.member_epoch = member().current.epoch;
        response.heartbeat_interval_ms = configs_.heartbeat_interval_ms;
        response.task_offset_interval_ms = configs_.task_offset_interval_ms;
        response.acceptable_recovery_lag = configs_.warmup.acceptable_lag;
        response.topology_description_required =
            !has_stale_topology() && ask_for_description(command_, soft_);
        command_.respond(edit_.take(), std::move(outcome_));
    }

    const GroupCommand& command_;
    GroupContext& context_;
    const Request& request_;
    const std::optional<OwnedTasks>& owned_;
    const StreamsConfigs configs_;
    StreamsSoftState& soft_;
    GroupEdit edit_;
    Outcome outcome_;
    bool endpoints_changed_ = false;
};

}  // namespace

void run_command(const GroupCommand& command, const Request& request) {
    Refusal wrong = check_streams_fields(request);
    std::optional<OwnedTasks> owned;
    if (!wrong.refused()) {
        if (request.active_tasks) {
            owned = listed_tasks<OwnedTasks>(*request.active_tasks, *request.standby_tasks,
                                             *request.warmup_tasks);
        }
        wrong = check_streams_member(command.context, request, owned);
    }
    if (wrong.refused()) return command.respond({}, Outcome{wrong.as<Response>()});
    if (request.member_epoch < 0) return leave_group(command, request);
    StreamsHeartbeat(command, request, owned).run();
    // A join that was refused leaves nothing behind.
    const Group* known = command.context.state().find(request.group_id, GroupType::Streams);
    if (known == nullptr) forget_streams_group(command.context, request.group_id);
    if (known == nullptr || !known->streams->members.contains(request.member_id)) {
        forget_streams_member(command.context, request.group_id, request.member_id);
    }
}

}  // namespace millrace::coordinator
