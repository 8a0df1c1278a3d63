// src/worker/node_client.cc: fixed versions, which every release with a worker serves.
#include "worker/node_client.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "millrace/base/endian.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/describe_cluster_response.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/offset_for_leader_epoch_request.h"
#include "millrace/wire/gen/offset_for_leader_epoch_response.h"
#include "millrace/wire/headers.h"
#include "worker/node_link.h"

namespace millrace::worker {
namespace {

constexpr int16_t kFetchVersion = 13;  // the first with topic ids
constexpr int16_t kListOffsetsVersion = 7;
constexpr int16_t kEpochEndVersion = 4;
constexpr int16_t kDescribeClusterVersion = 1;
constexpr int8_t kReadCommitted = 1;
constexpr int32_t kConsumerReplicaId = -1;
constexpr int64_t kLatestTimestamp = -1;
constexpr int64_t kEarliestTimestamp = -2;
/// A larger batch still comes whole.
constexpr int32_t kFetchBytesMax = 4 << 20;
/// Only records in the store of a tiered topic are waited for, because min_bytes is 0.
constexpr int32_t kFetchWaitMaxMs = 500;
constexpr int32_t kPartitionFetchBytesMin = 1 << 20;

ErrorCode known_error(int16_t number) {
    return error_code_from(number).value_or(ErrorCode::UnknownServerError);
}

}  // namespace

template <class Response, class Request>
Response NodeClient::ask(const Request& request, int16_t version) {
    const wire::RequestHead head{static_cast<wire::ApiKey>(Request::kApiKey), version, 0,
                                 "millrace-table"};
    wire::Writer writer;
    writer.begin_frame();
    wire::encode_request_head(writer, head);
    request.encode(writer, version);
    MILLRACE_ASSERT(writer.ok(), "requests consist of names that the node has checked");
    wire::Reader reader(exchange(*writer.finish_frame().flatten()));
    Response response;
    if (!wire::decode_response_head(reader, head.api, version) ||
        !response.decode(reader, version)) {
        exit_with(std::string("the node sent a malformed response to ") + Request::kName);
    }
    return response;
}

Buffer NodeClient::exchange(ByteView frame) const {
    while (!frame.empty()) {
        const ssize_t sent = ::send(socket_, frame.data, frame.size, MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR) exit_with("the node closed a connection");
        if (sent > 0) frame = frame.from(static_cast<size_t>(sent));
    }
    std::array<uint8_t, sizeof(uint32_t)> size{};
    receive(size.data(), size.size());
    Buffer response = Buffer::allocate(load_big<uint32_t>(size.data()));
    receive(response.mutable_data(), response.size());
    return response;
}

void NodeClient::receive(uint8_t* into, size_t size) const {
    for (size_t done = 0; done < size;) {
        const ssize_t got = ::recv(socket_, into + done, size - done, MSG_WAITALL);
        if (got == 0 || (got < 0 && errno != EINTR)) exit_with("the node closed a connection");
        if (got > 0) done += static_cast<size_t>(got);
    }
}

std::map<std::string, std::vector<table::LedPartition>> NodeClient::offsets(
    const std::vector<worker_link::TableAssignment>& tables) {
    using Offsets = std::map<std::string, std::map<int32_t, int64_t>>;
    const auto list = [&](int64_t timestamp) {
        wire::ListOffsetsRequest request;
        request.replica_id = kConsumerReplicaId;
        request.isolation_level = kReadCommitted;
        for (const worker_link::TableAssignment& table : tables) {
            auto& topic = request.topics.emplace_back();
            topic.name = table.topic;
            for (const worker_link::LedPartition& led : table.partitions) {
                auto& partition = topic.partitions.emplace_back();
                partition.partition_index = led.index;
                partition.current_leader_epoch = led.leader_epoch;
                partition.timestamp = timestamp;
            }
        }
        const auto response = ask<wire::ListOffsetsResponse>(request, kListOffsetsVersion);
        Offsets found;
        for (const auto& topic : response.topics) {
            for (const auto& partition : topic.partitions) {
                if (partition.error_code != 0 || partition.offset < 0) continue;
                found[topic.name][partition.partition_index] = partition.offset;
            }
        }
        return found;
    };
    // In this order, so that no start is above its stable offset.
    Offsets starts = list(kEarliestTimestamp);
    Offsets ends = list(kLatestTimestamp);
    std::map<std::string, std::vector<table::LedPartition>> all;
    for (const worker_link::TableAssignment& table : tables) {
        for (const worker_link::LedPartition& led : table.partitions) {
            const auto start = starts[table.topic].find(led.index);
            const auto end = ends[table.topic].find(led.index);
            if (start == starts[table.topic].end() || end == ends[table.topic].end()) continue;
            all[table.topic].push_back({led.index, led.leader_epoch, start->second, end->second});
        }
    }
    return all;
}

std::vector<Fetched> NodeClient::fetch(Uuid topic_id, const std::vector<table::Range>& ranges) {
    wire::FetchRequest request;
    request.max_wait_ms = kFetchWaitMaxMs;
    request.min_bytes = 0;
    request.max_bytes = kFetchBytesMax;
    request.isolation_level = kReadCommitted;
    auto& topic = request.topics.emplace_back();
    topic.topic_id = topic_id;
    for (const table::Range& range : ranges) {
        auto& partition = topic.partitions.emplace_back();
        partition.partition = range.partition;
        partition.current_leader_epoch = range.leader_epoch;
        partition.fetch_offset = range.from;
        partition.partition_max_bytes =
            std::max(kFetchBytesMax / static_cast<int32_t>(ranges.size()), kPartitionFetchBytesMin);
    }
    const auto response = ask<wire::FetchResponse>(request, kFetchVersion);
    std::vector<Fetched> all;
    for (const auto& answered : response.responses) {
        for (const auto& partition : answered.partitions) {
            Fetched& fetched = all.emplace_back();
            fetched.partition = partition.partition_index;
            fetched.error = known_error(partition.error_code);
            if (partition.records) fetched.batches = *partition.records->flatten();
            if (!partition.aborted_transactions) continue;
            for (const auto& aborted : *partition.aborted_transactions) {
                fetched.aborted.push_back({ProducerId(aborted.producer_id), aborted.first_offset});
            }
        }
    }
    return all;
}

int64_t NodeClient::end_of_epoch(const std::string& topic, const table::LedPartition& partition,
                                 int32_t epoch) {
    wire::OffsetForLeaderEpochRequest request;
    request.replica_id = kConsumerReplicaId;
    request.topics.emplace_back().topic = topic;
    auto& asked = request.topics.back().partitions.emplace_back();
    asked.partition = partition.partition;
    asked.current_leader_epoch = partition.leader_epoch;
    asked.leader_epoch = epoch;
    const auto response = ask<wire::OffsetForLeaderEpochResponse>(request, kEpochEndVersion);
    if (response.topics.empty() || response.topics.front().partitions.empty()) return -1;
    const auto& found = response.topics.front().partitions.front();
    return found.error_code == 0 ? found.end_offset : -1;
}

Result<wire::ServiceResponse> NodeClient::call_service(const wire::ServiceRequest& request) {
    wire::DescribeClusterRequest carrier;
    carrier.unknown_tags.add(wire::encode_service_request(request));
    return wire::find_service_response(
        ask<wire::DescribeClusterResponse>(carrier, kDescribeClusterVersion).unknown_tags);
}

}  // namespace millrace::worker
