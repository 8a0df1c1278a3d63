// tests/sim/tiered/zoo.h: the planted faults of tiered storage that are lies of the store.
#pragma once

#include <string_view>

#include "sim/tiered/store.h"

namespace millrace::sim::tiered {

/// Does nothing if the fault of that name is a lie in Kafka's protocol.
void plant(std::string_view fault, Store& store);

}  // namespace millrace::sim::tiered
