// src/services/tier/tier_ask.h: one question of the tier service to one partition.
#pragma once

#include <memory>
#include <utility>

#include "millrace/base/lifetime.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/tier_requests.h"
#include "millrace/env/timers.h"
#include "millrace/tiering/segment.h"

namespace millrace::services {

/// `done` gets the answered part in a later event, if `alive` still holds.
template <class Kind>
void ask_tier_replica(broker::Shard& shard, const tiering::PartitionId& id,
                      typename Kind::Part part, Lifetime::Watch alive,
                      MoveFunction<void(typename Kind::Part&)> done) {
    using Part = typename Kind::Part;
    class Question final : public broker::PartitionRequest<Kind> {
      public:
        Question(env::Timers& timers, Lifetime::Watch watch, MoveFunction<void(Part&)> then)
            : timers_(timers), alive_(std::move(watch)), done_(std::move(then)) {}

      private:
        void on_answered() override {
            if (!alive_) return;
            timers_.post(
                [watch = alive_, then = std::move(done_), answer = this->parts.front()]() mutable {
                    if (watch) then(answer);
                });
        }

        env::Timers& timers_;
        Lifetime::Watch alive_;
        MoveFunction<void(Part&)> done_;
    };
    const auto question =
        std::make_shared<Question>(shard.env().timers, std::move(alive), std::move(done));
    part.topic_id = id.topic_id;
    part.partition = id.index;
    question->parts.push_back(std::move(part));
    broker::ask_partitions<Kind>(shard, question);
}

}  // namespace millrace::services
