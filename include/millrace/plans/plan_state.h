// include/millrace/plans/plan_state.h: a plan of moves as it is kept in the cluster, and what it
// says of itself.
//
// Pure: JSON in and out, and answers from what was seen of the cluster. plan_book.h keeps it,
// executor.h carries it out.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "millrace/base/uuid.h"
#include "millrace/placement/throttle_note.h"
#include "millrace/plans/partition.h"

namespace millrace::plans {

enum class PlanPhase : uint8_t {
    Running,  // a driver works on it, or one did and is gone
    Pausing,  // the driver is to stop behind the wave under way
    Paused,
    Cancelled,  // by a command; what had arrived stays
    Failed,
    Done,
};
const char* phase_name(PlanPhase phase);
bool is_over(PlanPhase phase);

struct PlannedMove {
    TopicPartition partition;
    std::vector<int32_t> from;
    std::vector<int32_t> to;
    std::vector<std::string> log_dirs;  // beside `to` ("any": no wish), or empty
    int64_t bytes = 0;                  // of one copy
    int32_t wave = 0;
    std::vector<std::string> from_dirs{};  // beside `from`, or empty; only for a rollback

    // Earlier releases ignore these two, so moves_digest() leaves them out.
    /// Zero: not known. The move is then bound to the topic that has its name (bind_topics).
    Uuid topic_id{};
    /// The move replaces a reassignment in progress. `from` is the whole replica list of that
    /// reassignment, with its adding and removing replicas.
    bool replaces = false;

    std::vector<int32_t> adding() const;
    std::vector<int32_t> removing() const;
    /// Whether the same brokers have the replicas afterwards.
    bool keeps_brokers() const;
    /// The log directory that the move names for each broker.
    std::map<int32_t, std::string> wanted_dirs() const;
};

/// One config that was set for the plan, noted before it is set.
using OwnThrottle = placement::ThrottleNote;

/// The directories that a broker had cordoned of its own when a plan cordoned all of them.
struct Cordon {
    int32_t broker = -1;  // none
    std::optional<std::string> before;
};

enum class PlanOrigin : uint8_t { User, Balancer };
const char* origin_name(PlanOrigin origin);

/// Partitions that do not move, each with the reason ("broker 3 is down").
struct Reasons {
    static constexpr size_t kNamedMax = 100;
    std::map<TopicPartition, std::string> named;  // the first kNamedMax
    int64_t count = 0;                            // all of them

    void add(const TopicPartition& partition, const std::string& reason);
    /// "t-0, t-1: broker 3 is down; u-0: ...; and 7 more"
    std::string text() const;
    bool operator==(const Reasons&) const = default;
};

struct StoredPlan {
    std::string id;
    PlanPhase phase = PlanPhase::Running;
    std::string by;
    std::string driver;  // who works on it
    int64_t created_ms = 0;
    int64_t beat_ms = 0;  // the driver's last sign of life
    int64_t wave_started_ms = 0;
    int64_t throttle = 0;  // bytes per second and broker, 0 for none
    int64_t throttle_set = 0;  // the rate that the driver has set by now
    int32_t wave = 0;      // under way, or the next one
    std::string undo_of;
    std::string note;
    Cordon cordon;  // until it is taken back
    // One more with every record; of two records with the same number the first one counts.
    int64_t revision = 0;
    std::string writer;  // of this revision, never twice the same
    std::vector<OwnThrottle> throttles;
    std::map<std::string, std::vector<OwnThrottle>> throttle_records;  // the same, by record
    std::vector<PlannedMove> moves;

    // In the origin record, which earlier releases ignore.
    PlanOrigin origin = PlanOrigin::User;
    std::string reason;     // why the balancer made the plan
    std::string principal;  // the Kafka principal that submitted it

    // In the state record. Earlier releases drop these fields when they write it.
    Reasons skipped;           // given up in this run
    Reasons stalled;           // still waited for
    std::set<int32_t> absent;  // down brokers that this run does not wait for
    std::string paused_by;     // while the phase is Pausing
    /// The plan reached its end with skipped partitions. A user's plan is then Paused, although
    /// nobody paused it. A plan of the balancer is Failed.
    bool incomplete = false;
    /// Set by `resume --force`. The next executor takes the replicas that it finds first for the
    /// expected ones, and clears this.
    bool forced = false;

    /// What take_record has read of the plan. Not stored.
    struct Reading {
        size_t move_records = 0;
        size_t move_bytes = 0;
        bool moves_missing = false;
        bool has_origin = false;
        std::optional<std::string> rejected;  // the last state's writer, if it did not count
        std::vector<std::string> counted;     // the writers of the last few states that did
    };
    Reading reading;

