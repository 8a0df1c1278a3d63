// include/millrace/objects/store_check.h: tries every kind of request that tables or tiered
// storage need.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "millrace/env/object_store.h"

namespace millrace::objects {

struct CheckStep {
    std::string name;
    bool skipped = false;
    /// Done if the store did what the step expects. Invalid if it did something else.
    env::ObjectOutcome outcome = env::ObjectOutcome::Done;
    std::string problem;
    std::string fix;
};

/// Only tables need conditional writes and overwrites.
enum class StoreUse : uint8_t { Tables, TieredStorage };

/// Writes, reads, lists and removes the object `key`, which must not exist. A denied step does not
/// end the check, so that it finds every missing permission. Blocking.
std::vector<CheckStep> check_store(env::ObjectStore& store, const std::string& key,
                                   StoreUse use = StoreUse::Tables);

}  // namespace millrace::objects
