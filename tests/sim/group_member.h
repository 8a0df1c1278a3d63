// tests/sim/group_member.h: a member of a group: joins, beats, pauses, leaves, in either protocol.
//
// A static member (KIP-345) has an instance id: it goes away without a word, or with one that it
// comes back, and then is who it was.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/error_code.h"
#include "sim/client.h"
#include "sim/group_model.h"

namespace millrace::sim {

/// The input topic, as groups see it.
inline constexpr const char* kInputTopic = "input";
inline constexpr int32_t kInputPartitions = 3;
/// Of members of the consumer protocol, set by the broker.
inline constexpr int32_t kConsumerSessionMs = 2000;

/// What a commit names; the generation is the member epoch in a consumer group.
struct Membership {
    int32_t generation = -1;
    std::string member_id;
    friend bool operator==(const Membership&, const Membership&) = default;
};

/// The coordinator is away for a while: ask again.
bool is_coordinator_moving(ErrorCode error);

struct MemberOptions {
    bool consumer = false;  // the protocol of KIP-848
    std::optional<std::string> instance_id;
};

class GroupMember {
  public:
    GroupMember(World& world, Servers& servers, GroupModel& model, std::string name,
                MemberOptions options);
    virtual ~GroupMember() = default;
    GroupMember(const GroupMember&) = delete;
    GroupMember& operator=(const GroupMember&) = delete;
    void start() { think(); }
    /// No pauses and no leaving any more: the group must become stable.
    void finish() { finishing_ = true; }
    /// Leaves for good.
    void retire() { retired_ = true; }
    bool gone() const { return retired_ && state_ == State::Out && !busy_; }
    bool stable() const { return state_ == State::Stable; }
    /// Stops all requests, as the end of a run.
    void halt() { halted_ = true; }

    const MemberOptions& options() const { return options_; }
    const Membership& membership() const { return membership_; }
    const std::vector<int32_t>& partitions() const { return partitions_; }
    /// How often it gave all of them up.
    uint64_t drops() const { return drops_; }
    /// How often it gave some up and kept its epoch, because it has to give up more. As in Kafka, nothing
    /// then fences a transaction that still has the first ones; a real client would have ended it before.
    uint64_t unfenced_revocations() const { return unfenced_revocations_; }
    /// Stays the same when a static member returns under another id.
    const std::string& who() const {
        return options_.instance_id ? *options_.instance_id : membership_.member_id;
    }
    /// A commit was refused: it is time to ask how the group stands.
    void suspect() { next_heartbeat_ = world_.now(); }
    /// The group went on without this member, or knows it by another epoch or id.
    bool is_fenced_by(ErrorCode error) const;
    bool paused() const { return world_.now() < paused_until_; }
    Client& client() { return client_; }

  protected:
    enum class State { Out, Joined, Stable };
    virtual void join() = 0;
    virtual void sync() {}
    virtual void heartbeat() = 0;
    /// For good, or a static one for a while.
    virtual void leave() = 0;
    /// Has no partitions any more, and the coordinator may know.
    void drop_partitions();
    void pause_up_to(int64_t ms);
    void say_partitions() const;
    /// An answer to what was sent then: the session cannot have ended before this.
    Instant held_until(Instant sent, int32_t session_timeout_ms) const;

    World& world_;
    GroupModel& model_;
    Rng rng_;
    Client client_;
    MemberOptions options_;
    State state_ = State::Out;
    Membership membership_;
    std::vector<int32_t> partitions_;
    int32_t session_timeout_ms_;
    int32_t rebalance_timeout_ms_;
    Instant next_heartbeat_{};
    bool busy_ = false;
    bool finishing_ = false;
    bool retired_ = false;
    uint64_t unfenced_revocations_ = 0;

  private:
    void think();
    void act();

    Instant paused_until_{};
    uint64_t drops_ = 0;
    bool halted_ = false;
};

/// The one of classic_member.cc or of consumer_member.cc.
std::unique_ptr<GroupMember> make_member(World& world, Servers& servers, GroupModel& model,
                                         std::string name, MemberOptions options);
std::unique_ptr<GroupMember> make_classic_member(World& world, Servers& servers, GroupModel& model,
                                                 std::string name, MemberOptions options);
std::unique_ptr<GroupMember> make_consumer_member(World& world, Servers& servers, GroupModel& model,
                                                  std::string name, MemberOptions options);

}  // namespace millrace::sim
