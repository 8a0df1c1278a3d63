// src/app/start_checks.cc: looks at programs, keytabs, stores and log directories.
#include "app/start_checks.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "app/data_directories.h"
#include "app/first_start.h"
#include "app/journal_command.h"
#include "app/outside_registry.h"
#include "app/tier_store.h"
#include "millrace/broker/unserved_features.h"
#include "millrace/config/admin_listener.h"
#include "millrace/config/logins.h"
#include "millrace/format/node_identity.h"
#include "millrace/net/posix_disk.h"
#include "millrace/storage/journal.h"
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

/// The default port gives way to a listener.
void check_admin_port(const config::BrokerConfig& config, Problems& problems) {
    const auto admin = config::parse_admin_listener(config.text("admin.listeners"));
    if (!config.raw.contains("admin.listeners") || !admin.ok()) return;
    const std::optional<config::AdminListener>& own = *admin;
    if (!own || own->port == 0) return;
    const auto is_any = [](const std::string& host) {
        return host.empty() || host == "0.0.0.0" || host == "::";
    };
    const auto address = [](const std::string& host) {
        return host == "localhost" ? "127.0.0.1" : host;
    };
    for (const config::Listener& listener : config.listeners) {
        if (listener.port != own->port) continue;
        if (address(listener.host) != address(own->host) && !is_any(listener.host) &&
            !is_any(own->host))
            continue;
        problems.push_back(
            {"admin.listeners",
             {cli::kFailed,
              fmt::format("'admin.listeners' has the port of the listener {}", listener.name),
              "Give admin.listeners another port, such as 9644."}});
    }
}

/// The directory, or the nearest one above it that exists, or a file in it that the node must open.
/// Empty if this user may use all of them.
std::string unusable_path_of(const std::string& directory) {
    std::error_code ignored;
    std::filesystem::path path = std::filesystem::absolute(directory, ignored);
    while (::access(path.c_str(), F_OK) != 0 && path.has_relative_path())
        path = path.parent_path();
    if (!std::filesystem::is_directory(path, ignored) ||
        ::access(path.c_str(), R_OK | W_OK | X_OK) != 0)
        return path;
    for (const auto& [name, mode] : {std::pair{"meta.properties", R_OK},
                                     {".lock", W_OK},
                                     {"__cluster_metadata-0", R_OK | W_OK | X_OK}}) {
        const std::string file = directory + "/" + name;
        if (::access(file.c_str(), F_OK) == 0 && ::access(file.c_str(), mode) != 0) return file;
    }
    return {};
}

/// What belongs to another user than root is taken for the directory of a node that runs as that
/// user.
DirectoryVerdict verdict_on_unusable(const std::string& path, const std::string& directory) {
    struct stat facts {};
    const bool is_known = ::stat(path.c_str(), &facts) == 0;
    if (is_known && facts.st_uid != 0 && facts.st_uid != ::geteuid() && S_ISDIR(facts.st_mode)) {
        return {.condition =
                    fmt::format("as the owner of {}, unless that user's check finds more", path)};
    }
    if (is_known && !S_ISDIR(facts.st_mode) && path.size() <= directory.size()) {
        return {.refusal = {Errc::InvalidInput, fmt::format("{} is not a directory", path)},
                .fix = "Name a directory in log.dirs."};
    }
    return {.refusal = {Errc::Permission, fmt::format("this user may not use {}", path)},
            .fix = fmt::format("Run the check as the node's user. If that is this user, create {} "
                               "and make the user the "
                               "owner of all its files.",
                               directory)};
}

}  // namespace

std::vector<StartProblem> start_problems(const config::BrokerConfig& config,
                                         bool worker_is_optional) {
    Problems problems;
    if (!worker_is_optional) check_worker_program(config, problems);
    check_kerberos_listeners(config, problems);
    check_store_places(config, problems);
    check_admin_port(config, problems);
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
    if (const std::string path = unusable_path_of(node.metadata_log_dir); !path.empty()) {
        return verdict_on_unusable(path, node.metadata_log_dir);
    }
    const auto files = net::make_posix_file_system(nullptr);
    if (directories_are_empty(*files, node)) {
        const char* formatted = "after `millrace storage format`";
        try {
            plan_first_start(node, cluster_id, config_path);
        } catch (const cli::Failure&) {
            return {.condition = formatted};
        }
        return {.condition =
                    needs_scram_users(node) ? fmt::format("{} with --add-scram", formatted) : ""};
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
        const Status guard = storage::check_journal_guard(*files, directory);
        if (refusal.ok() && guard.errc() == Errc::InvalidInput) refusal = guard;
    }
    return {
        .refusal = refusal,
        .fix = fix_for_journal(refusal, config_path)
                   .value_or("Compare the config with what is on disk: millrace storage info -c " +
                             config_path)};
}

}  // namespace millrace::app
