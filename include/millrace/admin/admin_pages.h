// include/millrace/admin/admin_pages.h: what a node tells of itself over HTTP: metrics and health.
//
// Owner: the app; called on the control shard, answers there. Reads only.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/admin/http_message.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/reply.h"
#include "millrace/broker/shard.h"
#include "millrace/security/certificate_status.h"

namespace millrace::admin {

/// A shard that does not answer in this time hangs: /health/live says so.
inline constexpr Duration kShardAnswerMax = seconds(10);
/// Series on one page; what goes beyond is left out and counted.
inline constexpr size_t kSeriesMax = 200'000;

/// What the operating system knows of this process, and net of its connections.
struct ProcessFacts {
    double cpu_seconds = 0;
    double start_time_seconds = 0;  // since 1970
    uint64_t resident_bytes = 0;
    uint64_t open_files = 0;
    uint64_t open_files_max = 0;
    uint64_t connections = 0;
    uint64_t received_bytes = 0;
    uint64_t sent_bytes = 0;
    std::map<std::string, std::vector<uint32_t>> connections_by_listener;  // by shard
    uint64_t disk_read_bytes = 0;  // past the page cache
    uint64_t disk_written_bytes = 0;
    std::vector<security::ListenerCertificates> certificates;
    uint64_t http_connections = 0;
    uint64_t http_streams = 0;
    uint64_t record_requests_in_node = 0;
    uint64_t record_requests_by_command = 0;
};

class Sampler;

class AdminPages {
  public:
    struct Options {
        std::string version;  // of the program
        std::function<ProcessFacts()> process;
    };
    explicit AdminPages(Options options);
    ~AdminPages();
    AdminPages(const AdminPages&) = delete;
    AdminPages& operator=(const AdminPages&) = delete;

    /// The node is there: before, every page but /health/live says that it starts.
    void attach(broker::Shard& control);
    void detach();
    void serve(const HttpRequest& request, Reply<HttpResponse> reply);
    /// What the API tells that no command can ask for: six hours of this node's throughput and of the lag of
    /// the cluster's groups, and past elections. The caller has authenticated `principal`.
    void tell(const HttpRequest& request, const std::string& principal, Reply<HttpResponse> reply) const;

  private:
    struct Waiting;
    void live(const std::shared_ptr<Waiting>& waiting);
    void metrics(const std::shared_ptr<Waiting>& waiting, std::string_view target);

    Options options_;
    broker::Shard* control_ = nullptr;
    std::unique_ptr<Sampler> sampler_;
    std::map<std::string_view, std::vector<std::shared_ptr<Waiting>>> scrapers_;  // by dialect
    Lifetime alive_;
};

}  // namespace millrace::admin
