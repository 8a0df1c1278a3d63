// include/millrace/broker/client_quotas.h: what clients use of their quotas, for the whole node.
//
// Handlers and sessions charge here what a client used, and learn how long it has to wait. Every shard
// counts its own clients and tells the others soon, so that a limit is the node's: who is connected to
// several shards may overshoot by what arrives in between. Without a quota in the metadata nothing is
// counted. With quota.scope=cluster the nodes count together (broker/quota_parts.h).
// Owner: broker/shard. Rules: metadata/client_quota.h, base/quota_meter.h.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/base/time.h"
#include "millrace/metadata/image.h"
#include "millrace/wire/tags.h"

namespace millrace::broker {

class ClusterQuotas;
class QuotaCounters;
class Shard;
struct QuotaPart;

/// Where a client's counters were found, kept by the connection that charges it again. Only for one client
/// and one shard.
struct QuotaPlace {
    uint64_t list = 0;  // that `index` is one of; they are numbered from 1
    size_t index = 0;
};

/// What a request is charged to: the client's principal, "User:alice", and the client id of the request.
struct QuotaClient {
    std::string_view principal;
    std::string_view client_id;
    QuotaPlace* place = nullptr;
};

class ClientQuotas {
  public:
    explicit ClientQuotas(Shard& shard);
    ~ClientQuotas();
    ClientQuotas(const ClientQuotas&) = delete;
    ClientQuotas& operator=(const ClientQuotas&) = delete;

    void follow(const metadata::ImagePtr& image);

    /// Some client of this cluster has a quota; else nothing below does anything.
    bool in_force() const { return in_force_; }

    /// producer_byte_rate: a request's bytes. What its sender has to wait.
    Duration charge_produce(const QuotaClient& who, int64_t bytes);
    /// consumer_byte_rate: the answer's bytes. A throttled client is answered without them, and they are
    /// not counted; `waits_anyway`: another quota throttles it. Only a batch that is larger than the
    /// quota of a whole row goes out once the client has waited (Kafka's consumers wait for it for ever).
    struct FetchCharge {
        Duration wait;
        bool sent = true;
    };
    FetchCharge charge_fetch(const QuotaClient& who, int64_t bytes, bool waits_anyway);
    /// More in one answer would always be throttled.
    int32_t fetch_bytes_max(const QuotaClient& who) const;
    /// request_percentage: time of this shard's thread.
    bool counts_time() const;
    Duration charge_time(const QuotaClient& who, Duration work);
    /// The same for what came after the answer.
    void add_time(const QuotaClient& who, Duration work);

    /// The tagged fields of a DescribeClientQuotas by which another broker asks what was used here, and
    /// those of the answer (broker/quota_news.h).
    static bool is_question(const wire::UnknownTags& tags);
    wire::UnknownTags answer(const wire::UnknownTags& question);
    /// What the control shard found out for all shards.
    void take_parts(const std::vector<QuotaPart>& parts);

  private:
    void after_charge();
    void tell_later();
    void tell();

    Shard& shard_;
    std::unique_ptr<QuotaCounters> counters_;
    std::unique_ptr<ClusterQuotas> cluster_;  // on the control shard, while quota.scope=cluster
    bool in_force_ = false;
    bool is_shared_ = false;  // quota.scope=cluster
    bool tell_armed_ = false;
    Lifetime alive_;
};

}  // namespace millrace::broker
