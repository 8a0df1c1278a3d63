// tests/sim/share/writer.cc: batches with repeated keys, and transaction markers.
#include "sim/share/writer.h"

#include "millrace/record/batch_builder.h"
#include "millrace/wire/gen/produce_response.h"
#include "millrace/wire/gen/write_txn_markers_request.h"
#include "millrace/wire/gen/write_txn_markers_response.h"

namespace millrace::sim::share {

namespace {
constexpr int64_t kProducerId = 1'000'000;  // above those that the controller gives out
}

Writer::Writer(Stage& stage, int32_t partition, bool transactional)
    : stage_(stage),
      partition_(partition),
      transactional_(transactional),
      rng_(stage.world.rng().fork()),
      client_(stage.world, stage.cluster, "writer"),
      records_max_(rng_.chance(1, 4) ? kBatchRecordsMax : 6) {
    client_.timeout = seconds(3);
    think();
}

void Writer::write_once_more() {
    if (transactional_ || stage_.leader_of(kQueue, partition_) == nullptr) return;
    finished_ = false;
    client_.talk_to(stage_.leader_of(kQueue, partition_));
    send_batch();
}

void Writer::think() {
    stage_.world.after(milliseconds(stage_.calm ? 100 : rng_.between(1, 700)), [this] { act(); });
}

void Writer::act() {
    finished_ = stage_.calm && sequence_ == 0;
    if (finished_) return;
    client_.talk_to(stage_.leader_of(kQueue, partition_));
    if (client_.talks_to() == nullptr) return think();
    ending_ = sequence_ > 0 && (ending_ || stage_.calm || rng_.chance(1, 2));
    if (ending_) return send_marker();
    send_batch();
}

Buffer Writer::draw_batch() {
    const int64_t count = rng_.between(1, records_max_);
    record::BatchOptions options;
    if (transactional_) {
        options.producer_id = ProducerId(kProducerId);
        options.producer_epoch = ProducerEpoch(epoch_);
        options.base_sequence = sequence_;
        options.is_transactional = true;
        sequence_ += static_cast<int32_t>(count);
    }
    record::BatchBuilder builder;
    builder.start(options);
    // Compaction removes some batches whole, and leaves holes in others.
    const uint64_t repeated_percent = 50 * rng_.below(3);
    for (int64_t i = 0; i < count; ++i) {
        const std::string value = std::to_string(rng_.next());
        const std::string key =
            rng_.chance(repeated_percent, 100) ? std::to_string(rng_.below(3)) : value;
        builder.append({stage_.world.wall(), ByteView(key), ByteView(value)});
    }
    return builder.finish();
}

void Writer::send_batch() {
    wire::ProduceRequest request;
    if (transactional_) request.transactional_id = client_.name();
    request.acks = -1;
    request.timeout_ms = 2000;
    auto& topic = request.topic_data.emplace_back();
    topic.name = kQueue;
    auto& data = topic.partition_data.emplace_back();
    data.index = partition_;
    data.records = BufferChain(draw_batch());
    using Response = wire::ProduceResponse;
    client_.call<Response>(request, 9, [this](const std::optional<Response>& response) {
        ending_ = !response || response->responses.at(0).partition_responses.at(0).error_code != 0;
        think();
    });
}

void Writer::send_marker() {
    wire::WriteTxnMarkersRequest request;
    auto& marker = request.markers.emplace_back();
    marker.producer_id = kProducerId;
    marker.producer_epoch = ++epoch_;  // fences a batch that is still under way
    marker.transaction_result = rng_.chance(1, 2);
    auto& topic = marker.topics.emplace_back();
    topic.name = kQueue;
    topic.partition_indexes.push_back(partition_);
    using Response = wire::WriteTxnMarkersResponse;
    client_.call<Response>(request, 1, [this](const std::optional<Response>& response) {
        if (response && response->markers.at(0).topics.at(0).partitions.at(0).error_code == 0)
            sequence_ = 0;
        think();
    });
}

}  // namespace millrace::sim::share
