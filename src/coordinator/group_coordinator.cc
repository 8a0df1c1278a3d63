// src/coordinator/group_coordinator.cc: life, timers and dispatch of the group coordinator.
#include "millrace/coordinator/group_coordinator.h"

#include <fmt/core.h>

#include "coordinator/consumer_group.h"
#include "coordinator/group_context.h"
#include "coordinator/share_commands.h"
#include "coordinator/streams_commands.h"
#include "millrace/base/log.h"

namespace millrace::coordinator {

namespace {

constexpr int16_t kLeaveBatchedFrom = 3;
constexpr int16_t kSyncNamesFrom = 5;

void warn_of_displaced_groups(const GroupState& state) {
    constexpr LogChannel kChannel{"coordinator"};
    constexpr size_t kWarningsMax = 10;
    size_t warnings = 0;
    for (const auto& [id, type] : state.displaced) {
        if (warnings++ == kWarningsMax) return;
        log_warn(kChannel,
                 "group {} also has records of a {} group, so Apache Kafka cannot load its "
                 "partition of __consumer_offsets",
                 id, group_type_name(type));
    }
}

}  // namespace

class GroupCoordinator::Impl {
  public:
    Impl(std::shared_ptr<const GroupSettings> settings, uint64_t seed)
        : context_(std::move(settings), seed) {}

