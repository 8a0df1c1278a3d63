// include/millrace/services/log_health_service.h: service calls and metrics about damaged logs.
#pragma once

#include <memory>

#include "millrace/services/service.h"

namespace millrace::services {

/// log.status needs Describe on the cluster, and has no body. It responds with JSON of version 1,
/// which `millrace log status` prints, about the topics that the caller may describe.
/// log.giveup needs Delete on the topic: {"version": 1, "topic", "partition", "first", "last"}.
/// log.accept is like it, for unconfirmed offsets.
/// log.read and log.producers need ClusterAction, and are for other brokers.
std::unique_ptr<Service> make_log_health_service(const ServiceContext& context);

}  // namespace millrace::services
