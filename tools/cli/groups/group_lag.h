// tools/cli/groups/group_lag.h: how far a group is behind, in records and in time.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "cli/groups/group_client.h"
#include "cli/text/output.h"

namespace millrace::cli {

struct PartitionLag {
    TopicPartition partition;
    std::optional<int64_t> committed;  // of a share group: the start offset
    std::optional<int64_t> end;
    std::optional<int64_t> lag;        // records
    std::optional<int64_t> behind_ms;  // age of the oldest record it has yet to read; 0: none
    int64_t deleted = 0;               // records that the topic dropped before the group read them
    const GroupMember* member = nullptr;
    bool unknown = false;  // the group may be behind here: the topic is denied, or the leader gave no end offset
    int32_t leader = -1;
    int64_t completed = 0;  // records from the start offset on that a share group has finished

    /// Where the group would be if it finished records in order. A stored start offset can be far before that,
    /// even without lag. REQUIRES: `committed`.
    int64_t position() const { return *committed + completed; }
};

struct GroupLag {
    std::vector<PartitionLag> rows;
    std::optional<Failure> failure;  // why the group's offsets could not be read
};

/// When the next record of a group was written. Finding that out fetches a batch, which the broker counts as bytes
/// out: who looks again and again keeps it while the group stands still, and for kTimeKeptMs while it moves.
struct KnownTime {
    int64_t offset = 0;
    int64_t end = 0;  // of the log, then
    int64_t timestamp = 0;
    int64_t read_at_ms = 0;
};
inline constexpr int64_t kTimeKeptMs = 30'000;
using KnownTimes = std::map<std::string, std::map<TopicPartition, KnownTime>>;  // by group

/// One row per partition that is assigned or committed, by topic and partition. `group` must
/// outlive them.
std::vector<PartitionLag> lag_of(GroupClient& groups, const GroupDescription& group);
/// The same for many groups, with requests that grow with their partitions, not with their number. A group,
/// topic or leader that cannot be read affects only the groups that depend on it.
std::vector<GroupLag> lags_of(GroupClient& groups, std::span<const GroupDescription> descriptions,
                              KnownTimes* known = nullptr);

/// Nothing where no partition has a committed offset. Where a part is not known, a number is a lower bound, and
/// nothing takes the place of zero.
struct LagTotal {
    std::optional<int64_t> lag;
    std::optional<int64_t> behind_ms;  // the partition that is furthest behind
    int64_t unread = 0;                // partitions without a committed offset
    int64_t deleted = 0;
    int64_t unknown = 0;      // partitions whose lag is not known
    int64_t unknown_age = 0;  // partitions with a lag whose next record could not be read
    bool refused = false;     // the group's offsets could not be read

    bool is_partial() const { return refused || unknown > 0; }
};
LagTotal total_of(const std::vector<PartitionLag>& rows);
LagTotal total_of(const GroupLag& lag);

/// "1,200", "1,200+" for a lower bound, "?" for what could not be read, "-" without committed offsets.
std::string lag_cell(const LagTotal& total);
std::string behind_cell(const LagTotal& total);

/// "-" and null for what nobody knows.
std::string number_or_dash(const std::optional<int64_t>& records);
std::string behind_or_dash(const std::optional<int64_t>& ms);
Json number_or_null(const std::optional<int64_t>& number);

/// Past these is late; what is not set does not matter.
struct LagLimits {
    std::optional<int64_t> records;
    std::optional<int64_t> behind_ms;
};
/// What the topic dropped unread was behind by more than the topic keeps: later than any limit.
bool is_late(const LagTotal& total, const LagLimits& limits);
/// A limit is set on something that is not fully known.
bool may_be_late(const LagTotal& total, const LagLimits& limits);

}  // namespace millrace::cli
