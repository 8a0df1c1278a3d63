// include/millrace/broker/refused_batches.h: a refused batch is the first to be accepted again.
//
// A producer has several batches under way. When space comes back between two of them, the earlier
// one was refused and the later one fits. A log that does not know the producer yet takes any
// sequence for its first, and the earlier batch is out of order from then on. So the later one is
// refused, too, until the earlier one came again. Pure; owner: broker/append_queue.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "millrace/base/ids.h"
#include "millrace/base/time.h"
#include "millrace/record/batch.h"

namespace millrace::broker {

class RefusedBatches {
  public:
    /// Java's producer comes again after a second at most; one that gave the batch up does not.
    static constexpr Duration kPatience = seconds(5);
    static constexpr size_t kProducersMax = 1000;

    struct Key {
        ProducerId producer;
        ProducerEpoch epoch;
        int32_t sequence = record::kNoSequence;
    };
    static Key key_of(const record::BatchView& batch) {
        return {batch.producer_id(), batch.producer_epoch(), batch.base_sequence()};
    }

    void note(Instant now, const Key& key) {
        if (key.sequence == record::kNoSequence) return;
        const auto known = find(key.producer);
        if (known == refused_.end()) {
            if (refused_.size() < kProducersMax) refused_.push_back({key, now + kPatience});
            return;
        }
        if (known->key.epoch != key.epoch || key.sequence < known->key.sequence) known->key = key;
        known->until = now + kPatience;
    }

    /// An earlier batch of the same producer has not come again yet.
    bool overtakes(Instant now, const Key& key) {
        if (refused_.empty()) return false;
        std::erase_if(refused_, [now](const Refused& refused) { return refused.until <= now; });
        const auto known = find(key.producer);
        if (known == refused_.end()) return false;
        if (known->key.epoch == key.epoch && key.sequence > known->key.sequence) return true;
        refused_.erase(known);
        return false;
    }

  private:
    struct Refused {
        Key key;
        Instant until;
    };
    std::vector<Refused>::iterator find(ProducerId producer) {
        return std::find_if(refused_.begin(), refused_.end(), [producer](const Refused& refused) {
            return refused.key.producer == producer;
        });
    }
    std::vector<Refused> refused_;
};

}  // namespace millrace::broker