    void on_elected() { context_.core.begin_loading(); }
    Status on_load_batch(const LoadedBatch& batch, Offset high_watermark) {
        return context_.core.load(batch, high_watermark);
    }
    void on_loaded(const Tick& tick, Offset log_end, Offset high_watermark, Output& out) {
        context_.core.finish_loading(log_end, high_watermark);
        context_.reconcile_classic_groups(tick, ErrorCode::NotCoordinator, out);
        arm_all_consumer_timers(context_, tick);
        arm_expiry(tick);
        restore_share_groups(context_, tick);
        restore_streams_groups(context_, tick);
        warn_of_displaced_groups(context_.state());
        finish(out);
    }
    void on_load_failed() { context_.core.fail_loading(); }
    void on_high_watermark(const Tick& tick, Offset high_watermark, Output& out) {
        context_.core.on_high_watermark(tick, high_watermark, out);
        finish(out);
    }
    void on_append_failed(const Tick& tick, Offset base, ErrorCode error, Output& out) {
        if (context_.core.on_append_failed(tick, base, error, out)) {
            context_.reconcile_classic_groups(tick, append_error_for_client(error), out);
            arm_all_consumer_timers(context_, tick);  // those of members that are back
            context_.forget_missing_consumer_groups();
            restore_share_groups(context_, tick);
            restore_streams_groups(context_, tick);
        }
        finish(out);
    }
    void on_resign(const Tick& tick, Output& out) {
        context_.core.resign(tick, out);
        // What waits inside the groups fails as well; nothing is written any more.
        while (!context_.classic_groups.empty()) {
            const std::string id = context_.classic_groups.begin()->first;
            drop_classic_group(context_, tick, id, ErrorCode::NotCoordinator, out);
        }
        context_.core.fail_waiting(tick, ErrorCode::NotCoordinator, out);
        context_.timers.clear();
        finish(out);
    }
    void on_tick(const Tick& tick, Output& out) {
        context_.core.on_tick(tick, out);
        TimerKey key;
        // Timers armed meanwhile lie later, so that the loop ends.
        while (context_.core.active() && context_.timers.pop_due(tick.now, key))
            fire(tick, key, out);
        finish(out);
    }
    void set_message_bytes_max(size_t bytes) { context_.core.set_message_bytes_max(bytes); }
    void set_replicated(bool replicated) { context_.core.set_replicated(replicated); }
    void set_missing_topics(const metadata::MissingTopics& missing) { missing_ = &missing; }
    void on_image(const Tick& tick, const metadata::ImagePtr& image, Output& out) {
        const metadata::ImagePtr before = std::exchange(context_.image, image);
        if (!before->topics.ids_by_name.same_version(image->topics.ids_by_name)) {
            context_.topic_names_offset = image->provenance.offset;
        }
        if (!context_.core.active()) return finish(out);
        if (!before->topics.by_id.same_version(image->topics.by_id)) {
            for (const auto& [id, topic] : before->topics.by_id) {
                if (!image->topics.by_id.contains(id)) vanished_.emplace(id, Vanished{topic->name});
            }
            for (auto& [id, soft] : context_.share_groups) soft.settled = false;
            for (auto& [id, soft] : context_.streams_groups) soft.topics_changed = true;
        }
        refresh_consumer_groups(context_, *before, *image);
        forget_vanished_topics(tick, out);
        finish(out);
    }
    void forget_vanished_topics(const Tick& tick, Output& out) {
        const metadata::TopicsImage& topics = context_.image->topics;
        std::erase_if(vanished_, [&](const auto& topic) { return topics.by_id.contains(topic.first); });
        std::map<Uuid, std::string> deleted;
        std::set<std::pair<std::string, Uuid>> without_offsets;
        for (auto& [id, topic] : vanished_) {
            const bool is_deleted = missing_ == nullptr || !missing_->may_be_lost(id, tick.now);
            if (is_deleted) {
                deleted.emplace(id, topic.name);
                without_offsets.emplace(topic.name, id);
            }
            // An offset without a topic id would pass for one of a new topic of that name.
            if ((is_deleted || topics.ids_by_name.contains(topic.name)) &&
                std::exchange(topic.has_offsets_without_id, false))
                without_offsets.emplace(topic.name, Uuid());
        }
        for (const auto& [id, name] : deleted) vanished_.erase(id);
        if (!without_offsets.empty()) forget_deleted_topics(context_, tick, without_offsets, out);
        if (!deleted.empty()) forget_deleted_share_topics(context_, tick, deleted, out);
    }
    void run(const Tick& tick, RequestId id, const GroupCaller& caller, Request request,
             Output& out) {
        const ErrorCode not_ready = context_.core.not_ready();
        if (not_ready != ErrorCode::None) {
            out.replies.push_back({id, group_error(request, caller.version, not_ready)});
        } else {
            std::visit([&](const auto& r) { serve(tick, id, caller, r, out); }, request);
        }
        finish(out);
    }
    /// False if the commit has another error, such as that of a group with members.
    bool would_overwrite(const Tick& tick, const GroupCaller& caller,
                         const wire::OffsetCommitRequest& request,
                         const std::map<TopicPartition, int64_t>& read) {
        if (context_.core.not_ready() != ErrorCode::None) return false;
        if (!admits_commit(context_, tick, caller, request)) return false;
        const OffsetTable& table = context_.state().offsets_of(request.group_id);
        for (const auto& topic : request.topics) {
            for (const auto& partition : topic.partitions) {
                const TopicPartition key{topic.name, PartitionIndex(partition.partition_index)};
                const OffsetPtr* now = table.committed.find(key);
                const auto before = read.find(key);
                if (now != nullptr && (before == read.end() || before->second != (*now)->offset))
                    return true;
            }
        }
        return false;
    }
    void end_transaction(const Tick& tick, RequestId id, const Marker& marker, Output& out) {
        const ErrorCode not_ready = context_.core.not_ready();
        if (not_ready != ErrorCode::None) {
            out.replies.push_back({id, MarkerWritten{not_ready}});
        } else {
            context_.core.write_marker(
                tick, marker,
                [id](const Tick&, ErrorCode error, Output& to) {
                    to.replies.push_back({id, MarkerWritten{error}});
                },
                out);
        }
        finish(out);
    }
    std::string debug_line() const {
        return fmt::format("groups {} live {} soft {} timers {} next {} committed {} waiting {}",
                           context_.state().groups.size(), context_.classic_groups.size(),
                           context_.fresh_epochs.size() + context_.regex_refreshes.size() +
                               context_.share_groups.size() + context_.streams_groups.size(),
                           context_.timers.size(), context_.core.next_offset().value,
                           context_.core.committed_end().value, context_.core.waiting());
    }

