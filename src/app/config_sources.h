// src/app/config_sources.h: adds to a config what it refers to: other files and variables.
#pragma once

#include "app/config_file.h"
#include "app/environment.h"

namespace millrace::app {

/// Runs after variables and overrides are applied, and before the config is checked. In this order:
/// 1. resolves the placeholders of config providers;
/// 2. brings protocol names into the letter case that the table of keys expects;
/// 3. does what the start scripts of Kafka's images do, and records it in `environment`;
/// 4. copies the entries of the JAAS file to listeners that have no sasl.jaas.config.
/// Faults become notes of `file`.
void complete_config(ConfigFile& file, Environment& environment, const ContainerFiles& files);
/// For a config to which no variables apply.
void complete_config(ConfigFile& file);

/// The config of the node in this container, from its variables and mounted files.
ConfigFile own_container_config();

}  // namespace millrace::app
