// src/tiering/manifest.cc: the layout of a stored segment, and its manifest's JSON both ways.
#include "millrace/tiering/manifest.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <limits>
#include <nlohmann/json.hpp>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/encoding.h"
#include "millrace/base/json_limits.h"
#include "millrace/metadata/topic_name.h"
#include "millrace/record/compression.h"
#include "millrace/wire/reader.h"

namespace millrace::tiering {
namespace {

constexpr std::array<const char*, kIndexKinds> kIndexMembers{
    "offset", "timestamp", "producerSnapshot", "leaderEpoch", "transaction"};
constexpr auto kTransactionIndex = static_cast<size_t>(IndexKind::Transaction);
/// The last member of a manifest that Millrace wrote: the CRC-32C of the text before it.
constexpr std::string_view kOwnCrcMember = ",\"crc\":";
constexpr int64_t kJavaIntMax = std::numeric_limits<int32_t>::max();
constexpr int64_t kJavaLongMax = std::numeric_limits<int64_t>::max();
constexpr int64_t kCrcMax = std::numeric_limits<uint32_t>::max();
/// A segment has one member for each of its leader epochs.
constexpr JsonLimits kManifestLimits{kManifestBytesMax, 16, 100'000};

/// Reads members by type, and keeps the first fault. A member that is wrong reads as empty.
class ManifestFields {
  public:
    using Value = nlohmann::json;

    static const Value& member(const Value& object, const char* name) {
        static const Value kAbsent;  // NOLINT(readability-identifier-naming)
        const auto found = object.find(name);
        return found == object.end() ? kAbsent : *found;
    }
    int64_t number_in(const Value& value, const char* name, int64_t min, int64_t max) {
        const bool fits = value.is_number_unsigned()
                              ? value.get<uint64_t>() <= static_cast<uint64_t>(kJavaLongMax)
                              : value.is_number_integer();
        const int64_t found = fits ? value.get<int64_t>() : min;
        require(fits && min <= found && found <= max, name);
        return std::clamp(found, min, max);
    }
    int64_t number(const Value& object, const char* name, int64_t min, int64_t max) {
        return number_in(member(object, name), name, min, max);
    }
    uint32_t size(const Value& object, const char* name, int64_t min = 0) {
        return static_cast<uint32_t>(number(object, name, min, kJavaIntMax));
    }
    std::string text(const Value& object, const char* name) {
        const Value& value = member(object, name);
        require(value.is_string(), name);
        return value.is_string() ? value.get<std::string>() : std::string();
    }
    bool flag(const Value& object, const char* name) {
        const Value& value = member(object, name);
        require(value.is_boolean(), name);
        return value.is_boolean() && value.get<bool>();
    }
    Uuid id(const Value& object, const char* name) {
        const std::optional<Uuid> parsed = Uuid::parse(text(object, name));
        require(parsed.has_value(), name);
        return parsed.value_or(kZeroUuid);
    }
    std::string base64(std::string_view encoded, const char* name) {
        const auto bytes = decode_base64(encoded);
        require(bytes.has_value(), name);
        return bytes ? std::string(bytes->begin(), bytes->end()) : std::string();
    }
    void require(bool holds, const char* name) {
        if (!holds && fault_ == nullptr) fault_ = name;
    }
    const char* fault() const { return fault_; }

  private:
    const char* fault_ = nullptr;
};

/// The sizes are a count, a base, a width, a difference for each but the last, and the last.
bool read_chunk_sizes(std::string_view frame, Manifest& manifest) {
    const uint32_t count = manifest.chunk_count();
    if (count > kListedChunksMax) return false;
    const Result<Buffer> bytes = record::decompress_all(
        record::CompressionType::Zstd, ByteView(frame), (uint64_t{count} + 4) * sizeof(int32_t));
    if (!bytes.ok()) return false;
    wire::Reader reader(*bytes);
    if (reader.u32() != count) return false;
    const uint64_t base = count > 1 ? reader.u32() : 0;
    const int width = count > 1 ? reader.i8() : 1;
    if (width < 1 || width > 4) return false;
    uint64_t end = 0;
    for (uint32_t chunk = 0; chunk < count && reader.ok(); ++chunk) {
        const bool is_last = chunk + 1 == count;
        uint64_t size = 0;
        for (int left = is_last ? 4 : width; left > 0; --left) {
            size = size << 8 | static_cast<uint8_t>(reader.i8());
        }
        if (!is_last) size += base;
        if (size > static_cast<uint64_t>(kJavaIntMax)) return false;
        end += size;
        manifest.chunk_ends.push_back(end);
    }
    return reader.ok() && reader.remaining() == 0;
}

bool chunk_size_fits(const Manifest& manifest, uint32_t chunk) {
    const uint64_t overhead = manifest.encryption ? kEncryptionOverheadBytes : 0;
    const uint64_t stored = manifest.stored_chunk(chunk).size;
    if (manifest.compressed) return stored > overhead;
    return stored == manifest.original_chunk_bytes(chunk) + overhead;
}

void read_chunk_index(ManifestFields& fields, const ManifestFields::Value& index,
                      Manifest& manifest) {
    manifest.chunk_bytes = fields.size(index, "originalChunkSize", 1);
    manifest.segment.size = static_cast<int32_t>(fields.size(index, "originalFileSize"));
    const std::string type = fields.text(index, "type");
    if (type == "variable") {
        const char* const name = "transformedChunks";
        fields.require(read_chunk_sizes(fields.base64(fields.text(index, name), name), manifest),
                       name);
    } else {
        fields.require(type == "fixed", "type");
        manifest.stored_chunk_bytes = fields.size(index, "transformedChunkSize");
        manifest.stored_last_chunk_bytes = fields.size(index, "finalTransformedChunkSize");
    }
    const uint32_t count = manifest.chunk_count();
    if (fields.fault() != nullptr || count == 0) return;
    bool fits = chunk_size_fits(manifest, 0) && chunk_size_fits(manifest, count - 1);
    for (uint32_t chunk = 1; chunk < manifest.chunk_ends.size(); ++chunk) {
        fits = fits && chunk_size_fits(manifest, chunk);
    }
    fields.require(fits, "chunkIndex");
}

void read_index_ranges(ManifestFields& fields, const ManifestFields::Value& indexes,
                       Manifest& manifest) {
    for (size_t kind = 0; kind < kIndexKinds; ++kind) {
        const auto& range = ManifestFields::member(indexes, kIndexMembers[kind]);
        if (kind == kTransactionIndex && range.is_null()) {
            // A damaged name must not pass for a segment without aborted transactions.
            return fields.require(indexes.contains(kIndexMembers[kind]) || indexes.size() == kind,
                                  kIndexMembers[kind]);
        }
        manifest.indexes[kind] = {fields.size(range, "position"), fields.size(range, "size")};
        const uint64_t size = manifest.indexes[kind].size;
        fields.require(!manifest.encryption || size == 0 || size >= kEncryptionOverheadBytes,
                       kIndexMembers[kind]);
    }
    manifest.has_transaction_index = true;
}

void read_described_segment(ManifestFields& fields, const ManifestFields::Value& described,
                            Manifest& manifest) {
    const auto& id = ManifestFields::member(described, "remoteLogSegmentId");
    const auto& owner = ManifestFields::member(id, "topicIdPartition");
    const auto& name = ManifestFields::member(owner, "topicPartition");
    manifest.partition = {fields.text(name, "topic"), fields.id(owner, "topicId"),
                          PartitionIndex(static_cast<int32_t>(fields.size(name, "partition")))};
    fields.require(!metadata::topic_name_fault(manifest.partition.topic), "topic");

    RemoteSegment& segment = manifest.segment;
    segment.id = fields.id(id, "id");
    segment.start = Offset(fields.number(described, "startOffset", 0, kJavaLongMax));
    segment.end = Offset(fields.number(described, "endOffset", 0, kJavaLongMax));
    segment.max_timestamp = {fields.number(described, "maxTimestampMs", INT64_MIN, kJavaLongMax)};
    segment.event_time = {fields.number(described, "eventTimestampMs", INT64_MIN, kJavaLongMax)};
    segment.broker =
        NodeId(static_cast<int32_t>(fields.number(described, "brokerId", -1, kJavaIntMax)));
    segment.state = SegmentState::CopyFinished;
    segment.txn_index_empty = !manifest.has_transaction_index;

    const char* const epochs_name = "segmentLeaderEpochs";
    const auto& listed = ManifestFields::member(described, epochs_name);
    std::vector<EpochEntry> epochs;
    for (auto entry = listed.begin(); listed.is_object() && entry != listed.end(); ++entry) {
        const std::string& digits = entry.key();
        LeaderEpoch epoch;
        const char* const last = digits.data() + digits.size();
        const auto [end, error] = std::from_chars(digits.data(), last, epoch.value);
        fields.require(error == std::errc() && end == last, epochs_name);
        epochs.push_back({epoch, Offset(fields.number_in(*entry, epochs_name, 0, kJavaLongMax))});
    }
    std::ranges::sort(epochs, {}, &EpochEntry::epoch);
    segment.epochs = std::move(epochs);
    fields.require(segment.well_formed(), epochs_name);
}

void read_own_members(ManifestFields& fields, const ManifestFields::Value& own,
                      std::string_view json, Manifest& manifest) {
    const auto& crcs = ManifestFields::member(own, "indexCrcs");
    if (crcs.is_array() && crcs.size() == kIndexKinds) {
        manifest.index_crcs.emplace();
        for (size_t kind = 0; kind < kIndexKinds; ++kind) {
            (*manifest.index_crcs)[kind] =
                static_cast<uint32_t>(fields.number_in(crcs[kind], "indexCrcs", 0, kCrcMax));
        }
    }
    if (!ManifestFields::member(own, "logCrc").is_null()) {
        manifest.log_crc = static_cast<uint32_t>(fields.number(own, "logCrc", 0, kCrcMax));
    }
    if (ManifestFields::member(own, "crc").is_null()) return;
    const uint32_t computed = crc32c(ByteView(json.substr(0, json.rfind(kOwnCrcMember))));
    fields.require(fields.number(own, "crc", 0, kCrcMax) == computed, "crc");
}

void append_described_segment(const Manifest& manifest, std::string& out) {
    const RemoteSegment& segment = manifest.segment;
    out += fmt::format(
        R"("remoteLogSegmentMetadata":{{"remoteLogSegmentId":{{"topicIdPartition":{{)"
        R"("topicId":"{}","topicPartition":{{"topic":"{}","partition":{}}}}},"id":"{}"}},)"
        R"("startOffset":{},"endOffset":{},"maxTimestampMs":{},"brokerId":{},)"
        R"("eventTimestampMs":{},"segmentLeaderEpochs":{{)",
        manifest.partition.topic_id.to_string(), manifest.partition.topic,
        manifest.partition.index.value, segment.id.to_string(), segment.start.value,
        segment.end.value, segment.max_timestamp.value, segment.broker.value,
        segment.event_time.value);
    for (const EpochEntry& entry : segment.epochs) {
        if (&entry != segment.epochs.begin()) out += ',';
        out += fmt::format(R"("{}":{})", entry.epoch.value, entry.start_offset.value);
    }
    out += fmt::format(R"(}},"txnIdxEmpty":{})", segment.txn_index_empty);
    if (const auto& crcs = manifest.index_crcs) {
        out += fmt::format(R"(,"millrace":{{"version":1,"indexCrcs":[{},{},{},{},{}])", (*crcs)[0],
                           (*crcs)[1], (*crcs)[2], (*crcs)[3], (*crcs)[4]);
        if (manifest.log_crc) out += fmt::format(R"(,"logCrc":{})", *manifest.log_crc);
        out += fmt::format("{}{}}}", kOwnCrcMember, crc32c(ByteView(out)));
    }
    out += '}';
}

}  // namespace

uint32_t Manifest::chunk_count() const {
    return static_cast<uint32_t>((static_cast<uint64_t>(segment.size) + chunk_bytes - 1) /
                                 chunk_bytes);
}

StoredRange Manifest::stored_chunk(uint32_t chunk) const {
    MILLRACE_ASSERT(chunk < chunk_count(), "a chunk of the segment");
    if (chunk_ends.empty()) {
        return {uint64_t{chunk} * stored_chunk_bytes,
                chunk + 1 == chunk_count() ? stored_last_chunk_bytes : stored_chunk_bytes};
    }
    const uint64_t position = chunk == 0 ? 0 : chunk_ends[chunk - 1];
    return {position, chunk_ends[chunk] - position};
}

uint32_t Manifest::original_chunk_bytes(uint32_t chunk) const {
    MILLRACE_ASSERT(chunk < chunk_count(), "a chunk of the segment");
    return std::min(chunk_bytes, static_cast<uint32_t>(segment.size) - chunk * chunk_bytes);
}

uint64_t Manifest::log_object_bytes() const {
    return chunk_count() == 0 ? 0 : stored_chunk(chunk_count() - 1).end();
}

uint64_t Manifest::indexes_object_bytes() const {
    uint64_t end = 0;
    for (const StoredRange& range : indexes)
        end = std::max(end, range.end());
    return end;
}

Manifest make_manifest(RemotePartition partition, RemoteSegment segment,
                       const std::array<uint64_t, kIndexKinds>& index_bytes,
                       std::optional<ManifestEncryption> encryption, uint32_t chunk_bytes) {
    const uint32_t overhead = encryption ? kEncryptionOverheadBytes : 0;
    Manifest manifest;
    manifest.has_transaction_index = !segment.txn_index_empty;
    manifest.partition = std::move(partition);
    manifest.segment = std::move(segment);
    manifest.encryption = std::move(encryption);
    manifest.chunk_bytes = chunk_bytes;
    manifest.stored_chunk_bytes = chunk_bytes + overhead;
    if (const uint32_t count = manifest.chunk_count(); count > 0) {
        manifest.stored_last_chunk_bytes = manifest.original_chunk_bytes(count - 1) + overhead;
    }
    uint64_t position = 0;
    for (size_t kind = 0; kind < kIndexKinds; ++kind) {
        if (kind == kTransactionIndex && !manifest.has_transaction_index) break;
        const uint64_t size = index_bytes[kind] == 0 ? 0 : index_bytes[kind] + overhead;
        manifest.indexes[kind] = {position, size};
        position += size;
    }
    return manifest;
}

std::string encode_manifest(const Manifest& manifest) {
    MILLRACE_ASSERT(manifest.has_segment && manifest.chunk_ends.empty(), "a manifest of ours");
    std::string out = fmt::format(
        R"({{"version":"1","chunkIndex":{{"type":"fixed","originalChunkSize":{},)"
        R"("originalFileSize":{},"transformedChunkSize":{},"finalTransformedChunkSize":{}}},)"
        R"("segmentIndexes":{{)",
        manifest.chunk_bytes, manifest.segment.size, manifest.stored_chunk_bytes,
        manifest.stored_last_chunk_bytes);
    for (size_t kind = 0; kind < kIndexKinds; ++kind) {
        const StoredRange& range = manifest.indexes[kind];
        out += fmt::format(R"({}"{}":)", kind == 0 ? "" : ",", kIndexMembers[kind]);
        out += kind == kTransactionIndex && !manifest.has_transaction_index
                   ? std::string("null")
                   : fmt::format(R"({{"position":{},"size":{}}})", range.position, range.size);
    }
    out += fmt::format(R"(}},"compression":{},)", manifest.compressed);
    if (const auto& encryption = manifest.encryption) {
        const nlohmann::json data_key =
            encryption->key_id + ":" + encode_base64(ByteView(encryption->wrapped_key));
        out += fmt::format(R"("encryption":{{"dataKey":{},"aad":"{}"}},)",
                           data_key.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace),
                           encode_base64(ByteView(encryption->aad)));
    }
    append_described_segment(manifest, out);
    return out + "}";
}

Result<Manifest> parse_manifest(std::string_view json) {
    if (const std::string limit = exceeded_json_limit(json, kManifestLimits); !limit.empty()) {
        return {Errc::Corrupt, "the manifest " + limit};
    }
    const auto root = nlohmann::json::parse(json, nullptr, false);
    if (!root.is_object()) return {Errc::Corrupt, "the manifest is not a JSON object"};
    ManifestFields fields;
    if (fields.text(root, "version") != "1" && fields.fault() == nullptr) {
        Manifest other;
        const auto& described = ManifestFields::member(root, "remoteLogSegmentMetadata");
        read_own_members(fields, ManifestFields::member(described, "millrace"), json, other);
        if (fields.fault() != nullptr) return {Errc::Corrupt, "the manifest has a wrong checksum"};
        return {Errc::Unsupported, "the manifest's version is not 1"};
    }
    Manifest manifest;
    manifest.compressed = fields.flag(root, "compression");
    if (const auto& encryption = ManifestFields::member(root, "encryption");
        !encryption.is_null()) {
        const std::string data_key = fields.text(encryption, "dataKey");
        const size_t colon = data_key.rfind(':');
        fields.require(colon != std::string::npos, "dataKey");
        manifest.encryption = {data_key.substr(0, colon),
                               fields.base64(data_key.substr(colon + 1), "dataKey"),
                               fields.base64(fields.text(encryption, "aad"), "aad")};
    }
    read_chunk_index(fields, ManifestFields::member(root, "chunkIndex"), manifest);
    read_index_ranges(fields, ManifestFields::member(root, "segmentIndexes"), manifest);
    const auto& described = ManifestFields::member(root, "remoteLogSegmentMetadata");
    manifest.has_segment = !described.is_null();
    if (manifest.has_segment) {
        read_described_segment(fields, described, manifest);
        read_own_members(fields, ManifestFields::member(described, "millrace"), json, manifest);
    }
    if (fields.fault() == nullptr) return manifest;
    return {Errc::Corrupt, fmt::format("the manifest's {} is missing or wrong", fields.fault())};
}

}  // namespace millrace::tiering
