// tools/cli/records/record_sender.cc: gathers records of one topic and sends them as batches.
#include "cli/records/record_sender.h"

#include <fmt/core.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <set>

#include "cli/did_you_mean.h"
#include "cli/wall_clock.h"
#include "millrace/base/murmur2.h"
#include "millrace/base/assert.h"
#include "millrace/base/varint.h"
#include "millrace/record/record_reader.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"

namespace millrace::cli {
namespace {

constexpr int kBackoffMs = 100;
/// What the last attempts get, also past --timeout: without an answer nobody knows whether they wrote.
constexpr int kAnswerMs = 2'000;

/// The batch was not written: another leader takes it, or this one in a moment, when its disk has
/// room or enough replicas are back.
bool may_be_taken_later(ErrorCode code) {
    return code == ErrorCode::NotLeaderOrFollower || code == ErrorCode::LeaderNotAvailable ||
           code == ErrorCode::UnknownTopicOrPartition || code == ErrorCode::UnknownTopicId ||
           code == ErrorCode::KafkaStorageError || code == ErrorCode::NotEnoughReplicas;
}

bool too_large(ErrorCode code) {
    return code == ErrorCode::MessageTooLarge || code == ErrorCode::RecordListTooLarge;
}

/// What a record takes in a batch at most, whatever its place there: the length, the attributes,
/// two deltas, the sizes of key and value, the count of the headers and their sizes.
size_t bytes_at_most(const OutgoingRecord& record) {
    size_t bytes = 5 * kVarintBytesMax + 1 + kVarlongBytesMax;
    if (record.key) bytes += record.key->size();
    if (record.value) bytes += record.value->size();
    for (const auto& [name, value] : record.headers)
        bytes += 2 * kVarintBytesMax + name.size() + (value ? value->size() : 0);
    return bytes;
}

struct CountedBatch {
    Buffer batch;
    int64_t count;
};

/// The same records in two batches. REQUIRES: more than one.
std::array<CountedBatch, 2> halves_of(const Buffer& bytes, const record::BatchOptions& options) {
    const record::BatchView batch(bytes.view());
    record::RecordReader records(record::kInflatedBytesMax);
    records.start(batch);
    const int32_t middle = batch.record_count() / 2;
    std::array<record::BatchBuilder, 2> halves;
    for (record::BatchBuilder& half : halves)
        half.start(options);
    record::RecordView record;
    while (records.next(record)) {
        const bool later = record.offset_delta >= middle;
        halves[later ? 1 : 0].append_copy(record.offset_delta - (later ? middle : 0),
                                          record::record_timestamp(batch, record), record);
    }
    MILLRACE_ASSERT(records.status().ok(), "a batch that was built here can be read");
    return {CountedBatch{halves[0].finish(), middle},
            CountedBatch{halves[1].finish(), batch.record_count() - middle}};
}

void create_topic(Client& client, const std::string& name) {
    wire::CreateTopicsRequest request;
    request.timeout_ms = client.timeout_ms();
    auto& wanted = request.topics.emplace_back();
    wanted.name = name;
    wanted.num_partitions = -1;
    wanted.replication_factor = -1;
    const auto response = client.ask<wire::CreateTopicsResponse>(request);
    for (const auto& result : response.topics) {
        if (error_code_from(result.error_code) == ErrorCode::TopicAlreadyExists) continue;
        check_error(result.error_code, result.error_message, "topic '" + name + "'");
    }
}

}  // namespace

RecordSender::Topic topic_to_write(Client& client, const std::string& name, bool& created) {
    const auto metadata = client.metadata(std::vector<std::string>{name});
    const auto& found = metadata.topics.front();
    created = found.error_code == wire_error(ErrorCode::UnknownTopicOrPartition);
    if (!created) {
        check_error(found.error_code, std::nullopt, "topic '" + name + "'");
        return found;
    }
    create_topic(client, name);
    // The broker that answers metadata may learn of the topic a moment later.
    while (true) {
        const auto again = client.metadata(std::vector<std::string>{name});
        const auto& topic = again.topics.front();
        const bool led = std::all_of(topic.partitions.begin(), topic.partitions.end(),
                                     [](const auto& p) { return p.leader_id >= 0; });
        if (topic.error_code == 0 && led) return topic;
        if (client.timeout_ms() == 0) {
            throw Failure{kNoConnection, "timed out waiting for the partition leaders of topic '" + name + "'", ""};
        }
        poll(nullptr, 0, 10);
    }
}

RecordSender::RecordSender(Client& client, SenderOptions options, Topic topic)
    : client_(client),
      options_(std::move(options)),
      topic_(std::move(topic)),
      builders_(topic_.partitions.size()),
      counts_(topic_.partitions.size(), 0) {
    const auto codec = record::compression_from_name(options_.compression);
    if (!codec) {
        throw Failure{kUsage, fmt::format("unknown compression codec '{}'", options_.compression),
                      did_you_mean(options_.compression, {"none", "gzip", "snappy", "lz4", "zstd"},
                                   "Use none, gzip, snappy, lz4 or zstd.")};
    }
    batch_.compression = *codec;
    if (options_.partition >= static_cast<int>(builders_.size())) {
        throw Failure{
            kNotFound,
            fmt::format("topic '{}' has no partition {}", options_.topic, options_.partition),
            fmt::format("Use a partition from 0 to {}.", builders_.size() - 1)};
    }
    skip_offline_partitions();
}

void RecordSender::skip_offline_partitions() {
    const size_t count = builders_.size();
    for (size_t tries = 0; tries < count && leader_of(static_cast<int32_t>(turn_ % count)) < 0; ++tries) ++turn_;
}

void RecordSender::refuse_above_quota() {
    std::set<int32_t> leaders;
    for (const auto& p : topic_.partitions) {
        const bool used = options_.partition < 0 || p.partition_index == options_.partition;
        if (used && p.leader_id >= 0) leaders.insert(p.leader_id);
    }
    for (const int32_t leader : leaders) {
        wire::ProduceRequest empty;
        empty.acks = 1;
        int32_t throttle_ms = 0;
        try {
            Connection& connection = client_.node(leader);
            const int16_t version = connection.version_of<wire::ProduceRequest>();
            throttle_ms = connection.ask<wire::ProduceResponse>(empty, version, client_.deadline()).throttle_time_ms;
        } catch (const Failure& failure) {
            if (failure.exit_code != kNoConnection) throw;  // otherwise send() waits for a leader
        }
        if (throttle_ms == 0) continue;
        throw Failure{kFailed, fmt::format("the quota on broker {} is exceeded; nothing was written", leader),
                      fmt::format("Try again in {} s, or raise the quota.", throttle_ms / 1000 + 1),
                      wire_error(ErrorCode::ThrottlingQuotaExceeded)};
    }
}

void RecordSender::add(const OutgoingRecord& outgoing) {
    const size_t bytes = bytes_at_most(outgoing);
    // Sent before a record that has no room beside them; a large one then goes alone.
    if (bytes_ > 0 && bytes_ + bytes > batch_bytes_max_) flush();
    const size_t partition = choose(outgoing.key);
    if (counts_[partition] == 0) builders_[partition].start(batch_);
    std::vector<record::RecordHeader> headers;
    for (const auto& [name, value] : outgoing.headers) {
        headers.push_back(
            {name, value ? std::optional(ByteView(*value)) : std::optional<ByteView>()});
    }
    record::NewRecord record;
    record.timestamp = WallMs{outgoing.timestamp_ms.value_or(now_ms())};
    if (outgoing.key) record.key = ByteView(*outgoing.key);
    if (outgoing.value) record.value = ByteView(*outgoing.value);
    record.headers = headers.data();
    record.header_count = headers.size();
    builders_[partition].append(record);
    ++counts_[partition];
    bytes_ += bytes;
}

void RecordSender::flush() {
    for (size_t p = 0; p < builders_.size(); ++p) {
        if (counts_[p] > 0) send_waiting(p);
    }
    if (bytes_ > 0) ++turn_;  // the next batch of keyless records goes to the next partition
    skip_offline_partitions();
    bytes_ = 0;
}

size_t RecordSender::choose(const std::optional<std::string>& key) const {
    if (options_.partition >= 0) return static_cast<size_t>(options_.partition);
    if (key) return (murmur2(*key) & 0x7fffffffU) % builders_.size();
    return turn_ % builders_.size();
}

void RecordSender::send_waiting(size_t partition) {
    const int64_t count = std::exchange(counts_[partition], 0);
    send(static_cast<int32_t>(partition), builders_[partition].finish(), count);
}

void RecordSender::send(int32_t partition, const Buffer& batch, int64_t count) {
    client_.renew();
    last_attempt_ = client_.deadline() - std::chrono::milliseconds(kBackoffMs);
    while (true) {
        const int16_t error = send_once(partition, batch, count);
        if (error == 0) return;
        if (const auto code = error_code_from(error); code && too_large(*code)) {
            // The topic takes less than most do. Kafka's producer splits such a batch, too.
            batch_bytes_max_ = std::min(batch_bytes_max_, batch.size() / 2);
            for (const CountedBatch& half : halves_of(batch, batch_))
                send(partition, half.batch, half.count);
            return;
        }
        if (std::chrono::steady_clock::now() >= last_attempt_) {
            check_error(error, refusal_, fmt::format("{}-{}", options_.topic, partition));
        }
        poll(nullptr, 0, kBackoffMs);
        if (client_.timeout_ms() < kAnswerMs) client_.renew(kAnswerMs);
        try {
            topic_ = client_.topic(options_.topic);
        } catch (const Failure& failure) {
            if (!comes_back(failure)) throw;
        }
    }
}

bool RecordSender::comes_back(const Failure& failure) const {
    return failure.exit_code == kNoConnection && std::chrono::steady_clock::now() < last_attempt_;
}

int16_t RecordSender::send_once(int32_t partition, const Buffer& batch, int64_t count) {
    refusal_.reset();
    const int32_t leader = leader_of(partition);
    if (leader < 0) return wire_error(ErrorCode::LeaderNotAvailable);
    Connection* there = nullptr;
    try {
        there = &client_.node(leader);
    } catch (const Failure& failure) {
        if (comes_back(failure)) return wire_error(ErrorCode::LeaderNotAvailable);
        throw;
    }
    Connection& connection = *there;
    const int16_t version = connection.version_of<wire::ProduceRequest>();
    wire::ProduceRequest request;
    request.acks = options_.acks;
    request.timeout_ms = client_.timeout_ms();
    auto& topic = request.topic_data.emplace_back();
    if (version >= 13)
        topic.topic_id = topic_.topic_id;
    else
        topic.name = options_.topic;
    auto& data = topic.partition_data.emplace_back();
    data.index = partition;
    data.records = BufferChain(batch);
    if (request.acks == 0) {
        connection.tell(request, version, client_.deadline());
        return 0;
    }
    const auto response =
        connection.ask<wire::ProduceResponse>(request, version, client_.deadline());
    for (const auto& answered : response.responses) {
        for (const auto& p : answered.partition_responses) {
            const auto code = error_code_from(p.error_code);
            refusal_ = p.error_message;
            // Newer responses identify the topic only by its ID.
            note_denial(wire::ProduceRequest::kName, p.error_code, {options_.topic, {}, {}});
            if (code && (may_be_taken_later(*code) || (too_large(*code) && count > 1)))
                return p.error_code;
            check_error(p.error_code, p.error_message,
                        fmt::format("{}-{}", options_.topic, p.index));
            if (on_sent_) on_sent_(p.index, p.base_offset, count);
        }
    }
    return 0;
}

int32_t RecordSender::leader_of(int32_t partition) const {
    for (const auto& p : topic_.partitions) {
        if (p.partition_index == partition) return p.leader_id;
    }
    return -1;
}

}  // namespace millrace::cli
