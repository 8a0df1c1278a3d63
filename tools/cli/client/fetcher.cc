// tools/cli/client/fetcher.cc: reads records of many partitions, wherever their leaders are.
#include "cli/client/fetcher.h"

#include <fmt/core.h>
#include <poll.h>

#include <algorithm>

#include "millrace/record/abort_filter.h"
#include "millrace/record/record_reader.h"
#include "millrace/wire/gen/fetch_request.h"

namespace millrace::cli {
namespace {

constexpr int32_t kFetchBytesMax = 16 * 1024 * 1024;
constexpr int32_t kBackoffMs = 100;
constexpr int16_t kVersionOfTopicIds = 13;

bool take_batch(const TopicPartition& partition, const record::BatchView& batch, int64_t& next,
                bool is_aborted, record::RecordReader& records, const Fetcher::Sink& sink) {
    if (batch.last_offset().value < next) return true;
    if (!batch.valid_crc()) {
        throw Failure{kFailed,
                      fmt::format("{}: the batch at offset {} has a wrong checksum",
                                  partition.to_string(), batch.base_offset().value),
                      "Check the partition's files on its leader: millrace log verify DIRECTORY"};
    }
    if (!batch.is_control() && !is_aborted) {
        records.start(batch);
        const bool append_time = batch.timestamp_type() == record::TimestampType::LogAppendTime;
        record::RecordView record;
        while (records.next(record)) {
            const int64_t offset = record::record_offset(batch, record).value;
            if (offset < next) continue;
            next = offset + 1;
            if (!sink({partition, offset, record::record_timestamp(batch, record).value,
                       append_time, record})) {
                return false;
            }
        }
        if (const Status end = records.status(); !end.ok()) {
            throw Failure{kFailed,
                          fmt::format("{}: the batch at offset {} cannot be read: {}",
                                      partition.to_string(), batch.base_offset().value, end.message()),
                          fmt::format("Continue after it, at offset {}.", batch.next_offset().value)};
        }
    }
    next = batch.next_offset().value;
    return true;
}

}  // namespace

bool leader_may_come(ErrorCode code) {
    return code == ErrorCode::NotLeaderOrFollower || code == ErrorCode::LeaderNotAvailable ||
           code == ErrorCode::FencedLeaderEpoch || code == ErrorCode::UnknownLeaderEpoch ||
           code == ErrorCode::UnknownTopicOrPartition || code == ErrorCode::UnknownTopicId ||
           code == ErrorCode::InconsistentTopicId || code == ErrorCode::OffsetNotAvailable ||
           code == ErrorCode::KafkaStorageError || code == ErrorCode::ReplicaNotAvailable;
}

bool read_records(const TopicPartition& partition, const wire::FetchResponse::PartitionData& data, bool committed,
                  int64_t& next, const Fetcher::Sink& sink) {
    if (!data.records || data.records->empty()) return true;
    const auto bytes = data.records->flatten();
    if (!bytes.ok()) throw Failure{kFailed, bytes.status().message(), ""};
    std::vector<record::AbortedFrom> aborted;
    if (committed && data.aborted_transactions) {
        for (const auto& one : *data.aborted_transactions)
            aborted.push_back({ProducerId(one.producer_id), one.first_offset});
    }
    record::AbortFilter filter(std::move(aborted));
    record::RecordReader records(record::kInflatedBytesMax);
    record::BatchIterator batches(bytes->view());
    while (batches.next()) {
        const bool is_aborted = filter.is_aborted(batches.header());
        if (!take_batch(partition, batches.batch(), next, is_aborted, records, sink))
            return false;
    }
    return true;
}

std::map<TopicPartition, int64_t> Fetcher::positions() const {
    std::map<TopicPartition, int64_t> found;
    for (const auto& [partition, cursor] : cursors_)
        found[partition] = cursor.next;
    return found;
}

void Fetcher::refresh_leaders() {
    std::set<std::string> topics;
    for (const auto& [partition, cursor] : cursors_)
        topics.insert(partition.topic);
    const auto metadata =
        client_.metadata(std::vector<std::string>(topics.begin(), topics.end()));
    for (auto& [partition, cursor] : cursors_)
        cursor.leader = -1;
    for (const auto& topic : metadata.topics) {
        for (const auto& p : topic.partitions) {
            const auto found = cursors_.find({topic.name.value_or(""), p.partition_index});
            if (found == cursors_.end()) continue;
            found->second.leader = p.leader_id;
            found->second.topic_id = topic.topic_id;
        }
    }
    stale_ = false;
}

bool Fetcher::absorbed(const TopicPartition& partition, int16_t error_code) {
    const auto code = error_code_from(error_code).value_or(ErrorCode::UnknownServerError);
    Cursor& cursor = cursors_.at(partition);
    if (code == ErrorCode::OffsetOutOfRange) {
        const auto next = out_of_range_ ? out_of_range_(partition) : std::nullopt;
        if (!next) {
            throw Failure{kNotFound,
                          fmt::format("{} has no offset {}", partition.to_string(), cursor.next),
                          "Use --from earliest, or look up the valid offsets: millrace topic describe " +
                              partition.topic,
                          error_code, ""};
        }
        cursor.next = *next;
        return true;
    }
    if (!leader_may_come(code)) return false;
    const auto now = std::chrono::steady_clock::now();
    if (!stale_until_) stale_until_ = now + std::chrono::milliseconds(client_.timeout_ms());
    if (now > *stale_until_) return false;
    stale_ = true;
    return true;
}

void Fetcher::round(int32_t wait_ms, const Sink& sink) {
    if (stale_) refresh_leaders();
    std::set<int32_t> leaders;
    for (const auto& [partition, cursor] : cursors_) {
        if (cursor.leader >= 0)
            leaders.insert(cursor.leader);
        else if (!absorbed(partition, wire_error(ErrorCode::LeaderNotAvailable)))
            check_error(wire_error(ErrorCode::LeaderNotAvailable), std::nullopt,
                        partition.to_string());
    }
    if (leaders.empty() || stale_) poll(nullptr, 0, std::min(wait_ms, kBackoffMs));
    for (const int32_t leader : leaders) {
        try {
            if (!fetch(leader, leaders.size() > 1 ? wait_ms / 5 : wait_ms, sink)) return;
        } catch (const Failure&) {
            stale_ = true;  // a broker that is gone leads nothing any more
            throw;
        }
    }
    if (!stale_) stale_until_.reset();
}

bool Fetcher::fetch(int32_t leader, int32_t wait_ms, const Sink& sink) {
    Connection& connection = client_.node(leader);
    const int16_t version = connection.version_of<wire::FetchRequest>();
    wire::FetchRequest request;
    request.max_wait_ms = wait_ms;
    request.min_bytes = 1;
    request.max_bytes = kFetchBytesMax;
    request.isolation_level = committed_ ? 1 : 0;
    std::map<Uuid, std::string> names;
    std::string last_topic;
    for (const auto& [partition, cursor] : cursors_) {
        if (cursor.leader != leader) continue;
        if (request.topics.empty() || last_topic != partition.topic) {
            auto& topic = request.topics.emplace_back();
            if (version >= kVersionOfTopicIds)
                topic.topic_id = cursor.topic_id;
            else
                topic.topic = partition.topic;
            names[cursor.topic_id] = partition.topic;
            last_topic = partition.topic;
        }
        auto& wanted = request.topics.back().partitions.emplace_back();
        wanted.partition = partition.partition;
        wanted.fetch_offset = cursor.next;
        wanted.partition_max_bytes = partition_bytes_;
    }
    const auto response =
        connection.ask<wire::FetchResponse>(request, version, client_.deadline());
    if (response.throttle_time_ms > 0) {
        const std::chrono::milliseconds pause(response.throttle_time_ms);
        throttled_until_ = std::max(throttled_until_, std::chrono::steady_clock::now() + pause);
    }
    check_error(response.error_code, std::nullopt,
                "fetch from " + connection.address().to_string());
    for (const auto& topic : response.responses) {
        const std::string& name =
            version >= kVersionOfTopicIds ? names[topic.topic_id] : topic.topic;
        for (const auto& data : topic.partitions) {
            const TopicPartition partition{name, data.partition_index};
            try {
                if (cursors_.contains(partition) && !take(partition, data, sink)) return false;
            } catch (const Failure&) {
                if (!stops_failing_) throw;
                stop(partition);
            }
        }
    }
    return true;
}

bool Fetcher::take(const TopicPartition& partition, const wire::FetchResponse::PartitionData& data,
                   const Sink& sink) {
    if (data.error_code != 0) {
        // Newer responses identify the topic only by its ID.
        note_denial(wire::FetchRequest::kName, data.error_code, {partition.topic, {}, {}});
        if (!absorbed(partition, data.error_code))
            check_error(data.error_code, std::nullopt, partition.to_string());
        return true;
    }
    return read_records(partition, data, committed_, cursors_.at(partition).next, sink);
}

}  // namespace millrace::cli
