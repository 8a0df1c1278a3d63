// tests/unit/tiering/formats_test.cc: records, keys and manifests against those that Apache Kafka
// 4.3.1 wrote with Aiven's plugin 1.0.0 (tests/golden/tiered).
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "millrace/tiering/catalog.h"
#include "millrace/tiering/keys.h"
#include "millrace/tiering/manifest.h"
#include "support/source_dir.h"

namespace millrace::tiering {
namespace {

std::string golden_tier_path(const std::string& name) {
    return support::source_dir() + "/tests/golden/tiered/" + name;
}

std::string golden_tier_object(const std::string& key) {
    std::ifstream file(golden_tier_path("store/" + key), std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
}

struct GoldenTierRecord {
    int32_t partition = 0;
    std::string value;
};

std::vector<GoldenTierRecord> golden_tier_records() {
    std::vector<GoldenTierRecord> records;
    std::ifstream file(golden_tier_path("records.jsonl"));
    for (std::string line; std::getline(file, line);) {
        GoldenTierRecord& record = records.emplace_back();
        record.partition = std::stoi(line.substr(line.find(':') + 1));
        const std::string name = R"("value": ")";
        for (size_t at = line.find(name) + name.size(); line[at] != '"'; at += 2) {
            record.value += static_cast<char>(std::stoi(line.substr(at, 2), nullptr, 16));
        }
    }
    return records;
}

Catalog golden_tier_catalog(const std::string& topic, RemotePartition& name) {
    Catalog catalog;
    for (const GoldenTierRecord& golden : golden_tier_records()) {
        const SegmentRecord record = *decode_record(golden.value);
        if (record.partition.topic != topic) continue;
        name = record.partition;
        EXPECT_EQ(catalog.apply(record), Catalog::Applied::Changed);
    }
    return catalog;
}

TEST(TierFormats, KafkasRecordsAreWrittenBackAndLieInTheComputedPartition) {
    const std::vector<GoldenTierRecord> records = golden_tier_records();
    ASSERT_EQ(records.size(), 32U);
    for (const GoldenTierRecord& golden : records) {
        const Result<SegmentRecord> record = decode_record(golden.value);
        ASSERT_TRUE(record.ok()) << record.status().message();
        EXPECT_EQ(encode_record(*record), golden.value);
        EXPECT_EQ(metadata_partition_of(record->partition.id(), 3).value, golden.partition);
        for (size_t size = 0; size < golden.value.size(); ++size) {
            EXPECT_FALSE(decode_record(golden.value.substr(0, size)).ok());
        }
    }
    std::string snapshot = records.front().value;
    snapshot[1] = 3;
    EXPECT_EQ(decode_record(snapshot).status().errc(), Errc::Unsupported);
}

TEST(TierFormats, DeletedSegmentsLeaveTheCatalog) {
    RemotePartition name;
    EXPECT_TRUE(golden_tier_catalog("gone", name).empty());
    const Catalog expired = golden_tier_catalog("expired", name);
    EXPECT_TRUE(expired.empty());
    EXPECT_EQ(expired.deleted_ends(), (std::vector<TieredEnd>{{Offset(5), LeaderEpoch(0)}}));
}

TEST(TierFormats, RecordsKeysAndManifestsAgreeWithThePluginsObjects) {
    RemotePartition name;
    const Catalog catalog = golden_tier_catalog("plain", name);
    ASSERT_EQ(catalog.finished_count(), 4U);
    for (const RemoteSegment& segment : catalog.segments()) {
        const std::string key = object_key(name, segment, ObjectKind::Manifest);
        const std::optional<ParsedKey> parsed = parse_key(key);
        ASSERT_TRUE(parsed) << key;
        EXPECT_TRUE(parsed->partition == name && parsed->segment_id == segment.id);

        const std::string text = golden_tier_object(key);
        const Result<Manifest> manifest = parse_manifest(text);
        ASSERT_TRUE(manifest.ok()) << manifest.status().message();
        RemoteSegment described = manifest->segment;
        described.event_time = segment.event_time;
        described.custom = segment.custom;
        EXPECT_TRUE(described == segment);
        EXPECT_EQ(manifest->log_object_bytes(),
                  golden_tier_object(object_key(name, segment, ObjectKind::Log)).size());
        EXPECT_EQ(manifest->indexes_object_bytes(),
                  golden_tier_object(object_key(name, segment, ObjectKind::Indexes)).size());
        if (manifest->compressed) {
            EXPECT_EQ(manifest->chunk_ends, (std::vector<uint64_t>{172, 316}));
            EXPECT_EQ(object_prefix(segment), "some/prefix/");
            continue;
        }
        std::array<uint64_t, kIndexKinds> sizes{};
        for (size_t kind = 0; kind < kIndexKinds; ++kind)
            sizes[kind] = manifest->indexes[kind].size;
        EXPECT_EQ(encode_manifest(make_manifest(name, manifest->segment, sizes, {}, 512)), text);
    }
}

TEST(TierFormats, NoFlippedBitChangesWhatOurManifestSaysAboutTheSegment) {
    RemotePartition name;
    RemoteSegment segment = golden_tier_catalog("plain", name).segments().front();
    Manifest manifest = make_manifest(name, segment, {8, 0, 56, 8, 0},
                                      ManifestEncryption{"a:\"b", "\1\2", "\3"}, 512);
    manifest.index_crcs = {1, 0, 3, UINT32_MAX, 0};
    EXPECT_EQ(manifest.log_object_bytes(), 856U + 2 * 28);
    EXPECT_EQ(manifest.indexes_object_bytes(), 72U + 3 * 28);
    const std::string text = encode_manifest(manifest);
    EXPECT_TRUE(*parse_manifest(text) == manifest);
    manifest.index_crcs.reset();
    for (size_t bit = 0; bit < text.size() * 8; bit += 3) {
        std::string flipped = text;
        flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << bit % 8));
        Result<Manifest> read = parse_manifest(flipped);
        if (!read.ok()) continue;
        read->index_crcs.reset();
        EXPECT_TRUE(*read == manifest || !read->has_segment) << flipped;
    }
}

TEST(TierFormats, OtherKeysAreNoSegments) {
    const std::string id = "JjVu61zSQsWI_CZXtahv9g";
    const std::string name = "00000000000000000012-" + id + ".log";
    EXPECT_TRUE(parse_key("a-b-" + id + "/7/" + name));
    const std::string topic = "t-" + id;
    for (const std::string& key :
         {topic + "/07/" + name, topic + "/-1/" + name, topic + "/0/x/" + name, topic + "/" + name,
          topic + "/0/" + name + ".tmp", "..-" + id + "/0/" + name, "-" + id + "/0/" + name}) {
        EXPECT_FALSE(parse_key(key)) << key;
    }
}

}  // namespace
}  // namespace millrace::tiering
