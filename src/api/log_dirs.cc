// src/api/log_dirs.cc: AlterReplicaLogDirs (34), DescribeLogDirs (35), DescribeProducers (61).
//
// Served: AlterReplicaLogDirs v1-2, DescribeLogDirs v1-5, DescribeProducers v0.
// Behavior: KAFKA.md D.7 and D.8.
// Version notes: v4 sizes of the file system, v5 cordoned directories (KIP-1066).
// Rights: access_cluster.cc.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "api/lookup.h"
#include "api/partition_call.h"
#include "millrace/api/request_context.h"
#include "millrace/base/reply.h"
#include "millrace/broker/directory_requests.h"
#include "millrace/metadata/topic_name.h"
#include "millrace/wire/expected_assignment.h"
#include "millrace/wire/gen/alter_replica_log_dirs_request.h"
#include "millrace/wire/gen/alter_replica_log_dirs_response.h"
#include "millrace/wire/gen/describe_log_dirs_request.h"
#include "millrace/wire/gen/describe_log_dirs_response.h"
#include "millrace/wire/gen/describe_producers_request.h"
#include "millrace/wire/gen/describe_producers_response.h"

namespace millrace::api {

namespace {

using Request = wire::DescribeLogDirsRequest;
using Response = wire::DescribeLogDirsResponse;

Response::DescribeLogDirsResult result_of(const std::vector<std::string>& cordoned,
                                          broker::DirectoryDescription& dir) {
    Response::DescribeLogDirsResult out;
    // In the metadata a full one is cordoned, too. Clients tell the two apart by the config.
    out.is_cordoned = !dir.takes_records ||
                      std::any_of(cordoned.begin(), cordoned.end(), [&](const std::string& path) {
                          return path == "*" || path == dir.path;
                      });
    out.log_dir = std::move(dir.path);
    if (!dir.online) out.error_code = code(ErrorCode::KafkaStorageError);
    out.total_bytes = dir.total_bytes;
    out.usable_bytes = dir.usable_bytes;
    for (broker::LogDescription& log : dir.logs) {
        if (out.topics.empty() || out.topics.back().name != log.partition.topic) {
            out.topics.emplace_back().name = log.partition.topic;
        }
        auto& entry = out.topics.back().partitions.emplace_back();
        entry.partition_index = log.partition.partition.value;
        entry.partition_size = log.size_bytes;
        entry.offset_lag = log.offset_lag;
        entry.is_future_key = log.is_future;
    }
    return out;
}

/// What an answer needs when the shards have said theirs; only a node that goes away drops it.
template <class Response>
struct Answer {
    RequestContext context;
    Reply<Response> reply;
    ~Answer() { reply.abandon(); }
};

/// Kafka's limit for the name of the copy's folder.
bool future_name_fits(const std::string& topic, int32_t partition) {
    constexpr size_t kFolderNameMax = 255;
    const std::string tail = "-" + std::to_string(partition) + ".-future";
    return topic.size() + tail.size() + 32 <= kFolderNameMax;
}

void describe_producers(const broker::ListProducers::Part& part,
                        wire::DescribeProducersResponse::PartitionResponse& out) {
    out.error_code = code(part.error);
    for (const storage::ActiveProducer& producer : part.producers) {
        auto& entry = out.active_producers.emplace_back();
        entry.producer_id = producer.producer_id.value;
        entry.producer_epoch = producer.producer_epoch.value;
        entry.last_sequence = producer.last_sequence;
        entry.last_timestamp = producer.last_timestamp.value;
        entry.coordinator_epoch = producer.coordinator_epoch;
        entry.current_txn_start_offset = producer.current_txn_first_offset.value;
    }
}

}  // namespace

void handle(RequestContext&& context, Request request, Reply<Response> reply) {
    std::optional<std::set<TopicPartition>> asked;
    if (request.topics) {
        asked.emplace();
        for (const auto& topic : *request.topics) {
            for (const int32_t index : topic.partitions) {
                asked->insert({topic.topic, PartitionIndex(index)});
            }
        }
    }
    auto answer = std::make_shared<Answer<Response>>();
    answer->context = std::move(context);
    answer->reply = std::move(reply);
    broker::Shard& shard = answer->context.shard();
    broker::describe_directories(
        shard, std::move(asked), [answer](std::vector<broker::DirectoryDescription> dirs) {
            const auto& cordoned = answer->context.shard().dynamic_settings().cordoned_log_dirs;
            Response response;
            for (broker::DirectoryDescription& dir : dirs) {
                response.results.push_back(result_of(cordoned, dir));
            }
            answer->reply.send(std::move(response));
        });
}

void handle(RequestContext&& context, wire::AlterReplicaLogDirsRequest request,
            Reply<wire::AlterReplicaLogDirsResponse> reply) {
    std::vector<broker::DirectoryMove> moves;
    std::vector<std::pair<TopicPartition, ErrorCode>> refused;
    for (const auto& dir : request.dirs) {
        for (const auto& topic : dir.topics) {
            const metadata::TopicImage* known = context.shard().image().topics.find(std::string_view(topic.name));
            const bool other = known != nullptr && wire::expects_other_topic(topic.unknown_tags, known->id);
            // Only a plan names the topic's id. Other clients get Kafka's error for an offline replica.
            bool of_plan = false;
            for (uint32_t i = 0; i < topic.unknown_tags.count(); ++i)
                of_plan = of_plan || topic.unknown_tags[i].tag == wire::kExpectedTopicTag;
            for (const int32_t index : topic.partitions) {
                TopicPartition partition{topic.name, PartitionIndex(index)};
                if (!other && future_name_fits(topic.name, index)) {
                    moves.push_back({std::move(partition), dir.path, of_plan});
                } else {
                    refused.emplace_back(std::move(partition),
                                         other ? ErrorCode::UnknownTopicId : ErrorCode::InvalidTopicException);
                }
            }
        }
    }
    using AlterResponse = wire::AlterReplicaLogDirsResponse;
    auto answer = std::make_shared<Answer<AlterResponse>>();
    answer->reply = std::move(reply);
    broker::move_to_directories(
        context.shard(), moves,
        [answer, moves, refused = std::move(refused)](const std::vector<ErrorCode>& errors) {
            std::map<std::string, AlterResponse::AlterReplicaLogDirTopicResult> by_topic;
            const auto add = [&](const TopicPartition& partition, ErrorCode error) {
                auto& entry = by_topic[partition.topic].partitions.emplace_back();
                entry.partition_index = partition.partition.value;
                entry.error_code = code(error);
            };
            for (size_t i = 0; i < moves.size(); ++i) add(moves[i].partition, errors[i]);
            for (const auto& [name, error] : refused) add(name, error);
            AlterResponse response;
            for (auto& [name, topic] : by_topic) {
                topic.topic_name = name;
                response.results.push_back(std::move(topic));
            }
            answer->reply.send(std::move(response));
        });
}

void handle(RequestContext&& context, wire::DescribeProducersRequest request,
            Reply<wire::DescribeProducersResponse> reply) {
    const metadata::Image& image = context.shard().image();
    std::vector<broker::ListProducers::Part> parts;
    wire::DescribeProducersResponse response;
    for (const auto& topic : request.topics) {
        auto& answers = response.topics.emplace_back();
        answers.name = topic.name;
        const std::optional<std::string> problem = metadata::topic_name_fault(topic.name);
        const metadata::TopicImage* known = image.topics.find(std::string_view(topic.name));
        for (const int32_t index : topic.partition_indexes) {
            auto& answer = answers.partitions.emplace_back();
            answer.partition_index = index;
            auto& part = add_part(parts, known, index);
            if (problem) {
                part.answered = true;
                part.error = ErrorCode::InvalidTopicException;
                answer.error_message = problem;
            } else if (part.answered) {
                part.error = ErrorCode::UnknownTopicOrPartition;
                if (known == nullptr) {
                    answer.error_message = "This server does not host this topic-partition.";
                }
            }
        }
    }
    call_partitions(context, broker::ListProducers{}, std::move(parts), std::move(reply),
                    [response = std::move(response)](const auto& answered) mutable {
                        auto part = answered.begin();
                        for (auto& topic : response.topics) {
                            for (auto& answer : topic.partitions) describe_producers(*part++, answer);
                        }
                        return std::move(response);
                    });
}

}  // namespace millrace::api
