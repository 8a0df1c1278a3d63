// src/app/start_checks.cc: looks at programs, keytabs, stores and log directories.
#include "app/start_checks.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "app/data_directories.h"
#include "app/first_start.h"
#include "app/outside_registry.h"
#include "app/tier_store.h"
#include "millrace/broker/unserved_features.h"
#include "millrace/config/logins.h"
#include "millrace/format/node_identity.h"
#include "millrace/net/posix_disk.h"
#include "millrace/storage/log_directory.h"
#include "millrace/transport/kerberos.h"
#include "millrace/transport/object_transfer.h"
#include "millrace/transport/worker_program.h"

namespace millrace::app {
namespace {

using Problems = std::vector<StartProblem>;

struct NamedStore {
    const char* key;
    objects::StoreSettings settings;
};

std::vector<NamedStore> stores_in_use(const config::BrokerConfig& config) {
    std::vector<NamedStore> stores;
    if (auto url = objects::parse_store_url(config.table_url); url.ok() && config.broker_role) {
        stores.push_back({"table.url", {}});
        stores.back().settings.url = *std::move(url);
    }
    if (!needs_tier_store(config)) return stores;
    if (auto settings = objects::store_settings(config.raw); settings.ok()) {
        stores.push_back({"remote.log.storage.url", *std::move(settings)});
    }
    return stores;
}

/// Without it tables would never be written, and their topics would fill the disk.
void check_worker_program(const config::BrokerConfig& config, Problems& problems) {
    const bool has_tables = !config.table_url.empty();
    if (!config.broker_role || (!has_tables && !config.schema_registry_enable)) return;
    const Result<std::string> program = transport::find_worker_program();
    if (program.ok()) return;
    const std::string key = has_tables ? "table.url" : "schema.registry.enable";
    problems.push_back(
        {key,
         {cli::kFailed, key + " is set, but " + program.status().message(),
          "Install the package millrace-table, or remove " + key + " from the config."}});
}

/// A listener with Kerberos would refuse every client without its library or its keytab.
void check_kerberos_listeners(const config::BrokerConfig& config, Problems& problems) {
    const auto layers = config::config_layers(config, nullptr, nullptr);
    for (const config::Listener& listener : config.listeners) {
        if (!config::uses_sasl(listener.protocol)) continue;
        const auto sasl = config::make_sasl_listener(layers, listener.name);
        if (!sasl.ok() || !sasl->kerberos) continue;
        const Status status = transport::check_kerberos(sasl->kerberos->keytab);
        if (status.ok()) continue;
        problems.push_back(
            {"sasl.enabled.mechanisms",
             {cli::kFailed, "listener " + listener.name + " offers GSSAPI: " + status.message(),
              status.errc() == Errc::Unsupported
                  ? "Install libgssapi-krb5-2 (krb5-libs on RPM systems), or remove GSSAPI from "
                    "sasl.enabled.mechanisms."
                  : "Check the keytab: klist -k " + sasl->kerberos->keytab}});
    }
}

void check_store_places(const config::BrokerConfig& config, Problems& problems) {
    for (const auto& [key, settings] : stores_in_use(config)) {
        if (settings.url.kind != objects::StoreKind::Directory) continue;
        const std::string around = log_directory_around(config, settings.url.directory);
        if (around.empty()) continue;
        problems.push_back(
            {key,
             {cli::kUsage,
              fmt::format("'{}' is in the log directory {}, which may contain only partitions", key,
                          around),
              "Use a directory elsewhere. The systemd unit may write below /srv/millrace."}});
    }
}

/// Of the directory, or of the nearest one above it that exists.
bool may_write_in(const std::string& directory) {
    std::error_code ignored;
    std::filesystem::path path = std::filesystem::absolute(directory, ignored);
    while (::access(path.c_str(), F_OK) != 0 && path.has_relative_path())
        path = path.parent_path();
    return ::access(path.c_str(), R_OK | W_OK | X_OK) == 0;
}

}  // namespace

std::vector<StartProblem> start_problems(const config::BrokerConfig& config,
                                         bool worker_is_optional) {
    Problems problems;
    if (!worker_is_optional) check_worker_program(config, problems);
    check_kerberos_listeners(config, problems);
    check_store_places(config, problems);
    if (const auto registry = outside_registry(config); !registry.ok() && config.broker_role) {
        problems.push_back({"schema.registry.url",
                            {cli::kUsage, registry.status().message(),
                             "Correct the schema.registry.* keys, or the files that they name."}});
    }
    try {
        config::BrokerConfig copy = config;
        unify_directories(copy);
    } catch (const cli::Failure& failure) {
        problems.push_back({"log.dirs", failure});
    }
    return problems;
}

std::vector<std::string> store_doubts(const config::BrokerConfig& config) {
    std::vector<std::string> doubts;
    for (const auto& [key, settings] : stores_in_use(config)) {
        const Result<std::vector<std::string>> warnings = transport::inspect_store(settings);
        for (const std::string& text :
             warnings.ok() ? *warnings : std::vector{warnings.status().message()}) {
            doubts.push_back(fmt::format("the store {}: {}", settings.url.location(), text));
        }
    }
    return doubts;
}

bool needs_scram_users(const config::BrokerConfig& config) {
    if (!config.broker_role || !config.controller_role) return false;
    const auto layers = config::config_layers(config, nullptr, nullptr);
    return std::ranges::all_of(config.advertised_listeners, [&](const config::Listener& listener) {
        if (!config::uses_sasl(listener.protocol)) return false;
        const auto sasl = config::make_sasl_listener(layers, listener.name);
        return sasl.ok() && std::ranges::all_of(sasl->offers, [](const auto& offer) {
                   return security::is_scram(offer.mechanism);
               });
    });
}

DirectoryVerdict check_directories(const config::BrokerConfig& config,
                                   const std::string& cluster_id, const std::string& config_path) {
    config::BrokerConfig node = config;
    unify_directories(node);
    if (!may_write_in(node.metadata_log_dir)) {
        return {
            {},
            fmt::format("this user cannot write in {}, so the log directories were not checked; "
                        "the node must run as a user that can",
                        node.metadata_log_dir)};
    }
    const auto files = net::make_posix_file_system(nullptr);
    if (directories_are_empty(*files, node)) {
        const char* empty =
            "the log directories are empty; before the start, run `millrace storage format`";
        try {
            plan_first_start(node, cluster_id, config_path);
        } catch (const cli::Failure&) {
            return {{}, empty};
        }
        return {{}, needs_scram_users(node) ? fmt::format("{} with --add-scram", empty) : ""};
    }
    Status refusal = broker::check_no_tiered_replicas(*files, node);
    if (refusal.ok()) {
        refusal = format::check_identity(
            *files, node, storage::MetaPropertiesEnsemble::load(*files, node.all_directories()));
    }
    for (const std::string& directory : node.log_dirs) {
        // A directory that cannot be read only goes offline.
        const Status names = storage::check_folder_names(*files, directory);
        if (refusal.ok() && names.errc() == Errc::InvalidInput) refusal = names;
    }
    return {refusal, {}};
}

}  // namespace millrace::app
