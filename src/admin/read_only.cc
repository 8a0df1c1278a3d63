// src/admin/read_only.cc: rejects the routes that change the cluster.
#include "admin/read_only.h"

#include <algorithm>
#include <string_view>

#include "admin/api_json.h"
#include "millrace/base/text.h"

namespace millrace::admin {
namespace {

/// These use POST only for the size of their parameters.
constexpr std::string_view kPostsThatOnlyRead[] = {
    "/reassignments/plan", "/schemas/{subject}/check", "/topics/{topic}/search"};

}  // namespace

bool is_read_only(const config::BrokerConfig& config) {
    return says_true(config.text("admin.read.only"));
}

std::optional<HttpResponse> read_only_refusal(const config::BrokerConfig& config,
                                              const ApiRoute& route) {
    const std::string_view method = route.method;
    const bool is_listed = std::ranges::count(kPostsThatOnlyRead, std::string_view(route.path)) > 0;
    if (method == "GET" || (method == "POST" && is_listed) || !is_read_only(config)) {
        return std::nullopt;
    }
    return api_error(403, "the console and API of this node are read-only",
                     "Use the command line, or set admin.read.only=false and restart the node.");
}

}  // namespace millrace::admin
