// tests/sim/classic_member.cc: the steps of a classic member; the leader deals partitions round.

#include <algorithm>

#include "millrace/wire/gen/heartbeat_request.h"
#include "millrace/wire/gen/heartbeat_response.h"
#include "millrace/wire/gen/join_group_request.h"
#include "millrace/wire/gen/join_group_response.h"
#include "millrace/wire/gen/leave_group_request.h"
#include "millrace/wire/gen/leave_group_response.h"
#include "millrace/wire/gen/sync_group_request.h"
#include "millrace/wire/gen/sync_group_response.h"
#include "sim/group_member.h"
#include "sim/process.h"

namespace millrace::sim {

namespace {

constexpr Duration kHeartbeatEvery = milliseconds(200);

void put(std::string& bytes, uint64_t value, int width) {
    for (int i = width - 1; i >= 0; --i) bytes.push_back(static_cast<char>(value >> (8 * i)));
}

uint32_t get(std::string_view bytes, size_t at) {
    uint32_t value = 0;
    for (size_t i = at; i < at + 4; ++i) value = value << 8 | static_cast<uint8_t>(bytes[i]);
    return value;
}

void put_topic(std::string& bytes) {
    const std::string topic = kInputTopic;
    put(bytes, 1, 4);
    put(bytes, topic.size(), 2);
    bytes += topic;
}

/// ConsumerProtocolSubscription. From version 1 on it says what the member owns: nothing, which
/// is how a consumer group hears that the member gave up what it was to revoke.
Buffer subscription(int version) {
    std::string bytes;
    put(bytes, static_cast<uint64_t>(version), 2);
    put_topic(bytes);
    put(bytes, 0xffffffff, 4);
    if (version >= 1) put(bytes, 0, 4);
    return Buffer::copy_of(std::string_view(bytes));
}

/// ConsumerProtocolAssignment, version 0.
Buffer assignment_of(const std::vector<int32_t>& partitions) {
    std::string bytes;
    put(bytes, 0, 2);
    put_topic(bytes);
    put(bytes, partitions.size(), 4);
    for (const int32_t partition : partitions) put(bytes, static_cast<uint32_t>(partition), 4);
    put(bytes, 0xffffffff, 4);
    return Buffer::copy_of(std::string_view(bytes));
}

std::vector<int32_t> partitions_of(std::string_view bytes) {
    std::vector<int32_t> partitions;
    const size_t at = 2 + 4 + 2 + std::string_view(kInputTopic).size();
    if (bytes.size() < at + 4) return partitions;
    const uint32_t count = get(bytes, at);
    for (uint32_t i = 0; i < count && bytes.size() >= at + 8 + 4 * i; ++i) {
        partitions.push_back(static_cast<int32_t>(get(bytes, at + 4 + 4 * i)));
    }
    return partitions;
}

class ClassicMember final : public GroupMember {
  public:
    using GroupMember::GroupMember;

  private:
    void join() override;
    void on_joined(const wire::JoinGroupResponse& answer, int32_t floor, Instant sent);
    void sync() override;
    void heartbeat() override;
    void leave() override;
    void on_error(const char* what, ErrorCode error);
    void assign(const wire::JoinGroupResponse& answer);
    /// Of a request that static members must send in a version with their instance id.
    int16_t version(int lowest, int lowest_static, int highest) {
        return static_cast<int16_t>(
            rng_.between(options_.instance_id ? lowest_static : lowest, highest));
    }

