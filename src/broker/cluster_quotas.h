// src/broker/cluster_quotas.h: asks the other brokers what their clients used, while quota.scope=cluster.
//
// Driver of QuotaParts: takes those near their limit from the control shard's counters, which have the node's sums,
// sends the questions, and gives each shard the parts that came out. Owner: the control shard's ClientQuotas.
#pragma once

#include <cstdint>

#include "broker/quota_counters.h"
#include "broker/quota_parts.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/result.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/env/timer.h"
#include "millrace/metadata/image.h"
#include "millrace/wire/gen/describe_client_quotas_response.h"

namespace millrace::broker {

class Shard;

class ClusterQuotas {
  public:
    ClusterQuotas(Shard& shard, QuotaCounters& counters);
    ~ClusterQuotas();
    ClusterQuotas(const ClusterQuotas&) = delete;
    ClusterQuotas& operator=(const ClusterQuotas&) = delete;

    /// Who the others are.
    void follow(const metadata::Image& image);
    /// Something was counted.
    void on_charge() {
        if (counters_.has_seen()) look();
    }

  private:
    void look();
    void carry_out(QuotaParts::Output out);
    void ask(const QuotaParts::Question& question);
    void on_answer(NodeId from, const Result<wire::DescribeClientQuotasResponse>& response);
    void fail(NodeId from, QuotaParts::NoAnswer why);

    Shard& shard_;
    QuotaCounters& counters_;
    QuotaParts machine_;
    env::Timer timer_;
    ClusterClient brokers_;
    Lifetime alive_;
};

}  // namespace millrace::broker
