// src/app/format.h: `millrace storage`, with the commands and flags of kafka-storage.
#pragma once

#include "cli/cli.h"
#include "millrace/config/config.h"
#include "millrace/format/storage_format.h"

namespace millrace::app {

/// Throws a usage error if the file is not a valid config.
config::BrokerConfig load_node_config(const std::string& path);

/// What the config says about formatting; the command line's part is left at its defaults.
format::StorageFormatOptions format_options(const config::BrokerConfig& config);

/// `storage` and what is below it. Kafka's texts, data to standard output; exit code 1 as in Kafka.
void add_storage_commands(cli::Command root, cli::Context& context);

/// Seeds from the operating system; the only randomness of a format.
Rng system_rng();

}  // namespace millrace::app
