// include/millrace/plans/plan_book.h: the plans of the plan topic, and the records that change
// them.
//
// Pure. A driver passes every committed record to take(), in log order. A state is written
// conditionally:
//   1. Append next_state(plan, writer) with acks=all. A writer name is never used twice.
//   2. Read the topic to its end. The write counts if counted(id, writer).
//   3. Otherwise append repair(id, writer, another writer), if there is one.
#pragma once

#include <string_view>

#include "millrace/plans/plan_state.h"

namespace millrace::plans {

class PlanBook {
  public:
    /// More plans than this are forgotten: the oldest that have ended get tombstones.
    static constexpr size_t kPlansKept = 100;
    /// Limits of memory. At a limit the oldest ended plan is dropped; without one, the record is.
    static constexpr size_t kPlansMax = 1'000;
    static constexpr size_t kBytesMax = size_t{256} << 20;

    explicit PlanBook(size_t bytes_max = kBytesMax) : bytes_max_(bytes_max) {}

    /// False when the record cannot be read or does not fit.
    bool take(std::string_view key, std::optional<std::string_view> value);
    const std::map<std::string, StoredPlan>& plans() const { return plans_; }
    /// Null when there is no whole plan of that id.
    const StoredPlan* find(const std::string& id) const;
    /// An estimate of the memory that the plans use.
    size_t bytes() const { return bytes_; }

    bool counted(const std::string& id, const std::string& writer) const;
    /// Compaction keeps the last record of a key. If that is the one of `lost`, which did not
    /// count, this record repeats the state that does.
    std::optional<Record> repair(const std::string& id, const std::string& lost,
                                 const std::string& writer) const;
    /// The records that make `notes` the stored throttle notes of the plan. None if they are.
    Records note_records(const std::string& id, const std::vector<OwnThrottle>& notes) const;
    /// Tombstones of old plans. Append them with a new plan.
    Records forgotten() const;

  private:
    bool make_space(const std::string& id, size_t bytes);
    void weigh(const std::string& id);
    void check_invariants() const;

    size_t bytes_max_;
    size_t bytes_ = 0;
    std::map<std::string, StoredPlan> plans_;
    std::map<std::string, size_t> weights_;
};

/// All records of a new plan, the state last. Sets the plan's first revision and its writer.
Records new_plan_records(StoredPlan& plan, const std::string& writer);
/// The state of `plan` as the revision after the one it has.
Record next_state(const StoredPlan& plan, const std::string& writer);
/// "r-20261121-091402-1579c0e": the UTC time to the millisecond and 16 bits of `random`.
std::string plan_id(int64_t wall_ms, uint32_t random);

}  // namespace millrace::plans
