// src/wire/offset_field.h: a tagged field that holds a version and one offset.
#pragma once

#include <cstdint>
#include <optional>

#include "millrace/wire/reader.h"
#include "millrace/wire/tags.h"
#include "millrace/wire/writer.h"

namespace millrace::wire {

inline constexpr int8_t kOffsetFieldVersion = 1;

inline RawTag encode_offset_field(uint32_t tag, int64_t offset) {
    Writer writer;
    writer.i8(kOffsetFieldVersion);
    writer.i64(offset);
    return {tag, writer.finish_flat()};
}

inline std::optional<int64_t> find_offset_field(const UnknownTags& tags, uint32_t tag) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        if (tags[i].tag != tag) continue;
        Reader reader(tags[i].data.view());
        const bool is_known = reader.i8() == kOffsetFieldVersion;
        const int64_t offset = reader.i64();
        if (is_known && reader.ok() && offset >= 0) return offset;
    }
    return std::nullopt;
}

}  // namespace millrace::wire
