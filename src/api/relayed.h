// src/api/relayed.h: requests that a broker sends for clients of its HTTP API (broker/relay.h).
#pragma once

#include "millrace/api/request_context.h"

namespace millrace::api {

/// The sender is not charged. It charges its readers itself, and names its writers
/// (wire/relayed_for.h).
bool is_relayed(const RequestContext& context);

}  // namespace millrace::api
