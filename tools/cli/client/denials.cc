// tools/cli/client/denials.cc: the list of recent authorization errors.
#include "cli/client/denials.h"

#include <utility>

#include "cli/client/visibility.h"
#include "millrace/base/error_code.h"

namespace millrace::cli {
namespace {

std::vector<Denial>& denial_list() {
    thread_local std::vector<Denial> denials;
    return denials;
}

std::optional<std::string_view> denied_resource(int16_t error_code, const DenialScope& scope) {
    if (error_code == wire_error(ErrorCode::TopicAuthorizationFailed)) return scope.topic;
    if (error_code == wire_error(ErrorCode::GroupAuthorizationFailed)) return scope.group;
    if (error_code == wire_error(ErrorCode::TransactionalIdAuthorizationFailed))
        return scope.transactional_id;
    if (error_code == wire_error(ErrorCode::ClusterAuthorizationFailed)) return std::string_view();
    return std::nullopt;
}

}  // namespace

void note_denial(std::string_view request, int16_t error_code, const DenialScope& scope) {
    const auto resource = denied_resource(error_code, scope);
    if (!resource || *resource == kUnlikelyName) return;
    Denial denial{std::string(request), error_code, std::string(*resource)};
    std::vector<Denial>& denials = denial_list();
    std::erase(denials, denial);
    if (denials.size() == kDenialsKeptMax) denials.erase(denials.begin());
    denials.push_back(std::move(denial));
}

const std::vector<Denial>& recent_denials() { return denial_list(); }

void forget_denials() { denial_list().clear(); }

void restore_denials(std::vector<Denial> denials) { denial_list() = std::move(denials); }

}  // namespace millrace::cli
