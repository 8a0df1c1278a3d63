// src/app/dev_tables.h: where `millrace dev` keeps tables.
#pragma once

#include <string>

#include "millrace/config/config.h"

namespace millrace::app {

/// Adds table.url, unless millrace-table is not installed. The folder is `data`/tables. It is
/// `data`/.tables if `data` is the log directory, where only hidden folders may stand beside
/// partitions.
void add_dev_table_url(metadata::ConfigMap& config, const std::string& data);

/// Creates the folder of table.url if it is one of those.
void make_dev_table_folder(const config::BrokerConfig& config, const std::string& data);

/// A line for the start's summary, or nothing.
std::string describe_dev_tables(const config::BrokerConfig& config);

}  // namespace millrace::app
