// tests/sim/consumer_member.cc: the steps of a member of the consumer protocol (KIP-848).
#include <algorithm>
#include <utility>

#include "millrace/wire/gen/consumer_group_heartbeat_request.h"
#include "millrace/wire/gen/consumer_group_heartbeat_response.h"
#include "sim/group_member.h"

namespace millrace::sim {

namespace {

constexpr int32_t kLeaveEpoch = -1;
constexpr int32_t kLeaveForAWhileEpoch = -2;

using Request = wire::ConsumerGroupHeartbeatRequest;
using Response = wire::ConsumerGroupHeartbeatResponse;

class ConsumerMember final : public GroupMember {
  public:
    using GroupMember::GroupMember;

  private:
    void join() override;
    void heartbeat() override;
    void leave() override;
    Request request(int32_t epoch) const;
    void add_subscription(Request& request, int16_t version);
    void add_owned(Request& request) const;
    void send(const Request& request, int16_t version);
    void on_beaten(const Response& answer, Instant sent);
    void on_error(ErrorCode error);

    bool whole_ = false;  // an answer was lost: say everything, to hear everything
    bool tell_ = false;   // the partitions changed: say which ones are left
    int32_t revoked_in_ = -1;  // the epoch in which it last had to give partitions up
    bool by_regex_ = false;
};

Request ConsumerMember::request(int32_t epoch) const {
    Request request;
    request.group_id = model_.name();
    request.member_id = membership_.member_id;
    request.member_epoch = epoch;
    request.instance_id = options_.instance_id;
    return request;
}

void ConsumerMember::add_subscription(Request& request, int16_t version) {
    request.rebalance_timeout_ms = rebalance_timeout_ms_;
    by_regex_ = by_regex_ && version >= 1;
    if (by_regex_) {
        request.subscribed_topic_regex = "in.ut";
    } else {
        request.subscribed_topic_names.emplace().emplace_back(kInputTopic);
        if (version >= 1) request.subscribed_topic_regex = "";
    }
}

void ConsumerMember::add_owned(Request& request) const {
    request.topic_partitions.emplace();
    if (partitions_.empty()) return;
    auto& topic = request.topic_partitions->emplace_back();
    topic.topic_id = model_.topic_id;
    topic.partitions = partitions_;
}

void ConsumerMember::join() {
    const auto version = static_cast<int16_t>(rng_.between(0, 1));
    by_regex_ = rng_.chance(1, 4);
    // From version 1 on members name themselves; version 0 leaves it to the coordinator.
    if (version >= 1 && membership_.member_id.empty()) {
        membership_.member_id = client_.name() + "-" + std::to_string(rng_.below(1'000'000));
    }
    Request joining = request(0);
    add_subscription(joining, version);
    joining.topic_partitions.emplace();
    send(joining, version);
}

void ConsumerMember::heartbeat() {
    const bool whole = whole_ || rng_.chance(1, 10);
    const auto version = static_cast<int16_t>(by_regex_ ? 1 : rng_.between(0, 1));
    Request beat = request(membership_.generation);
    if (whole) add_subscription(beat, version);
    if (whole || tell_) add_owned(beat);
    send(beat, version);
}

void ConsumerMember::send(const Request& request, int16_t version) {
    busy_ = true;
    client_.call<Response>(
        request, version, [this, sent = world_.now()](std::optional<Response> answer) {
            busy_ = false;
            whole_ = true;
            if (!answer) return;
            const auto error = static_cast<ErrorCode>(answer->error_code);
            if (error != ErrorCode::None) return on_error(error);
            on_beaten(*answer, sent);
        });
}

void ConsumerMember::on_beaten(const Response& answer, Instant sent) {
    const std::string& id = answer.member_id.value_or("");
    const std::string epoch = std::to_string(answer.member_epoch);
    world_.check(!id.empty(), "I20", client_.name() + ": joined without a member id");
    const bool back = state_ == State::Stable && answer.member_epoch < membership_.generation;
    world_.check(!back || model_.stale_answers, "I19",
                 client_.name() + ": epoch " + epoch + " after " +
                     std::to_string(membership_.generation));
    whole_ = tell_ = false;
    membership_ = {answer.member_epoch, id};
    state_ = State::Stable;
    next_heartbeat_ = sent + milliseconds(answer.heartbeat_interval_ms);
    if (answer.assignment) {
        std::vector<int32_t> now;
        for (const auto& topic : answer.assignment->topic_partitions) {
            world_.check(topic.topic_id == model_.topic_id, "I20",
                         client_.name() + ": got partitions of a topic it does not read");
            now.insert(now.end(), topic.partitions.begin(), topic.partitions.end());
        }
        std::sort(now.begin(), now.end());
        if (!std::ranges::includes(now, partitions_) &&
            std::exchange(revoked_in_, answer.member_epoch) == answer.member_epoch) {
            ++unfenced_revocations_;
        }
        if (now != partitions_) {
            partitions_ = now;
            tell_ = true;
            next_heartbeat_ = world_.now();
            say_partitions();
        }
    }
    model_.on_assigned(membership_.generation, who(), partitions_);
    model_.on_held(who(), partitions_, held_until(sent, kConsumerSessionMs));
}

void ConsumerMember::leave() {
    model_.on_released(who());
    const bool returns = options_.instance_id && !retired_;
    // Some die without a word: their session must end before anybody gets what they had.
    const bool silent = !retired_ && rng_.chance(1, 3);
    const Request last = request(returns ? kLeaveForAWhileEpoch : kLeaveEpoch);
    const auto forget = [this, returns] {
        state_ = State::Out;
        membership_ = {};
        partitions_.clear();
        if (returns) pause_up_to(2 * kConsumerSessionMs);
    };
    if (silent) return forget();
    busy_ = true;
    client_.call<Response>(last, 1, [this, forget](std::optional<Response> answer) {
        busy_ = false;
        if (!answer) return;
        const auto error = static_cast<ErrorCode>(answer->error_code);
        if (error != ErrorCode::None) return on_error(error);
        forget();
    });
}

void ConsumerMember::on_error(ErrorCode error) {
    if (world_.trace) world_.say(client_.name() + ": heartbeat got " + error_code_name(error));
    if (is_coordinator_moving(error)) return;
    // The instance is held by who this member was, until that session ends.
    const bool held = options_.instance_id && (error == ErrorCode::UnreleasedInstanceId ||
                                               error == ErrorCode::FencedInstanceId);
    // The group became a classic one while this member was away.
    const bool other_kind =
        error == ErrorCode::GroupIdNotFound && model_.kind() == GroupKind::Mixed;
    world_.check(error == ErrorCode::UnknownMemberId || error == ErrorCode::FencedMemberEpoch ||
                     held || other_kind,
                 "I19", client_.name() + ": heartbeat got " + error_code_name(error));
    state_ = State::Out;
    drop_partitions();
    if (held || rng_.chance(1, 2)) membership_.member_id.clear();
    membership_.generation = -1;
    pause_up_to(100);
}

}  // namespace

std::unique_ptr<GroupMember> make_consumer_member(World& world, Servers& servers, GroupModel& model,
                                                  std::string name, MemberOptions options) {
    return std::make_unique<ConsumerMember>(world, servers, model, std::move(name),
                                            std::move(options));
}

}  // namespace millrace::sim
