// src/broker/share/share_requests.cc: share requests go to the shards of their session and
// partitions.
#include "millrace/broker/share_requests.h"

#include <algorithm>
#include <utility>

#include "broker/share/share_host.h"
#include "millrace/base/droppable_reply.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"

namespace millrace::broker {

namespace {

/// One ShareFetch on the shard of its connection. Its partitions have one budget, so their shards
/// are asked in turn. If none has records, all wait, and the first that gets some answers.
class ShareFetchRounds : public std::enable_shared_from_this<ShareFetchRounds> {
  public:
    ShareFetchRounds(Shard& here, const ShareFetch& fetch,
                     MoveFunction<void(std::vector<SharedRecords>)> done)
        : here_(here),
          terms_{fetch.holder, {}, fetch.budget, fetch.min_bytes, fetch.deadline},
          done_(std::move(done)) {
        for (const share::PartitionId& id : fetch.partitions) {
            const ShardId shard = here.shards().owner(id.topic_id, id.index);
            auto owner = std::ranges::find(owners_, shard, &Owner::shard);
            if (owner == owners_.end()) owner = owners_.insert(owner, {shard});
            owner->partitions.push_back(id);
        }
    }

    void start() {
        may_wait_ = !owners_.empty() && terms_.deadline > here_.env().clock.now();
        if (!may_wait_) terms_.min_bytes = 0;
        if (may_wait_ && owners_.size() == 1) return wait_at_all();
        ask_from(0);
    }

  private:
    struct Owner {
        ShardId shard;
        std::vector<share::PartitionId> partitions{};
        std::vector<SharedRecords> found{};
        bool waits = false;
    };

    template <class Then>
    void ask(const Owner& owner, ShareHost::WaitId wait, Then then) {
        ShareFetch fetch = terms_;
        fetch.partitions = owner.partitions;
        here_.shards().ask<ShareHost::Fetched>(
            owner.shard,
            [asked = std::move(fetch), wait](Shard& there, Reply<ShareHost::Fetched> reply) {
                there.shares().fetch(asked, wait, std::move(reply));
            },
            std::move(then));
    }

    void ask_from(size_t index) {
        if (index == owners_.size() || terms_.budget.is_spent()) {
            return may_wait_ && terms_.budget.is_untouched ? wait_at_all() : finish();
        }
        ask(owners_[index], ShareHost::kNoWait,
            [this, self = shared_from_this(), index](ShareHost::Fetched fetched) {
                owners_[index].found = std::move(fetched.partitions);
                terms_.budget = fetched.budget;
                ask_from(index + 1);
            });
    }

    void wait_at_all() {
        may_wait_ = false;
        wait_ = here_.shares().next_wait_id();
        waiting_ = owners_.size();
        for (size_t i = 0; i < owners_.size() && done_; ++i) {
            owners_[i].waits = true;
            ask(owners_[i], wait_,
                [this, self = shared_from_this(), i](ShareHost::Fetched fetched) {
                    on_waited(owners_[i], std::move(fetched));
                });
        }
    }

    void on_waited(Owner& owner, ShareHost::Fetched fetched) {
        owner.waits = false;
        if (!done_) return return_records(here_, terms_.holder, fetched.partitions);
        owner.found = std::move(fetched.partitions);
        if (!fetched.budget.is_untouched || fetched.is_urgent) return finish();
        if (--waiting_ > 0) return;
        if (std::exchange(terms_.min_bytes, 0) > 1) return ask_from(0);
        finish();
    }

    void finish() {
        auto done = std::exchange(done_, nullptr);
        std::vector<SharedRecords> all;
        for (Owner& owner : owners_) {
            std::ranges::move(owner.found, std::back_inserter(all));
            if (!owner.waits) continue;
            here_.shards().tell(owner.shard,
                                [wait = wait_](Shard& there) { there.shares().end_wait(wait); });
        }
        done(std::move(all));
    }

