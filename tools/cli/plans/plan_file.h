// tools/cli/plans/plan_file.h: files of moves: ours with sizes and waves, Apache's without.
#pragma once

#include <string>
#include <vector>

#include "cli/plans/plan_state.h"
#include "millrace/placement/planner.h"
#include "millrace/placement/snapshot.h"

namespace millrace::cli {

inline constexpr const char* kPlanFileName = "kafkaRebalancePlan.json";
inline constexpr const char* kUndoFileName = "kafkaRebalancePlan.undo.json";

/// A row of a file. `from` and `wave` only where the file is ours.
struct FileMove {
    TopicPartition partition;
    std::vector<int32_t> to;
    std::vector<std::string> log_dirs;
    std::optional<std::vector<int32_t>> from;
    std::optional<int32_t> wave;
};

/// A Failure that tells line and column where the JSON is broken, or what is wrong with a row.
std::vector<FileMove> read_plan_file(const std::string& path, const std::string& text);

/// Who made a plan, when, and what was asked for; kept in our own files.
struct PlanOrigin {
    std::string by;  // empty: not known, as of files of others
    std::string at;
    std::string asked;  // asked_for() of its options

    /// "the plan of root@head0, made 2026-11-21T09:14:02Z with --balance"
    std::string text() const;
};
/// The file of a plan: its JSON, and whence it is.
std::string with_origin(std::string plan, const PlanOrigin& origin);
PlanOrigin read_plan_origin(const std::string& text);

struct MoveRules {
    bool force = false;  // take partitions that changed since the plan
    bool allow_fewer_copies = false;
    // If either limit is set, the moves are split into new waves, which replace those of the file.
    std::optional<int32_t> max_moves_per_broker{};
    std::optional<int64_t> max_bytes_in_flight{};
};
/// The moves that are left to do, against the cluster as it is. A Failure for topics and brokers
/// that do not exist, for drift, and for fewer copies than now. Replicas that `ongoing` adds do not count.
std::vector<PlannedMove> moves_to_do(const std::vector<FileMove>& rows,
                                     const placement::Snapshot& cluster, const MoveRules& rules,
                                     const std::map<TopicPartition, OngoingReassignment>& ongoing = {});
/// The moves of a plan just made.
std::vector<PlannedMove> moves_of(const placement::Plan& plan);

/// "t-0, t-1, … and 7 more"
std::string some_names(const std::vector<TopicPartition>& partitions);

/// What was before the plan, as Apache's tool reads it: also of rows that an earlier execution of
/// the same file has carried out.
std::string undo_json(const std::vector<FileMove>& rows, const std::vector<PlannedMove>& moves);
/// The undo file of another plan is not lost: it is kept beside, with a number.
void write_undo_file(const std::string& path, const std::string& text);

void write_text_file(const std::string& path, const std::string& text);

}  // namespace millrace::cli
