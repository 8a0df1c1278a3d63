// src/wire/latest_epoch_end.cc: the tagged field that bounds an uncertain diverging epoch.
#include "millrace/wire/latest_epoch_end.h"

#include "wire/offset_field.h"

namespace millrace::wire {

RawTag encode_latest_epoch_end(int64_t offset) {
    return encode_offset_field(kLatestEpochEndTag, offset);
}

std::optional<int64_t> find_latest_epoch_end(const UnknownTags& tags) {
    return find_offset_field(tags, kLatestEpochEndTag);
}

}  // namespace millrace::wire
