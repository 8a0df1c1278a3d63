// include/millrace/wire/captured_offset.h: how far a table has a partition's records.
//
// A leader sends it to followers in a tagged field of the partition in a Fetch response. Apache
// Kafka and older Millrace ignore the field.
//   field: int8 version, int32 leader epoch, uint32 CRC-32C of the table's name, int64 offset
#pragma once

#include <cstdint>
#include <optional>

#include "millrace/wire/tags.h"

namespace millrace::wire {

inline constexpr uint32_t kCapturedOffsetTag = 19'830;

struct CapturedOffset {
    int64_t offset = -1;  // the first offset that the table lacks; -1: not known
    int32_t leader_epoch = -1;
    uint32_t table = 0;
};

RawTag encode_captured_offset(const CapturedOffset& captured);
/// Nothing if the field is absent, malformed or of an unknown version.
std::optional<CapturedOffset> find_captured_offset(const UnknownTags& tags);

}  // namespace millrace::wire
