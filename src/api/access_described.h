// src/api/access_described.h: the ACL check of all requests that describe groups.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "api/access.h"
#include "api/lookup.h"

namespace millrace::api {

/// Answers for the groups that the sender may not describe, and fills in AuthorizedOperations.
template <class Response>
bool check_described(const RequestContext& context, std::vector<std::string>& groups,
                     Reply<Response>& reply) {
    Response refused;
    for (const std::string& group : take_out(groups, [&](const std::string& wanted) {
             return !context.may(Operation::Describe, ResourceType::Group, wanted);
         })) {
        auto& answer = refused.groups.emplace_back();
        answer.group_id = group;
        answer.error_code = code(ErrorCode::GroupAuthorizationFailed);
    }
    if (groups.empty() && !refused.groups.empty()) {
        reply.send(std::move(refused));
        return false;
    }
    amend(reply, [context, refused = std::move(refused)](Response& response) mutable {
        for (auto& group : response.groups) {
            if (group.authorized_operations == INT32_MIN) continue;
            group.authorized_operations =
                operations_on(context, kAllGroupOperations, ResourceType::Group, group.group_id);
        }
        for (auto& group : refused.groups)
            response.groups.push_back(std::move(group));
    });
    return true;
}

}  // namespace millrace::api
