// tools/cli/cluster/doctor_unserved_groups.cc: share and streams groups whose coordinator does not
// serve them.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "cli/client/client.h"
#include "cli/cluster/doctor_checks.h"
#include "millrace/wire/gen/list_groups_request.h"
#include "millrace/wire/gen/list_groups_response.h"
#include "millrace/wire/gen/share_group_heartbeat_request.h"
#include "millrace/wire/gen/streams_group_heartbeat_request.h"

namespace millrace::cli {

namespace {

constexpr int16_t kListGroupsTypesFrom = 5;
constexpr size_t kUnservedGroupsNamedMax = 5;

/// The groups of one type at coordinators that lack the type's heartbeat API. These are older
/// releases of Millrace.
template <class Heartbeat>
std::vector<std::string> find_unserved_groups(Client& client, const ClusterState& state,
                                              const char* type) {
    std::vector<std::string> ids;
    for (const auto& broker : state.brokers) {
        if (!broker.answers) continue;
        Connection& connection = client.node(broker.id);
        const int16_t version = connection.version_of<wire::ListGroupsRequest>();
        if (version < kListGroupsTypesFrom || connection.serves<Heartbeat>()) continue;
        wire::ListGroupsRequest request;
        request.types_filter = {type};
        const auto response =
            connection.ask<wire::ListGroupsResponse>(request, version, client.deadline());
        check_error(response.error_code, std::nullopt, "list of groups");
        for (const auto& group : response.groups)
            ids.push_back(group.group_id);
    }
    return ids;
}

void report_unserved_groups(std::vector<std::string> ids, const char* type, const char* remedy,
                            Findings& findings) {
    if (ids.empty()) return;
    const size_t count = ids.size();
    std::sort(ids.begin(), ids.end());
    ids.resize(std::min(count, kUnservedGroupsNamedMax));
    findings.push_back(
        {Grade::Warning,
         fmt::format("{} groups are not supported by their coordinators: {}{}", type,
                     fmt::join(ids, ", "),
                     count > ids.size() ? fmt::format(" and {} more", count - ids.size()) : ""),
         remedy});
}

}  // namespace

void check_unserved_groups(Client& client, const ClusterState& state, Findings& findings) {
    report_unserved_groups(
        find_unserved_groups<wire::ShareGroupHeartbeatRequest>(client, state, "share"), "share",
        "Upgrade all brokers. Until then, the ids of these groups stay reserved.", findings);
    report_unserved_groups(
        find_unserved_groups<wire::StreamsGroupHeartbeatRequest>(client, state, "streams"),
        "streams", "Upgrade all brokers, or set group.protocol=classic in these applications.",
        findings);
}

}  // namespace millrace::cli
