// src/app/dev_features.cc: directory stores below the data directory.
#include "app/dev_features.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>

#include "app/config_file.h"
#include "millrace/base/encoding.h"
#include "millrace/objects/store_url.h"
#include "millrace/transport/worker_program.h"

namespace millrace::app {

namespace {

constexpr const char* kDevTableFolder = "tables";
constexpr const char* kDevHiddenTableFolder = ".tables";
constexpr const char* kDevTierFolder = ".tiered";

/// Empty if no URL can name the folder.
std::string dev_store_url(const std::string& data, const char* name) {
    std::error_code ignored;
    const std::string folder = std::filesystem::canonical(data, ignored) / name;
    const std::string url = "file://" + percent_encoded(folder, R"(!"#&'()*+,-./:;<=>@[\]^_`{|}~)");
    return objects::parse_store_url(url).ok() ? url : "";
}

std::string dev_store_line(std::string_view label, const std::string& text) {
    const Result<objects::StoreUrl> url = objects::parse_store_url(text);
    if (!url.ok()) return {};
    const bool is_local = url->kind == objects::StoreKind::Directory;
    return fmt::format("  {:<12}{}\n", label, is_local ? url->directory : url->location());
}

}  // namespace

void add_dev_features(metadata::ConfigMap& config, const std::string& data,
                      const std::vector<std::string>& overrides) {
    const auto is_overridden = [&](std::string_view key) {
        return std::ranges::any_of(
            overrides, [&](const std::string& text) { return override_key(text) == key; });
    };
    if (!is_overridden("schema.registry.url")) config["schema.registry.enable"] = "true";

    const std::string tables =
        dev_store_url(data, config["log.dirs"] == data ? kDevHiddenTableFolder : kDevTableFolder);
    if (!tables.empty()) config["table.url"] = tables;

    const std::string tier = dev_store_url(data, kDevTierFolder);
    if (tier.empty() || is_overridden("remote.log.storage.manager.class.name")) return;
    config["remote.log.storage.system.enable"] = "true";
    config["remote.log.storage.url"] = tier;
}

void make_dev_store_folders(const config::BrokerConfig& config, const std::string& data) {
    for (const char* name : {kDevTableFolder, kDevHiddenTableFolder, kDevTierFolder}) {
        const std::string url = dev_store_url(data, name);
        const bool is_used = url == config.table_url || url == config.remote_log_storage_url;
        if (url.empty() || !is_used) continue;
        std::error_code shown_by_status_commands;
        std::filesystem::create_directory(data + "/" + name, shown_by_status_commands);
    }
}

std::string describe_dev_features(const config::BrokerConfig& config) {
    std::string lines;
    const std::string admin = config.text("admin.listeners");
    if (config.schema_registry_enable && admin != "none") {
        lines += fmt::format("  Registry    {}\n", admin);
    }
    lines += dev_store_line("Tables", config.table_url);
    if (config.remote_log_storage_system_enable) {
        lines += dev_store_line("Tier store", config.remote_log_storage_url);
    }
    const bool needs_worker = config.schema_registry_enable || !config.table_url.empty();
    if (needs_worker && !transport::find_worker_program().ok()) {
        lines +=
            "  Missing     the program millrace-table. Tables and schemas begin to work\n"
            "              when it is built or installed, without a restart.\n";
    }
    return lines;
}

}  // namespace millrace::app
