// include/millrace/broker/append_queue.h: the batches of one partition that wait for their turn.
//
// They wait for the device, for the window of message ids, for the schema registry, or for the
// image that makes this broker the leader. Owner: broker/partition.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/refused_batches.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"

namespace millrace::broker {

class AppendQueue {
  public:
    /// With None, the batch is to be appended at once.
    using Done = MoveFunction<void(ErrorCode)>;

    /// Sessions bound what their connections have under way. What closed ones left behind may add
    /// up to this on a shard.
    static constexpr size_t kShardBytesMax = size_t{256} << 20;

    /// `shard_bytes` counts the batches in all queues of the shard.
    explicit AppendQueue(size_t& shard_bytes) : shard_bytes_(shard_bytes) {}

    bool empty() const { return turns_.empty(); }
    bool is_over_limit() const { return shard_bytes_ > kShardBytesMax; }
    bool is_giving_turns() const { return giving_turns_; }
    Instant next_deadline() const;

    /// `batch` lives until `done` is called.
    void add(const Buffer& batch, Instant deadline, Done done);
    /// Ends the first turn with None for as long as `may_append` takes its batch. A call from
    /// inside a turn does nothing. A turn may destroy the queue, and `owner` with it.
    void give_turns(const Lifetime::Watch& owner,
                    const std::function<bool(const Buffer&)>& may_append);
    void fail_all(ErrorCode error);
    /// Removes the batches whose deadline has come. The caller answers them with REQUEST_TIMED_OUT.
    std::vector<Done> take_late(Instant now);

    /// A later batch of its producer must not overtake a refused one (refused_batches.h). `error`
    /// is KAFKA_STORAGE_ERROR or REQUEST_TIMED_OUT.
    void note_refused(Instant now, const RefusedBatches::Key& key, ErrorCode error);
    /// The error of the last refusal if this batch would overtake one, else None.
    ErrorCode refusal_of(env::Clock& clock, const RefusedBatches::Key& key) {
        return refused_ && refused_->overtakes(clock.now(), key) ? last_refusal_ : ErrorCode::None;
    }

    /// `on_deadline` runs unless end_election_wait() comes first. A wait that runs is not extended.
    void expect_election(LeaderEpoch epoch, env::Timers& timers, Instant deadline,
                         MoveFunction<void()> on_deadline);
    LeaderEpoch expected_epoch() const { return expected_epoch_; }
    bool awaits_election() const { return election_timer_.is_armed(); }
    void end_election_wait() { election_timer_.cancel(); }

  private:
    struct Turn {
        const Buffer* batch;
        Instant deadline;
        Done done;
    };

    void end_first(ErrorCode error);

    size_t& shard_bytes_;
    std::list<Turn> turns_;                    // a list has no memory while it is empty
    std::unique_ptr<RefusedBatches> refused_;  // made with the first refusal
    env::Timer election_timer_;
    LeaderEpoch expected_epoch_{-1};
    ErrorCode last_refusal_ = ErrorCode::None;
    bool giving_turns_ = false;
};

}  // namespace millrace::broker
