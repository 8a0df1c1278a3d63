// src/api/list_offsets.cc: ListOffsets (2), OffsetForLeaderEpoch (23).
//
// Served: ListOffsets v1-11, OffsetForLeaderEpoch v2-4.
// Behavior: KAFKA.md D.1 and D.2; a partition named twice in a ListOffsets request is refused.
// Version notes: specials -3 from v7, -4 from v8, -5 from v9, -6 from v11 (KIP-405, KIP-734).
// TimeoutMs from v10 (KIP-1075) bounds look-ups in the store of a tiered topic.
#include <algorithm>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "api/lookup.h"
#include "api/partition_call.h"
#include "millrace/api/request_context.h"
#include "millrace/base/reply.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/offset_for_leader_epoch_request.h"
#include "millrace/wire/gen/offset_for_leader_epoch_response.h"

namespace millrace::api {

namespace {

/// First version that knows the negative timestamp; nothing for unknown ones.
bool special_supported(int64_t timestamp, int16_t version) {
    switch (timestamp) {
        case -1:
        case -2: return true;
        case -3: return version >= 7;
        case -4: return version >= 8;
        case -5: return version >= 9;
        case -6: return version >= 11;
        default: return timestamp >= 0;
    }
}

/// Whether some partition may be named twice; cheap, as requests of 100,000 partitions are usual.
bool may_repeat(const wire::ListOffsetsRequest& request) {
    std::vector<std::string_view> names;
    names.reserve(request.topics.size());
    for (const auto& topic : request.topics) {
        names.emplace_back(topic.name);
        for (size_t i = 1; i < topic.partitions.size(); ++i) {
            if (topic.partitions[i].partition_index <= topic.partitions[i - 1].partition_index) return true;
        }
    }
    if (!std::is_sorted(names.begin(), names.end())) std::sort(names.begin(), names.end());
    return std::adjacent_find(names.begin(), names.end()) != names.end();
}

/// A partition named twice is refused, and answered once.
class Repeated {
  public:
    explicit Repeated(const wire::ListOffsetsRequest& request) {
        if (!may_repeat(request)) return;
        for (const auto& topic : request.topics) {
            for (const auto& asked : topic.partitions) ++count_[{topic.name, asked.partition_index}];
        }
    }
    enum class Kind : uint8_t { Once, First, Again };
    Kind kind_of(std::string_view topic, int32_t partition) {
        if (count_.empty()) return Kind::Once;
        int& count = count_.at({topic, partition});
        if (count == 1) return Kind::Once;
        return std::exchange(count, 0) > 0 ? Kind::First : Kind::Again;
    }

  private:
    std::map<std::pair<std::string_view, int32_t>, int> count_;
};

}  // namespace

void handle(RequestContext&& context, wire::ListOffsetsRequest request,
            Reply<wire::ListOffsetsResponse> reply) {
    const metadata::Image& image = context.shard().image();
    const int16_t version = context.version;
    Repeated repeated(request);
    std::vector<broker::FindOffsets::Part> parts;
    size_t partitions = 0;
    for (const auto& topic : request.topics) partitions += topic.partitions.size();
    parts.reserve(partitions);
    wire::ListOffsetsResponse response;
    response.topics.reserve(request.topics.size());
    for (const auto& topic : request.topics) {
        const metadata::TopicImage* known = image.topics.find(std::string_view(topic.name));
        auto& answers = response.topics.emplace_back();
        answers.name = topic.name;
        answers.partitions.reserve(topic.partitions.size());
        for (const auto& asked : topic.partitions) {
            const Repeated::Kind kind = repeated.kind_of(topic.name, asked.partition_index);
            if (kind == Repeated::Kind::Again) continue;
            answers.partitions.emplace_back();
            auto& part = add_part(parts, known, asked.partition_index);
            part.timestamp = asked.timestamp;
            part.current_leader_epoch = asked.current_leader_epoch;
            if (part.answered) part.found.error = ErrorCode::UnknownTopicOrPartition;
            if (!special_supported(asked.timestamp, version)) {
                part.found.error = ErrorCode::UnsupportedVersion;
            }
            if (kind == Repeated::Kind::First) part.found.error = ErrorCode::InvalidRequest;
            part.answered = part.found.error != ErrorCode::None;
        }
    }
    broker::FindOffsets terms;
    terms.replica = NodeId(request.replica_id);
    terms.read_committed = request.isolation_level == 1;
    terms.timeout = milliseconds(std::max(0, request.timeout_ms));
    call_partitions(
        context, terms, std::move(parts), std::move(reply),
        [response = std::move(response), version](const auto& answered) mutable {
            auto part = answered.begin();
            for (auto& topic : response.topics) {
                for (auto& answer : topic.partitions) {
                    const broker::OffsetLookup& found = part->found;
                    const bool old_name =
                        found.error == ErrorCode::OffsetNotAvailable && version < 5;
                    answer.partition_index = part->partition.value;
                    answer.error_code =
                        code(old_name ? ErrorCode::LeaderNotAvailable : found.error);
                    answer.timestamp = found.timestamp;
                    answer.offset = found.offset;
                    if (version >= 4) answer.leader_epoch = found.leader_epoch;
                    ++part;
                }
            }
            return std::move(response);
        });
}

void handle(RequestContext&& context, wire::OffsetForLeaderEpochRequest request,
            Reply<wire::OffsetForLeaderEpochResponse> reply) {
    const metadata::Image& image = context.shard().image();
    std::vector<broker::FindEpochEnds::Part> parts;
    wire::OffsetForLeaderEpochResponse response;
    for (const auto& topic : request.topics) {
        const metadata::TopicImage* known = image.topics.find(std::string_view(topic.topic));
        auto& answers = response.topics.emplace_back();
        answers.topic = topic.topic;
        answers.partitions.resize(topic.partitions.size());
        for (const auto& asked : topic.partitions) {
            auto& part = add_part(parts, known, asked.partition);
            part.leader_epoch = asked.leader_epoch;
            part.current_leader_epoch = asked.current_leader_epoch;
            if (part.answered) part.found.error = ErrorCode::UnknownTopicOrPartition;
        }
    }
    call_partitions(context, broker::FindEpochEnds{}, std::move(parts), std::move(reply),
                    [response = std::move(response)](const auto& answered) mutable {
                        auto part = answered.begin();
                        for (auto& topic : response.topics) {
                            for (auto& answer : topic.partitions) {
                                answer.partition = part->partition.value;
                                answer.error_code = code(part->found.error);
                                if (part->found.error == ErrorCode::None) {
                                    answer.leader_epoch = part->found.leader_epoch;
                                    answer.end_offset = part->found.offset;
                                }
                                ++part;
                            }
                        }
                        return std::move(response);
                    });
}

}  // namespace millrace::api