  private:
    void finish(Output& out) {
        out.wake_at = std::min(context_.core.wake_at(), context_.timers.wake_at());
    }
    void arm_expiry(const Tick& tick) {
        context_.timers.arm(
            {TimerKind::ExpireOffsets, "", ""},
            tick.now + milliseconds(context_.settings->offsets_retention_check_interval_ms));
    }
    void fire(const Tick& tick, const TimerKey& key, Output& out) {
        switch (key.kind) {
            case TimerKind::Heartbeat: return on_classic_heartbeat_timer(context_, tick, key, out);
            case TimerKind::Join: return on_join_timer(context_, tick, key.group, out);
            case TimerKind::Sync: return on_sync_timer(context_, tick, key.group, out);
            case TimerKind::Session:
            case TimerKind::ClassicJoin:
            case TimerKind::ClassicSync: return on_session_timer(context_, tick, key, out);
            case TimerKind::Rebalance: return on_rebalance_timer(context_, tick, key, out);
            case TimerKind::Regex: return on_regex_timer(context_, tick, key.group, out);
            case TimerKind::ShareSession: return expire_share_member(context_, tick, key, out);
            case TimerKind::StreamsSession:
            case TimerKind::StreamsRebalance:
            case TimerKind::StreamsDelay: return on_streams_timer(context_, tick, key, out);
            case TimerKind::ExpireOffsets:
                arm_expiry(tick);
                return expire_offsets(context_, tick, out);
        }
    }
    void refuse(RequestId id, const Request& request, int16_t version, ErrorCode error,
                Output& out) {
        out.replies.push_back({id, group_error(request, version, error)});
    }