    int32_t waves() const;
    /// Else whoever made it died between its moves and its first state: it never was a plan.
    bool is_whole() const { return !writer.empty() && !reading.moves_missing; }
    /// A driver that was seen this long ago is taken for gone.
    static constexpr int64_t kStaleMs = 20'000;
    bool driven(int64_t now_ms) const;
};

/// Makes a paused or interrupted plan Running again. Its skipped partitions are tried again.
void reopen(StoredPlan& plan);

/// A record of the plan topic: key and value, or a tombstone.
using Record = std::pair<std::string, std::optional<std::string>>;
using Records = std::vector<Record>;

/// The records of a plan: its state under its id, what never changes under "id/moves/0" and so on,
/// and notes of throttles (throttle_note.h).
std::string state_json(const StoredPlan& plan);
std::vector<std::pair<std::string, std::string>> move_records(const StoredPlan& plan);
/// Origin, reason and principal, under "id/origin". The last such record counts.
Record origin_record(const StoredPlan& plan);
/// Takes in one record, no value for a tombstone; false when it cannot be read. A state counts only
/// when it was made from the one before it: of two commands that write at once the later one in the
/// log has lost. A plan that is over stays over.
bool take_record(const std::string& key, const std::optional<std::string>& value,
                 std::map<std::string, StoredPlan>& plans);

/// The plan of that id; with no id the newest. Null for none.
const StoredPlan* choose_plan(const std::map<std::string, StoredPlan>& plans,
                              const std::string& id);
/// The newest that is not over, which is what one stops, resumes or limits. Null for none.
const StoredPlan* newest_unfinished(const std::map<std::string, StoredPlan>& plans);

/// Gone: the partition does not exist, or its topic was deleted and created again.
enum class MoveState : uint8_t { Pending, Moving, Done, Drifted, Gone };

/// What a look at the cluster says of the partitions of a plan.
struct PlanView {
    std::map<TopicPartition, std::vector<int32_t>> replicas;
    std::map<TopicPartition, OngoingReassignment> ongoing;
    std::map<TopicPartition, std::vector<int32_t>> isr{};
    /// Optional. A replica without an entry counts as being in its planned log directory.
    std::map<PartitionReplica, ReplicaDirs> dirs{};
    /// By name. A topic without an entry counts as the one that was planned for.
    std::map<std::string, Uuid> topic_ids{};
};
/// Gives the moves without a topic id the one of the view.
void bind_topics(std::vector<PlannedMove>& moves, const PlanView& view);
/// Whether another topic has the name of the move's topic now.
bool is_recreated(const PlannedMove& move, const PlanView& view);
MoveState state_of(const PlannedMove& move, const PlanView& view);

bool any_moving(const StoredPlan& plan, const PlanView& view);

/// What a plan is whose driver is gone, once nothing of it is under way: done, paused in the middle,
/// or cancelled because nothing had begun. Nothing when it goes on as it is.
std::optional<PlanPhase> phase_left_behind(const StoredPlan& plan, const PlanView& view);

/// Moves under way that must not be taken back: fewer in-sync copies than min.insync.replicas (by
/// topic) would be left, and fewer than there are now.
std::vector<TopicPartition> bound_to_go_on(const std::vector<PlannedMove>& moves,
                                           const PlanView& view,
                                           const std::map<std::string, int32_t>& min_isr);

/// Moves from that wave on whose partitions have other copies by now than the plan knows. Another
/// order of the same copies is no drift: a move that was taken back may leave it.
std::vector<TopicPartition> drifted_moves(const std::vector<PlannedMove>& moves, int32_t wave,
                                          const PlanView& view);

/// Replicas to throttle, by topic: leader list and follower list as "partition:broker".
struct ThrottleLists {
    std::map<std::string, std::set<std::string>> leaders;
    std::map<std::string, std::set<std::string>> followers;
    std::set<int32_t> brokers;
    std::set<int32_t> dir_brokers;  // copy between their own log directories
};
ThrottleLists throttle_lists(const StoredPlan& plan);

/// What the worst broker must take or give per second in one wave to keep up with the producers.
struct RateFloor {
    int64_t bytes_per_second = 0;
    int32_t broker = -1;
    /// The rate to advise. It finishes whichever replicas lead, also on Apache Kafka.
    int64_t enough = 0;
};
RateFloor rate_floor(const std::vector<PlannedMove>& moves,
                     const std::map<TopicPartition, int64_t>& write_rates);

/// How long the copies take at that rate per broker, waves one after the other, and the broker
/// that is busiest.
struct Eta {
    int64_t seconds = 0;
    int32_t broker = -1;
};
Eta eta_of(const std::vector<PlannedMove>& moves, int64_t bytes_per_second);

/// Puts moves into waves: at most so many new copies on a broker at a time.
/// A wave copies at most `max_bytes`, unless a single move is larger.
void split_waves(std::vector<PlannedMove>& moves, int32_t max_per_broker,
                 std::optional<int64_t> max_bytes = std::nullopt);

/// "50MB/s", "50 MB", "50000000", "8KiB/s"; nothing when it is no rate.
std::optional<int64_t> parse_rate(const std::string& text);
std::string rate_text(int64_t bytes_per_second);
/// "9m 38s", "2h 05m", "3d 4h".
std::string duration_text(int64_t seconds);

}  // namespace millrace::plans
