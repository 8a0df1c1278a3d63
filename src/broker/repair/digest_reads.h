// src/broker/repair/digest_reads.h: makes the digests that leaders ask for, one at a time.
//
// Owner: broker/repair/replica_digests.
#pragma once

#include <list>

#include "broker/repair/digest_call.h"
#include "broker/repair/log_walk.h"

namespace millrace::broker {

class DigestReads {
  public:
    /// Each broker asks for one at a time.
    static constexpr size_t kJobsMax = 1024;
    /// For the replica to reach the request's leader epoch and high watermark.
    static constexpr Duration kCatchUpMax = seconds(2);

    /// `bytes_per_second` 0: no limit.
    DigestReads(Shard& control, LogHealth& health, int64_t bytes_per_second)
        : shard_(control), walk_(control, health, bytes_per_second, nullptr) {}

    /// Begins the digest, or gives its state. It forgets a result once it has given it.
    DigestResponse ask(const DigestRequest& request);

  private:
    struct Job {
        DigestRequest request;
        Instant asked_at{};
        DigestResponse response{DigestResponse::State::Reading};
    };

    void drop_abandoned();
    void begin_next();
    void walk();
    void on_walked(LogWalk::Outcome outcome);

    Shard& shard_;
    LogWalk walk_;
    std::list<Job> jobs_;
    Job* running_ = nullptr;
    Instant began_{};  // of `running_`
    env::Timer retry_timer_;
    env::Timer drop_timer_;
};

}  // namespace millrace::broker
