// src/config/config_groups.h: checks between the node keys of share and streams groups.
#pragma once

#include <vector>

#include "config/config_checks.h"

namespace millrace::config {

/// Kafka does not start with these values. They are warnings because earlier releases of Millrace
/// ignored the keys, and a node must still start after an upgrade.
void warn_of_share_and_streams_keys(const ConfigReader& reader,
                                    std::vector<ConfigWarning>& warnings);

}  // namespace millrace::config
