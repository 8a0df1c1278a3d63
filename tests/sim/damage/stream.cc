// tests/sim/damage/stream.cc: the invariants D1 (acknowledgements) and D2 (reads).
#include "sim/damage/stream.h"

#include <fmt/core.h>

#include "millrace/record/batch_builder.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/produce_response.h"

namespace millrace::sim::damage {

namespace {
/// Three records of four are overwritten so many offsets later.
constexpr int64_t kKeyPeriod = 12;

bool stays(int64_t offset) { return offset % 4 == 0; }
std::string key_at(int64_t offset) {
    return std::to_string(stays(offset) ? offset : offset % kKeyPeriod);
}
std::string value_at(int64_t offset) {
    return std::to_string(offset) + std::string(static_cast<size_t>(offset % 90), 'v');
}
}  // namespace

Stream::Stream(World& world, Cluster& cluster, std::string topic)
    : world_(world),
      topic_(std::move(topic)),
      compacted_(topic_ == "compacted"),
      rng_(world.rng().fork()),
      producer_(world, cluster, "producer-" + topic_),
      consumer_(world, cluster, "consumer-" + topic_) {
    producer_.timeout = consumer_.timeout = seconds(2);
    produce();
    consume();
}

void Stream::finish() {
    finishing_ = true;
    position_ = 0;
}

void Stream::produce() {
    if (acked_ == sent_) {
        if (finishing_) return;
        record::BatchOptions options;
        options.producer_id = ProducerId(1'000'000);
        options.producer_epoch = ProducerEpoch(0);
        options.base_sequence = static_cast<int32_t>(sent_);
        record::BatchBuilder builder;
        builder.start(options);
        for (int64_t left = rng_.between(1, 3); left > 0; --left, ++sent_) {
            const std::string key = key_at(sent_);
            const std::string value = value_at(sent_);
            builder.append({world_.wall(), ByteView(key), ByteView(value)});
        }
        batch_ = builder.finish();
    }
    wire::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = 1500;
    request.topic_data.emplace_back().name = topic_;
    request.topic_data[0].partition_data.emplace_back().records = BufferChain(batch_);
    producer_.call<wire::ProduceResponse>(
        request, 9, [this](const std::optional<wire::ProduceResponse>& response) {
            if (response) {
                const auto& answer = response->responses.at(0).partition_responses.at(0);
                world_.check(
                    answer.error_code != 0 || answer.base_offset == acked_, "D1",
                    fmt::format("{}: record {} got offset {}", topic_, acked_, answer.base_offset));
                if (answer.error_code == 0) acked_ = sent_;
            }
            world_.after(milliseconds(rng_.between(1, 150)), [this] { produce(); });
        });
}

void Stream::consume() {
    ignores_fetch_ = false;
    if (!finishing_ && rng_.chance(1, 5)) position_ = rng_.between(0, acked_);
    wire::FetchRequest request;
    request.session_epoch = -1;
    request.topics.emplace_back().topic = topic_;
    auto& wanted = request.topics[0].partitions.emplace_back();
    wanted.fetch_offset = position_;
    wanted.partition_max_bytes = static_cast<int32_t>(rng_.between(1, 5000));
    consumer_.call<wire::FetchResponse>(
        request, 12, [this, from = position_](const std::optional<wire::FetchResponse>& response) {
            if (response && !response->responses.empty() && from == position_ && !ignores_fetch_) {
                const auto& answer = response->responses[0].partitions.at(0);
                const Result<Buffer> batches =
                    answer.records ? answer.records->flatten() : Buffer();
                world_.check(answer.log_start_offset <= 0, "D2",
                             fmt::format("{} starts at {}", topic_, answer.log_start_offset));
                position_ = check_batches("D2", "a consumer", batches->view(), from);
            }
            world_.after(milliseconds(rng_.between(1, finishing_ ? 10 : 150)),
                         [this] { consume(); });
        });
}

int64_t Stream::check_batches(const char* invariant, const std::string& who, ByteView batches,
                              int64_t from) const {
    const auto fail = [&](const char* what) {
        world_.fail(kExitSafety, invariant,
                    fmt::format("{}: {} {} at offset {}", topic_, who, what, from));
    };
    const auto skip_to = [&](int64_t offset) {
        for (; from < offset; ++from) {
            if (!compacted_ || stays(from) || from + kKeyPeriod >= sent_) fail("has a gap");
        }
    };
    for (record::BatchIterator walk(batches); walk.next();) {
        if (!walk.valid_crc()) fail("has a wrong checksum");
        const record::BatchView batch = walk.batch();
        auto records = record::BatchRecords::open(batch, record::kInflatedBytesMax);
        for (record::RecordView one; records->next(one);) {
            const int64_t offset = record::record_offset(batch, one).value;
            if (one.value->text() != value_at(offset)) fail("has a wrong record");
            skip_to(offset);
            from = std::max(from, offset + 1);
        }
        skip_to(batch.next_offset().value);
    }
    return from;
}

void Stream::check_replica(const std::string& who, ByteView batches, int64_t start,
                           int64_t end) const {
    const int64_t reached = check_batches("D3", who, batches, start);
    world_.check(reached >= end, "D3",
                 fmt::format("{}: {} ends at {}, not at {}", topic_, who, reached, end));
}

}  // namespace millrace::sim::damage
