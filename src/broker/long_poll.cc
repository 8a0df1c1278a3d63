// src/broker/long_poll.cc: watches at home and on other shards, and their end.
#include "millrace/broker/long_poll.h"

#include <algorithm>
#include <cstddef>
#include <set>

#include "broker/hosted_partition.h"
#include "millrace/base/reply.h"
#include "millrace/broker/shards.h"

namespace millrace::broker {

namespace {

/// Watches those of the parts that this shard owns. Returns the bytes that came since they were read.
int64_t watch(FetchWait& wait, Shard& shard, const std::vector<ReadRecords::Part>& parts,
              bool of_follower) {
    const Shards& shards = shard.shards();
    int64_t missed = 0;
    for (const ReadRecords::Part& part : parts) {
        if (part.answered || shards.owner(part.topic_id, part.partition) != shards.here()) continue;
        const HostedPartition hosted = find_hosted(shard, part);
        if (hosted.error != ErrorCode::None) {
            missed = kWakeEveryFetch;
            continue;
        }
        missed += hosted.partition->told_since(part.mark, of_follower);
        missed = std::min(kWakeEveryFetch, missed);
        wait.watch(hosted.partition->watches(of_follower));
    }
    return missed;
}

}  // namespace

struct LongPoll::LookAgain {};

/// The watch of a Fetch of another shard. Made there, empty; everything in it belongs to the shard
/// that watches, which lets go of it before it answers.
class LongPoll::Watcher {
  public:
    Watcher() = default;
    ~Watcher() { reply_.abandon(); }
    Watcher(const Watcher&) = delete;
    Watcher& operator=(const Watcher&) = delete;

    static void start(const std::shared_ptr<Watcher>& self, Shard& owner,
                      const std::vector<ReadRecords::Part>& parts, const Wish& wish,
                      Reply<LookAgain> reply);
    void end() {
        if (!reply_.pending()) return;
        const std::shared_ptr<FetchWait> ended = std::move(wait_);
        reply_.send({});
    }

  private:
    std::shared_ptr<FetchWait> wait_;
    Reply<LookAgain> reply_;
};

void LongPoll::Watcher::start(const std::shared_ptr<Watcher>& self, Shard& owner,
                              const std::vector<ReadRecords::Part>& parts, const Wish& wish,
                              Reply<LookAgain> reply) {
    self->reply_ = std::move(reply);
    const auto wait = std::make_shared<FetchWait>(owner.env().timers, wish.bytes,
                                                  [watcher = self.get()] { watcher->end(); });
    self->wait_ = wait;
    wait->reserve(parts.size() + 1);
    wait->watch(owner.parked_fetches());
    const int64_t missed = watch(*wait, owner, parts, wish.of_follower);
    // Keeps the watcher alive. Whoever lets go of the wait, also a shard that goes away, has it
    // destroyed on this thread.
    wait->arm(wish.deadline, std::shared_ptr<void>(nullptr, [self](std::nullptr_t) {
                  self->wait_.reset();
              }));
    if (missed > 0) wait->on_progress(missed);
}

LongPoll::~LongPoll() = default;

void LongPoll::start(Shard& here, const std::vector<ReadRecords::Part>& seen, const Wish& wish,
                     std::shared_ptr<void> operation, MoveFunction<void()> wake) {
    here_ = &here;
    wake_ = std::move(wake);
    ++round_;
    Wish own = wish;
    if (here.shards().count() > 1 && !seen.empty()) {
        // At least one of several owners has its share when all together have enough.
        std::set<ShardId> owners;
        for (const ReadRecords::Part& part : seen) {
            if (!part.answered) owners.insert(here.shards().owner(part.topic_id, part.partition));
        }
        const auto count = static_cast<int64_t>(std::max<size_t>(owners.size(), 1));
        own.bytes = (wish.bytes + count - 1) / count;
        watch_elsewhere(seen, own, operation);
    }
    wait_ = std::make_shared<FetchWait>(here.env().timers, own.bytes, [this] { end(); });
    wait_->reserve(seen.size() + 3);
    wait_->watch(here.parked_fetches());
    if (wish.of_follower) wait_->watch(here.parked_follower_fetches());
    if (wish.news != nullptr) wait_->watch(*wish.news);
    const int64_t missed = std::max(wish.news_bytes, watch(*wait_, here, seen, wish.of_follower));
    wait_->arm(wish.deadline, std::move(operation));
    // While others answered the read.
    if (missed > 0) wait_->on_progress(missed);
}

void LongPoll::watch_elsewhere(const std::vector<ReadRecords::Part>& seen, const Wish& wish,
                               const std::weak_ptr<void>& operation) {
    const Shards& shards = here_->shards();
    std::vector<std::vector<ReadRecords::Part>> by_owner(shards.count());
    for (const ReadRecords::Part& part : seen) {
        const ShardId owner = shards.owner(part.topic_id, part.partition);
        if (part.answered || owner == shards.here()) continue;
        ReadRecords::Part& watched = by_owner[owner.value].emplace_back();
        watched.topic_id = part.topic_id;
        watched.partition = part.partition;
        watched.mark = part.mark;
    }
    for (uint32_t i = 0; i < by_owner.size(); ++i) {
        if (by_owner[i].empty()) continue;
        const auto watcher = std::make_shared<Watcher>();
        elsewhere_.emplace_back(ShardId{i}, watcher);
        here_->shards().ask<LookAgain>(
            ShardId{i},
            [watcher, parts = std::move(by_owner[i]), wish](Shard& owner, Reply<LookAgain> reply) {
                Watcher::start(watcher, owner, parts, wish, std::move(reply));
            },
            [this, operation, round = round_, i](LookAgain) {
                const std::shared_ptr<void> alive = operation.lock();
                if (!alive || round != round_) return;
                std::erase_if(elsewhere_, [i](const auto& one) { return one.first.value == i; });
                end();
            });
    }
}

void LongPoll::end() {
    ++round_;
    for (auto& [owner, watcher] : std::exchange(elsewhere_, {})) {
        here_->shards().tell(owner, [ended = std::move(watcher)](Shard&) { ended->end(); });
    }
    const std::shared_ptr<FetchWait> ended = std::move(wait_);  // owns the operation till the end
    MoveFunction<void()> wake = std::move(wake_);
    wake();
}

}  // namespace millrace::broker
