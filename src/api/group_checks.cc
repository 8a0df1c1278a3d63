// src/api/group_checks.cc: the features of share and streams groups, and the names in a topology.
#include "api/group_checks.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/lookup.h"
#include "millrace/metadata/config_schema.h"
#include "millrace/metadata/topic_name.h"
#include "millrace/wire/gen/streams_group_heartbeat_request.h"

namespace millrace::api {

bool serves_share_groups(const RequestContext& context) {
    return context.shard().image().features.level("share.version") >= 1;
}

bool serves_streams_groups(const RequestContext& context) {
    const broker::Shard& shard = context.shard();
    const auto protocols =
        metadata::split_config_list(shard.config().text("group.coordinator.rebalance.protocols"));
    return shard.image().features.level("streams.version") >= 1 &&
           std::ranges::count(protocols, "streams") > 0;
}

std::optional<std::string> topology_name_fault(const wire::StreamsGroupHeartbeatRequest& request) {
    if (!request.topology) return std::nullopt;
    for (const std::string_view name : topology_topics(request.topology->subtopologies)) {
        if (is_internal_topic(name))
            return fmt::format("A topology cannot use {}, which is internal to the brokers.", name);
        if (metadata::topic_name_fault(name))
            return fmt::format("The topology has an invalid topic name: '{:.300}'.", name);
    }
    return std::nullopt;
}

}  // namespace millrace::api
