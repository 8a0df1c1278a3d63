// src/app/dev_tables.cc: a directory store below the data directory.
#include "app/dev_tables.h"

#include <fmt/core.h>

#include <filesystem>

#include "millrace/objects/store_url.h"
#include "millrace/transport/worker_program.h"

namespace millrace::app {

namespace {

std::string dev_table_folder(const std::string& data, bool hidden) {
    std::error_code ignored;
    return std::filesystem::canonical(data, ignored) / (hidden ? ".tables" : "tables");
}

}  // namespace

void add_dev_table_url(metadata::ConfigMap& config, const std::string& data) {
    if (!transport::find_worker_program().ok()) return;
    const std::string folder = dev_table_folder(data, config["log.dirs"] == data);
    const std::string url = "file://" + folder;
    // A URL cannot name every path.
    const Result<objects::StoreUrl> parsed = objects::parse_store_url(url);
    if (parsed.ok() && parsed->directory == folder) config["table.url"] = url;
}

void make_dev_table_folder(const config::BrokerConfig& config, const std::string& data) {
    for (const bool hidden : {false, true}) {
        const std::string folder = dev_table_folder(data, hidden);
        std::error_code shown_by_table_status;
        if (config.table_url != "file://" + folder) continue;
        std::filesystem::create_directory(folder, shown_by_table_status);
    }
}

std::string describe_dev_tables(const config::BrokerConfig& config) {
    const Result<objects::StoreUrl> url = objects::parse_store_url(config.table_url);
    if (!url.ok()) return {};
    const bool is_local = url->kind == objects::StoreKind::Directory;
    return fmt::format("  Tables      {}\n", is_local ? url->directory : url->location());
}

}  // namespace millrace::app
