// src/placement/by_load.h: evens a draft by the model of load.
#pragma once

#include "placement/draft.h"

namespace millrace::placement {

/// Without Request::balance, only the brokers of the planned copies change.
/// Updates the draft's bounds. True if a set has changed; the leaders are then still to be chosen.
bool even_by_load(Draft& draft);

}  // namespace millrace::placement
