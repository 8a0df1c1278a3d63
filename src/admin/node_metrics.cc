// src/admin/node_metrics.cc: this process: requests, threads, connections, disks, memory.
#include <algorithm>
#include <map>
#include <string_view>

#include "admin/metrics.h"
#include "millrace/base/version.h"
#include "millrace/broker/log_dirs.h"
#include "millrace/env/disk.h"

namespace millrace::admin {
namespace {

constexpr Metric kTotalTime{"kafka.network", "RequestMetrics", "TotalTimeMs", false,
                            "Time from receiving a request to sending its response, in milliseconds."};
constexpr Metric kQueueTime{"kafka.network", "RequestMetrics", "RequestQueueTimeMs", false,
                            "Time that a request waited for its handler, in milliseconds."};
constexpr Metric kLocalTime{"kafka.network", "RequestMetrics", "LocalTimeMs", false,
                            "Time that a request spent in its handler, in milliseconds."};
constexpr Metric kRemoteTime{"kafka.network", "RequestMetrics", "RemoteTimeMs", false,
                             "Time that a request waited for followers, records or another node, in milliseconds."};
constexpr Metric kResponseQueueTime{"kafka.network", "RequestMetrics", "ResponseQueueTimeMs", false,
                                    "Time that a response waited for earlier responses, in milliseconds."};
constexpr Metric kResponseSendTime{"kafka.network", "RequestMetrics", "ResponseSendTimeMs", false,
                                   "Time to write a response to the socket, in milliseconds."};
constexpr Metric kPurgatory{"kafka.server", "DelayedOperationPurgatory", "PurgatorySize", false,
                            "Delayed requests that are waiting to complete."};
constexpr Metric kNetworkIdle{"kafka.network", "SocketServer", "NetworkProcessorAvgIdlePercent", false,
                              "Fraction of time, 0 to 1, that the threads that serve clients were idle."};
constexpr Metric kHandlerIdle{"kafka.server", "KafkaRequestHandlerPool", "RequestHandlerAvgIdlePercent", false,
                              "Equals NetworkProcessorAvgIdlePercent: the same threads read and handle requests."};
constexpr Metric kConnectionCount{"kafka.server", "socket-server-metrics", "connection-count", false,
                                  "Open connections of a listener."};
constexpr Metric kDiskReads{"kafka.server", "KafkaServer", "linux-disk-read-bytes", false,
                            "Bytes that this process read from disk."};
constexpr Metric kDiskWrites{"kafka.server", "KafkaServer", "linux-disk-write-bytes", false,
                             "Bytes that this process wrote to disk."};
constexpr Metric kOfflineDirs{"kafka.log", "LogManager", "OfflineLogDirectoryCount", false,
                              "Log directories that are offline."};
constexpr Metric kDiskSize{"", "", "millrace_disk_size_bytes", false,
                           "Size of a log directory's file system, in bytes."};
constexpr Metric kDiskFree{"", "", "millrace_disk_free_bytes", false,
                           "Free space in a log directory's file system, in bytes."};
constexpr Metric kCpu{"", "", "process_cpu_seconds_total", true, "CPU time of this process, in seconds."};
constexpr Metric kStart{"", "", "process_start_time_seconds", false, "Start time of this process, in Unix seconds."};
constexpr Metric kResident{"", "", "process_resident_memory_bytes", false,
                           "Resident memory of this process, in bytes."};
constexpr Metric kOpenFiles{"", "", "process_open_fds", false, "Open file descriptors."};
constexpr Metric kOpenFilesMax{"", "", "process_max_fds", false, "Limit on open file descriptors."};
constexpr Metric kConnections{"", "", "millrace_connections", false, "Open connections of clients and other nodes."};
constexpr Metric kReceived{"", "", "millrace_received_bytes_total", true,
                           "Bytes received from clients and other nodes."};
constexpr Metric kSent{"", "", "millrace_sent_bytes_total", true, "Bytes sent to clients and other nodes."};
constexpr Metric kParts{"", "", "millrace_partition_requests_total", true,
                        "Partitions in requests, by whether the connection's shard or another shard owns them."};
constexpr Metric kShardMessages{"", "", "millrace_shard_messages_total", true,
                                "Messages that a shard has sent to other shards."};
constexpr Metric kHttpConnections{"", "", "millrace_http_connections", false, "Open connections of the HTTP listeners."};
constexpr Metric kHttpStreams{"", "", "millrace_http_streams", false, "Open streams of records that the node serves."};
constexpr Metric kRecordRequests{"", "", "millrace_http_record_requests_total", true,
                                 "Requests to produce or stream records, by whether the node or a command serves them."};
constexpr Metric kCertificateStart{"", "", "millrace_tls_certificate_not_before_seconds", false,
                                   "Time from which a listener's certificate is valid, in Unix seconds."};
constexpr Metric kCertificateEnd{"", "", "millrace_tls_certificate_not_after_seconds", false,
                                 "Time at which a listener's certificate expires, in Unix seconds."};
constexpr Metric kReloadFailed{"", "", "millrace_tls_reload_failed", false,
                               "1 if a listener could not load its new key store or trust store."};
constexpr Metric kBuild{"", "", "millrace_build_info", false, "Always 1. The labels are the version and commit."};

void add_requests(MetricPage& page, const std::vector<ShardFacts>& shards) {
    std::map<std::string_view, broker::RequestTimes::Kind> kinds;
    for (const ShardFacts& shard : shards) {
        for (const broker::RequestTimes::Kind& kind : shard.requests) {
            kinds[kind.name].requests += kind.requests;
            kinds[kind.name].phases += kind.phases;
        }
    }
    for (const auto& [name, kind] : kinds) {
        const Labels labels{{"request", name}};
        page.add(kTotalTime, labels, kind.requests, quantiles_of(kind.phases.total));
        page.add(kQueueTime, labels, kind.requests, quantiles_of(kind.phases.queue));
        page.add(kLocalTime, labels, kind.requests, quantiles_of(kind.phases.local));
        page.add(kRemoteTime, labels, kind.requests, quantiles_of(kind.phases.remote));
        page.add(kResponseQueueTime, labels, kind.requests, quantiles_of(kind.phases.response_queue));
        page.add(kResponseSendTime, labels, kind.requests, quantiles_of(kind.phases.response_send));
    }
}

void add_purgatories(MetricPage& page, const std::vector<ShardFacts>& shards) {
    uint64_t fetches = 0;
    uint64_t writes = 0;
    uint64_t deletions = 0;
    for (const ShardFacts& shard : shards) {
        fetches += shard.parked_fetches;
        writes += shard.parked_writes;
        deletions += shard.parked_deletions;
    }
    page.add(kPurgatory, {{"delayedOperation", "Fetch"}}, static_cast<double>(fetches));
    page.add(kPurgatory, {{"delayedOperation", "Produce"}}, static_cast<double>(writes));
    page.add(kPurgatory, {{"delayedOperation", "DeleteRecords"}}, static_cast<double>(deletions));
}

void add_parts(MetricPage& page, const std::vector<ShardFacts>& shards) {
    if (shards.size() < 2) return;
    uint64_t at_home = 0;
    uint64_t away = 0;
    for (const ShardFacts& shard : shards) {
        at_home += shard.parts_at_home;
        away += shard.parts_away;
    }
    page.add(kParts, {{"shard", "own"}}, static_cast<double>(at_home));
    page.add(kParts, {{"shard", "other"}}, static_cast<double>(away));
    for (size_t shard = 0; shard < shards.size(); ++shard) {
        page.add(kShardMessages, {{"shard", std::to_string(shard)}}, static_cast<double>(shards[shard].messages_sent));
    }
}

void add_certificates(MetricPage& page, const std::vector<security::ListenerCertificates>& listeners) {
    for (const security::ListenerCertificates& one : listeners) {
        page.add(kReloadFailed, {{"listener", one.listener}}, one.reload_problem.empty() ? 0 : 1);
        for (const security::CertificateDates& dates : one.certificates) {
            const Labels labels{{"listener", one.listener}, {"role", dates.role}};
            page.add(kCertificateStart, labels, static_cast<double>(dates.not_before));
            page.add(kCertificateEnd, labels, static_cast<double>(dates.not_after));
        }
    }
}

void add_process(MetricPage& page, const ProcessFacts& facts, const std::string& version) {
    page.add(kCpu, {}, facts.cpu_seconds);
    page.add(kStart, {}, facts.start_time_seconds);
    page.add(kResident, {}, static_cast<double>(facts.resident_bytes));
    page.add(kOpenFiles, {}, static_cast<double>(facts.open_files));
    page.add(kOpenFilesMax, {}, static_cast<double>(facts.open_files_max));
    page.add(kConnections, {}, static_cast<double>(facts.connections));
    page.add(kHttpConnections, {}, static_cast<double>(facts.http_connections));
    page.add(kHttpStreams, {}, static_cast<double>(facts.http_streams));
    page.add(kRecordRequests, {{"served_by", "node"}}, static_cast<double>(facts.record_requests_in_node));
    page.add(kRecordRequests, {{"served_by", "command"}}, static_cast<double>(facts.record_requests_by_command));
    page.add(kReceived, {}, static_cast<double>(facts.received_bytes));
    page.add(kSent, {}, static_cast<double>(facts.sent_bytes));
    page.add(kDiskReads, {}, static_cast<double>(facts.disk_read_bytes));
    page.add(kDiskWrites, {}, static_cast<double>(facts.disk_written_bytes));
    for (const auto& [listener, by_shard] : facts.connections_by_listener) {
        for (size_t shard = 0; shard < by_shard.size(); ++shard) {
            page.add(kConnectionCount, {{"listener", listener}, {"networkProcessor", std::to_string(shard)}},
                     by_shard[shard]);
        }
    }
    page.add(kBuild, {{"version", version}, {"commit", build_commit()}}, 1);
}

void add_disks(MetricPage& page, broker::Shard& control) {
    const auto& dirs = control.log_dirs().dirs();
    const auto offline = std::count_if(dirs.begin(), dirs.end(), [](const auto& dir) { return !dir->online; });
    page.add(kOfflineDirs, {}, static_cast<double>(offline));
    for (const auto& dir : dirs) {
        if (!dir->online) continue;
        const Result<env::SpaceInfo> space = control.env().files.space(dir->path);
        if (!space.ok()) continue;
        page.add(kDiskSize, {{"path", dir->path}}, static_cast<double>(space->total_bytes));
        page.add(kDiskFree, {{"path", dir->path}}, static_cast<double>(space->usable_bytes));
    }
}

}  // namespace

std::vector<Quantile> quantiles_of(const TimeHistogram& times) {
    return {{"0.50", "50thPercentile", times.quantile_ms(0.5)},   {"0.75", "75thPercentile", times.quantile_ms(0.75)},
            {"0.95", "95thPercentile", times.quantile_ms(0.95)},  {"0.98", "98thPercentile", times.quantile_ms(0.98)},
            {"0.99", "99thPercentile", times.quantile_ms(0.99)},
            {"0.999", "999thPercentile", times.quantile_ms(0.999)}};
}

void add_node_metrics(MetricPage& page, const MetricSource& source) {
    add_process(page, source.process, source.version);
    add_certificates(page, source.process.certificates);
    add_requests(page, source.shards);
    add_purgatories(page, source.shards);
    add_parts(page, source.shards);
    page.add(kNetworkIdle, {}, source.sampler.rates().idle);
    page.add(kHandlerIdle, {}, source.sampler.rates().idle);
    add_disks(page, source.control);
}

}  // namespace millrace::admin
