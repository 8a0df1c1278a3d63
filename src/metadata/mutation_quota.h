// src/metadata/mutation_quota.h: how many partitions a client may create and delete per second.
//
// Counted by the active controller alone, under the name that the Envelope has; nothing of it is in the
// log, so a new controller begins with full buckets. Owner: Controller.
// Source: org.apache.kafka.server.quota.ControllerMutationQuotaManager (KIP-599).
#pragma once

#include <cstddef>
#include <map>

#include "millrace/base/quota_meter.h"
#include "millrace/metadata/client_quota.h"
#include "millrace/metadata/requester.h"

namespace millrace::metadata {

class MutationQuotas {
  public:
    /// The client that was idle longest is dropped first, and begins anew with a full one.
    static constexpr size_t kBucketsMax = 10'000;

    explicit MutationQuotas(QuotaWindows windows) : windows_(windows) {}

    size_t size() const { return buckets_.size(); }

  private:
    friend class MutationAccount;
    struct Bucket {
        TokenBucket tokens;
        double limit = 0;  // when it was used last
        Instant used;
    };
    Bucket& bucket_of(const ClientQuota& quota, Instant now);
    void make_room(Instant now);

    QuotaWindows windows_;
    std::map<QuotaHolder, Bucket> buckets_;
};

/// What one command costs its client.
class MutationAccount {
  public:
    /// `strict_from`: the first version of the API whose clients understand a refusal.
    MutationAccount(MutationQuotas& quotas, const Image& image, const Requester& who,
                    int16_t strict_from, Instant now);

    /// Before so many partitions are made or deleted. False: refuse with THROTTLING_QUOTA_EXCEEDED.
    bool charge(size_t partitions);
    /// What the client has to wait after this command.
    int32_t throttle_ms() const { return throttle_ms_; }

  private:
    void note_excess();

    MutationQuotas& quotas_;
    MutationQuotas::Bucket* bucket_ = nullptr;  // none: no quota holds for the client
    const bool strict_;
    const Instant now_;
    int32_t throttle_ms_ = 0;
};

}  // namespace millrace::metadata
