// tests/unit/broker/refused_batches_test.cc: the order of a producer's batches when space comes back.
#include "millrace/broker/refused_batches.h"

#include <gtest/gtest.h>

namespace millrace::broker {
namespace {

RefusedBatches::Key batch(int64_t producer, int16_t epoch, int32_t sequence) {
    return {ProducerId(producer), ProducerEpoch(epoch), sequence};
}

TEST(RefusedBatches, TheEarliestGoesFirst) {
    RefusedBatches refused;
    const Instant now{1000};
    EXPECT_FALSE(refused.overtakes(now, batch(1, 0, 0)));
    refused.note(now, batch(1, 0, 0));
    refused.note(now, batch(1, 0, 16));
    EXPECT_TRUE(refused.overtakes(now, batch(1, 0, 16)));
    EXPECT_FALSE(refused.overtakes(now, batch(2, 0, 16)));
    EXPECT_FALSE(refused.overtakes(now, batch(1, 0, 0)));
    EXPECT_FALSE(refused.overtakes(now, batch(1, 0, 16)));
}

TEST(RefusedBatches, NobodyWaitsForABatchThatWasGivenUp) {
    RefusedBatches refused;
    const Instant now{1000};
    refused.note(now, batch(1, 0, 0));
    EXPECT_FALSE(refused.overtakes(now, batch(1, 1, 5)));  // sequences begin anew
    refused.note(now, batch(1, 1, 5));
    EXPECT_TRUE(refused.overtakes(now, batch(1, 1, 6)));
    EXPECT_FALSE(refused.overtakes(now + RefusedBatches::kPatience, batch(1, 1, 6)));
}

TEST(RefusedBatches, WithoutSequencesThereIsNoOrder) {
    RefusedBatches refused;
    refused.note(Instant{1000}, batch(-1, -1, -1));
    EXPECT_FALSE(refused.overtakes(Instant{1000}, batch(-1, -1, -1)));
}

}  // namespace
}  // namespace millrace::broker
