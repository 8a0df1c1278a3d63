// tools/cli/scripts/shim_broker_api_versions.cc: kafka-broker-api-versions.sh, which many compose
// files use as the health check of a broker.
#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <map>

#include "cli/client/client.h"
#include "cli/scripts/shim.h"
#include "cli/scripts/shim_options.h"
#include "cli/text/output.h"
#include "millrace/base/version.h"
#include "millrace/wire/api_key.h"
#include "millrace/wire/gen/api_versions_request.h"
#include "millrace/wire/gen/api_versions_response.h"

namespace millrace::cli {
namespace {

constexpr const char* kAbout = "This tool helps to retrieve broker version information.";
constexpr int kTimeoutMs = 60'000;

std::vector<ShimOption> table() {
    return {
        {"bootstrap-server", Takes::Value, "server(s) to use for bootstrapping",
         "Bootstrap servers; required."},
        {"command-config", Takes::Value, "command config property file",
         "File of client properties."},
    };
}

/// "3 to 9", or "3" where there is one only.
std::string range_text(int16_t low, int16_t high) {
    return low == high ? fmt::format("{}", low) : fmt::format("{} to {}", low, high);
}

/// NodeApiVersions.toString, a line for each API that clients may call.
std::string versions_text(const wire::ApiVersionsResponse& response) {
    std::map<int16_t, std::string> lines;
    for (const wire::ApiInfo& row : wire::api_rows()) {
        const auto key = static_cast<int16_t>(row.key);
        if ((row.listeners & wire::kOnBroker) != 0)
            lines[key] = fmt::format("{}({}): UNSUPPORTED", row.name, key);
    }
    for (const auto& api : response.api_keys) {
        const std::string range = range_text(api.min_version, api.max_version);
        const auto key = wire::api_key_from(api.api_key);
        if (!key) {
            lines[api.api_key] = fmt::format("UNKNOWN({}): {}", api.api_key, range);
            continue;
        }
        const wire::ApiInfo& row = wire::api_info(*key);
        std::string usable = fmt::format(
            "usable: {}", std::min(api.max_version, row.version_max_stable()));
        if (api.min_version > row.version_max_stable()) usable = "unusable: node too new";
        if (api.max_version < row.version_min) usable = "unusable: node too old";
        lines[api.api_key] = fmt::format("{}({}): {} [{}]", row.name, api.api_key, range, usable);
    }
    std::string text;
    for (const auto& [key, line] : lines)
        text += (text.empty() ? "\n\t" : ",\n\t") + line;
    return "(" + text + "\n)";
}

void print_brokers(Client& client) {
    auto brokers = client.metadata(std::vector<std::string>()).brokers;
    std::sort(brokers.begin(), brokers.end(),
              [](const auto& a, const auto& b) { return a.node_id < b.node_id; });
    wire::ApiVersionsRequest request;
    request.client_software_name = "millrace";
    request.client_software_version = product_version;
    for (const auto& broker : brokers) {
        const auto versions =
            client.ask_node<wire::ApiVersionsResponse>(broker.node_id, request);
        std::cout << fmt::format("{}:{} (id: {} rack: {} isFenced: false) -> {}\n", broker.host,
                                 broker.port, broker.node_id, broker.rack.value_or("null"),
                                 versions_text(versions));
    }
}

}  // namespace

int shim_broker_api_versions(const std::vector<std::string>& words) {
    if (words.empty()) shim_usage(table(), kAbout);
    const ShimOptions options(table(), words);
    options.help_or_version(kAbout);
    options.require("bootstrap-server");
    std::map<std::string, std::string> properties;
    if (const auto file = options.value("command-config")) properties = read_properties(*file);
    Client client(shim_context(*options.value("bootstrap-server"), kTimeoutMs, "admin", properties));
    print_brokers(client);
    return 0;
}

}  // namespace millrace::cli
