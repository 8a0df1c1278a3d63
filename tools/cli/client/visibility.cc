// tools/cli/client/visibility.cc: asks for a resource that does not exist, and looks at the error.
#include "cli/client/visibility.h"

#include <algorithm>
#include <set>

#include "millrace/wire/gen/describe_acls_request.h"
#include "millrace/wire/gen/describe_acls_response.h"
#include "millrace/wire/gen/describe_transactions_request.h"
#include "millrace/wire/gen/describe_transactions_response.h"

namespace millrace::cli {
namespace {

constexpr std::chrono::minutes kAnswerKept(1);
constexpr size_t kProbesPerRequest = 1'000;

/// A topic name for each pattern that has ACLs. None if the user may not list them.
std::vector<std::string> topics_with_acls(Client& client) {
    constexpr int8_t kAnyValue = 1;
    constexpr int8_t kTopicType = 2;
    constexpr int8_t kPrefixPattern = 4;
    if (!client.any().serves<wire::DescribeAclsRequest>()) return {};
    wire::DescribeAclsRequest request;
    request.resource_type_filter = kTopicType;
    request.pattern_type_filter = request.operation = request.permission_type = kAnyValue;
    request.resource_name_filter.reset();
    request.principal_filter.reset();
    request.host_filter.reset();
    std::set<std::string> names;
    for (const auto& resource : client.ask<wire::DescribeAclsResponse>(request).resources) {
        if (resource.resource_name == "*") continue;
        names.insert(resource.resource_name +
                     (resource.pattern_type == kPrefixPattern ? kUnlikelyName : ""));
    }
    return {names.begin(), names.end()};
}

bool may_describe_topics(Client& client, const std::vector<std::string>& names) {
    for (size_t first = 0; first < names.size(); first += kProbesPerRequest) {
        const auto begin = names.begin() + static_cast<std::ptrdiff_t>(first);
        const auto count =
            static_cast<std::ptrdiff_t>(std::min(kProbesPerRequest, names.size() - first));
        for (const auto& topic :
             client.metadata(std::vector<std::string>(begin, begin + count)).topics) {
            if (topic.error_code == wire_error(ErrorCode::TopicAuthorizationFailed)) return false;
        }
    }
    return true;
}

}  // namespace

bool sees_all_topics(Client& client) {
    // A process has one user. Each question counts as an error in the broker's metrics, and `top`
    // repeats it.
    static bool answer = true;
    static std::optional<TimePoint> asked_at;
    const TimePoint now = std::chrono::steady_clock::now();
    if (asked_at && now - *asked_at < kAnswerKept) return answer;
    std::vector<Denial> denials = recent_denials();
    answer = may_describe_topics(client, {kUnlikelyName}) &&
             may_describe_topics(client, topics_with_acls(client));
    restore_denials(std::move(denials));
    asked_at = now;
    return answer;
}

bool sees_all_transactional_ids(Client& client) {
    wire::DescribeTransactionsRequest request;
    request.transactional_ids = {kUnlikelyName};
    const auto states = client.ask<wire::DescribeTransactionsResponse>(request).transaction_states;
    return std::none_of(states.begin(), states.end(), [](const auto& state) {
        return state.error_code == wire_error(ErrorCode::TransactionalIdAuthorizationFailed);
    });
}

}  // namespace millrace::cli
