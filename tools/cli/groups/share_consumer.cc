// tools/cli/groups/share_consumer.cc: membership in a share group, and a session for each leader.
#include "cli/groups/share_consumer.h"

#include <fmt/core.h>
#include <poll.h>

#include <algorithm>
#include <iostream>

#include "cli/groups/group_member.h"
#include "cli/groups/share_offsets.h"
#include "cli/interrupt.h"
#include "cli/text/shown_text.h"
#include "millrace/wire/gen/share_group_heartbeat_request.h"
#include "millrace/wire/gen/share_group_heartbeat_response.h"

namespace millrace::cli {
namespace {

constexpr int kShareControlMs = 3'000;  // for a heartbeat or for metadata
constexpr int kShareRetryMs = 200;
/// While one leader has records, the others may delay it only so long.
constexpr int32_t kShareBusyWaitMs = 10;
constexpr std::chrono::seconds kShareAssignmentTime{20};
/// After the first assignment. Other members may have all partitions of a topic.
constexpr std::chrono::seconds kShareFurtherTopicsTime{3};
constexpr std::chrono::seconds kShareQuietOutage{10};
constexpr int32_t kShareLeaveEpoch = -1;

bool share_failure_may_pass(const Failure& failure) {
    if (failure.exit_code == kNoConnection) return true;
    if (failure.kafka_error == 0) return false;
    const auto code = error_code_from(failure.kafka_error).value_or(ErrorCode::UnknownServerError);
    // A leader that cannot load a partition's share state responds with UNKNOWN_SERVER_ERROR.
    return leader_may_come(code) || coordinator_may_come(code) ||
           code == ErrorCode::ShareSessionNotFound || code == ErrorCode::InvalidShareSessionEpoch ||
           code == ErrorCode::ShareSessionLimitReached || code == ErrorCode::UnknownServerError;
}

wire::ShareGroupHeartbeatRequest share_heartbeat_of(const ShareMember& member, int32_t epoch) {
    wire::ShareGroupHeartbeatRequest request;
    request.group_id = member.group;
    request.member_id = member.id;
    request.member_epoch = epoch;
    return request;
}

}  // namespace

ShareConsumer::ShareConsumer(Client& client, ShareMember member, std::vector<std::string> topics)
    : client_(client), groups_(client), member_(std::move(member)), topics_(std::move(topics)) {
    member_.id = new_member_id();
    for (const std::string& topic : topics_)
        client_.topic(topic);
    check_group();
    topics_due_ = assignment_due_ = std::chrono::steady_clock::now() + kShareAssignmentTime;
    warn_at_ = std::chrono::steady_clock::now() + kShareQuietOutage;
}

ShareConsumer::~ShareConsumer() {
    sessions_.clear();
    if (epoch_ == 0) return;
    try {
        client_.renew(kShareControlMs);
        groups_.with_coordinator(member_.group, [this](Connection& connection) {
            const int16_t version = connection.version_of<wire::ShareGroupHeartbeatRequest>();
            const auto request = share_heartbeat_of(member_, kShareLeaveEpoch);
            return connection
                .ask<wire::ShareGroupHeartbeatResponse>(request, version, client_.deadline())
                .error_code;
        });
    } catch (const Failure& failure) {
        std::cerr << "warning: the member stays in the group until its session times out: "
                  << failure.error << '\n';
    }
}

void ShareConsumer::check_group() {
    std::optional<GroupDescription> group;
    try {
        group = groups_.find(member_.group);
    } catch (const Failure& failure) {
        // Other members may read topics that this user may not describe.
        if (failure.kafka_error == wire_error(ErrorCode::TopicAuthorizationFailed)) return;
        if (failure.exit_code != kNoConnection) throw;
        return client_.try_next_server();  // the heartbeat checks the type, too
    }
    if (group && group->type != "share") throw not_a_share_group(*group);
    creates_group_ = !group;
}

bool ShareConsumer::is_joining() const {
    std::set<Uuid> assigned_topics;
    for (const SharePartitionId& id : assignment_)
        assigned_topics.insert(id.first);
    return assigned_topics.size() < topics_.size() &&
           std::chrono::steady_clock::now() < topics_due_;
}

void ShareConsumer::check_available() {
    if (outage_) throw Failure(*outage_);
    // While a share coordinator is away, fetches are empty and have no error.
    client_.renew(kShareControlMs);
    for (const auto& [partition, state] : read_share_offsets(groups_, member_.group)) {
        if (std::ranges::count(topics_, partition.topic) == 0) continue;
        check_error(state.error, std::nullopt, "the share state of " + partition.to_string());
    }
}

void ShareConsumer::round(int32_t wait_ms, std::optional<int64_t> limit,
                          const Fetcher::Sink& sink) {
    outage_.reset();
    follow_cluster();
    fetch(wait_ms, limit, sink);
    if (assignment_.empty() && !outage_) {
        outage_ = Failure{kNoConnection,
                          fmt::format("group '{}' has assigned no partitions to this member",
                                      shown_id(member_.group)),
                          "Check that __share_group_state is available: millrace doctor"};
    }
    report_outage();
    if (outage_ && !had_records_) ::poll(nullptr, 0, kShareRetryMs);
}

void ShareConsumer::follow_cluster() {
    const auto recover = [this](const Failure& failure) {
        // A coordinator that was just fenced is missing from the metadata.
        if (failure.exit_code != kNotFound || failure.kafka_error != 0) tolerate(failure);
        groups_.forget_coordinator(member_.group);
        client_.try_next_server();
    };
    try {
        if (std::chrono::steady_clock::now() >= next_heartbeat_) heartbeat();
    } catch (const Failure& failure) {
        recover(failure);
        // Leaders deliver without the group coordinator: leave time for them.
        if (had_records_)
            next_heartbeat_ =
                std::chrono::steady_clock::now() + std::chrono::milliseconds(kShareControlMs);
    }
    try {
        if (leaders_are_stale_) find_leaders();
    } catch (const Failure& failure) {
        if (failure.exit_code != kNoConnection) throw;
        recover(failure);
    }
}

void ShareConsumer::heartbeat() {
    client_.renew(kShareControlMs);
    const int32_t coordinator = groups_.coordinator(member_.group);
    if (!client_.node(coordinator).speaks<wire::ShareGroupHeartbeatRequest>())
        throw group_type_unavailable("share", false);
    auto request = share_heartbeat_of(member_, epoch_);
    // With the topics, every response has the assignment, so a lost response does no harm.
    request.subscribed_topic_names = topics_;
    const auto response = client_.ask_node<wire::ShareGroupHeartbeatResponse>(coordinator, request);
    const auto code = error_code_from(response.error_code);
    if (code == ErrorCode::UnsupportedVersion) throw group_type_unavailable("share", true);
    if (epoch_ > 0 && (code == ErrorCode::UnknownMemberId || code == ErrorCode::FencedMemberEpoch ||
                       code == ErrorCode::GroupIdNotFound)) {
        epoch_ = 0;
        return;
    }
    check_error(response.error_code, response.error_message,
                "group '" + shown_id(member_.group) + "'");
    epoch_ = response.member_epoch;
    if (response.assignment) {
        assignment_.clear();
        for (const auto& topic : response.assignment->topic_partitions) {
            for (const int32_t partition : topic.partitions)
                assignment_.emplace(topic.topic_id, partition);
        }
        leaders_are_stale_ = true;
    }
    // A new group needs several heartbeats until it has assigned all topics.
    const auto now = std::chrono::steady_clock::now();
    if (!assignment_.empty()) topics_due_ = std::min(topics_due_, now + kShareFurtherTopicsTime);
    next_heartbeat_ =
        now + std::chrono::milliseconds(now < assignment_due_ ? kShareRetryMs
                                                              : response.heartbeat_interval_ms);
}

void ShareConsumer::find_leaders() {
    client_.renew(kShareControlMs);
    const wire::MetadataResponse metadata = client_.metadata(topics_);
    std::map<int32_t, Address> addresses;
    for (const auto& broker : metadata.brokers)
        addresses[broker.node_id] = {broker.host, broker.port};
    leaders_.clear();
    size_t with_leader = 0;
    for (const auto& topic : metadata.topics) {
        const std::string name = topic.name.value_or("");
        if (topic.error_code == wire_error(ErrorCode::UnknownTopicOrPartition))
            throw unknown_topic(client_, name);
        for (const auto& partition : topic.partitions) {
            const SharePartitionId id{topic.topic_id, partition.partition_index};
            const auto address = addresses.find(partition.leader_id);
            if (!assignment_.contains(id) || address == addresses.end()) continue;
            Leader& leader = leaders_[partition.leader_id];
            leader.address = address->second;
            leader.partitions[id] = {name, partition.partition_index};
            ++with_leader;
        }
    }
    leaders_are_stale_ = false;
    if (with_leader < assignment_.size()) {
        tolerate({kNoConnection, "an assigned partition has no leader",
                  "Find the cause: millrace doctor"});
    }
}

void ShareConsumer::fetch(int32_t wait_ms, std::optional<int64_t> limit,
                          const Fetcher::Sink& sink) {
    std::erase_if(sessions_, [this](const auto& session) {
        return !leaders_.contains(session.first) || session.second.is_closed();
    });
    if (leaders_.size() > 1) {
        wait_ms = std::max(kShareBusyWaitMs,
                           had_records_ ? 0 : wait_ms / static_cast<int32_t>(leaders_.size()));
    }
    had_records_ = false;
    bool wants_more = true;
    bool in_sink = false;
    const auto counting_sink = [&](const FetchedRecord& found) {
        had_records_ = true;
        if (member_.ack_type == AckType::Release) released_.insert(found.partition);
        in_sink = true;
        wants_more = sink(found) && !interrupted();
        in_sink = false;
        if (limit) --*limit;
        return wants_more;
    };
    for (const auto& [id, leader] : leaders_) {
        if (!wants_more || interrupted()) return;
        // Released records would return at once, until they are discarded at the delivery limit.
        SharePartitions wanted = leader.partitions;
        std::erase_if(wanted,
                      [this](const auto& entry) { return released_.contains(entry.second); });
        if (wanted.empty()) {
            ::poll(nullptr, 0, kShareBusyWaitMs);
            continue;
        }
        std::optional<Failure> failure;
        try {
            ShareSession& session =
                sessions_.try_emplace(id, leader.address, member_).first->second;
            failure = session.consume(wanted, wait_ms, limit, counting_sink);
        } catch (const Failure& thrown) {
            // Trying again while the schema registry is down would use up the record's deliveries.
            if (in_sink) throw;
            sessions_.erase(id);
            failure = thrown;
        }
        if (failure) tolerate(*failure);
    }
}

void ShareConsumer::tolerate(const Failure& failure) {
    if (failure.kafka_error == wire_error(ErrorCode::UnsupportedVersion))
        throw group_type_unavailable("share", true);
    if (!share_failure_may_pass(failure)) throw Failure(failure);
    outage_ = failure;
    leaders_are_stale_ = true;
}

void ShareConsumer::report_outage() {
    const auto now = std::chrono::steady_clock::now();
    if (!outage_) warn_at_ = now + kShareQuietOutage;
    if (now < warn_at_) return;
    warn_at_ = TimePoint::max();
    std::cerr << fmt::format("warning: {}; retrying. Find the cause: millrace doctor\n",
                             outage_->error);
}

}  // namespace millrace::cli
