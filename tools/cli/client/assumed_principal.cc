// tools/cli/client/assumed_principal.cc: no connection is used until it has the user's principal.
#include "cli/client/assumed_principal.h"

#include <fmt/core.h>

#include "cli/cli.h"
#include "millrace/base/encoding.h"
#include "millrace/security/command_keys.h"
#include "millrace/wire/text_tags.h"

namespace millrace::cli {
namespace {

std::string& principal_to_assume() {
    static std::string principal;
    return principal;
}

std::string& http_caller() {
    static std::string address;
    return address;
}

}  // namespace

void take_assumed_principal(const std::map<std::string, std::string>& properties) {
    const auto caller = properties.find(security::kHttpCallerKey);
    if (caller != properties.end()) http_caller() = caller->second;
    const auto found = properties.find(security::kAssumedPrincipalKey);
    if (found == properties.end()) return;
    const auto bytes = decode_base64(found->second);
    const std::string principal = bytes ? std::string(bytes->begin(), bytes->end()) : "";
    if (!security::is_assumable_principal(principal)) {
        throw Failure{kUsage, fmt::format("{} is not a principal in Base64", found->first),
                      "Remove the key. Only the HTTP API needs it."};
    }
    principal_to_assume() = principal;
}

const std::string& assumed_principal() { return principal_to_assume(); }

void request_assumed_principal(wire::UnknownTags& tags) {
    if (!assumed_principal().empty()) security::add_principal_tag(tags, assumed_principal());
}

void name_http_caller(wire::UnknownTags& tags) {
    if (!http_caller().empty()) wire::add_text_tag(tags, wire::kHttpCallerTag, http_caller());
}

void check_assumed_principal(const wire::UnknownTags& tags, const std::string& server) {
    const std::string& wanted = assumed_principal();
    if (wanted.empty()) return;
    const auto in_force = security::find_principal_tag(tags);
    if (!in_force) {
        throw Failure{kFailed,
                      fmt::format("{} does not support requests on behalf of {}", server, wanted),
                      "Upgrade all brokers to this version of Millrace, or use the command line."};
    }
    if (*in_force == wanted) return;
    throw Failure{
        kDenied, fmt::format("{} does not allow {} to act as {}", server, *in_force, wanted),
        fmt::format("If {} is the nodes' principal, add it to super.users on all brokers.",
                    *in_force)};
}

}  // namespace millrace::cli
