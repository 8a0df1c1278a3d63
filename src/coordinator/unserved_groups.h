// src/coordinator/unserved_groups.h: share and streams groups that Kafka left in the log.
//
// Their own APIs are not served, but their ids stay reserved: Kafka cannot load a partition of
// __consumer_offsets in which one id has records of two group types. Only what is needed to answer
// the other group APIs, and to write a complete set of tombstones, is kept. Source: KAFKA.md 5.7.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/persistent_map.h"
#include "millrace/coordinator/coordinator_output.h"

namespace millrace::wire {
class Reader;
}

namespace millrace::coordinator {

class GroupState;

struct UnservedGroup {
    enum class Type : uint8_t { Share, Streams };
    Type type = Type::Share;
    PersistentMap<std::string, bool> members;  // a set of member ids
    bool has_share_state = false;              // in __share_group_state

    bool is_share() const { return type == Type::Share; }
    /// Group type and protocol type in ListGroups.
    const char* type_name() const { return is_share() ? "share" : "streams"; }
};

/// Record types 10 to 15, 17 and 19 to 23.
bool is_unserved_record(int16_t type);
/// `key` is positioned after the record type. A record that cannot be read is skipped.
void replay_unserved_record(GroupState& state, int16_t type, wire::Reader& key,
                            const std::optional<ByteView>& value);
/// The tombstones of the group and its members, in the order that Kafka's replay requires.
void append_unserved_tombstones(const std::string& id, const UnservedGroup& group,
                                std::vector<CoordinatorRecord>& records);
/// Names the groups in the log, after loading.
void warn_of_unserved_groups(const GroupState& state);

}  // namespace millrace::coordinator
