// src/wire/witnessed_start.cc: the tagged field that explains a leader's log start.
#include "millrace/wire/witnessed_start.h"

#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::wire {
namespace {
constexpr int8_t kWitnessedStartVersion = 1;
}

RawTag encode_witnessed_start(int64_t offset) {
    Writer writer;
    writer.i8(kWitnessedStartVersion);
    writer.i64(offset);
    return {kWitnessedStartTag, writer.finish_flat()};
}

std::optional<int64_t> find_witnessed_start(const UnknownTags& tags) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        if (tags[i].tag != kWitnessedStartTag) continue;
        Reader reader(tags[i].data.view());
        const bool is_known = reader.i8() == kWitnessedStartVersion;
        const int64_t offset = reader.i64();
        if (is_known && reader.ok() && offset >= 0) return offset;
    }
    return std::nullopt;
}

}  // namespace millrace::wire
