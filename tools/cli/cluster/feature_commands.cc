// tools/cli/cluster/feature_commands.cc: `feature list` and `feature upgrade`.
//
// The last step of an upgrade, when every node is new. Source: Kafka's FeatureCommand, KIP-584.
#include "cli/cluster/feature_commands.h"

#include <fmt/core.h>

#include <charconv>
#include <iostream>
#include <map>
#include <memory>

#include "cli/client/client.h"
#include "cli/text/output.h"
#include "millrace/base/version.h"
#include "millrace/wire/gen/api_versions_request.h"
#include "millrace/wire/gen/api_versions_response.h"
#include "millrace/wire/gen/update_features_request.h"
#include "millrace/wire/gen/update_features_response.h"

namespace millrace::cli {
namespace {

using Levels = std::map<std::string, int16_t>;

constexpr const char* kMetadataVersion = "metadata.version";
constexpr const char* kQuorumVersion = "kraft.version";  // of the voters, not of a release

struct Features {
    Levels in_force;
    Levels newest;  // that the node which answered supports
};

Features read_features(Client& client) {
    wire::ApiVersionsRequest request;
    request.client_software_name = "millrace";
    request.client_software_version = product_version;
    const auto response = client.ask<wire::ApiVersionsResponse>(request);
    check_error(response.error_code, std::nullopt, "features");
    Features features;
    for (const auto& feature : response.supported_features)
        features.newest[feature.name] = feature.max_version;
    for (const auto& feature : response.finalized_features)
        features.in_force[feature.name] = feature.max_version_level;
    return features;
}

/// "33 (4.4-IV2)"
std::string level_text(const ReleaseTable& releases, const std::string& name, int16_t level) {
    const std::string release = name == kMetadataVersion ? releases.name(level) : "";
    return release.empty() ? std::to_string(level) : fmt::format("{} ({})", level, release);
}

void list_features(const Context& context, const ReleaseTable& releases) {
    Client client(context);
    Features features = read_features(client);
    Json items = Json::array();
    Table table({"FEATURE", "FINALIZED", "MAX SUPPORTED"});
    for (const auto& [name, newest] : features.newest) {
        const int16_t level = features.in_force[name];
        if (context.output == "name") std::cout << name << '\n';
        table.add({name, level_text(releases, name, level), level_text(releases, name, newest)});
        items.push_back({{"name", name}, {"level", level}, {"newest", newest}});
    }
    if (context.json())
        print_items("FeatureList", std::move(items));
    else if (context.output == "table")
        std::cout << table.to_string();
}

struct UpgradeOptions {
    std::optional<std::string> release;
    std::vector<std::string> features;
    bool dry_run = false;
};

/// "name=level", with or without words behind it.
std::pair<std::string, int16_t> named_level(const std::string& text) {
    auto [name, value] = key_value(text);
    int16_t level = 0;
    const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), level);
    const bool ends = end == value.data() + value.size() || *end == ' ';
    if (error != std::errc{} || !ends || level < 0)
        throw Failure{kUsage, fmt::format("'{}' is not a valid feature level", text),
                      "Use -f NAME=LEVEL. List the features: millrace feature list"};
    return {std::move(name), level};
}

/// What was asked for: single features, or all that a release starts with.
Levels wanted_levels(const UpgradeOptions& options, const ReleaseTable& releases) {
    Levels wanted;
    if (options.features.empty() || options.release) {
        for (const std::string& line : releases.levels(options.release))
            wanted.insert(named_level(line));
        wanted.erase(kQuorumVersion);
    }
    for (const std::string& text : options.features) {
        const auto [name, level] = named_level(text);
        wanted[name] = level;
    }
    return wanted;
}

void send_upgrade(Client& client, const Levels& raised, bool dry_run) {
    wire::UpdateFeaturesRequest request;
    request.timeout_ms = client.timeout_ms();
    request.validate_only = dry_run;
    for (const auto& [name, level] : raised) {
        auto& update = request.feature_updates.emplace_back();
        update.feature = name;
        update.max_version_level = level;
    }
    const auto response = client.ask<wire::UpdateFeaturesResponse>(request);
    try {
        check_error(response.error_code, response.error_message, "features");
        for (const auto& result : response.results)
            check_error(result.error_code, result.error_message, result.feature);
    } catch (Failure& failure) {
        failure.fix = "Upgrade every node to a release that supports this level, then try again.";
        throw;
    }
}

void upgrade(const Context& context, const UpgradeOptions& options, const ReleaseTable& releases) {
    Levels raised = wanted_levels(options, releases);
    Client client(context);
    Features features = read_features(client);
    std::erase_if(raised, [&](const auto& wanted) {
        return wanted.second <= features.in_force[wanted.first];
    });
    std::string list;
    Json items = Json::array();
    for (const auto& [name, level] : raised) {
        list += (list.empty() ? "" : ", ") + name + " to " + level_text(releases, name, level);
        items.push_back({{"name", name}, {"before", features.in_force[name]}, {"level", level}});
    }
    if (!raised.empty()) {
        if (!options.dry_run) {
            confirm(context, fmt::format("upgrade {}? Older releases will be unable to join the cluster, and a "
                                         "downgrade may be impossible.",
                                              list));
            client.renew();
        }
        send_upgrade(client, raised, options.dry_run);
    }
    if (context.json()) return print_items("FeatureUpgrade", std::move(items));
    std::cout << (raised.empty()    ? "nothing to upgrade: the features are already at or above the requested levels"
                  : options.dry_run ? "would upgrade " + list
                                    : "upgraded " + list)
              << '\n';
}

}  // namespace

void add_feature_commands(Command root, Context& context, const ReleaseTable& releases) {
    Command feature =
        root.add_subcommand("feature", "List and upgrade feature levels, such as metadata.version");
    feature->require_subcommand(1);
    Command list = feature->add_subcommand("list", "List the finalized and the highest supported feature levels");
    add_connection_options(*list, context);
    list->callback([&context, releases] { list_features(context, releases); });

    Command raise =
        feature->add_subcommand("upgrade", "Upgrade features to the default levels of a release");
    auto options = std::make_shared<UpgradeOptions>();
    raise->add_option("-r,--release-version", options->release,
                      "Kafka release whose feature levels to use, for example 4.4 (default: the latest supported)");
    raise->add_option("-f,--feature", options->features, "Upgrade this feature to LEVEL; repeatable")
        ->type_name("NAME=LEVEL")
        ->allow_extra_args(false);
    raise->add_flag("--dry-run", options->dry_run, "Validate the upgrade without applying it");
    raise->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    add_connection_options(*raise, context);
    raise->callback([&context, options, releases] { upgrade(context, *options, releases); });
}

}  // namespace millrace::cli
