// src/services/plans/balancer_report.cc: writes and reads load queries and load reports.
#include "services/plans/balancer_report.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::services {
namespace {

constexpr int8_t kLoadVersion = 1;
/// Earlier releases read it as a bool: cordoned.
constexpr int8_t kDirFull = 2;
/// Of times and counters: the difference or the sum of two stays in range.
constexpr int64_t kLoadCounterMax = std::numeric_limits<int64_t>::max() / 2;

std::string load_body_of(wire::Writer& writer) {
    const Buffer bytes = writer.finish_flat();
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

int64_t load_number(wire::Reader& reader, int64_t lowest, int64_t highest) {
    const int64_t number = reader.varlong();
    if (number >= lowest && number <= highest) return number;
    reader.fail("a number is out of range");
    return lowest;
}

int32_t load_number32(wire::Reader& reader, int32_t lowest) {
    return static_cast<int32_t>(load_number(reader, lowest, std::numeric_limits<int32_t>::max()));
}

ReplicaLoad read_replica_load(wire::Reader& reader, size_t dirs) {
    ReplicaLoad replica;
    replica.dir = static_cast<int16_t>(load_number(reader, -1, static_cast<int64_t>(dirs) - 1));
    replica.moving = reader.boolean();
    replica.size_bytes = load_number(reader, 0, LoadReport::kSizeBytesMax);
    replica.leader_epoch = load_number32(reader, -1);
    replica.bytes_in = load_number(reader, 0, kLoadCounterMax);
    replica.bytes_out = load_number(reader, 0, kLoadCounterMax);
    return replica;
}

}  // namespace

const ReplicaLoad* LoadReport::find(std::string_view topic, int32_t partition) const {
    const auto replicas = topics.find(topic);
    if (replicas == topics.end()) return nullptr;
    const auto replica = replicas->second.find(partition);
    return replica == replicas->second.end() ? nullptr : &replica->second;
}

int16_t LoadReport::add_dir(std::string path, int64_t total_bytes, int64_t usable_bytes,
                            bool cordoned) {
    if (dirs.size() == kDirsMax) return -1;
    balancer::Directory& dir = dirs.emplace_back();
    dir.path = std::move(path);
    dir.cordoned = cordoned;
    // Some network file systems report exabytes. They count as unknown, and so as never full.
    if (total_bytes > 0 && total_bytes <= kSizeBytesMax && usable_bytes >= 0) {
        dir.capacity_bytes = total_bytes;
        dir.used_bytes = total_bytes - std::min(usable_bytes, total_bytes);
    }
    return static_cast<int16_t>(dirs.size() - 1);
}

void LoadReport::add_log(int16_t dir, const std::string& topic, int32_t partition,
                         int64_t size_bytes, bool is_future) {
    if (partition < 0) return;
    ReplicaLoad& replica = topics[topic][partition];
    if (is_future) {
        replica.moving = true;
        return;
    }
    replica.dir = dir;
    replica.size_bytes = std::clamp<int64_t>(size_bytes, 0, kSizeBytesMax);
}

std::string encode_load_query(const LoadQuery& query) {
    wire::Writer writer;
    writer.i8(kLoadVersion);
    writer.boolean(!query.partitions);
    if (!query.partitions) return load_body_of(writer);
    writer.uvarint(static_cast<uint32_t>(query.partitions->size()));
    for (const TopicPartition& name : *query.partitions) {
        writer.string(name.topic, true);
        writer.varlong(name.partition.value);
    }
    return load_body_of(writer);
}

std::optional<LoadQuery> decode_load_query(std::string_view body) {
    wire::Reader reader{ByteView(body)};
    if (reader.i8() != kLoadVersion) return std::nullopt;
    LoadQuery query;
    if (!reader.boolean()) {
        auto& partitions = query.partitions.emplace();
        uint32_t left = reader.uvarint();
        if (left > LoadQuery::kPartitionsMax) return std::nullopt;
        for (; left > 0 && reader.ok(); --left) {
            std::string topic = reader.string(true);
            partitions.insert({std::move(topic), PartitionIndex(load_number32(reader, 0))});
        }
    }
    if (!reader.ok()) return std::nullopt;
    return query;
}

std::string encode_load_report(const LoadReport& report) {
    wire::Writer writer;
    writer.i8(kLoadVersion);
    writer.varlong(report.taken_ms);
    writer.varlong(report.produce_latency_micros);
    writer.varlong(report.follower_lag);
    writer.uvarint(static_cast<uint32_t>(report.dirs.size()));
    for (const balancer::Directory& dir : report.dirs) {
        writer.string(dir.path, true);
        writer.varlong(dir.capacity_bytes);
        writer.varlong(dir.used_bytes);
        writer.i8(dir.full ? kDirFull : static_cast<int8_t>(dir.cordoned));
    }
    writer.uvarint(static_cast<uint32_t>(report.topics.size()));
    for (const auto& [topic, replicas] : report.topics) {
        writer.string(topic, true);
        writer.uvarint(static_cast<uint32_t>(replicas.size()));
        for (const auto& [partition, replica] : replicas) {
            writer.varlong(partition);
            writer.varlong(replica.dir);
            writer.boolean(replica.moving);
            writer.varlong(replica.size_bytes);
            writer.varlong(replica.leader_epoch);
            writer.varlong(replica.bytes_in);
            writer.varlong(replica.bytes_out);
        }
    }
    return load_body_of(writer);
}

std::optional<LoadReport> decode_load_report(std::string_view body) {
    constexpr int64_t kLatencyMicrosMax = int64_t{86'400} * 1'000'000;
    wire::Reader reader{ByteView(body)};
    if (reader.i8() != kLoadVersion) return std::nullopt;
    LoadReport report;
    report.taken_ms = load_number(reader, -kLoadCounterMax, kLoadCounterMax);
    report.produce_latency_micros = load_number(reader, -1, kLatencyMicrosMax);
    report.follower_lag = load_number(reader, 0, kLoadCounterMax);
    uint32_t dirs = reader.uvarint();
    if (dirs > LoadReport::kDirsMax) return std::nullopt;
    for (; dirs > 0 && reader.ok(); --dirs) {
        balancer::Directory& dir = report.dirs.emplace_back();
        dir.path = reader.string(true);
        dir.capacity_bytes = load_number(reader, -1, LoadReport::kSizeBytesMax);
        dir.used_bytes = load_number(reader, 0, LoadReport::kSizeBytesMax);
        const int8_t state = reader.i8();
        dir.cordoned = state != 0;
        dir.full = state == kDirFull;
    }
    for (uint32_t topics = reader.uvarint(); topics > 0 && reader.ok(); --topics) {
        auto& replicas = report.topics[reader.string(true)];
        for (uint32_t left = reader.uvarint(); left > 0 && reader.ok(); --left) {
            const int32_t partition = load_number32(reader, 0);
            replicas.insert_or_assign(replicas.end(), partition,
                                      read_replica_load(reader, report.dirs.size()));
        }
    }
    if (!reader.ok()) return std::nullopt;
    return report;
}

LoadReport report_of_log_dirs(const wire::DescribeLogDirsResponse& response, int64_t taken_ms) {
    LoadReport report;
    report.taken_ms = taken_ms;
    for (const auto& result : response.results) {
        if (result.error_code != 0) continue;
        const int16_t dir = report.add_dir(result.log_dir, result.total_bytes, result.usable_bytes,
                                           result.is_cordoned);
        for (const auto& topic : result.topics) {
            for (const auto& log : topic.partitions) {
                report.add_log(dir, topic.name, log.partition_index, log.partition_size,
                               log.is_future_key);
            }
        }
    }
    return report;
}

}  // namespace millrace::services
