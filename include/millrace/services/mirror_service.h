// include/millrace/services/mirror_service.h: mirrors, apart from copying their records.
//
// The active broker with the lowest id refreshes topics, configs, ACLs and group offsets, and
// completes stops and cuts. Every broker serves the calls of `millrace mirror`.
// src/mirroring/README.md lists the calls.
#pragma once

#include <memory>

#include "millrace/services/service.h"

namespace millrace::services {

std::unique_ptr<Service> make_mirror_service(const ServiceContext& context);

}  // namespace millrace::services
