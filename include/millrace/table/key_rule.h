// include/millrace/table/key_rule.h: which of a key's records counts.
//
// A key belongs to the partition that has its highest timestamp, and to the higher partition at a
// tie. Its last record there counts. The order in which partitions are captured does not matter.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

namespace millrace::table {

/// A null timestamp, which is the lowest.
inline constexpr int64_t kNoKeyTimestamp = INT64_MIN;

struct KeyOwner {
    int32_t partition = 0;
    int64_t timestamp = kNoKeyTimestamp;  // the highest one of the key in that partition
};

/// Whether the change replaces or deletes the key's row. If so, `owner` is brought up to date.
inline bool applies(std::optional<KeyOwner>& owner, const KeyOwner& change) {
    if (owner && owner->partition == change.partition) {
        owner->timestamp = std::max(owner->timestamp, change.timestamp);
        return true;
    }
    if (owner && std::pair(change.timestamp, change.partition) <
                     std::pair(owner->timestamp, owner->partition))
        return false;
    owner = change;
    return true;
}

}  // namespace millrace::table
