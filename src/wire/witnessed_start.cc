// src/wire/witnessed_start.cc: the tagged field that explains a leader's log start.
#include "millrace/wire/witnessed_start.h"

#include "wire/offset_field.h"

namespace millrace::wire {

RawTag encode_witnessed_start(int64_t offset) {
    return encode_offset_field(kWitnessedStartTag, offset);
}

std::optional<int64_t> find_witnessed_start(const UnknownTags& tags) {
    return find_offset_field(tags, kWitnessedStartTag);
}

}  // namespace millrace::wire
