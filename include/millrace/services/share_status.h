// include/millrace/services/share_status.h: the service call share.status, for `group describe`.
#pragma once

#include <memory>

#include "millrace/services/service.h"

namespace millrace::services {

/// The request's body is the id of a share group, on which the caller needs DESCRIBE. The response
/// has the group's partitions that this broker leads and whose topic the caller may describe:
/// {"version": 1, "partitions": {"TOPIC-PARTITION": {"inFlight", "acquired", "redelivered",
/// "rejected", "deadLetters", "deadLetterFailures"}}}.
std::unique_ptr<Service> make_share_status(const ServiceContext& context);

}  // namespace millrace::services
