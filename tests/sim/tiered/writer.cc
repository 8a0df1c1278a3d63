// tests/sim/tiered/writer.cc: batches, repeats and transaction markers.
#include "sim/tiered/writer.h"

#include "millrace/record/batch_builder.h"
#include "millrace/wire/gen/produce_response.h"
#include "millrace/wire/gen/write_txn_markers_request.h"
#include "millrace/wire/gen/write_txn_markers_response.h"

namespace millrace::sim::tiered {

Writer::Writer(Stage& stage, const Topic& topic, int32_t partition, Kind kind, int64_t producer_id,
               int64_t value_bytes_max)
    : stage_(stage),
      topic_(topic),
      partition_(partition),
      kind_(kind),
      producer_id_(producer_id),
      value_bytes_max_(value_bytes_max),
      rng_(stage.world.rng().fork()),
      client_(stage.world, stage.cluster, "writer-" + std::to_string(producer_id)) {
    client_.timeout = seconds(3);
    stage_.world.after(milliseconds(1), [this] { act(); });
}

void Writer::finish() {
    finishing_ = true;
    // An unclean election may have taken its last marker.
    open_ = kind_ == Kind::Transactional;
}

bool Writer::finished() const {
    if (!finishing_ || (!unanswered_ && !open_)) return finishing_;
    return stage_.nodes.newest_image()->topics.find(topic_.name) == nullptr;
}

void Writer::think() {
    const int64_t most = kind_ == Kind::Steady || unanswered_ || finishing_ ? 250
                         : kind_ == Kind::Sleepy                            ? 4000
                                                                            : 600;
    stage_.world.after(milliseconds(rng_.between(1, most)), [this] { act(); });
}

void Writer::act() {
    if (halted_) return;
    if (finished() || stage_.world.now() < rests_until) return think();
    // Now and then it stays with a leader that is deposed.
    if (client_.talks_to() == nullptr || rng_.chance(3, 4)) {
        client_.talk_to(stage_.leader_of(topic_.name, partition_));
    }
    if (client_.talks_to() == nullptr) return think();
    if (unanswered_) return send_batch();
    ending_ = open_ && (ending_ || finishing_ || rng_.chance(1, 4));
    if (ending_) return send_marker();
    if (kind_ == Kind::Sleepy && !batch_.empty() && rng_.chance(2, 3)) {
        stage_.coverage.add(Covered::BatchResent);
    } else {
        draw_batch();
    }
    unanswered_ = true;
    send_batch();
}

void Writer::draw_batch() {
    record::BatchOptions options;
    options.producer_id = ProducerId(producer_id_);
    options.producer_epoch = ProducerEpoch(epoch_);
    options.base_sequence = sequence_;
    options.is_transactional = open_ = kind_ == Kind::Transactional;
    record::BatchBuilder builder;
    builder.start(options);
    for (int64_t left = rng_.between(1, 4); left > 0; --left) {
        const std::string value(static_cast<size_t>(rng_.between(0, value_bytes_max_)),
                                static_cast<char>('a' + rng_.below(26)));
        const int64_t age = rng_.chance(1, 5) ? rng_.between(0, 2000) : 0;
        builder.append({WallMs{stage_.world.wall().value - age}, std::nullopt, ByteView(value)});
        ++sequence_;
    }
    batch_ = builder.finish();
}

void Writer::send_batch() {
    wire::ProduceRequest request;
    if (kind_ == Kind::Transactional) request.transactional_id = client_.name();
    request.acks = -1;
    request.timeout_ms = 2000;
    auto& topic = request.topic_data.emplace_back();
    topic.name = topic_.name;
    auto& data = topic.partition_data.emplace_back();
    data.index = partition_;
    data.records = BufferChain(batch_);
    client_.call<wire::ProduceResponse>(
        request, 9, [this](const std::optional<wire::ProduceResponse>& response) {
            if (response) {
                const auto& answer = response->responses.at(0).partition_responses.at(0);
                on_answer(static_cast<ErrorCode>(answer.error_code));
            }
            think();
        });
}

void Writer::on_answer(ErrorCode error) {
    switch (error) {
        case ErrorCode::None: unanswered_ = false; return;
        case ErrorCode::UnknownTopicOrPartition:
        case ErrorCode::NotLeaderOrFollower:
        case ErrorCode::KafkaStorageError:
        case ErrorCode::RequestTimedOut:
        case ErrorCode::NotEnoughReplicas:
        case ErrorCode::NotEnoughReplicasAfterAppend: return;
        // The log lost its end, or a deposed leader answered: a new epoch begins.
        case ErrorCode::OutOfOrderSequenceNumber:
        case ErrorCode::DuplicateSequenceNumber:
            ++epoch_;
            sequence_ = 0;
            batch_ = {};
            unanswered_ = false;
            ending_ = open_;
            return;
        default:
            stage_.world.fail(kExitSafety, "T4", client_.name() + " got " + error_code_name(error));
    }
}

void Writer::send_marker() {
    wire::WriteTxnMarkersRequest request;
    auto& marker = request.markers.emplace_back();
    marker.producer_id = producer_id_;
    marker.producer_epoch = epoch_;
    marker.transaction_result = rng_.chance(1, 2);
    auto& topic = marker.topics.emplace_back();
    topic.name = topic_.name;
    topic.partition_indexes.push_back(partition_);
    client_.call<wire::WriteTxnMarkersResponse>(
        request, 1, [this](const std::optional<wire::WriteTxnMarkersResponse>& response) {
            if (response && response->markers.at(0).topics.at(0).partitions.at(0).error_code == 0) {
                open_ = ending_ = false;
            }
            think();
        });
}

}  // namespace millrace::sim::tiered
