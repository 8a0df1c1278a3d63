// src/wire/captured_offset.cc: the tagged field with a table's captured offset.
#include "millrace/wire/captured_offset.h"

#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::wire {
namespace {
constexpr int8_t kCapturedOffsetVersion = 1;
}

RawTag encode_captured_offset(const CapturedOffset& captured) {
    Writer writer;
    writer.i8(kCapturedOffsetVersion);
    writer.i32(captured.leader_epoch);
    writer.i32(static_cast<int32_t>(captured.table));
    writer.i64(captured.offset);
    return {kCapturedOffsetTag, writer.finish_flat()};
}

std::optional<CapturedOffset> find_captured_offset(const UnknownTags& tags) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        if (tags[i].tag != kCapturedOffsetTag) continue;
        Reader reader(tags[i].data.view());
        if (reader.i8() != kCapturedOffsetVersion) return std::nullopt;
        CapturedOffset captured;
        captured.leader_epoch = reader.i32();
        captured.table = static_cast<uint32_t>(reader.i32());
        captured.offset = reader.i64();
        if (!reader.ok() || captured.offset < 0) return std::nullopt;
        return captured;
    }
    return std::nullopt;
}

}  // namespace millrace::wire