    std::string protocol_;
    std::vector<std::pair<std::string, std::vector<int32_t>>> assignments_;  // by the leader
    Instant heard_{};  // when the request was sent that last began the session anew
    Owner joined_at_ = 0;  // the process that answered the last JoinGroup
};

void ClassicMember::join() {
    wire::JoinGroupRequest request;
    request.group_id = model_.name();
    request.session_timeout_ms = session_timeout_ms_;
    request.rebalance_timeout_ms = rebalance_timeout_ms_;
    request.member_id = membership_.member_id;
    request.protocol_type = "consumer";
    for (const char* name : {"range", "roundrobin"}) {
        auto& protocol = request.protocols.emplace_back();
        protocol.name = name;
        protocol.metadata = subscription(model_.kind() == GroupKind::Mixed ? 1 : 0);
    }
    request.group_instance_id = options_.instance_id;
    busy_ = true;
    const int32_t floor = model_.generation();
    client_.call<wire::JoinGroupResponse>(
        request, version(0, 5, 9),
        [this, floor, sent = world_.now()](std::optional<wire::JoinGroupResponse> answer) {
            busy_ = false;
            if (answer) on_joined(*answer, floor, sent);
        });
}

void ClassicMember::on_joined(const wire::JoinGroupResponse& answer, int32_t floor,
                              Instant sent) {
    const auto error = static_cast<ErrorCode>(answer.error_code);
    if (error == ErrorCode::MemberIdRequired) {
        membership_.member_id = answer.member_id;
        return;
    }
    if (error != ErrorCode::None) return on_error("JoinGroup", error);
    model_.on_accepted("JoinGroup", answer.generation_id, floor);
    joined_at_ = client_.last()->incarnation();
    world_.check(!answer.member_id.empty(), "I20", client_.name() + ": joined without a member id");
    heard_ = sent;
    membership_ = {answer.generation_id, answer.member_id};
    protocol_ = answer.protocol_name.value_or("");
    partitions_.clear();
    assignments_.clear();
    if (answer.leader == answer.member_id && !answer.skip_assignment) assign(answer);
    state_ = State::Joined;
}

void ClassicMember::assign(const wire::JoinGroupResponse& answer) {
    world_.check(!answer.members.empty(), "I20", client_.name() + ": leads nobody");
    for (const auto& member : answer.members) assignments_.push_back({member.member_id, {}});
    const size_t first = rng_.below(assignments_.size());
    for (int32_t p = 0; p < kInputPartitions; ++p) {
        assignments_[(first + static_cast<size_t>(p)) % assignments_.size()].second.push_back(p);
    }
}

void ClassicMember::sync() {
    wire::SyncGroupRequest request;
    request.group_id = model_.name();
    request.generation_id = membership_.generation;
    request.member_id = membership_.member_id;
    request.group_instance_id = options_.instance_id;
    const int16_t version = this->version(0, 3, 5);
    if (version >= 5) {
        request.protocol_type.emplace("consumer");
        request.protocol_name.emplace(protocol_);
    }
    for (const auto& [member, partitions] : assignments_) {
        auto& assignment = request.assignments.emplace_back();
        assignment.member_id = member;
        assignment.assignment = assignment_of(partitions);
    }
    busy_ = true;
    const int32_t floor = model_.generation();
    client_.call<wire::SyncGroupResponse>(
        request, version, [this, floor](std::optional<wire::SyncGroupResponse> answer) {
            busy_ = false;
            if (!answer) return;
            const auto error = static_cast<ErrorCode>(answer->error_code);
            if (error != ErrorCode::None) return on_error("SyncGroup", error);
            model_.on_accepted("SyncGroup", membership_.generation, floor);
            partitions_ = partitions_of(answer->assignment.view().text());
            model_.on_assigned(membership_.generation, who(), partitions_);
            model_.on_held(who(), partitions_, held_until(heard_, session_timeout_ms_));
            say_partitions();
            state_ = State::Stable;
        });
}

void ClassicMember::heartbeat() {
    wire::HeartbeatRequest request;
    request.group_id = model_.name();
    request.generation_id = membership_.generation;
    request.member_id = membership_.member_id;
    request.group_instance_id = options_.instance_id;
    busy_ = true;
    next_heartbeat_ = world_.now() + kHeartbeatEvery;
    const int32_t floor = model_.generation();
    client_.call<wire::HeartbeatResponse>(
        request, version(0, 3, 4),
        [this, floor, sent = world_.now()](std::optional<wire::HeartbeatResponse> answer) {
            busy_ = false;
            if (!answer) return;
            const auto error = static_cast<ErrorCode>(answer->error_code);
            if (error != ErrorCode::None) return on_error("Heartbeat", error);
            // A coordinator that still loads says yes to every heartbeat, as Kafka's does.
            if (client_.last()->incarnation() == joined_at_) {
                model_.on_accepted("Heartbeat", membership_.generation, floor);
            }
            if (membership_.generation < floor) return;  // such a yes gives it no partition back
            heard_ = sent;
            model_.on_held(who(), partitions_, held_until(sent, session_timeout_ms_));
        });
}

void ClassicMember::leave() {
    model_.on_released(who());
    if (options_.instance_id && !retired_) {
        // Starts anew and does not know its id: the group takes it for the one that it was.
        state_ = State::Out;
        membership_ = {};
        partitions_.clear();
        return pause_up_to(2 * session_timeout_ms_);
    }
    wire::LeaveGroupRequest request;
    request.group_id = model_.name();
    const int16_t version = this->version(0, 3, 5);
    if (version < 3) {
        request.member_id = membership_.member_id;
    } else {
        auto& member = request.members.emplace_back();
        member.member_id = membership_.member_id;
        member.group_instance_id = options_.instance_id;
    }
    busy_ = true;
    client_.call<wire::LeaveGroupResponse>(
        request, version, [this](std::optional<wire::LeaveGroupResponse> answer) {
            busy_ = false;
            if (!answer) return;
            auto error = static_cast<ErrorCode>(answer->error_code);
            if (error == ErrorCode::None && !answer->members.empty()) {
                error = static_cast<ErrorCode>(answer->members[0].error_code);
            }
            if (error != ErrorCode::None) return on_error("LeaveGroup", error);
            state_ = State::Out;
            membership_ = {};
            partitions_.clear();
        });
}

void ClassicMember::on_error(const char* what, ErrorCode error) {
    if (world_.trace) world_.say(client_.name() + ": " + what + " got " + error_code_name(error));
    if (is_coordinator_moving(error)) return;
    // An answer was lost that gave the instance another id.
    const bool replaced = error == ErrorCode::FencedInstanceId && options_.instance_id;
    world_.check(error == ErrorCode::UnknownMemberId || error == ErrorCode::IllegalGeneration ||
                     error == ErrorCode::RebalanceInProgress || replaced,
                 "I19", client_.name() + ": " + what + " got " + error_code_name(error));
    state_ = State::Out;
    drop_partitions();
    if (error == ErrorCode::UnknownMemberId || replaced) membership_.member_id.clear();
}

}  // namespace

std::unique_ptr<GroupMember> make_classic_member(World& world, Servers& servers, GroupModel& model,
                                                 std::string name, MemberOptions options) {
    return std::make_unique<ClassicMember>(world, servers, model, std::move(name),
                                           std::move(options));
}

}  // namespace millrace::sim
