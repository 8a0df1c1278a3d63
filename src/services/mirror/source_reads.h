// src/services/mirror/source_reads.h: a source's topics, configs, offsets, groups and ACLs.
//
// No `done` is called after the client is destroyed.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "millrace/broker/source_client.h"
#include "millrace/mirroring/group_offsets.h"
#include "millrace/mirroring/refresh.h"

namespace millrace::services {

inline constexpr size_t kSourceGroupsMax = 100'000;
inline constexpr size_t kSourceOffsetsMax = 2'000'000;

mirroring::SourceTopics source_topics_of(const wire::MetadataResponse& response);

/// A listing omits the topics that are denied, so those in `expected` are then asked for by name.
void read_source_topics(
    broker::SourceClient& client, std::vector<std::string> expected,
    std::function<bool(const std::string&, const mirroring::SourceTopic&)> wants_configs,
    MoveFunction<void(Result<mirroring::SourceTopics>)> done);

/// The high watermarks of the partitions whose leaders respond.
using SourceEnds = std::map<TopicPartition, int64_t>;
void read_source_ends(broker::SourceClient& client, const mirroring::SourceTopics& topics,
                      MoveFunction<void(SourceEnds)> done);

struct SourceGroups {
    std::map<std::string, std::vector<mirroring::GroupOffset>> offsets;  // without topic ids
    std::string problem;  // not empty: some groups are missing
};
void read_source_groups(broker::SourceClient& client, const mirroring::Settings& settings,
                        MoveFunction<void(SourceGroups)> done);

/// A source without an authorizer fails with Errc::Unsupported.
void read_source_acls(broker::SourceClient& client,
                      MoveFunction<void(Result<std::vector<metadata::AclImage>>)> done);

}  // namespace millrace::services