    Shard& here_;
    ShareFetch terms_;
    MoveFunction<void(std::vector<SharedRecords>)> done_;
    std::vector<Owner> owners_;
    bool may_wait_ = false;
    ShareHost::WaitId wait_ = ShareHost::kNoWait;
    size_t waiting_ = 0;
};

void step_on_control_shard(Shard& control, share::SessionRequest request,
                           Reply<ShareSession> reply) {
    if (!serves_share_groups(control)) return reply.send({{ErrorCode::UnsupportedVersion}, {}});
    ShareHost& host = control.shares();
    const bool opens = request.epoch == share::kOpeningEpoch;
    const std::string group = opens ? request.group : "";
    const std::vector<share::PartitionId> forgotten = request.forgotten;
    const share::SessionView view = host.sessions().on_request(std::move(request));
    for (const share::PartitionId& id : forgotten) {
        if (control.image().topics.partition(id.topic_id, id.index) == nullptr) continue;
        control.shards().tell(
            control.shards().owner(id.topic_id, id.index),
            [holder = view.holder, id](Shard& owner) { owner.shares().forget(holder, id); });
    }
    if (!opens || view.error != ErrorCode::None) {
        return reply.send({view, host.lock_duration(view.holder)});
    }
    // Every shard knows the member before its first fetch arrives there.
    control.shards().call_all<Duration>(
        [holder = view.holder, group](Shard& each) {
            each.shares().add_member(holder, group);
            return each.shares().lock_duration(holder);
        },
        [view,
         send = DroppableReply(std::move(reply))](const std::vector<Duration>& locks) mutable {
            send({view, locks.front()});
        });
}

}  // namespace

bool serves_share_groups(const Shard& shard) {
    return shard.image().features.level("share.version") >= 1;
}

void step_share_session(Shard& here, share::SessionRequest request,
                        MoveFunction<void(ShareSession)> done) {
    here.shards().ask<ShareSession>(
        kControlShard,
        [asked = std::move(request)](Shard& control, Reply<ShareSession> reply) mutable {
            step_on_control_shard(control, std::move(asked), std::move(reply));
        },
        std::move(done));
}

void end_share_session(Shard& here, share::Holder holder) {
    // By way of the control shard, so that it cannot overtake add_member().
    here.shards().tell(kControlShard, [holder](Shard& control) {
        for (uint32_t i = 0; i < control.shards().count(); ++i) {
            control.shards().tell(ShardId{i},
                                  [holder](Shard& each) { each.shares().remove_member(holder); });
        }
    });
}

MoveFunction<void()> share_connection_end(Shard& here, uint64_t connection) {
    const auto end_sessions = [connection](Shard& control) {
        for (const share::Holder holder :
             control.shares().sessions().on_connection_end(connection)) {
            end_share_session(control, holder);
        }
    };
    return [&here, alive = here.shares().watch(), end_sessions] {
        if (!alive || !here.logs_taken_over()) return;
        here.env().timers.post([&here, alive, end_sessions] {
            if (alive) here.shards().tell(kControlShard, end_sessions);
        });
    };
}

void AcknowledgeRecords::serve(
    Shard& owner, const std::shared_ptr<PartitionRequest<AcknowledgeRecords>>& request) {
    for (Part& part : request->parts) {
        if (part.answered) continue;
        request->hold();
        owner.shares().acknowledge(request->terms.holder, {part.topic_id, part.partition},
                                   part.batches,
                                   [request, &part](const share::AckOutcome& outcome) {
                                       part.error = outcome.error;
                                       part.message = outcome.message;
                                       request->release();
                                   });
    }
}

void acquire_records(Shard& here, const ShareFetch& fetch,
                     MoveFunction<void(std::vector<SharedRecords>)> done) {
    std::make_shared<ShareFetchRounds>(here, fetch, std::move(done))->start();
}

void return_records(Shard& here, share::Holder holder, const std::vector<SharedRecords>& records) {
    for (const SharedRecords& some : records) {
        if (some.ranges.empty()) continue;
        here.shards().tell(here.shards().owner(some.partition.topic_id, some.partition.index),
                           [holder, id = some.partition, ranges = some.ranges](Shard& owner) {
                               owner.shares().take_back(holder, id, ranges);
                           });
    }
}

}  // namespace millrace::broker
