// include/millrace/services/dedup_status.h: the service call dedup.status, for `millrace doctor`.
#pragma once

#include <memory>

#include "millrace/services/service.h"

namespace millrace::services {

/// The request has no body. The response has this broker's figures of the topics that the caller
/// may describe: {"version": 1, "topics": {NAME: {"duplicates", "ids", "forgottenForCount",
/// "forgottenForMemory", "shortOfMemory"}}}. The last is true while an id that was forgotten for
/// lack of memory could still be in its window.
std::unique_ptr<Service> make_dedup_status(const ServiceContext& context);

}  // namespace millrace::services
