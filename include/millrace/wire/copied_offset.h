// include/millrace/wire/copied_offset.h: marks a group offset that a mirror has committed.
//
// The tagged field has one byte, its version. It stands in a partition of OffsetCommit and in the
// stored OffsetCommitValue. A group of OffsetFetch that has it gets it with each such partition.
// Apache Kafka and older Millrace ignore the field.
#pragma once

#include <cstdint>
#include <string_view>

#include "millrace/wire/tags.h"

namespace millrace::wire {

inline constexpr uint32_t kCopiedOffsetTag = 19'871;
inline constexpr std::string_view kCopiedOffsetVersion = "\1";

inline void mark_as_copied(UnknownTags& tags) {
    tags.add({kCopiedOffsetTag, Buffer::copy_of(ByteView(kCopiedOffsetVersion))});
}

inline bool is_marked_as_copied(const UnknownTags& tags) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        if (tags[i].tag == kCopiedOffsetTag) return tags[i].data.text() == kCopiedOffsetVersion;
    }
    return false;
}

}  // namespace millrace::wire
