// src/api/group_checks.h: checks of share and streams requests that come before those of ACLs.
//
// admit() passes a request that fails one of them, and the handler refuses it.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/served_apis.h"
#include "millrace/base/error_code.h"

namespace millrace::api {

/// The code with its standard message, in a response or one of its entries.
template <class Entry>
void set_error(Entry& entry, ErrorCode error) {
    entry.error_code = static_cast<int16_t>(error);
    entry.error_message = error_code_message(error);
}
template <class Response>
Response error_response(ErrorCode error) {
    Response response;
    set_error(response, error);
    return response;
}

/// By the feature share.version.
bool serves_share_groups(const RequestContext& context);
/// By the feature streams.version and group.coordinator.rebalance.protocols.
bool serves_streams_groups(const RequestContext& context);

inline bool is_share_member_id(std::string_view id) {
    constexpr size_t kUuidTextBytes = 36;
    return !id.empty() && id.size() <= kUuidTextBytes;
}

/// Why the request's topology may not use one of its topics.
std::optional<std::string> topology_name_fault(const wire::StreamsGroupHeartbeatRequest& request);

template <class Subtopology>
std::set<std::string_view> topology_topics(const std::vector<Subtopology>& subtopologies) {
    std::set<std::string_view> names;
    for (const Subtopology& part : subtopologies) {
        names.insert(part.source_topics.begin(), part.source_topics.end());
        names.insert(part.repartition_sink_topics.begin(), part.repartition_sink_topics.end());
        for (const auto& topic : part.repartition_source_topics)
            names.insert(topic.name);
        for (const auto& topic : part.state_changelog_topics)
            names.insert(topic.name);
    }
    return names;
}

}  // namespace millrace::api
