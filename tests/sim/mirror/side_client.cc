// tests/sim/mirror/side_client.cc: the requests of producers and consumers.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/record/batch_builder.h"
#include "millrace/wire/gen/add_offsets_to_txn_response.h"
#include "millrace/wire/gen/add_partitions_to_txn_response.h"
#include "millrace/wire/gen/delete_records_response.h"
#include "millrace/wire/gen/end_txn_response.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/find_coordinator_request.h"
#include "millrace/wire/gen/find_coordinator_response.h"
#include "millrace/wire/gen/init_producer_id_response.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/offset_commit_response.h"
#include "millrace/wire/gen/offset_fetch_response.h"
#include "millrace/wire/gen/produce_response.h"
#include "millrace/wire/gen/txn_offset_commit_response.h"
#include "sim/mirror/side.h"

namespace millrace::sim::mirror {
namespace {

/// The coordinator has aborted it.
bool is_transaction_over(int16_t error) {
    const auto code = static_cast<ErrorCode>(error);
    return code == ErrorCode::InvalidProducerEpoch || code == ErrorCode::ProducerFenced ||
           code == ErrorCode::InvalidTxnState;
}

void create_coordinator(Client& client, int8_t kind) {
    wire::FindCoordinatorRequest request;
    request.key = "any";
    request.key_type = kind;
    client.call_now<wire::FindCoordinatorResponse>(request, 3);
}

/// Skips the aborted transactions that the response names, as a consumer does.
void add_fetched(const wire::FetchResponse::PartitionData& data, ByteView batches, LogView& log) {
    std::multimap<int64_t, int64_t> listed;  // producer ids by first offset
    for (size_t i = 0; data.aborted_transactions && i < data.aborted_transactions->size(); ++i) {
        const auto& one = (*data.aborted_transactions)[i];
        listed.emplace(one.first_offset, one.producer_id);
    }
    std::set<int64_t> aborting;
    for (record::BatchIterator walk(batches); walk.next() && walk.valid_crc();) {
        const record::BatchView batch = walk.batch();
        while (!listed.empty() && listed.begin()->first < batch.next_offset().value)
            aborting.insert(listed.extract(listed.begin()).mapped());
        if (batch.is_control()) aborting.erase(batch.producer_id().value);
        if (!batch.is_transactional() || !aborting.contains(batch.producer_id().value))
            add_records(batch.bytes(), log);
    }
}

/// -1 without an answer.
int64_t offset_at(Client& client, const TopicPartition& partition, Isolation isolation,
                  int64_t time) {
    wire::ListOffsetsRequest request;
    request.replica_id = -1;
    request.isolation_level = static_cast<int8_t>(isolation);
    request.topics.emplace_back().name = partition.topic;
    request.topics[0].partitions.emplace_back().partition_index = partition.partition.value;
    request.topics[0].partitions[0].timestamp = time;
    const auto answer = client.call_now<wire::ListOffsetsResponse>(request, 7);
    return answer && answer->topics.at(0).partitions.at(0).error_code == 0
               ? answer->topics[0].partitions[0].offset
               : -1;
}

}  // namespace

std::string unless_done(int16_t error, const std::string& what) {
    return error == 0 ? "" : fmt::format("{}: error {}", what, error);
}

void add_records(ByteView batches, LogView& log) {
    for (record::BatchIterator walk(batches); walk.next();) {
        const record::BatchView batch = walk.batch();
        if (batch.is_control() || !walk.valid_crc()) continue;
        Result<record::BatchRecords> all = record::BatchRecords::open(batch, uint64_t{1} << 20);
        for (record::RecordView one; all->next(one);) {
            const int64_t offset = record::record_offset(batch, one).value;
            log.records[offset] = {std::string(one.key.value_or(ByteView()).text()),
                                   std::string(one.value.value_or(ByteView()).text())};
            log.timestamps[offset] = record::record_timestamp(batch, one).value;
        }
    }
}

std::optional<int64_t> Side::write(Writer& writer, const TopicPartition& partition,
                                   const std::vector<Stored>& records) {
    record::BatchOptions options;
    options.compression =
        rng_.chance(1, 3) ? record::CompressionType::Lz4 : record::CompressionType::None;
    options.producer_id = ProducerId(writer.id);
    options.producer_epoch = ProducerEpoch(writer.epoch);
    options.base_sequence = writer.sequences[partition];
    options.is_transactional = writer.transaction.has_value();
    writer.sequences[partition] += static_cast<int32_t>(records.size());
    record::BatchBuilder builder;
    builder.start(options);
    for (const Stored& one : records) {
        builder.append({world_.wall(), ByteView(one.key),
                        one.value.empty() ? std::nullopt : std::optional(ByteView(one.value))});
    }
    wire::ProduceRequest request;
    request.transactional_id = writer.transaction;
    request.acks = -1;
    request.timeout_ms = 2000;
    request.topic_data.emplace_back().name = partition.topic;
    auto& data = request.topic_data[0].partition_data.emplace_back();
    data.index = partition.partition.value;
    data.records = BufferChain(builder.finish());
    std::optional<int64_t> offset;
    wait([&] {
        const auto answer = client_.call_now<wire::ProduceResponse>(request, 9);
        if (!answer) return unless_done(kNoAnswer, "produce");
        const auto& result = answer->responses.at(0).partition_responses.at(0);
        if (result.error_code == 0) offset = result.base_offset;
        if (writer.transaction && is_transaction_over(result.error_code)) return std::string();
        // A deposed leader lacks the producer's earlier batches, so a later batch is sent again.
        world_.check(options.base_sequence > 0 ||
                         result.error_code != wire_error(ErrorCode::OutOfOrderSequenceNumber),
                     "M4", partition.to_string() + " takes a new producer for a copied one");
        return unless_done(result.error_code, "produce to " + partition.to_string());
    });
    return offset;
}

void Side::begin(Writer& writer) {
    wire::InitProducerIdRequest request;
    request.transactional_id = writer.transaction;
    request.transaction_timeout_ms = 600'000;
    wait([&] {
        create_coordinator(client_, 1);
        const auto answer = client_.call_now<wire::InitProducerIdResponse>(request, 4);
        if (answer) writer = {answer->producer_id, answer->producer_epoch, writer.transaction};
        return unless_done(answer ? answer->error_code : kNoAnswer, "InitProducerId");
    });
}

void Side::add_to_transaction(const Writer& writer, const TopicPartition& partition) {
    wire::AddPartitionsToTxnRequest request;
    request.v3_and_below_transactional_id = writer.transaction.value_or("");
    request.v3_and_below_producer_id = writer.id;
    request.v3_and_below_producer_epoch = writer.epoch;
    request.v3_and_below_topics.emplace_back().name = partition.topic;
    request.v3_and_below_topics[0].partitions = {partition.partition.value};
    wait([&] {
        const auto answer = client_.call_now<wire::AddPartitionsToTxnResponse>(request, 3);
        const int16_t error = answer ? answer->results_by_topic_v3_and_below.at(0)
                                           .results_by_partition.at(0)
                                           .partition_error_code
                                     : kNoAnswer;
        return is_transaction_over(error) ? "" : unless_done(error, "AddPartitionsToTxn");
    });
}

void Side::end_transaction(const Writer& writer, bool commits) {
    wire::EndTxnRequest request;
    request.transactional_id = writer.transaction.value_or("");
    request.producer_id = writer.id;
    request.producer_epoch = writer.epoch;
    request.committed = commits;
    wait([&] {
        const auto answer = client_.call_now<wire::EndTxnResponse>(request, 3);
        const int16_t error = answer ? answer->error_code : kNoAnswer;
        return is_transaction_over(error) ? "" : unless_done(error, "EndTxn");
    });
}

void Side::delete_records(const TopicPartition& partition, int64_t offset) {
    wire::DeleteRecordsRequest request;
    request.timeout_ms = 1000;
    request.topics.emplace_back().name = partition.topic;
    request.topics[0].partitions.emplace_back().partition_index = partition.partition.value;
    request.topics[0].partitions[0].offset = offset;
    wait([&] {
        const auto answer = client_.call_now<wire::DeleteRecordsResponse>(request, 2);
        return unless_done(answer ? answer->topics.at(0).partitions.at(0).error_code : kNoAnswer,
                           "DeleteRecords");
    });
}

void Side::commit(const std::string& group, const TopicPartition& partition, int64_t offset) {
    wire::OffsetCommitRequest request;
    request.group_id = group;
    request.topics.emplace_back().name = partition.topic;
    request.topics[0].partitions.emplace_back().partition_index = partition.partition.value;
    request.topics[0].partitions[0].committed_offset = offset;
    wait([&] {
        create_coordinator(client_, 0);
        const auto answer = client_.call_now<wire::OffsetCommitResponse>(request, 8);
        return unless_done(answer ? answer->topics.at(0).partitions.at(0).error_code : kNoAnswer,
                           "OffsetCommit");
    });
}

void Side::commit_in_transaction(const Writer& writer, const std::string& group,
                                 const TopicPartition& partition, int64_t offset) {
    wire::AddOffsetsToTxnRequest addition;
    wire::TxnOffsetCommitRequest request;
    addition.transactional_id = request.transactional_id = writer.transaction.value_or("");
    addition.producer_id = request.producer_id = writer.id;
    addition.producer_epoch = request.producer_epoch = writer.epoch;
    addition.group_id = request.group_id = group;
    request.topics.emplace_back().name = partition.topic;
    request.topics[0].partitions.emplace_back().partition_index = partition.partition.value;
    request.topics[0].partitions[0].committed_offset = offset;
    wait([&] {
        create_coordinator(client_, 0);
        const auto added = client_.call_now<wire::AddOffsetsToTxnResponse>(addition, 3);
        int16_t error = added ? added->error_code : kNoAnswer;
        if (error == 0) {
            const auto answer = client_.call_now<wire::TxnOffsetCommitResponse>(request, 3);
            error = answer ? answer->topics.at(0).partitions.at(0).error_code : kNoAnswer;
        }
        return is_transaction_over(error) ? "" : unless_done(error, "TxnOffsetCommit");
    });
}

std::optional<int64_t> Side::committed(const std::string& group, const TopicPartition& partition,
                                       bool requires_stable) {
    wire::OffsetFetchRequest request;
    request.require_stable = requires_stable;
    request.group_id = group;
    auto& topic = request.topics.emplace().emplace_back();
    topic.name = partition.topic;
    topic.partition_indexes = {partition.partition.value};
    const auto answer = client_.call_now<wire::OffsetFetchResponse>(request, 7);
    if (!answer || answer->error_code != 0 || answer->topics.at(0).partitions.at(0).error_code != 0)
        return std::nullopt;
    return answer->topics.at(0).partitions.at(0).committed_offset;
}

int64_t Side::await_committed(const std::string& group, const TopicPartition& partition,
                              bool requires_stable) {
    std::optional<int64_t> offset;
    wait([&]() -> std::string {
        offset = committed(group, partition, requires_stable);
        if (offset) return "";
        create_coordinator(client_, 0);
        return "no offset of the group " + group;
    });
    return offset.value_or(-1);
}

LogView Side::read(const TopicPartition& partition, Isolation isolation) {
    wire::FetchRequest request;
    request.isolation_level = static_cast<int8_t>(isolation);
    request.topics.emplace_back().topic = partition.topic;
    auto& asked = request.topics[0].partitions.emplace_back();
    asked.partition = partition.partition.value;
    asked.partition_max_bytes = 1 << 20;
    LogView log;
    wait([&]() -> std::string {
        log = {offset_at(client_, partition, isolation, -2), 0,
               offset_at(client_, partition, isolation, -1)};
        if (log.start < 0 || log.end < 0) return "no offsets of " + partition.to_string();
        for (asked.fetch_offset = log.start;;) {
            const auto answer = client_.call_now<wire::FetchResponse>(request, 12);
            if (!answer || answer->responses.empty())
                return "no records of " + partition.to_string();
            const auto& data = answer->responses[0].partitions.at(0);
            if (data.error_code != 0)
                return unless_done(data.error_code, "fetch of " + partition.to_string());
            const Buffer bytes = *data.records.value_or(BufferChain()).flatten();
            add_fetched(data, bytes.view(), log);
            const int64_t before = asked.fetch_offset;
            for (record::BatchIterator walk(bytes.view()); walk.next() && walk.valid_crc();)
                asked.fetch_offset = walk.header().next_offset().value;
            log.stable = data.last_stable_offset;
            if (asked.fetch_offset >= log.end) return "";
            if (asked.fetch_offset <= before)
                return "the fetches of " + partition.to_string() + " do not advance";
        }
    });
    return log;
}

}  // namespace millrace::sim::mirror
