// tools/cli/groups/share_session.cc: ShareFetch, output, ShareAcknowledge.
#include "cli/groups/share_session.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>

#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "millrace/wire/gen/share_acknowledge_request.h"
#include "millrace/wire/gen/share_acknowledge_response.h"
#include "millrace/wire/gen/share_fetch_request.h"
#include "millrace/wire/gen/share_fetch_response.h"

namespace millrace::cli {
namespace {

constexpr std::chrono::seconds kShareConnectTime{5};
/// A leader may wait for the share coordinator before it responds to an acknowledgement.
constexpr std::chrono::seconds kShareResponseTime{15};
constexpr int32_t kShareFetchBytesMax = 16 * 1024 * 1024;
constexpr int32_t kShareFetchRecordsMax = 500;
constexpr int16_t kVersionOfAcquireMode = 2;
constexpr int8_t kAcquireModeRecordLimit = 1;

/// The partitions of a topic must be added one after the other.
auto& partitions_of_topic(auto& topics, const Uuid& id) {
    if (topics.empty() || topics.back().topic_id != id) topics.emplace_back().topic_id = id;
    return topics.back().partitions;
}

}  // namespace

ShareSession::ShareSession(const Address& leader, const ShareMember& member)
    : member_(member),
      connection_(leader, std::chrono::steady_clock::now() + kShareConnectTime, member.client_id) {}

template <class Response, class Request>
Response ShareSession::ask(Request& request) {
    request.group_id = member_.group;
    request.member_id = member_.id;
    request.share_session_epoch = epoch_;
    epoch_ = epoch_ == INT32_MAX ? 1 : epoch_ + 1;
    const TimePoint deadline = std::chrono::steady_clock::now() + kShareResponseTime +
                               std::chrono::milliseconds(throttle_ms_);
    auto response = connection_.ask<Response>(request, connection_.version_of<Request>(), deadline);
    throttle_ms_ = std::max(response.throttle_time_ms, 0);
    check_error(response.error_code, response.error_message,
                "group '" + shown_id(member_.group) + "'");
    return response;
}

std::optional<Failure> ShareSession::consume(const SharePartitions& partitions, int32_t wait_ms,
                                             std::optional<int64_t> limit,
                                             const Fetcher::Sink& sink) {
    std::optional<Failure> failure;
    Deliveries deliveries = fetch(partitions, wait_ms, limit, failure);
    try {
        print(deliveries, sink);
    } catch (const Failure&) {
        acknowledge(deliveries);  // the records before one that cannot be decoded
        throw;
    }
    acknowledge(deliveries);
    return failure;
}

ShareSession::Deliveries ShareSession::fetch(const SharePartitions& partitions, int32_t wait_ms,
                                             std::optional<int64_t> limit,
                                             std::optional<Failure>& failure) {
    if (!connection_.speaks<wire::ShareFetchRequest>()) {
        throw Failure{kFailed,
                      fmt::format("the partition leader {} does not support share groups",
                                  connection_.address().to_string()),
                      "Upgrade that broker."};
    }
    wire::ShareFetchRequest request;
    request.max_wait_ms = wait_ms;
    request.min_bytes = 1;
    request.max_bytes = kShareFetchBytesMax;
    request.max_records =
        static_cast<int32_t>(std::min<int64_t>(limit.value_or(INT64_MAX), kShareFetchRecordsMax));
    request.batch_size = request.max_records;
    // A record that is acquired only to be released would lose one of its deliveries.
    if (limit && connection_.version_of<wire::ShareFetchRequest>() >= kVersionOfAcquireMode) {
        request.share_acquire_mode = kAcquireModeRecordLimit;
    }
    for (const auto& [id, name] : partitions) {
        partitions_of_topic(request.topics, id.first).emplace_back().partition_index = id.second;
    }
    for (const auto& [id, name] : partitions_) {
        if (partitions.contains(id)) continue;
        partitions_of_topic(request.forgotten_topics_data, id.first).push_back(id.second);
    }
    partitions_ = partitions;

    auto response = ask<wire::ShareFetchResponse>(request);
    Deliveries deliveries;
    for (auto& topic : response.responses) {
        for (auto& data : topic.partitions) {
            const auto known = partitions_.find({topic.topic_id, data.partition_index});
            if (known == partitions_.end()) continue;
            if (data.error_code != 0) {
                note_denial(wire::ShareFetchRequest::kName, data.error_code,
                            {known->second.topic, {}, {}});
                failure = failure_of(data.error_code, data.error_message);
                failure->error = known->second.to_string() + ": " + failure->error;
            }
            if (data.error_code != 0 || data.acquired_records.empty()) continue;
            std::vector<AcquiredRange> acquired;
            acquired.reserve(data.acquired_records.size());
            for (const auto& range : data.acquired_records) {
                acquired.push_back({range.first_offset, range.last_offset, range.delivery_count});
            }
            Delivery delivery{ShareAcks(std::move(acquired))};
            delivery.data.records = std::move(data.records);
            deliveries.emplace(known->first, std::move(delivery));
        }
    }
    return deliveries;
}

void ShareSession::print(Deliveries& deliveries, const Fetcher::Sink& sink) const {
    for (auto& entry : deliveries) {
        Delivery& delivery = entry.second;
        const auto print_acquired = [&](FetchedRecord found) {
            found.delivery_count = delivery.acks.delivery_count(found.offset);
            if (!found.delivery_count) return true;
            const bool wants_more = sink(found);
            delivery.acks.decide(found.offset, member_.ack_type);
            ++delivery.printed;
            return wants_more;
        };
        int64_t next = 0;
        if (!read_records(partitions_.at(entry.first), delivery.data, false, next, print_acquired))
            return;
        delivery.acks.mark_gaps_before(next);
    }
}

void ShareSession::acknowledge(Deliveries& deliveries) {
    if (deliveries.empty()) return;
    std::cout.flush();  // throws if the output is lost, so that nothing is accepted
    wire::ShareAcknowledgeRequest request;
    for (auto& [id, delivery] : deliveries) {
        auto& partition = partitions_of_topic(request.topics, id.first).emplace_back();
        partition.partition_index = id.second;
        for (const AckRange& range : delivery.acks.finish()) {
            auto& batch = partition.acknowledgement_batches.emplace_back();
            batch.first_offset = range.first;
            batch.last_offset = range.last;
            batch.acknowledge_types = {static_cast<int8_t>(range.type)};
        }
    }
    try {
        for (const auto& topic : ask<wire::ShareAcknowledgeResponse>(request).responses) {
            for (const auto& result : topic.partitions) {
                const auto delivery = deliveries.find({topic.topic_id, result.partition_index});
                if (result.error_code == 0 || delivery == deliveries.end()) continue;
                warn_unacknowledged(*delivery, error_text(result.error_code, result.error_message));
            }
        }
    } catch (const Failure& failure) {
        for (const auto& delivery : deliveries)
            warn_unacknowledged(delivery, failure.error);
        throw;
    }
}

void ShareSession::warn_unacknowledged(const Deliveries::value_type& delivery,
                                       const std::string& cause) const {
    if (delivery.second.printed == 0) return;
    std::cerr << fmt::format(
        "warning: {} of {} may be delivered again; the acknowledgement failed: {}\n",
        counted(delivery.second.printed, "record"), partitions_.at(delivery.first).to_string(),
        cause);
}

}  // namespace millrace::cli
