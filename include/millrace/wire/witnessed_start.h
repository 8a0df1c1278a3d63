// include/millrace/wire/witnessed_start.h: whether a leader can explain its log start.
//
// A log start above this offset was set by retention or an order. One at this offset may also come
// from lost files. The leader sends it in a tagged field of the partition in a Fetch response, to a
// follower with a lower log start. Apache Kafka and older Millrace ignore the field.
//   field: int8 version 1, int64 offset
#pragma once

#include <cstdint>
#include <optional>

#include "millrace/wire/tags.h"

namespace millrace::wire {

inline constexpr uint32_t kWitnessedStartTag = 19'831;

RawTag encode_witnessed_start(int64_t offset);
/// Nothing if the field is absent, malformed or of an unknown version.
std::optional<int64_t> find_witnessed_start(const UnknownTags& tags);

}  // namespace millrace::wire
