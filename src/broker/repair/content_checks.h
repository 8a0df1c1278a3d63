// src/broker/repair/content_checks.h: the leader's side of a comparison by digests.
//
// It drives one storage::DigestRounds at a time, and reports a difference as unconfirmed offsets.
// It changes no record, because either replica may be right. Owner: broker/repair/replica_digests.
#pragma once

#include <list>
#include <map>
#include <optional>

#include "broker/repair/digest_call.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/content_check.h"
#include "millrace/env/timer.h"
#include "millrace/storage/digest_rounds.h"

namespace millrace::broker {

class ContentChecks {
  public:
    using Key = std::pair<Uuid, PartitionIndex>;
    static constexpr size_t kJobsMax = 4096;
    /// A round covers a million keys, or narrows a difference down to a thousandth.
    static constexpr int kPacedRoundsMax = 10;
    static constexpr int kUrgentRoundsMax = 1000;
    /// In one round. The replica is then left out.
    static constexpr int kFailuresMax = 3;
    static constexpr int kPrefixPollsMax = 30;
    static constexpr Duration kSilenceMax = seconds(6);

    /// `kind` is Paced, Urgent, or Prefix for no digests. Only the result of an urgent check is
    /// kept for its caller.
    ContentChecks(Shard& control, DigestRequest::Kind kind, ContentCheckCounts& counts)
        : shard_(control), kind_(kind), counts_(counts) {}
    ~ContentChecks() { alive_.end(); }
    ContentChecks(const ContentChecks&) = delete;
    ContentChecks& operator=(const ContentChecks&) = delete;

    /// Begins the check with this id, or gives its state.
    ContentCheck ask(const Key& key, int64_t id);
    /// Drops what it knows of partitions that no longer exist.
    void forget_absent();

  private:
    struct Job {
        Key key;
        int64_t id = 0;
        Instant asked_at{};
        ContentCheck check{};
    };
    struct Replica {
        DigestResponse response{};
        int failures = 0;
        Instant heard_at{};
    };
    struct Run {
        Job* job = nullptr;
        std::string name{};
        DigestRequest request{};
        std::optional<storage::DigestRounds> rounds{};
        storage::PrefixRounds prefixes{};      // after those
        std::map<NodeId, Replica> replicas{};  // that are not left out
        size_t calls = 0;                      // under way
        int64_t polls = 0;                     // in this round
    };

    bool is_abandoned(const Job& job) const;
    void wait(Duration time, void (ContentChecks::*step)());
    void begin_next();
    void begin_round();
    void poll();
    void on_response(NodeId id, const Result<wire::ServiceResponse>& response);
    void on_polled();
    void ask_all();
    void take_answers();
    void begin_prefix_round();
    void compare_starts();
    void warn(std::string text);
    void report(storage::OffsetRange offsets, std::vector<NodeId> differing, const char* finding);
    void end(ContentCheck::State state, const char* reason = "");

    Shard& shard_;
    DigestRequest::Kind kind_;
    ContentCheckCounts& counts_;
    std::list<Job> jobs_;
    std::optional<Run> run_;
    /// Where a paced check has run out of rounds, and the next one begins.
    std::map<Key, Offset> unfinished_;
    int64_t last_id_ = 0;
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::broker
