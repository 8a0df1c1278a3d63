// src/tiering/backups.cc: keys and formats of the backups of metadata, offsets and schemas.
#include "millrace/tiering/backups.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <memory>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "millrace/metadata/snapshot.h"
#include "millrace/metadata/topic_name.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/record/control_record.h"
#include "millrace/record/record_reader.h"
#include "millrace/tiering/keys.h"
#include "millrace/wire/gen/snapshot_footer_record.h"
#include "millrace/wire/gen/snapshot_header_record.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"
#include "tiering/batch_list.h"

namespace millrace::tiering {
namespace {

constexpr int16_t kBackupVersion = 1;
constexpr int16_t kBackupOffsetFetchVersion = 8;
constexpr uint32_t kBackupTopicIdTag = 0;

Status bad_backup(std::string text) { return {Errc::Corrupt, std::move(text)}; }

/// Whether `text` is `pattern`, in which '#' stands for a digit.
bool has_digit_pattern(std::string_view text, std::string_view pattern) {
    return std::ranges::equal(text, pattern, [](char found, char wanted) {
        return wanted == '#' ? found >= '0' && found <= '9' : found == wanted;
    });
}

/// As in DescribeConfigs, a broker's key is taken for a secret unless its type is known.
bool is_plain_config(metadata::ConfigResource resource, std::string_view name) {
    const bool of_broker = resource == metadata::ConfigResource::Broker;
    const bool of_listener = of_broker && name.starts_with("listener.name.");
    while (true) {
        if (const metadata::ConfigKey* key = metadata::find_config_key(resource, name)) {
            return !key->sensitive();
        }
        const size_t dot = name.find('.');
        if (!of_listener || dot == std::string_view::npos) return !of_broker;
        name.remove_prefix(dot + 1);
    }
}

metadata::Image without_secrets(const metadata::Image& image) {
    metadata::Image plain = image;
    plain.scram.clear();
    plain.delegation_tokens.clear();
    for (const auto& [target, values] : image.configs.by_target) {
        metadata::ConfigMap kept;
        for (const auto& [name, value] : *values) {
            if (is_plain_config(target.type, name)) kept.emplace(name, value);
        }
        if (kept.size() == values->size()) continue;
        plain.configs.by_target.set(target,
                                    std::make_shared<const metadata::ConfigMap>(std::move(kept)));
    }
    return plain;
}

template <class Message>
std::string snapshot_control_batch(record::ControlType type, const Message& message, Offset base,
                                   WallMs time) {
    wire::Writer writer;
    message.encode(writer, 0);
    const Buffer value = writer.finish_flat();
    const auto key = record::control_key(type);
    record::BatchOptions options;
    options.base_offset = base;
    options.leader_epoch = LeaderEpoch(0);
    options.is_control = true;
    record::BatchBuilder builder;
    builder.start(options);
    builder.append({time, ByteView(key.data(), key.size()), value.view()});
    return std::string(builder.finish().text());
}

Status check_backup_topics(const metadata::Image& image) {
    for (const auto& [id, topic] : image.topics.by_id) {
        bool good = !metadata::topic_name_fault(topic->name) && !topic->partitions.empty();
        int32_t next = 0;
        for (const auto& [index, partition] : topic->partitions) {
            good = good && index.value == next && !partition->replicas.empty();
            ++next;
        }
        if (!good) return bad_backup("the topic with id " + id.to_string() + " is not valid");
    }
    return {};
}

template <class Number>
void append_backup_number(std::string& bytes, Number number) {
    uint8_t big[sizeof(Number)];
    store_big<Number>(big, number);
    bytes += ByteView(big, sizeof big).text();
}

/// Takes an int32 size and so many bytes from `rest`. The size -1 gives nothing.
Result<std::optional<std::string>> take_backup_bytes(ByteView& rest) {
    if (rest.size < sizeof(int32_t)) return bad_backup("a record is truncated");
    const auto size = load_big<int32_t>(rest.data);
    rest = rest.from(sizeof(int32_t));
    if (size == -1) return std::optional<std::string>();
    const auto count = static_cast<size_t>(size);
    if (count > rest.size) return bad_backup("a record is truncated");
    return std::optional<std::string>(std::exchange(rest, rest.from(count)).sub(0, count).text());
}

/// Appends the CRC-32C of all that was written.
std::string seal_backup(wire::Writer& writer) {
    MILLRACE_ASSERT(writer.ok(), "a backup can be encoded");
    std::string bytes(writer.finish_flat().text());
    append_backup_number(bytes, crc32c(ByteView(bytes)));
    return bytes;
}

/// What stands between the version and the checksum.
Result<ByteView> sealed_backup_body(std::string_view text) {
    const ByteView bytes(text);
    if (bytes.size < sizeof(int16_t) + sizeof(uint32_t)) return bad_backup("it is truncated");
    const ByteView covered = bytes.sub(0, bytes.size - sizeof(uint32_t));
    if (load_big<uint32_t>(covered.end()) != crc32c(covered)) {
        return bad_backup("it fails its checksum");
    }
    if (load_big<int16_t>(bytes.data) != kBackupVersion) {
        return {Errc::Unsupported, "it has an unknown version"};
    }
    return covered.from(sizeof(int16_t));
}

}  // namespace

std::string metadata_backup_prefix(std::string_view cluster_id) {
    return fmt::format("{}{}/metadata-", kOwnFolder, cluster_id);
}

std::string metadata_backup_key(std::string_view cluster_id, Offset offset) {
    return fmt::format("{}{:020}.checkpoint", metadata_backup_prefix(cluster_id), offset.value);
}

std::string offsets_backup_prefix(std::string_view cluster_id, PartitionIndex partition) {
    return fmt::format("{}{}/offsets-{}-", kOwnFolder, cluster_id, partition.value);
}

std::string offsets_backup_key(std::string_view cluster_id, PartitionIndex partition,
                               LeaderEpoch epoch, Offset offset) {
    return fmt::format("{}{:010}-{:020}", offsets_backup_prefix(cluster_id, partition), epoch.value,
                       offset.value);
}

std::string schemas_backup_prefix(std::string_view cluster_id) {
    return fmt::format("{}{}/schemas-", kOwnFolder, cluster_id);
}

std::string schemas_backup_key(std::string_view cluster_id, Offset image, Offset end) {
    return fmt::format("{}{:020}-{:020}", schemas_backup_prefix(cluster_id), image.value,
                       end.value);
}

std::string restore_mark_key(std::string_view cluster_id) {
    return fmt::format("{}{}/restored", kOwnFolder, cluster_id);
}

std::optional<BackupKey> parse_backup_key(std::string_view key) {
    if (!key.starts_with(kOwnFolder)) return std::nullopt;
    key.remove_prefix(kOwnFolder.size());
    const size_t slash = key.rfind('/');
    if (slash == std::string_view::npos || slash == 0) return std::nullopt;
    BackupKey parsed{std::string(key.substr(0, slash)), BackupKey::Kind::Metadata, {}};
    key.remove_prefix(slash + 1);
    if (has_digit_pattern(key, "metadata-####################.checkpoint")) return parsed;
    parsed.kind = BackupKey::Kind::RestoreMark;
    if (key == "restored") return parsed;
    parsed.kind = BackupKey::Kind::Schemas;
    if (has_digit_pattern(key, "schemas-####################-####################")) return parsed;
    constexpr std::string_view kOffsets = "offsets-";
    if (!key.starts_with(kOffsets)) return std::nullopt;
    parsed.kind = BackupKey::Kind::Offsets;
    const char* end = key.data() + key.size();
    const auto number = std::from_chars(key.data() + kOffsets.size(), end, parsed.partition.value);
    const bool good = number.ec == std::errc() && parsed.partition.value >= 0 &&
                      has_digit_pattern({number.ptr, end}, "-##########-####################");
    return good ? std::optional(parsed) : std::nullopt;
}

std::vector<std::string> outdated_backups(const std::set<std::string>& keys,
                                          const std::string& written) {
    std::vector<std::string> older(keys.begin(), keys.lower_bound(written));
    older.resize(older.size() - std::min(older.size(), kBackupsKept - 1));
    return older;
}

bool needs_metadata_backup(const metadata::Image& saved, const metadata::Image& image,
                           const metadata::Changes& changes) {
    if (!changes.topics_created.empty() || !changes.topics_deleted.empty() ||
        !changes.configs.empty() || !changes.acls.empty() || !changes.client_quotas.empty()) {
        return true;
    }
    for (const NodeId id : changes.brokers) {
        if ((saved.cluster.broker(id) == nullptr) != (image.cluster.broker(id) == nullptr)) {
            return true;
        }
    }
    for (const auto& [id, indexes] : changes.partitions) {
        for (const PartitionIndex index : indexes) {
            const metadata::PartitionImage* before = saved.topics.partition(id, index);
            const metadata::PartitionImage* after = image.topics.partition(id, index);
            if (before == nullptr || after == nullptr || before->replicas != after->replicas) {
                return true;
            }
        }
    }
    return false;
}

std::string encode_metadata_backup(const metadata::Image& image) {
    const WallMs time = image.provenance.timestamp;
    wire::SnapshotHeaderRecord header;
    header.last_contained_log_timestamp = time.value;
    std::string bytes =
        snapshot_control_batch(record::ControlType::SnapshotHeader, header, Offset(0), time);
    BatchList list(Offset(1), LeaderEpoch(0), time);
    for (const metadata::Record& one : metadata::snapshot_records(without_secrets(image))) {
        list.add(std::nullopt, metadata::encode_record(one).view());
    }
    for (const Buffer& batch : list.finish())
        bytes += batch.text();
    bytes += snapshot_control_batch(record::ControlType::SnapshotFooter,
                                    wire::SnapshotFooterRecord{}, list.next_offset(), time);
    return bytes;
}

Result<metadata::ImagePtr> decode_metadata_backup(std::string_view bytes) {
    std::optional<metadata::SnapshotReader> reader;
    bool ended = false;
    record::BatchIterator batches{ByteView(bytes)};
    while (batches.next()) {
        if (batches.is_legacy() || !batches.valid_crc()) return bad_backup("a batch is damaged");
        const record::BatchView batch = batches.batch();
        if (!reader) {
            reader.emplace(metadata::Provenance{kNoOffset, kNoLeaderEpoch, batch.max_timestamp()});
        }
        record::RecordReader records;
        records.start(batch);
        for (record::RecordView found; records.next(found);) {
            ended = batch.is_control() && found.key &&
                    record::parse_control_key(*found.key) == record::ControlType::SnapshotFooter;
            if (batch.is_control() || !found.value) continue;
            MILLRACE_TRY_ASSIGN(const metadata::Record decoded,
                                metadata::decode_record(*found.value, batch.base_offset()));
            MILLRACE_TRY(reader->on_record(decoded));
        }
        if (!records.status().ok()) {
            return bad_backup("a batch is damaged");
        }
    }
    if (!ended || batches.end() != record::WalkEnd::Clean) return bad_backup("it is truncated");
    metadata::ImagePtr image = reader->finish();
    MILLRACE_TRY(check_backup_topics(*image));
    return image;
}

std::string encode_offsets_backup(OffsetsBackup backup) {
    auto& groups = backup.offsets.groups;
    std::erase_if(groups, [](const auto& group) { return group.topics.empty(); });
    for (auto& group : groups) {
        for (auto& topic : group.topics) {
            // No version of the response has both the name and the id.
            const auto id = std::exchange(topic.topic_id, kZeroUuid).to_bytes();
            topic.unknown_tags.add(
                {kBackupTopicIdTag, Buffer::copy_of(ByteView(id.data(), id.size()))});
        }
    }
    wire::Writer writer;
    writer.i16(kBackupVersion);
    writer.i32(backup.partitions);
    backup.offsets.encode(writer, kBackupOffsetFetchVersion);
    return seal_backup(writer);
}

Result<OffsetsBackup> decode_offsets_backup(std::string_view bytes) {
    MILLRACE_TRY_ASSIGN(const ByteView body, sealed_backup_body(bytes));
    wire::Reader reader(body);
    OffsetsBackup backup;
    backup.partitions = reader.i32();
    if (!backup.offsets.decode(reader, kBackupOffsetFetchVersion)) {
        return bad_backup(reader.error_text());
    }
    if (backup.partitions <= 0) return bad_backup("it has no partition count");
    for (auto& group : backup.offsets.groups) {
        for (auto& topic : group.topics) {
            const wire::UnknownTags tags = std::exchange(topic.unknown_tags, {});
            if (tags.empty() || tags[0].tag != kBackupTopicIdTag) continue;
            if (tags[0].data.size() != sizeof(Uuid)) return bad_backup("a topic id is damaged");
            topic.topic_id = Uuid::from_bytes(tags[0].data.data());
        }
    }
    return backup;
}

std::string encode_schemas_backup(const std::vector<SchemaRecord>& records) {
    std::string bytes;
    append_backup_number(bytes, kBackupVersion);
    for (const auto& [key, value] : records) {
        append_backup_number(bytes, static_cast<int32_t>(key.size()));
        bytes += key;
        append_backup_number(bytes, value ? static_cast<int32_t>(value->size()) : -1);
        if (value) bytes += *value;
    }
    append_backup_number(bytes, crc32c(ByteView(bytes)));
    return bytes;
}

Result<std::vector<SchemaRecord>> decode_schemas_backup(std::string_view bytes) {
    MILLRACE_TRY_ASSIGN(ByteView rest, sealed_backup_body(bytes));
    std::vector<SchemaRecord> records;
    while (!rest.empty()) {
        MILLRACE_TRY_ASSIGN(auto key, take_backup_bytes(rest));
        MILLRACE_TRY_ASSIGN(auto value, take_backup_bytes(rest));
        if (!key) return bad_backup("a record has no key");
        records.push_back({*std::move(key), std::move(value)});
    }
    return records;
}

std::string encode_restore_mark(const RestoreMark& mark) {
    wire::Writer writer;
    writer.i16(kBackupVersion);
    writer.string(mark.source_cluster_id, true);
    writer.i64(mark.time.value);
    writer.u32(mark.checksum);
    return seal_backup(writer);
}

Result<RestoreMark> decode_restore_mark(std::string_view bytes) {
    MILLRACE_TRY_ASSIGN(const ByteView body, sealed_backup_body(bytes));
    wire::Reader reader(body);
    RestoreMark mark;
    mark.source_cluster_id = reader.string(true);
    mark.time.value = reader.i64();
    mark.checksum = reader.u32();
    if (!reader.ok()) return bad_backup(reader.error_text());
    return mark;
}

}  // namespace millrace::tiering
