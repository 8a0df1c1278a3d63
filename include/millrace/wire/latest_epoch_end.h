// include/millrace/wire/latest_epoch_end.h: the latest possible end of a diverging epoch.
//
// A leader that has copied a compacted log does not know where in a gap an epoch ended. It names
// the start of the gap as the diverging offset, and the end of the gap in this tagged field of the
// partition in a Fetch response. Apache Kafka and older Millrace ignore the field.
//   field: int8 version 1, int64 offset
#pragma once

#include <cstdint>
#include <optional>

#include "millrace/wire/tags.h"

namespace millrace::wire {

inline constexpr uint32_t kLatestEpochEndTag = 19'832;

RawTag encode_latest_epoch_end(int64_t offset);
/// Nothing if the field is absent, malformed or of an unknown version.
std::optional<int64_t> find_latest_epoch_end(const UnknownTags& tags);

}  // namespace millrace::wire
