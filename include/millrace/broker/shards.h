// include/millrace/broker/shards.h: the shards of one node, and the only way from one to another.
//
// A partition, and whatever else a shard owns, is touched on its owner's thread alone. Who needs
// something of it asks: work goes to the owner, the answer comes back to the shard that asked. At
// home that is a direct call without allocation; across it is one message each way (env/shards.h).
//     shards.ask<PartitionRead>(shards.owner(topic_id, index),
//                               [fetch](Shard& owner, Reply<PartitionRead> reply) { ... },
//                               [operation](PartitionRead read) { ... });
// `work` runs on the owner and is destroyed there, so it carries values and counted buffers, never
// what belongs to the shard that asks. `done` never leaves that shard and may own anything of it.
// Messages of one shard to another arrive in the order sent; nothing holds between two senders.
// Owner: node/node, of all its shards. Outlives them, and every message that names it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include "millrace/base/assert.h"
#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"
#include "millrace/base/reply.h"
#include "millrace/base/uuid.h"
#include "millrace/env/shards.h"

namespace millrace::broker {

class Shard;

/// Has the metadata quorum, the controller and the log directories.
inline constexpr ShardId kControlShard{0};
/// From so many shards on the control shard owns no partitions: an eighth of the node is then less
/// than what elections and heartbeats lose beside busy partitions.
inline constexpr uint32_t kControlAloneFrom = 8;

/// The shard that owns a partition, on every node with as many shards, and in every run: the
/// partitions of one topic go round, from a place that follows from the topic's id.
ShardId owner_of(const Uuid& topic_id, PartitionIndex partition, uint32_t shard_count);

class Shards {
  public:
    explicit Shards(env::Shards& port);
    Shards(const Shards&) = delete;
    Shards& operator=(const Shards&) = delete;

    uint32_t count() const { return count_; }
    /// The shard whose thread is calling.
    ShardId here() const { return count_ == 1 ? kControlShard : port_.current(); }
    ShardId owner(const Uuid& topic_id, PartitionIndex partition) const {
        return count_ == 1 ? kControlShard : owner_of(topic_id, partition, count_);
    }

    /// Parts of requests for partitions that this shard has asked; counted where there are several shards.
    struct PartCounts {
        uint64_t at_home = 0;
        uint64_t away = 0;
    };
    PartCounts& part_counts() const { return places_[here().value].parts; }

    /// Messages that this shard has sent to others.
    uint64_t messages_sent() const { return places_[here().value].messages; }

    /// `shard` is what the calling thread owns from now on; all are there before the first question.
    void attach(Shard& shard);
    /// It goes away, with every `done` that still waits there; what others ask of it from then on is
    /// dropped. On its thread, or when all threads have ended.
    void detach(const Shard& shard);

    /// Runs `void work(Shard&, Reply<Answer>)` on the target, and `void done(Answer)` here when the
    /// reply is sent, now or later. A reply that is abandoned leaves `done` waiting.
    template <class Answer, class Work, class Done>
    void ask(ShardId target, Work work, Done done);
    /// The same for `Answer work(Shard&)`, which knows its answer at once.
    template <class Answer, class Work, class Done>
    void call(ShardId target, Work work, Done done);
    /// call() on every shard, with a copy of `work` each. `void done(std::vector<Answer>)`: answers
    /// in the order of the shards.
    template <class Answer, class Work, class Done>
    void call_all(const Work& work, Done done);
    /// Runs `void work(Shard&)` on the target; nobody waits for it.
    template <class Work>
    void tell(ShardId target, Work work);
    /// For answers that come from elsewhere, such as a device, to this shard: whoever brings one calls
    /// what is returned, once. `done` stays here, and goes with the shard.
    template <class Answer, class Done>
    MoveFunction<void(Answer)> await(Done done);

  private:
    using CallId = uint32_t;
    /// Takes the answer out of what the pointer names.
    using Waiting = MoveFunction<void(void* answer)>;
    /// Touched by its shard's thread alone.
    struct alignas(64) Place {
        Shard* shard = nullptr;
        std::vector<Waiting> waiting;  // bounded by the requests and fetches that shards serve
        std::vector<CallId> free;      // places of `waiting`
        PartCounts parts;
        uint64_t messages = 0;
    };

    void post(ShardId target, MoveFunction<void()> message);
    CallId wait(ShardId here, Waiting done);
    void answer(ShardId here, CallId call, void* answer);
    Shard* shard(ShardId id) const { return places_[id.value].shard; }
    template <class Answer>
    void send_back(ShardId to, CallId call, Answer answer);

    env::Shards& port_;
    const uint32_t count_;
    const std::unique_ptr<Place[]> places_;
};

template <class Answer>
void Shards::send_back(ShardId to, CallId call, Answer answer) {
    post(to, [this, to, call, answer = std::move(answer)]() mutable {
        this->answer(to, call, &answer);
    });
}

template <class Answer, class Work, class Done>
void Shards::ask(ShardId target, Work work, Done done) {
    const ShardId home = here();
    if (target == home) {
        MILLRACE_ASSERT(shard(home) != nullptr, "a shard asks while it is there");
        return work(*shard(home), Reply<Answer>(std::move(done)));
    }
    const CallId call = wait(home, [done = std::move(done)](void* answer) mutable {
        done(std::move(*static_cast<Answer*>(answer)));
    });
    post(target, [this, target, home, call, work = std::move(work)]() mutable {
        if (shard(target) == nullptr) return;
        work(*shard(target), Reply<Answer>([this, home, call](Answer answer) {
                 send_back(home, call, std::move(answer));
             }));
    });
}

template <class Answer, class Work, class Done>
void Shards::call(ShardId target, Work work, Done done) {
    const ShardId home = here();
    if (target == home) {
        MILLRACE_ASSERT(shard(home) != nullptr, "a shard asks while it is there");
        return done(work(*shard(home)));
    }
    const CallId call = wait(home, [done = std::move(done)](void* answer) mutable {
        done(std::move(*static_cast<Answer*>(answer)));
    });
    post(target, [this, target, home, call, work = std::move(work)]() mutable {
        if (shard(target) != nullptr) send_back(home, call, work(*shard(target)));
    });
}

template <class Answer, class Work, class Done>
void Shards::call_all(const Work& work, Done done) {
    struct Gathered {
        Done done;
        std::vector<Answer> answers;
        uint32_t missing;
    };
    const auto gathered = std::make_shared<Gathered>(
        Gathered{std::move(done), std::vector<Answer>(count_), count_});
    for (uint32_t i = 0; i < count_; ++i) {
        call<Answer>(ShardId{i}, work, [gathered, i](Answer answer) {
            gathered->answers[i] = std::move(answer);
            if (--gathered->missing == 0) gathered->done(std::move(gathered->answers));
        });
    }
}

template <class Work>
void Shards::tell(ShardId target, Work work) {
    if (target == here()) {
        MILLRACE_ASSERT(shard(target) != nullptr, "a shard asks while it is there");
        return work(*shard(target));
    }
    post(target, [this, target, work = std::move(work)]() mutable {
        if (shard(target) != nullptr) work(*shard(target));
    });
}

template <class Answer, class Done>
MoveFunction<void(Answer)> Shards::await(Done done) {
    const ShardId home = here();
    const CallId call = wait(home, [done = std::move(done)](void* answer) mutable {
        done(std::move(*static_cast<Answer*>(answer)));
    });
    return [this, home, call](Answer answer) { this->answer(home, call, &answer); };
}

}  // namespace millrace::broker
