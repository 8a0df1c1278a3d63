// include/millrace/net/object_threads.h: env/async_objects.h on threads that start on demand.
#pragma once

#include <memory>

#include "millrace/env/async_objects.h"
#include "millrace/objects/store_settings.h"

namespace millrace::net {

class Runtime;

/// `cipher` may be null. `cores` bounds the threads that
/// compute. Destroying it waits for the threads, so its stores must be gone by then.
std::unique_ptr<env::AsyncObjects> make_object_threads(
    Runtime& runtime, objects::StoreSettings settings,
    std::shared_ptr<const env::SegmentCipher> cipher, uint32_t cores);

}  // namespace millrace::net
