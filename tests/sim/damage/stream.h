// tests/sim/damage/stream.h: one partition's only writer, and a consumer that reads it again and
// again.
//
// The writer sends plain and transactional batches, tombstones, markers and DeleteRecords. It
// writes the markers itself, so that a seed needs no transaction coordinator.
#pragma once

#include <array>
#include <set>

#include "millrace/wire/gen/fetch_response.h"
#include "sim/cluster.h"
#include "sim/damage/ledger.h"

namespace millrace::sim::damage {

class Stream {
  public:
    struct Options {
        bool compacted = false;
        bool has_transactions = false;
        bool deletes_records = false;
    };

    Stream(World& world, Cluster& cluster, Coverage& coverage, std::string topic, Options options);
    const std::string& topic() const { return topic_; }
    std::string partition() const { return topic_ + "-0"; }
    /// Everything below it is committed.
    int64_t acked() const { return ledger_.end(); }
    /// No DeleteRecords has asked for more.
    int64_t kept_from() const { return deletion_asked_; }
    /// A DeleteRecords up to `end` was not acknowledged, so only some replicas may have obeyed it.
    bool has_failed_deletion(int64_t end) const { return failed_deletions_.contains(end); }
    LeaderEpoch leader_epoch() const { return leader_epoch_; }
    /// D1: the log of a new leader reaches as far as the acknowledgements.
    void on_leader(int node, LeaderEpoch epoch, int64_t log_end);

    /// The consumer reads all that is stable now, from the start and with read_committed.
    void reread();
    /// The writer only ends its transactions.
    void finish() { finishing_ = true; }
    /// What reread() or finish() still waits for; empty: nothing.
    std::string obstacle() const;
    /// D3, D6: a replica's segments are intact, and have all records from `start` to `end`.
    void check_replica(Process& node, int64_t start, int64_t end);
    /// Bits flip now. The fetch that is under way may be past its checks.
    void ignore_current_fetch() { ignores_fetch_ = true; }

  private:
    struct Producer {
        int16_t epoch = 0;
        int32_t sequence = 0;
        Ledger::Transaction open = Ledger::kNoTransaction;
    };
    /// What was known when a fetch was sent.
    struct Fetch {
        int64_t offset;
        int64_t deleted;
        int64_t end;
        uint64_t pass;
        bool reads_committed;
        /// A follower also serves consumers, and may not know the log's start or end yet.
        bool needs_leader = true;
        Process* node = nullptr;
        Owner incarnation = kWorld;
    };

    void after_pause(MoveFunction<void()> next);
    void write();
    Ledger::Record draw_record(Ledger::Transaction transaction);
    Buffer draw_batch(size_t producer);
    void send_batch(const Buffer& batch, bool is_transactional);
    void send_marker(size_t producer, bool commits);
    void send_deletion(int64_t offset);
    void consume();
    void begin_pass(int64_t offset);
    void on_fetched(const Fetch& fetch, const wire::FetchResponse::PartitionData& answer);
    void look_up_time();
    void check_undeleted(Process& node, int64_t offset);

    World& world_;
    Cluster& cluster_;
    Coverage& coverage_;
    std::string topic_;
    Options options_;
    Rng rng_;
    Ledger ledger_;
    LeaderEpoch leader_epoch_{-1};

    Client writer_;
    std::array<Producer, 3> producers_;  // the first has no transactions
    int64_t keys_ = 0;
    int64_t values_ = 0;
    int64_t deletion_asked_ = 0;
    int64_t deletion_acked_ = 0;
    std::set<int64_t> failed_deletions_;
    int16_t write_error_ = 0;
    bool finishing_ = false;
    bool finished_ = false;

    Client consumer_;
    Ledger::Reading reading_{"D2", "a consumer"};
    uint64_t pass_ = 0;
    int64_t reread_to_ = 0;
    int16_t read_error_ = 0;
    bool ignores_fetch_ = false;
};

}  // namespace millrace::sim::damage
