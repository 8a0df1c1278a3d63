// include/millrace/wire/expected_offset.h: a condition on a Produce request, in a tagged field.
//
// The request has one batch for one partition, outside a transaction. The leader appends it only
// if its first record gets this offset, and otherwise responds with OFFSET_OUT_OF_RANGE. Apache
// Kafka and older Millrace ignore the field and append the batch anyway.
//   field: int8 version, int64 offset
#pragma once

#include <cstdint>
#include <optional>

#include "millrace/base/result.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/tags.h"
#include "millrace/wire/writer.h"

namespace millrace::wire {

inline constexpr uint32_t kExpectedOffsetTag = 19'820;
inline constexpr int8_t kExpectedOffsetVersion = 1;

inline RawTag encode_expected_offset(int64_t offset) {
    Writer writer;
    writer.i8(kExpectedOffsetVersion);
    writer.i64(offset);
    return {kExpectedOffsetTag, writer.finish_flat()};
}

/// Nothing without the field. A condition that cannot be read must refuse the request.
inline Result<std::optional<int64_t>> find_expected_offset(const UnknownTags& tags) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        if (tags[i].tag != kExpectedOffsetTag) continue;
        Reader reader(tags[i].data.view());
        const int8_t version = reader.i8();
        const int64_t offset = reader.i64();
        if (!reader.ok() || version != kExpectedOffsetVersion || reader.remaining() != 0) {
            return {Errc::Corrupt, "the expected offset is malformed or has an unknown version"};
        }
        return std::optional(offset);
    }
    return std::optional<int64_t>();
}

}  // namespace millrace::wire
