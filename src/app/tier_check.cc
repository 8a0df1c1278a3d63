// src/app/tier_check.cc: `tier check`, for a URL or for the store that a config file names.
#include "app/tier_check.h"

#include <filesystem>
#include <memory>

#include "app/config_file.h"
#include "app/config_sources.h"
#include "app/tier_store.h"
#include "cli/cluster/environment_file.h"
#include "cli/cluster/store_commands.h"
#include "cli/tier/bucket_access.h"

namespace millrace::app {
namespace {

struct TierCheckOptions {
    std::string url;
    std::string config;
    int timeout_ms = 10'000;
};

objects::StoreSettings settings_of_given_url(const std::string& text) {
    if (text.empty()) {
        throw cli::Failure{cli::kUsage, "no store was given",
                           "Give the store's URL, or a broker's config file with -c FILE."};
    }
    cli::take_environment_of_service();
    return cli::settings_of_url(text);
}

objects::StoreSettings settings_of_config(const std::string& path) {
    std::error_code ignored;
    if (!std::filesystem::exists(path, ignored)) {
        throw cli::Failure{cli::kNotFound, path + " does not exist",
                           "Give the path of a broker's server.properties or YAML file."};
    }
    cli::take_environment_of_config(path);
    ConfigFile file = read_config_file(path);
    complete_config(file);
    const std::string fix = "Correct the file, then run: millrace config check " + path;
    if (!file.readable()) throw cli::Failure{cli::kUsage, first_error(file, file.notes), fix};
    config::BrokerConfig config;
    config.raw = file.values;
    Result<TierStore> store = load_tier_store(config);
    if (!store.ok()) throw cli::Failure{cli::kUsage, store.status().message(), fix};
    return std::move(store->settings);
}

}  // namespace

void add_tier_check(cli::Command tier, cli::Context& context) {
    cli::Command check = tier.add_subcommand(
        "check", "Write, read, list and delete a test object, and name any missing permission");
    auto options = std::make_shared<TierCheckOptions>();
    const cli::Option url = check.add_option(
        "url", options->url,
        "The store, as in remote.log.storage.url; credentials come from the environment");
    check.add_option("-c,--config", options->config, "Take the store from this broker config file")
        ->excludes(url);
    cli::add_duration_option(
        check, "--timeout", options->timeout_ms,
        "How long a request may stall, and how long it is retried (default: 10s)");
    cli::add_output_option(check, context);
    check.callback([&context, options] {
        const objects::StoreSettings settings = options->config.empty()
                                                    ? settings_of_given_url(options->url)
                                                    : settings_of_config(options->config);
        cli::check_and_report(context, settings, milliseconds(options->timeout_ms),
                              objects::StoreUse::TieredStorage);
    });
}

}  // namespace millrace::app
