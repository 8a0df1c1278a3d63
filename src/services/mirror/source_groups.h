// src/services/mirror/source_groups.h: the offsets of a source's groups, and whether they are all.
//
// No `done` is called after the client is destroyed.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "millrace/broker/source_client.h"
#include "millrace/mirroring/group_offsets.h"

namespace millrace::services {

inline constexpr size_t kSourceGroupsMax = 100'000;
inline constexpr size_t kSourceOffsetsMax = 2'000'000;

struct GroupsWanted {
    mirroring::Settings settings;
    std::map<std::string, int32_t> topics;  // the mirror's, with their numbers of partitions
    /// They are asked for by name if no broker lists them, so that an absence deletes nothing.
    std::set<std::string> known;
    /// Also look for groups that ACLs hide, and for offsets in open transactions.
    bool is_for_proof = false;
};

struct SourceGroups {
    std::map<std::string, std::vector<mirroring::GroupOffset>> offsets;  // without topic ids
    std::string problem;  // not empty: some groups are missing now
    /// Not empty: the source never shows whether groups are missing.
    std::string doubt;
    std::string fix;                               // of the doubt
    std::map<std::string, std::string> unsettled;  // topics for which an offset is missing, and why
};

void read_source_groups(broker::SourceClient& client, GroupsWanted wanted,
                        MoveFunction<void(Result<SourceGroups>)> done);

}  // namespace millrace::services
