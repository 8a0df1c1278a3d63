// src/services/lake/schemas_topic.cc: the requests, and what their errors mean for the registry.
#include "services/lake/schemas_topic.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "millrace/broker/cluster_client.h"
#include "millrace/broker/shard.h"
#include "millrace/metadata/pipeline_features.h"
#include "millrace/plans/plan_topic.h"
#include "millrace/services/plan_view.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "services/internal_topic.h"

namespace millrace::services {

namespace {

constexpr Duration kSchemasCallTimeMax = seconds(5);
constexpr control::VersionSpan kSchemasEndVersions{5, 7};  // with OFFSET_NOT_AVAILABLE
constexpr int64_t kLatestTimestamp = -1;

TopicPartition schemas_partition() { return {registry::kSchemasTopic, PartitionIndex(0)}; }

/// The release that brought this feature also brought the expected offset.
bool checks_expected_offset(const metadata::BrokerImage& broker) {
    return broker.features.contains(metadata::kTopicKeysFeature);
}

std::vector<int32_t> schemas_replicas(const metadata::Image& image) {
    std::vector<placement::Broker> brokers;
    for (const auto& [id, registered] : image.cluster.brokers) {
        if (!takes_new_replicas(*registered) || !checks_expected_offset(*registered)) continue;
        placement::Broker& broker = brokers.emplace_back();
        broker.id = id.value;
        if (registered->rack) broker.labels = placement::labels_of_rack(*registered->rack);
    }
    return plans::plan_topic_replicas({}, brokers);
}

Status schemas_failure(Errc errc, const char* action, ErrorCode error) {
    return {errc, fmt::format("the broker cannot {} {}: {}", action, registry::kSchemasTopic,
                              error_code_name(error))};
}

/// Of a follower only the absence of an error counts: it knows no later leader epoch.
Result<int64_t> schemas_end_in(const Result<wire::ListOffsetsResponse>& response, bool is_leader) {
    if (!response.ok() || response->topics.size() != 1 ||
        response->topics[0].partitions.size() != 1) {
        return {Errc::Disconnected, "an in-sync replica of _schemas does not answer"};
    }
    const auto& answer = response->topics[0].partitions[0];
    const auto error = static_cast<ErrorCode>(answer.error_code);
    if (is_leader ? error == ErrorCode::None : error != ErrorCode::FencedLeaderEpoch) {
        return answer.offset;
    }
    return schemas_failure(Errc::Busy, "read", error);
}

Status schemas_append_status(const broker::Appended& appended, Offset expected) {
    const ErrorCode error = appended.error;
    if (error == ErrorCode::None) {
        if (appended.base_offset == expected) return {};
        return {Errc::Unsupported, "the leader of _schemas has ignored the expected offset"};
    }
    if (error == ErrorCode::OffsetOutOfRange) {
        return {Errc::Busy, "_schemas has other records that are not committed yet"};
    }
    if (error == ErrorCode::MessageTooLarge || error == ErrorCode::RecordListTooLarge) {
        return {Errc::LimitExceeded, "the record exceeds max.message.bytes of _schemas"};
    }
    return schemas_failure(error_code_retriable(error) ? Errc::Busy : Errc::IoError, "write",
                           error);
}

}  // namespace

void SchemasTopic::later(MoveFunction<void()> task) {
    context_.shard.env().timers.post([alive = alive_.watch(), run = std::move(task)]() mutable {
        if (alive) run();
    });
}

void SchemasTopic::find_end(MoveFunction<void(Result<int64_t>)> done) {
    if (context_.shard.image().topics.find(std::string_view(registry::kSchemasTopic)) == nullptr) {
        return create(std::move(done));
    }
    const NodeId leader = context_.cluster.leader_of(schemas_partition());
    if (leader == kNoNode) {
        return later([then = std::move(done)]() mutable {
            then(Status(Errc::Busy, "_schemas has no leader"));
        });
    }
    wire::ListOffsetsRequest request;
    request.replica_id = -1;
    auto& topic = request.topics.emplace_back();
    topic.name = registry::kSchemasTopic;
    auto& partition = topic.partitions.emplace_back();
    partition.timestamp = kLatestTimestamp;
    const auto* const state =
        context_.shard.image().topics.partition(topic.name, PartitionIndex(0));
    partition.current_leader_epoch = state->leader_epoch.value;
    // A leader that was paused may not know that it was replaced. Its successor is in the ISR.
    struct Search {
        size_t missing;
        MoveFunction<void(Result<int64_t>)> done;
        int64_t end = 0;
        Status failure{};
    };
    std::vector<NodeId> asked{leader};
    for (const NodeId id : state->isr) {
        if (id != leader) asked.push_back(id);
    }
    const auto search = std::make_shared<Search>(Search{asked.size(), std::move(done)});
    const auto leads = [&cluster = context_.cluster, leader] {
        return cluster.leader_of(schemas_partition()) == leader;
    };
    for (const NodeId id : asked) {
        context_.cluster.call<wire::ListOffsetsResponse>(
            id, request, {kSchemasEndVersions, kSchemasCallTimeMax, leads},
            [alive = alive_.watch(), search,
             is_leader = id == leader](const Result<wire::ListOffsetsResponse>& response) {
                if (!alive) return;
                const Result<int64_t> end = schemas_end_in(response, is_leader);
                if (!end.ok()) search->failure = end.status();
                if (end.ok() && is_leader) search->end = *end;
                if (--search->missing > 0) return;
                search->done(search->failure.ok() ? Result<int64_t>(search->end)
                                                  : Result<int64_t>(search->failure));
            });
    }
}

void SchemasTopic::create(MoveFunction<void(Result<int64_t>)> done) {
    broker::Shard& shard = context_.shard;
    std::vector<int32_t> replicas = schemas_replicas(shard.image());
    // The first broker of a new cluster must not create it with a single replica.
    const int64_t needed = std::min<int64_t>(
        plans::kPlanTopicReplicas, shard.config().number("offsets.topic.replication.factor"));
    if (std::ssize(replicas) < needed) {
        return later([then = std::move(done), needed]() mutable {
            then(
                Status(Errc::Busy, fmt::format("creating _schemas needs {} running brokers of this "
                                               "release (offsets.topic.replication.factor)",
                                               needed)));
        });
    }
    // An unclean election would give ids to other schemas. A schema grows when it is escaped.
    NewTopic topic =
        new_topic(registry::kSchemasTopic,
                  {{"unclean.leader.election.enable", "false"}, {"max.message.bytes", "4194304"}});
    topic.assignments.emplace_back().broker_ids = std::move(replicas);
    create_internal_topic(
        shard, std::move(topic),
        [this, alive = alive_.watch(), then = std::move(done)](const Status& created) mutable {
            if (!alive) return;
            later(
                [status = created.ok() ? Status(Errc::Busy, "_schemas is being created") : created,
                 last = std::move(then)]() mutable { last(status); });
        });
}

Status SchemasTopic::check_topic() const {
    const metadata::Image& image = context_.shard.image();
    const auto* const topic = image.topics.find(std::string_view(registry::kSchemasTopic));
    if (topic == nullptr) return {Errc::Busy, "_schemas was deleted"};
    if (topic->partitions.size() != 1) {
        return {Errc::InvalidInput, "_schemas must have exactly one partition"};
    }
    if (context_.shard.settings_for(topic->name)->is_mirrored) {
        return {Errc::InvalidInput, "the registry is read-only while a mirror copies _schemas"};
    }
    if (context_.shard.settings_for(topic->name)->topic.cleanup_delete) {
        return {Errc::InvalidInput,
                "retention would delete schemas; run `millrace topic alter _schemas -c "
                "cleanup.policy=compact`"};
    }
    // Any replica may become the leader while the append is under way.
    for (const NodeId id : topic->partition(PartitionIndex(0))->replicas) {
        const metadata::BrokerImage* const broker = image.cluster.broker(id);
        if (broker == nullptr || checks_expected_offset(*broker)) continue;
        return {Errc::Unsupported,
                fmt::format("broker {} has a replica of _schemas, but is Apache Kafka or an older "
                            "Millrace; upgrade it or move the replica",
                            id.value)};
    }
    return {};
}

void SchemasTopic::append(const registry::Output::Append& append, MoveFunction<void(Status)> done) {
    if (Status status = check_topic(); !status.ok()) {
        return later([status, then = std::move(done)]() mutable { then(status); });
    }
    std::vector<broker::TopicRecord> records;
    records.reserve(append.records.size());
    for (const registry::Record& record : append.records) {
        records.push_back({record.key, record.value});
    }
    const Offset expected(append.expected_offset);
    context_.cluster.append(schemas_partition(), records,
                            {kSchemasCallTimeMax, std::nullopt, expected},
                            [alive = alive_.watch(), expected,
                             then = std::move(done)](broker::Appended appended) mutable {
                                if (alive) then(schemas_append_status(appended, expected));
                            });
}

}  // namespace millrace::services
