// src/config/config_tiered.h: the broker keys of tiered storage.
#pragma once

#include <string>
#include <vector>

#include "config/config_reader.h"
#include "millrace/config/config.h"

namespace millrace::config {

void read_tiered_storage(const ConfigReader& reader, BrokerConfig& config);
/// The store itself is checked by objects/store_settings.h.
std::vector<std::string> tiered_storage_faults(const ConfigReader& reader);

}  // namespace millrace::config