    void serve(const Tick& tick, RequestId id, const GroupCaller& caller,
               const wire::JoinGroupRequest& request, Output& out) {
        if (request.group_id.empty()) {
            return refuse(id, request, caller.version, ErrorCode::InvalidGroupId, out);
        }
        if (request.session_timeout_ms < context_.settings->min_session_timeout_ms ||
            request.session_timeout_ms > context_.settings->max_session_timeout_ms) {
            return refuse(id, request, caller.version, ErrorCode::InvalidSessionTimeout, out);
        }
        Records before;
        const Group* group = context_.state().find(request.group_id);
        const GroupType type = group == nullptr ? GroupType::Classic : group->type;
        if (type == GroupType::Share || type == GroupType::Streams) {
            if (type == GroupType::Share || !group->streams->members.empty()) {
                const auto shape = [version = caller.version](ErrorCode e) -> GroupResponse {
                    return join_refused(version, "", e);
                };
                return context_.answer(tick, id, shape(ErrorCode::InconsistentGroupProtocol), shape,
                                       out);
            }
            // An empty streams group becomes a classic one and keeps its offsets.
            append_group_tombstones(context_, request.group_id, before);
        }
        if (type == GroupType::Consumer) {
            if (!group->consumer->members.empty()) {
                return join_consumer(context_, tick, id, caller, request, out);
            }
            append_group_tombstones(context_, request.group_id, before);
        }
        join_classic(context_, tick, id, caller, request, std::move(before), out);
    }
    void serve(const Tick& tick, RequestId id, const GroupCaller& caller,
               const wire::SyncGroupRequest& request, Output& out) {
        if (caller.version >= kSyncNamesFrom &&
            (!request.protocol_type || !request.protocol_name)) {
            return refuse(id, request, caller.version, ErrorCode::InconsistentGroupProtocol, out);
        }
        if (request.group_id.empty()) {
            return refuse(id, request, caller.version, ErrorCode::InvalidGroupId, out);
        }
        if (has_type(request.group_id, GroupType::Consumer)) {
            return sync_consumer(context_, tick, id, request, out);
        }
        sync_classic(context_, tick, id, caller, request, out);
    }
    void serve(const Tick& tick, RequestId id, const GroupCaller& caller,
               const wire::HeartbeatRequest& request, Output& out) {
        if (request.group_id.empty()) {
            return refuse(id, request, caller.version, ErrorCode::InvalidGroupId, out);
        }
        if (has_type(request.group_id, GroupType::Consumer)) {
            return heartbeat_classic_in_consumer(context_, tick, id, request, out);
        }
        heartbeat_classic(context_, tick, id, request, out);
    }
    void serve(const Tick& tick, RequestId id, const GroupCaller& caller,
               const wire::LeaveGroupRequest& request, Output& out) {
        if (request.group_id.empty()) {
            return refuse(id, request, caller.version, ErrorCode::InvalidGroupId, out);
        }
        wire::LeaveGroupRequest batched = request;
        const bool single = caller.version < kLeaveBatchedFrom;
        if (single) {
            batched.members.clear();
            batched.members.emplace_back().member_id = request.member_id;
        }
        if (has_type(request.group_id, GroupType::Consumer)) {
            return leave_consumer(context_, tick, id, single, batched, out);
        }
        wire::LeaveGroupResponse response = leave_classic(context_, tick, batched, out);
        if (single && response.error_code == 0) {
            response.error_code = response.members.front().error_code;
            response.members.clear();
        }
        auto shape = [](ErrorCode e) -> GroupResponse {
            wire::LeaveGroupResponse refused;
            refused.error_code = code(e);
            return refused;
        };
        context_.answer(tick, id, std::move(response), shape, out);
    }
    void serve(const Tick& tick, RequestId id, const GroupCaller& caller,
               const wire::OffsetCommitRequest& request, Output& out) {
        commit_offsets(context_, tick, id, caller, request, out);
    }
    void serve(const Tick& tick, RequestId id, const GroupCaller& caller,
               const wire::TxnOffsetCommitRequest& request, Output& out) {
        if (request.group_id.empty()) {
            return refuse(id, request, caller.version, ErrorCode::InvalidGroupId, out);
        }
        commit_txn_offsets(context_, tick, id, caller, request, out);
    }
    void serve(const Tick& tick, RequestId id, const GroupCaller&,
               const wire::OffsetFetchRequest& request, Output& out) {
        MILLRACE_ASSERT(request.groups.size() == 1, "the handler asks for one group at a time");
        fetch_offsets(context_, tick, id, request, out);
    }
    void serve(const Tick& tick, RequestId id, const GroupCaller& caller,
               const wire::OffsetDeleteRequest& request, Output& out) {
        if (request.group_id.empty()) {
            return refuse(id, request, caller.version, ErrorCode::InvalidGroupId, out);
        }
        delete_offsets(context_, tick, id, request, out);
    }
    void serve(const Tick&, RequestId id, const GroupCaller&,
               const wire::ListGroupsRequest& request, Output& out) {
        list_groups(context_, id, request, out);
    }
    void serve(const Tick&, RequestId id, const GroupCaller& caller,
               const wire::DescribeGroupsRequest& request, Output& out) {
        describe_groups(context_, id, caller, request, out);
    }
    void serve(const Tick& tick, RequestId id, const GroupCaller&,
               const wire::DeleteGroupsRequest& request, Output& out) {
        delete_groups(context_, tick, id, request, out);
    }
    void serve(const Tick& tick, RequestId id, const GroupCaller& caller,
               const wire::ConsumerGroupHeartbeatRequest& request, Output& out) {
        heartbeat_consumer(context_, tick, id, caller, request, out);
    }
    void serve(const Tick&, RequestId id, const GroupCaller&,
               const wire::ConsumerGroupDescribeRequest& request, Output& out) {
        describe_consumer_groups(context_, id, request, out);
    }
    /// The requests of share and streams groups.
    template <class Typed>
    void serve(const Tick& tick, RequestId id, const GroupCaller& caller, const Typed& request,
               Output& out) {
        run_command({context_, tick, id, caller, out}, request);
    }
    bool has_type(const std::string& id, GroupType type) const {
        return context_.state().find(id, type) != nullptr;
    }

