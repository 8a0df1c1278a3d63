// src/tiering/keys.cc: keys both ways, and the plugin's custom metadata.
#include "millrace/tiering/keys.h"

#include <fmt/core.h>

#include <array>
#include <charconv>

#include "millrace/metadata/topic_name.h"
#include "millrace/wire/reader.h"

namespace millrace::tiering {
namespace {

constexpr std::array<std::string_view, 3> kObjectSuffixes{".log", ".indexes", ".rsm-manifest"};
constexpr size_t kIdCharacters = 22;
constexpr size_t kOffsetDigits = 20;

template <class Number>
bool read_key_number(std::string_view text, Number& number) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    return error == std::errc() && end == text.data() + text.size() && number >= 0;
}

std::string computed_stem(const RemotePartition& partition, Offset start, const Uuid& id) {
    return fmt::format("{}{:020}-{}", partition_folder(partition), start.value, id.to_string());
}

CustomMetadata custom_of(const RemoteSegment& segment) {
    if (!segment.custom) return {};
    return parse_custom_metadata(*segment.custom).value_or(CustomMetadata{});
}

}  // namespace

std::string topic_folder(std::string_view topic, const Uuid& topic_id) {
    return fmt::format("{}-{}/", topic, topic_id.to_string());
}

std::string partition_folder(const RemotePartition& partition) {
    return fmt::format("{}{}/", topic_folder(partition.topic, partition.topic_id),
                       partition.index.value);
}

std::string object_key(const RemotePartition& partition, const RemoteSegment& segment,
                       ObjectKind kind) {
    std::optional<std::string> key = custom_of(segment).key;
    // A record must not make a broker read or delete objects that are not this segment's.
    if (!key || !key->ends_with(segment.id.to_string()) ||
        key->find(partition.topic_id.to_string()) == std::string::npos) {
        key = computed_stem(partition, segment.start, segment.id);
    }
    return key->append(kObjectSuffixes[static_cast<size_t>(kind)]);
}

std::optional<std::string> object_prefix(const RemoteSegment& segment) {
    std::optional<std::string> prefix = custom_of(segment).prefix;
    const bool leaves_bucket = prefix && ("/" + *prefix).find("/../") != std::string::npos;
    return leaves_bucket ? std::nullopt : prefix;
}

std::optional<RemotePartition> parse_topic_folder(std::string_view name) {
    if (name.size() < kIdCharacters + 2) return std::nullopt;
    const size_t dash = name.size() - kIdCharacters - 1;
    const std::optional<Uuid> id = Uuid::parse(name.substr(dash + 1));
    const std::string_view topic = name.substr(0, dash);
    if (name[dash] != '-' || !id || metadata::topic_name_fault(topic)) return std::nullopt;
    return RemotePartition{std::string(topic), *id, PartitionIndex(0)};
}

std::optional<ParsedKey> parse_key(std::string_view key) {
    const size_t first = key.find('/');
    const size_t last = key.rfind('/');
    if (first == last) return std::nullopt;
    const std::optional<RemotePartition> topic = parse_topic_folder(key.substr(0, first));
    const std::string_view name = key.substr(last + 1);
    if (!topic || name.size() <= kOffsetDigits + 1 + kIdCharacters) return std::nullopt;

    ParsedKey parsed;
    parsed.partition = *topic;
    const std::optional<Uuid> id = Uuid::parse(name.substr(kOffsetDigits + 1, kIdCharacters));
    if (!id || !read_key_number(name.substr(0, kOffsetDigits), parsed.start.value) ||
        !read_key_number(key.substr(first + 1, last - first - 1), parsed.partition.index.value)) {
        return std::nullopt;
    }
    parsed.segment_id = *id;
    // Only the spelling that object_key() gives counts.
    const std::string stem = computed_stem(parsed.partition, parsed.start, *id);
    if (!key.starts_with(stem)) return std::nullopt;
    for (size_t kind = 0; kind < kObjectSuffixes.size(); ++kind) {
        parsed.kind = static_cast<ObjectKind>(kind);
        if (key.substr(stem.size()) == kObjectSuffixes[kind]) return parsed;
    }
    return std::nullopt;
}

std::optional<CustomMetadata> parse_custom_metadata(std::string_view bytes) {
    wire::Reader reader{ByteView(bytes)};
    CustomMetadata custom;
    wire::UnknownTags ignored;
    for (wire::TagCursor tags = reader.begin_tags(); reader.next_tag(tags);) {
        switch (tags.tag) {
            case 0: custom.stored_bytes = reader.varlong(); break;
            case 1: custom.prefix = reader.string(true); break;
            case 2: custom.key = reader.string(true); break;
            default: reader.keep_tag(tags, ignored);
        }
    }
    if (!reader.ok() || reader.remaining() > 0) return std::nullopt;
    return custom;
}

}  // namespace millrace::tiering
