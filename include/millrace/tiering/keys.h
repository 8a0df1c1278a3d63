// include/millrace/tiering/keys.h: the names of a segment's objects, as Aiven's plugin has them.
//
//     TOPIC-TOPICID/PARTITION/STARTOFFSET-SEGMENTID.{log,indexes,rsm-manifest}
//
// All keys are relative to the store's prefix.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/tiering/segment.h"

namespace millrace::tiering {

/// All objects that are not segments.
inline constexpr std::string_view kOwnFolder = "_millrace/";

enum class ObjectKind : uint8_t { Log, Indexes, Manifest };

/// "orders-ID/"
std::string topic_folder(std::string_view topic, const Uuid& topic_id);
/// "orders-ID/3/"
std::string partition_folder(const RemotePartition& partition);
/// Where the object is written, read and deleted. A key in the segment's custom metadata replaces
/// the computed one.
std::string object_key(const RemotePartition& partition, const RemoteSegment& segment,
                       ObjectKind kind);
/// The prefix in the segment's custom metadata, which replaces the store's: env::ObjectOptions.
std::optional<std::string> object_prefix(const RemoteSegment& segment);

struct ParsedKey {
    RemotePartition partition;
    Offset start;
    Uuid segment_id;
    ObjectKind kind = ObjectKind::Log;
};
/// Reads "orders-ID", without a slash. The index of the result is 0.
std::optional<RemotePartition> parse_topic_folder(std::string_view name);
/// Nothing if `key` is not the key of a segment's object.
std::optional<ParsedKey> parse_key(std::string_view key);

/// What the plugin can put into a segment's custom metadata.
struct CustomMetadata {
    std::optional<int64_t> stored_bytes;  // of all three objects
    std::optional<std::string> prefix;
    std::optional<std::string> key;  // without prefix and suffix
};
/// Nothing if the bytes have another format. Unknown tags are skipped.
std::optional<CustomMetadata> parse_custom_metadata(std::string_view bytes);

}  // namespace millrace::tiering
