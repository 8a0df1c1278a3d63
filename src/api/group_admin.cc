// src/api/group_admin.cc: DescribeGroups (15), ListGroups (16), DeleteGroups (42),
// ConsumerGroupDescribe (69), ShareGroupDescribe (77), StreamsGroupDescribe (89).
//
// Served: v0-6, v0-5, v0-3, v0-1, v1, v0-1.
// Behavior: coordinator/KAFKA.md 5.4, 5.6, 4.8. Each group's own coordinator answers; they keep the
//   order of the request. ListGroups asks every machine of this node: one that is loading fails the
//   whole answer, one that has moved away is left out.
// Version notes: 16 filters by state (v4) and type (v5); 15 says GROUP_ID_NOT_FOUND from v6.
// Rights: access_groups.cc, which fills in AuthorizedOperations where there is an authorizer.
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "api/group_call.h"
#include "api/group_checks.h"
#include "api/share_steps.h"
#include "millrace/api/request_context.h"
#include "millrace/base/reply.h"

namespace millrace::api {

namespace {

constexpr int16_t kListTypesFrom = 5;
constexpr int16_t kListStatesFrom = 4;

/// Asks about each group on its own machine and joins the answers.
template <class Response, class Part, class Make, class Take>
void ask_each(RequestContext& context, const std::vector<std::string>& groups, Make make, Take take,
              Reply<Response> reply, MoveFunction<Response(std::vector<Part>)> finish) {
    auto all = gather<Part, Response>(groups.size(), std::move(reply), std::move(finish));
    for (size_t i = 0; i < groups.size(); ++i) {
        run_group(context, groups[i], make(groups[i]),
                  [all, i, take](coordinator::GroupResponse answer) {
                      all->put(i, take(std::get<Response>(std::move(answer))));
                  });
    }
}

/// The answer of a describing request, with the caller's operations where they are asked for.
template <class Response>
auto join_descriptions(bool operations) {
    return [operations](std::vector<typename Response::DescribedGroup> parts) {
        Response response;
        response.groups = std::move(parts);
        for (auto& part : response.groups) {
            if (operations && part.error_code == 0) {
                part.authorized_operations = kAllGroupOperations;
            }
        }
        return response;
    };
}

/// For the requests that describe groups of one type, which may be switched off.
template <class Request, class Response>
void describe_typed(RequestContext& context, bool served, Request request, Reply<Response> reply) {
    if (!served) {
        return reply.send(std::get<Response>(
            coordinator::group_error(request, context.version, ErrorCode::UnsupportedVersion)));
    }
    const std::vector<std::string> groups = std::exchange(request.group_ids, {});
    request.unknown_tags = {};  // the rest of the request is copied for each group
    ask_each<Response, typename Response::DescribedGroup>(
        context, groups,
        [&request](const std::string& group) {
            Request single = request;
            single.group_ids = {group};
            return single;
        },
        [](Response response) { return std::move(response.groups.front()); }, std::move(reply),
        join_descriptions<Response>(request.include_authorized_operations));
}

}  // namespace

void handle(RequestContext&& context, wire::DescribeGroupsRequest request,
            Reply<wire::DescribeGroupsResponse> reply) {
    using Response = wire::DescribeGroupsResponse;
    using Part = Response::DescribedGroup;
    ask_each<Response, Part>(
        context, request.groups,
        [](const std::string& group) {
            wire::DescribeGroupsRequest single;
            single.groups = {group};
            return single;
        },
        [](Response response) { return std::move(response.groups.front()); }, std::move(reply),
        join_descriptions<Response>(request.include_authorized_operations));
}

void handle(RequestContext&& context, wire::DeleteGroupsRequest request,
            Reply<wire::DeleteGroupsResponse> reply) {
    using Response = wire::DeleteGroupsResponse;
    using Part = Response::DeletableGroupResult;
    std::vector<std::string> groups;
    std::set<std::string> seen;
    for (const std::string& group : request.groups_names) {
        if (seen.insert(group).second) groups.push_back(group);
    }
    const auto all =
        gather<Part, Response>(groups.size(), std::move(reply), [](std::vector<Part> parts) {
            Response response;
            response.results = std::move(parts);
            return response;
        });
    for (size_t i = 0; i < groups.size(); ++i) {
        delete_group(context, groups[i], [all, i, group = groups[i]](ErrorCode error) {
            Part result;
            result.group_id = group;
            result.error_code = code(error);
            all->put(i, std::move(result));
        });
    }
}

void handle(RequestContext&& context, wire::ConsumerGroupDescribeRequest request,
            Reply<wire::ConsumerGroupDescribeResponse> reply) {
    describe_typed(context, serves_consumer_groups(context), std::move(request), std::move(reply));
}

void handle(RequestContext&& context, wire::ShareGroupDescribeRequest request,
            Reply<wire::ShareGroupDescribeResponse> reply) {
    describe_typed(context, serves_share_groups(context), std::move(request), std::move(reply));
}

void handle(RequestContext&& context, wire::StreamsGroupDescribeRequest request,
            Reply<wire::StreamsGroupDescribeResponse> reply) {
    describe_typed(context, serves_streams_groups(context), std::move(request), std::move(reply));
}

namespace {

wire::ListGroupsResponse join_lists(std::vector<wire::ListGroupsResponse> parts, int16_t version) {
    wire::ListGroupsResponse all;
    for (auto& part : parts) {
        const auto error = static_cast<ErrorCode>(part.error_code);
        if (error == ErrorCode::NotCoordinator) continue;
        if (error != ErrorCode::None) {
            wire::ListGroupsResponse refused;
            refused.error_code = part.error_code;
            return refused;
        }
        for (auto& group : part.groups)
            all.groups.push_back(std::move(group));
    }
    for (auto& group : all.groups) {
        if (version < kListStatesFrom) group.group_state.clear();
        if (version < kListTypesFrom) group.group_type.clear();
    }
    return all;
}

}  // namespace

void handle(RequestContext&& context, wire::ListGroupsRequest request,
            Reply<wire::ListGroupsResponse> reply) {
    using Response = wire::ListGroupsResponse;
    struct Listing {
        Reply<Response> reply;
        ~Listing() { reply.abandon(); }  // only a node that goes away drops it
    };
    auto listing = std::make_shared<Listing>();
    listing->reply = std::move(reply);
    broker::ask_all_groups(
        context.shard(), group_question(context, std::move(request)),
        [listing, version = context.version](std::vector<coordinator::GroupResponse> answers) {
            std::vector<Response> parts;
            for (auto& answer : answers) parts.push_back(std::get<Response>(std::move(answer)));
            listing->reply.send(join_lists(std::move(parts), version));
        });
}

}  // namespace millrace::api
