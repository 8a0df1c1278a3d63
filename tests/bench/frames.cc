// tests/bench/frames.cc: requests that are encoded before the clock starts.
#include "bench/frames.h"

#include <bit>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <fstream>

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "millrace/record/batch_builder.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/headers.h"

namespace millrace::bench {
namespace {

std::vector<uint8_t> flatten(wire::Writer& writer) {
    if (!writer.ok()) die(std::string("encode: ") + writer.error());
    const Buffer flat = *writer.finish_frame().flatten();
    return {flat.data(), flat.data() + flat.size()};
}

std::string json_like(Rng& rng, size_t bytes) {
    static const char* kWords[] = {"checkout", "search", "login", "eu-west-1", "us-east-2",
                                   "mobile", "desktop", "true", "false", "premium"};
    std::string text = "{";
    while (text.size() + 2 < bytes) {
        text += "\"field" + std::to_string(rng.below(12)) + "\":\"" + kWords[rng.below(10)] +
                std::to_string(rng.below(10'000)) + "\",";
    }
    text.resize(bytes - 1);
    return text + "}";
}

const std::vector<std::string>& lines_of(const std::string& path) {
    static std::map<std::string, std::vector<std::string>> files;
    const auto [entry, is_new] = files.try_emplace(path);
    if (is_new && !path.empty()) {
        std::ifstream file(path);
        for (std::string line; std::getline(file, line);) entry->second.push_back(line);
        if (entry->second.empty()) die("no lines in " + path);
    }
    return entry->second;
}

}  // namespace

int64_t producer_id(size_t number) {
    static const int64_t kFirst = std::chrono::system_clock::now().time_since_epoch().count();
    return kFirst + static_cast<int64_t>(number);
}

BatchStamp::BatchStamp(ByteView batch) {
    constexpr size_t kCrcAt = 17;
    if (batch.size < kHeadBytes) die("a batch without a header");
    std::vector<uint8_t> bytes(batch.data, batch.data + batch.size);
    const auto crc = [&bytes] { return crc32c(ByteView(bytes.data(), bytes.size()).from(kCrcAt + 4)); };
    for (size_t at = 0; at < kFieldsBytes; ++at) bytes.at(kFieldsAt + at) = 0;
    const uint32_t plain = crc();
    store_big(bytes.data() + kCrcAt, plain);
    std::copy_n(bytes.begin(), kHeadBytes, head_.begin());
    for (size_t bit = 0; bit < crc_of_bit_.size(); ++bit) {
        bytes[kFieldsAt + bit / 8] = static_cast<uint8_t>(1U << (bit % 8));
        crc_of_bit_[bit] = crc() ^ plain;
        bytes[kFieldsAt + bit / 8] = 0;
    }
}

void BatchStamp::write(uint8_t* head, int64_t producer, int32_t& sequence) const {
    constexpr size_t kCrcAt = 17;
    std::copy(head_.begin(), head_.end(), head);
    store_big(head + kFieldsAt, producer);
    store_big(head + kFieldsAt + 10, sequence);
    sequence += load_big<int32_t>(head + kFieldsAt + kFieldsBytes);
    auto crc = load_big<uint32_t>(head + kCrcAt);
    for (size_t at = 0; at < kFieldsBytes; ++at) {
        for (unsigned bits = head[kFieldsAt + at]; bits != 0; bits &= bits - 1) {
            crc ^= crc_of_bit_[at * 8 + static_cast<size_t>(std::countr_zero(bits))];
        }
    }
    store_big(head + kCrcAt, crc);
}

void die(const std::string& what) {
    std::fprintf(stderr, "error: %s: %s\n", what.c_str(), std::strerror(errno));
    std::exit(1);
}

Buffer make_batch(const Options& options, Rng& rng, size_t* plain_bytes) {
    const auto batch_bytes = static_cast<size_t>(options.number("batch-bytes", 16384));
    const auto record_bytes = static_cast<size_t>(options.number("record-bytes", 1024));
    const std::string codec = options.text("codec", "none");
    record::BatchBuilder builder;
    record::BatchOptions batch;
    batch.compression = *record::compression_from_name(codec);
    batch.levels.lz4 = 1;
    builder.start(batch);
    const int64_t now = std::chrono::duration_cast<std::chrono::milliseconds>(
                            std::chrono::system_clock::now().time_since_epoch())
                            .count();
    const std::vector<std::string>& lines = lines_of(options.text("values", ""));
    size_t line = lines.empty() ? 0 : rng.below(lines.size());
    do {
        record::NewRecord record;
        const std::string value = lines.empty() ? json_like(rng, record_bytes) : lines[line++ % lines.size()];
        record.timestamp = WallMs{now};
        record.value = ByteView(value);
        builder.append(record);
    } while (builder.uncompressed_bytes() + record_bytes + 80 < batch_bytes);
    if (plain_bytes != nullptr) *plain_bytes = builder.uncompressed_bytes();
    return builder.finish();
}

std::vector<uint8_t> produce_frame(const Options& options, const Buffer& batch, int partition) {
    wire::ProduceRequest request;
    request.acks = static_cast<int16_t>(options.number("acks", 1));
    request.timeout_ms = 30'000;
    auto& topic = request.topic_data.emplace_back();
    topic.name = options.text("topic", "bench");
    auto& data = topic.partition_data.emplace_back();
    data.index = partition;
    data.records.emplace(batch);
    wire::Writer writer;
    writer.begin_frame();
    wire::encode_request_head(writer, {wire::ApiKey::Produce, 9, 1, "load"});
    request.encode(writer, 9);
    return flatten(writer);
}

std::vector<uint8_t> fetch_frame(const Options& options, int partition, int64_t offset,
                                 int32_t max_wait_ms) {
    wire::FetchRequest request;
    request.max_wait_ms = max_wait_ms;
    request.min_bytes = 1;
    const auto max_bytes = static_cast<int32_t>(options.number("max-bytes", 1 << 20));
    request.max_bytes = max_bytes;
    auto& topic = request.topics.emplace_back();
    topic.topic = options.text("topic", "bench");
    auto& entry = topic.partitions.emplace_back();
    entry.partition = partition;
    entry.fetch_offset = offset;
    entry.partition_max_bytes = max_bytes;
    wire::Writer writer;
    writer.begin_frame();
    wire::encode_request_head(writer, {wire::ApiKey::Fetch, 12, 1, "load"});
    request.encode(writer, 12);
    return flatten(writer);
}

}  // namespace millrace::bench
