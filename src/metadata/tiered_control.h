// src/metadata/tiered_control.h: the rules between the configs of a tiered topic.
#pragma once

#include "millrace/metadata/config_schema.h"

namespace millrace::metadata {

/// `stored` are the topic's own configs now, and `wanted` are all that it would hold. The texts are
/// those of Kafka's LogConfig.
ConfigCheck check_tiered_configs(const ConfigMap& stored, const ConfigMap& wanted,
                                 const BrokerConfigLayers& layers);

}  // namespace millrace::metadata
