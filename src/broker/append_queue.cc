// src/broker/append_queue.cc: the batches of one partition that wait for their turn.
#include "millrace/broker/append_queue.h"

#include <algorithm>
#include <utility>

namespace millrace::broker {

Instant AppendQueue::next_deadline() const {
    Instant next = Instant::never();
    for (const Turn& turn : turns_)
        next = std::min(next, turn.deadline);
    return next;
}

void AppendQueue::add(const Buffer& batch, Instant deadline, Done done) {
    shard_bytes_ += batch.size();
    turns_.push_back({&batch, deadline, std::move(done)});
}

void AppendQueue::give_turns(const Lifetime::Watch& owner,
                             const std::function<bool(const Buffer&)>& may_append) {
    if (std::exchange(giving_turns_, true)) return;
    while (!turns_.empty() && may_append(*turns_.front().batch)) {
        end_first(ErrorCode::None);
        if (!owner) return;
    }
    giving_turns_ = false;
}

void AppendQueue::fail_all(ErrorCode error) {
    while (!turns_.empty())
        end_first(error);
}

void AppendQueue::end_first(ErrorCode error) {
    Turn turn = std::move(turns_.front());
    turns_.pop_front();
    shard_bytes_ -= turn.batch->size();
    turn.done(error);
}

std::vector<AppendQueue::Done> AppendQueue::take_late(Instant now) {
    std::vector<Done> late;
    for (auto turn = turns_.begin(); turn != turns_.end();) {
        if (turn->deadline > now) {
            ++turn;
            continue;
        }
        shard_bytes_ -= turn->batch->size();
        note_refused(now, RefusedBatches::key_of(record::BatchView(turn->batch->view())),
                     ErrorCode::RequestTimedOut);
        late.push_back(std::move(turn->done));
        turn = turns_.erase(turn);
    }
    return late;
}

void AppendQueue::note_refused(Instant now, const RefusedBatches::Key& key, ErrorCode error) {
    if (!refused_) refused_ = std::make_unique<RefusedBatches>();
    refused_->note(now, key);
    last_refusal_ = error;
}

void AppendQueue::expect_election(LeaderEpoch epoch, env::Timers& timers, Instant deadline,
                                  MoveFunction<void()> on_deadline) {
    if (epoch <= expected_epoch_) return;
    expected_epoch_ = epoch;
    election_timer_.arm_if_earlier(timers, deadline, std::move(on_deadline));
}

}  // namespace millrace::broker
