// src/broker/share/share_partition.h: one group's view of a partition that this broker leads.
//
// The driver of share::Deliveries: loads and writes its state, reads the log for it and arms its
// timer. No call waits. What follows from a call happens after the current event, so the
// acknowledgements of one event share a write. Owner: ShareHost, for one leadership.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <span>

#include "broker/client/leader_route.h"
#include "broker/share/share_dead_letters.h"
#include "broker/share/share_reader.h"
#include "broker/share/share_settings.h"
#include "millrace/broker/fetch_wait.h"
#include "millrace/broker/share_figures.h"
#include "millrace/broker/share_requests.h"
#include "millrace/env/timer.h"
#include "millrace/share/state_check.h"

namespace millrace::broker {

class SharePartition final : private FetchWatch {
  public:
    using AckDone = MoveFunction<void(const share::AckOutcome&)>;
    /// The partitions of a group that may have records or an error. Each enters itself.
    using ReadyList = std::map<share::PartitionId, SharePartition*>;

    /// `settings` and `ready` outlive this object.
    SharePartition(Shard& shard, const ShareSettings& settings, ReadyList& ready,
                   const Partition& partition);
    ~SharePartition() { ready_.erase(id_); }
    SharePartition(const SharePartition&) = delete;
    SharePartition& operator=(const SharePartition&) = delete;

    const share::PartitionId& id() const { return id_; }
    /// Null for good once another broker has led the partition, or may have.
    Partition* led();
    /// Looks at everything again, after the current event.
    void wake();

    /// All that have fetched it.
    const std::set<share::Holder>& members() const { return members_; }
    void add_member(share::Holder holder);
    /// A fetch is about to look for records.
    void on_fetch();
    /// A session no longer lists the partition. Its member keeps its locks.
    void on_forgotten();
    void remove_member(share::Holder holder);

    /// Whether acquire() would find something. If not, starts what is needed for that.
    bool has_records();
    /// About how many bytes acquire() could take, up to `enough`.
    int64_t available_bytes(int64_t enough);
    void acquire(share::Holder holder, share::Budget& budget, SharedRecords& out);
    /// Why there are no records, if the client should know.
    ErrorCode error();
    void take_back(share::Holder holder, std::span<const share::AcquiredRange> ranges);
    void acknowledge(share::Holder holder, std::span<const share::AckBatch> batches, AckDone done);

    /// A fetch took nothing. New records wake this object. If it has none and expects none, it
    /// leaves the ready list.
    void rest();

    /// Frees what was not used since the last call. True: the object is no longer needed.
    bool sweep(size_t& spare_bytes);
    SharePartitionFigures figures() const;

  private:
    class StartLookup;
    struct Loaded {
        Loaded(SharePartition& owner, const share::StoredState& stored, bool start_is_stored);

        Instant unstored_since = Instant::never();
        share::Deliveries deliveries;
        ShareReader reader;
        DeadLetterWriter dead_letters;
    };
    struct WaitingAck {
        uint64_t revision;
        Instant deadline;
        AckDone done;
    };

    void on_progress(int64_t bytes) override;
    void make_ready();
    std::span<const share::LogBatch> next_batches(int64_t from);
    share::Origin origin();
    void call(share::StateOperation operation, share::StoredState state,
              MoveFunction<void(share::StateResult)> done);
    void load();
    void verify();
    void truncate(const share::StoredState& stored, int64_t offset);
    void find_start(const Partition& partition, share::StoredState stored);
    void activate(const share::StoredState& stored, bool start_is_stored);
    void unload();
    void back_off(const share::StateResult& result);
    void write();
    void work();
    void arm(Instant when);

    Shard& shard_;
    const ShareSettings& settings_;
    ReadyList& ready_;
    const share::PartitionId id_;
    const TopicPartition name_;
    LeaderEpoch epoch_;
    bool deposed_ = false;
    share::Counts counts_;
    std::set<share::Holder> members_;
    bool members_changed_ = false;
    Instant last_used_;
    share::StateCheck check_;
    std::unique_ptr<Loaded> loaded_;
    std::list<WaitingAck> acks_;
    bool calling_ = false;  // a read or a write is in progress
    ErrorCode load_error_ = ErrorCode::None;
    Backoff delay_ = kRetryDelay;
    Instant next_call_{};
    Instant next_warning_{};
    bool woken_ = false;
    bool is_ready_ = false;
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::broker