    GroupContext context_;
    const metadata::MissingTopics* missing_ = nullptr;
    struct Vanished {
        std::string name;
        bool has_offsets_without_id = true;
    };
    std::map<Uuid, Vanished> vanished_;  // topics that may be lost
};

GroupCoordinator::GroupCoordinator(std::shared_ptr<const GroupSettings> settings, uint64_t seed)
    : impl_(std::make_unique<Impl>(std::move(settings), seed)) {}
GroupCoordinator::~GroupCoordinator() = default;

void GroupCoordinator::on_elected(const Tick&, LeaderEpoch, Output&) { impl_->on_elected(); }
Status GroupCoordinator::on_load_batch(const Tick&, const LoadedBatch& batch, Offset high_watermark,
                                       Output&) {
    return impl_->on_load_batch(batch, high_watermark);
}
void GroupCoordinator::on_loaded(const Tick& tick, Offset log_end, Offset high_watermark,
                                 Output& out) {
    impl_->on_loaded(tick, log_end, high_watermark, out);
}
void GroupCoordinator::on_load_failed(const Tick&, Output&) { impl_->on_load_failed(); }
void GroupCoordinator::on_high_watermark(const Tick& tick, Offset high_watermark, Output& out) {
    impl_->on_high_watermark(tick, high_watermark, out);
}
void GroupCoordinator::on_append_failed(const Tick& tick, Offset base, ErrorCode error,
                                        Output& out) {
    impl_->on_append_failed(tick, base, error, out);
}
void GroupCoordinator::on_resign(const Tick& tick, Output& out) { impl_->on_resign(tick, out); }
void GroupCoordinator::on_tick(const Tick& tick, Output& out) { impl_->on_tick(tick, out); }
void GroupCoordinator::on_image(const Tick& tick, const metadata::ImagePtr& image, Output& out) {
    impl_->on_image(tick, image, out);
}
void GroupCoordinator::set_message_bytes_max(size_t bytes) { impl_->set_message_bytes_max(bytes); }
void GroupCoordinator::set_replicated(bool replicated) { impl_->set_replicated(replicated); }
void GroupCoordinator::set_missing_topics(const metadata::MissingTopics& missing) {
    impl_->set_missing_topics(missing);
}
void GroupCoordinator::run(const Tick& tick, RequestId id, const GroupCaller& caller,
                           GroupRequest request, Output& out) {
    impl_->run(tick, id, caller, std::move(request), out);
}
void GroupCoordinator::commit_unless_changed(const Tick& tick, RequestId id,
                                             const GroupCaller& caller, GroupRequest commit,
                                             const std::map<TopicPartition, int64_t>& read,
                                             Output& out) {
    if (impl_->would_overwrite(tick, caller, std::get<wire::OffsetCommitRequest>(commit), read)) {
        out.replies.push_back(
            {id, group_error(commit, caller.version, ErrorCode::UnstableOffsetCommit)});
        return;
    }
    impl_->run(tick, id, caller, std::move(commit), out);
}
void GroupCoordinator::end_transaction(const Tick& tick, RequestId id, const Marker& marker,
                                       Output& out) {
    impl_->end_transaction(tick, id, marker, out);
}
std::string GroupCoordinator::debug_line() const { return impl_->debug_line(); }

static_assert(CoordinatorMachine<GroupCoordinator>);

}  // namespace millrace::coordinator
