// tools/cli/client/denials.h: records the authorization errors in responses.
//
// A broker reports only the type of the resource. The request identifies the operation, and the
// request or the response names the resource. Connection::ask passes every response through here,
// so that no command has to.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace millrace::cli {

/// Older denials are dropped. This also limits the resources in one message.
inline constexpr size_t kDenialsKeptMax = 20;

struct Denial {
    std::string request;  // "FetchRequest"
    int16_t error_code = 0;
    std::string resource;  // empty for the cluster, and if no message names the resource

    bool operator==(const Denial&) const = default;
};

/// The resources that a part of a response refers to.
struct DenialScope {
    std::string_view topic;
    std::string_view group;
    std::string_view transactional_id;
};

/// Does nothing unless `error_code` is a topic, group, cluster or transactional ID authorization
/// error.
void note_denial(std::string_view request, int16_t error_code, const DenialScope& scope);
/// The denials that this thread received, oldest first.
const std::vector<Denial>& recent_denials();
void forget_denials();
/// After requests that were expected to be denied: goes back to an earlier recent_denials().
void restore_denials(std::vector<Denial> denials);

namespace denial_search {

inline void take(std::string_view& into, const std::string& name) {
    if (!name.empty()) into = name;
}

inline void take(std::string_view& into, const std::optional<std::string>& name) {
    if (name) take(into, *name);
}

/// `scope`, updated with the resource names in `part`.
template <class Part>
DenialScope narrowed(DenialScope scope, [[maybe_unused]] const Part& part) {
    if constexpr (requires { take(scope.topic, part.name); }) take(scope.topic, part.name);
    if constexpr (requires { take(scope.topic, part.topic); }) take(scope.topic, part.topic);
    if constexpr (requires { take(scope.topic, part.topic_name); }) {
        take(scope.topic, part.topic_name);
    }
    if constexpr (requires { take(scope.group, part.group_id); }) take(scope.group, part.group_id);
    if constexpr (requires { take(scope.transactional_id, part.transactional_id); }) {
        take(scope.transactional_id, part.transactional_id);
    }
    if constexpr (requires { take(scope.topic, part.resource_name); }) {  // the config APIs
        take(scope.topic, part.resource_name);
        take(scope.group, part.resource_name);
    }
    if constexpr (requires { take(scope.group, part.key); }) {  // FindCoordinator
        take(scope.group, part.key);
        take(scope.transactional_id, part.key);
    }
    return scope;
}

/// `part` is a response, a list in it, or an element of such a list.
template <class Part>
void visit_part([[maybe_unused]] std::string_view request, const Part& part,
                const DenialScope& outer) {
    [[maybe_unused]] const DenialScope scope = narrowed(outer, part);
    if constexpr (requires { part.error_code; }) note_denial(request, part.error_code, scope);
    if constexpr (requires { part.begin(); }) {
        for (const auto& element : part)
            visit_part(request, element, scope);
    }
    if constexpr (requires { part.coordinators; }) visit_part(request, part.coordinators, scope);
    if constexpr (requires { part.entries; }) visit_part(request, part.entries, scope);
    if constexpr (requires { part.filter_results; })
        visit_part(request, part.filter_results, scope);
    if constexpr (requires { part.groups; }) visit_part(request, part.groups, scope);
    if constexpr (requires { part.markers; }) visit_part(request, part.markers, scope);
    if constexpr (requires { part.partition_responses; })
        visit_part(request, part.partition_responses, scope);
    if constexpr (requires { part.partitions; }) visit_part(request, part.partitions, scope);
    if constexpr (requires { part.responses; }) visit_part(request, part.responses, scope);
    if constexpr (requires { part.results; }) visit_part(request, part.results, scope);
    if constexpr (requires { part.topics; }) visit_part(request, part.topics, scope);
    if constexpr (requires { part.transaction_states; })
        visit_part(request, part.transaction_states, scope);
}

}  // namespace denial_search

template <class Request, class Response>
void note_denials(const Request& request, const Response& response) {
    denial_search::visit_part(Request::kName, response,
                              denial_search::narrowed(DenialScope{}, request));
}

}  // namespace millrace::cli
