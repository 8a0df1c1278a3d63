// src/services/plans/balancer_report.h: a broker's load, and the bodies of the service call for it.
//
// Pure. The bodies are binary, because a report has an entry for every replica of the broker.
// Numbers are zigzag varints, strings are compact, and a list starts with its unsigned length.
//   query:  int8 version, bool all, [topic, partition]
//   report: int8 version, taken, produce latency, follower lag,
//           [path, capacity, used, int8: 0 open, 1 cordoned, 2 full],
//           [topic, [partition, dir, bool moving, size, leader epoch, bytes in, bytes out]]
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/balancer/cluster.h"
#include "millrace/base/ids.h"
#include "millrace/base/time.h"
#include "millrace/wire/gen/describe_log_dirs_response.h"

namespace millrace::services {

/// Needs ClusterAction on the cluster.
inline constexpr const char* kLoadCall = "balancer.load";

struct LoadQuery {
    static constexpr size_t kPartitionsMax = 1'000;
    /// The replicas to report; nothing means all.
    std::optional<std::set<TopicPartition>> partitions;
    bool operator==(const LoadQuery&) const = default;
};

struct ReplicaLoad {
    int16_t dir = -1;     // in LoadReport::dirs
    bool moving = false;  // to another log directory
    int64_t size_bytes = 0;
    /// Negative unless the broker leads the partition and has reported the counters below.
    int32_t leader_epoch = -1;
    int64_t bytes_in = 0;
    int64_t bytes_out = 0;
    bool operator==(const ReplicaLoad&) const = default;
};

struct LoadReport {
    /// Limits of a report that is read. Sums over a cluster's sizes cannot overflow.
    static constexpr size_t kDirsMax = 1'024;
    static constexpr int64_t kSizeBytesMax = int64_t{1} << 50;

    /// By the broker's own clock, so only the reports of one process can be compared.
    int64_t taken_ms = 0;
    /// The 99th percentile since the broker's previous report; negative without produce requests.
    int64_t produce_latency_micros = -1;
    int64_t follower_lag = 0;
    std::vector<balancer::Directory> dirs;  // those that are online
    std::map<std::string, std::map<int32_t, ReplicaLoad>, std::less<>> topics;

    const ReplicaLoad* find(std::string_view topic, int32_t partition) const;
    /// Takes the sizes of the file system, each negative if it is unknown. Returns the position.
    int16_t add_dir(std::string path, int64_t total_bytes, int64_t usable_bytes, bool cordoned);
    void add_log(int16_t dir, const std::string& topic, int32_t partition, int64_t size_bytes,
                 bool is_future);
};
/// By broker id. A broker that did not answer has no entry.
using LoadReports = std::map<int32_t, std::shared_ptr<const LoadReport>>;

std::string encode_load_query(const LoadQuery& query);
std::string encode_load_report(const LoadReport& report);
/// Nothing for malformed bytes and for another version.
std::optional<LoadQuery> decode_load_query(std::string_view body);
std::optional<LoadReport> decode_load_report(std::string_view body);

/// For Apache Kafka and older Millrace: sizes and directories, without traffic or latency.
LoadReport report_of_log_dirs(const wire::DescribeLogDirsResponse& response, int64_t taken_ms);

}  // namespace millrace::services
