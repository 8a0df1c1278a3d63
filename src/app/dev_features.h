// src/app/dev_features.h: tables, tiered storage and the schema registry of `millrace dev`.
#pragma once

#include <string>
#include <vector>

#include "millrace/config/config.h"

namespace millrace::app {

/// Enables the three features, except where `overrides` choose another registry or tier store.
/// The tier store is `data`/.tiered, and tables are in `data`/tables. They are in `data`/.tables if
/// `data` is the log directory, where only hidden folders may stand beside partitions.
void add_dev_features(metadata::ConfigMap& config, const std::string& data,
                      const std::vector<std::string>& overrides);

/// Creates those of these folders that the config uses.
void make_dev_store_folders(const config::BrokerConfig& config, const std::string& data);

/// Lines for the start's summary. They also say if millrace-table is missing.
std::string describe_dev_features(const config::BrokerConfig& config);

}  // namespace millrace::app
