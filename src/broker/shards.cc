// src/broker/shards.cc: who owns a partition, and the questions of a shard that wait for others.
#include "millrace/broker/shards.h"

#include <utility>

namespace millrace::broker {

ShardId owner_of(const Uuid& topic_id, PartitionIndex partition, uint32_t shard_count) {
    const uint32_t alone = shard_count >= kControlAloneFrom ? 1 : 0;
    const uint64_t owners = shard_count - alone;
    MILLRACE_ASSERT(owners > 0, "a node has a shard");
    // The upper half of the product depends on every bit of the id.
    const uint64_t start = ((topic_id.high ^ topic_id.low) * 0x9e3779b97f4a7c15ULL) >> 32;
    const auto step = static_cast<uint64_t>(static_cast<uint32_t>(partition.value));
    return ShardId{static_cast<uint32_t>((start + step) % owners) + alone};
}

Shards::Shards(env::Shards& port)
    : port_(port), count_(port.count()), places_(std::make_unique<Place[]>(count_)) {}

void Shards::attach(Shard& shard) {
    Place& place = places_[here().value];
    MILLRACE_ASSERT(place.shard == nullptr, "one shard per thread");
    place.shard = &shard;
}

void Shards::detach(const Shard& shard) {
    for (uint32_t i = 0; i < count_; ++i) {
        Place& place = places_[i];
        if (place.shard != &shard) continue;
        place.shard = nullptr;
        place.free.clear();
        const std::vector<Waiting> dropped = std::exchange(place.waiting, {});
    }
}

void Shards::post(ShardId target, MoveFunction<void()> message) {
    ++places_[here().value].messages;
    port_.post(target, std::move(message));
}

Shards::CallId Shards::wait(ShardId here, Waiting done) {
    Place& place = places_[here.value];
    MILLRACE_ASSERT(place.shard != nullptr, "a shard asks while it is there");
    if (place.free.empty()) {
        place.waiting.push_back(std::move(done));
        return static_cast<CallId>(place.waiting.size() - 1);
    }
    const CallId call = place.free.back();
    place.free.pop_back();
    place.waiting[call] = std::move(done);
    return call;
}

void Shards::answer(ShardId here, CallId call, void* answer) {
    MILLRACE_ASSERT(port_.current() == here, "an answer comes to the shard that asked");
    Place& place = places_[here.value];
    if (place.shard == nullptr) return;  // nobody waits any more
    Waiting done = std::move(place.waiting[call]);
    place.free.push_back(call);
    done(answer);
}

}  // namespace millrace::broker
