// src/api/repeats.h: takes repeated entries out of long requests for descriptions.
//
// Kafka answers each entry of these requests, also one that it has answered already. An entry of a
// few bytes can have an answer of megabytes, so one request could take all memory. Short lists are
// answered as in Kafka; in a longer one, only the first of equal entries is. Clients find answers
// by name.
#pragma once

#include <cstddef>

#include "api/served_apis.h"

namespace millrace::api {

inline constexpr size_t kEntriesWithRepeatsMax = 16;

void drop_repeats(wire::ConsumerGroupDescribeRequest& request);
void drop_repeats(wire::DescribeConfigsRequest& request);
void drop_repeats(wire::DescribeGroupsRequest& request);
void drop_repeats(wire::DescribeProducersRequest& request);
void drop_repeats(wire::DescribeTransactionsRequest& request);
void drop_repeats(wire::OffsetFetchRequest& request);
void drop_repeats(wire::DescribeShareGroupOffsetsRequest& request);
void drop_repeats(wire::ShareGroupDescribeRequest& request);
void drop_repeats(wire::StreamsGroupDescribeRequest& request);

/// The answers to other requests are about as large as their entries.
template <class Request>
void drop_repeats(Request&) {}

}  // namespace millrace::api
