// src/services/mirror/source_reads.cc: the requests that describe a source, in its versions.
#include "services/mirror/source_reads.h"

#include <algorithm>
#include <memory>
#include <set>

#include "millrace/wire/gen/describe_acls_request.h"
#include "millrace/wire/gen/describe_acls_response.h"
#include "millrace/wire/gen/describe_configs_request.h"
#include "millrace/wire/gen/describe_configs_response.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "services/mirror/mirror_context.h"

namespace millrace::services {
namespace {

using broker::SourceClient;
using mirroring::SourceTopic;
using mirroring::SourceTopics;
using TopicsGathering = Gathering<SourceTopics>;
using SourceAcls = std::vector<metadata::AclImage>;

constexpr size_t kSourceConfigsPerRequest = 200;
constexpr int8_t kTopicConfigSource = 1;

void take_source_configs(const wire::DescribeConfigsResponse& response, SourceTopics& topics) {
    for (const auto& result : response.results) {
        const auto topic = topics.find(result.resource_name);
        if (topic == topics.end()) continue;
        if (result.error_code == wire_error(ErrorCode::TopicAuthorizationFailed)) {
            topic->second.configs_state = SourceTopic::Configs::Denied;
        }
        if (result.error_code != 0) continue;
        topic->second.configs_state = SourceTopic::Configs::Read;
        for (const auto& config : result.configs) {
            if (!config.value) continue;
            topic->second.configs[config.name] = {*config.value,
                                                  config.config_source == kTopicConfigSource};
        }
    }
}

/// One request after the other.
void read_next_configs(SourceClient& client, const std::shared_ptr<TopicsGathering>& all,
                       std::vector<std::string> names) {
    if (names.empty()) return all->close();
    wire::DescribeConfigsRequest request;
    for (; !names.empty() && request.resources.size() < kSourceConfigsPerRequest;
         names.pop_back()) {
        auto& resource = request.resources.emplace_back();
        resource.resource_type = static_cast<int8_t>(metadata::ConfigResource::Topic);
        resource.resource_name = names.back();
        resource.configuration_keys.reset();
    }
    client.call<wire::DescribeConfigsResponse>(
        client.any_broker(), {{1, 4}}, as_it_is(std::move(request)),
        [&client, all,
         left = std::move(names)](const Result<wire::DescribeConfigsResponse>& response) mutable {
            if (response.ok()) {
                take_source_configs(*response, all->state);
                return read_next_configs(client, all, std::move(left));
            }
            if (response.status().errc() == Errc::Unsupported) {
                for (auto& [name, topic] : all->state)
                    topic.configs_state = SourceTopic::Configs::Denied;
            }
            all->close();
        });
}

using OffsetRequests = std::map<int32_t, wire::ListOffsetsRequest>;  // by broker

void add_question(wire::ListOffsetsRequest& request, const TopicPartition& name,
                  int64_t timestamp) {
    auto& asked = request.topics;
    if (asked.empty() || asked.back().name != name.topic) asked.emplace_back().name = name.topic;
    auto& partition = asked.back().partitions.emplace_back();
    partition.partition_index = name.partition.value;
    partition.timestamp = timestamp;
}

/// Each partition with the offsets that its brokers give.
using OffsetAnswers = std::map<TopicPartition, std::vector<int64_t>>;
void ask_for_offsets(SourceClient& client, OffsetRequests requests, int32_t replica_id,
                     MoveFunction<void(OffsetAnswers)> done) {
    const auto all = Gathering<OffsetAnswers>::begin(std::move(done));
    const auto take = [all](const Result<wire::ListOffsetsResponse>& response) {
        for (size_t i = 0; response.ok() && i < response->topics.size(); ++i) {
            for (const auto& one : response->topics[i].partitions) {
                if (one.error_code != 0) continue;
                all->state[{response->topics[i].name, PartitionIndex(one.partition_index)}]
                    .push_back(one.offset);
            }
        }
        all->end_part();
    };
    for (auto& [broker, request] : requests) {
        if (!client.brokers().contains(broker)) continue;
        request.replica_id = replica_id;
        const int16_t oldest = request.isolation_level == 0 ? 1 : 2;
        all->add_part();
        client.call<wire::ListOffsetsResponse>(client.brokers().at(broker), {{oldest, 7}},
                                               as_it_is(std::move(request)), take);
    }
    all->close();
}

template <class Visit>
void for_each_source_partition(const SourceTopics& topics, const Visit& visit) {
    for (const auto& [name, topic] : topics) {
        for (size_t i = 0; i < topic.partitions.size(); ++i)
            visit(TopicPartition{name, PartitionIndex(static_cast<int32_t>(i))},
                  topic.partitions[i]);
    }
}

void read_acls_of(SourceClient& client, const SourceClient::Address& broker,
                  MoveFunction<void(Result<SourceAcls>)> done) {
    constexpr int8_t kAny = 1;
    wire::DescribeAclsRequest request;
    request.resource_type_filter = request.pattern_type_filter = kAny;
    request.operation = request.permission_type = kAny;
    request.resource_name_filter.reset();
    request.principal_filter.reset();
    request.host_filter.reset();
    auto take = [then =
                     std::move(done)](const Result<wire::DescribeAclsResponse>& response) mutable {
        if (!response.ok()) return then(response.status());
        if (response->error_code != 0) {
            const bool is_off = response->error_code == wire_error(ErrorCode::SecurityDisabled);
            return then(Status(is_off ? Errc::Unsupported : Errc::Permission,
                               std::string("the source responds with ") +
                                   source_error_name(response->error_code)));
        }
        std::vector<metadata::AclImage> acls;
        for (const auto& resource : response->resources) {
            for (const auto& acl : resource.acls) {
                acls.push_back({resource.resource_type, resource.resource_name,
                                resource.pattern_type, acl.principal, acl.host, acl.operation,
                                acl.permission_type});
            }
        }
        std::ranges::sort(acls);
        then(std::move(acls));
    };
    client.call<wire::DescribeAclsResponse>(broker, {{1, 3}}, as_it_is(std::move(request)),
                                            std::move(take));
}

}  // namespace

const char* source_error_name(int16_t code) {
    return error_code_name(error_code_from(code).value_or(ErrorCode::UnknownServerError));
}

void read_source_configs(SourceClient& client, SourceTopics topics, std::vector<std::string> names,
                         MoveFunction<void(SourceTopics)> done) {
    const auto all = TopicsGathering::begin(std::move(done));
    all->state = std::move(topics);
    read_next_configs(client, all, std::move(names));
}

void read_source_topics(SourceClient& client, TopicsWanted wanted,
                        MoveFunction<void(Result<mirroring::SourceView>)> done) {
    using View = mirroring::SourceView;
    auto with_configs = [&client, wants = std::move(wanted.wants_configs),
                         then = std::move(done)](Result<View> view) mutable {
        if (!view.ok()) return then(view.status());
        std::vector<std::string> names;
        for (const auto& [name, topic] : view->topics) {
            if (wants(name, topic)) names.push_back(name);
        }
        SourceTopics topics = std::move(view->topics);
        read_source_configs(
            client, std::move(topics), std::move(names),
            [whole = *std::move(view), last = std::move(then)](SourceTopics read) mutable {
                whole.topics = std::move(read);
                last(std::move(whole));
            });
    };
    auto on_listing = [&client, missing = std::move(wanted.expected), others = wanted.witnesses,
                       next = std::move(with_configs)](Result<View> listing) mutable {
        if (!listing.ok()) return next(listing.status());
        std::erase_if(missing,
                      [&](const std::string& name) { return listing->topics.contains(name); });
        if (missing.empty()) return next(std::move(listing));
        client.survey(
            missing, others,
            [listed = *std::move(listing), last = std::move(next)](Result<View> named) mutable {
                if (!named.ok()) return last(named.status());
                listed.topics.merge(named->topics);
                last(std::move(listed));
            });
    };
    client.survey(std::nullopt, wanted.witnesses, std::move(on_listing));
}

void read_source_offsets(SourceClient& client, const SourceTopics& topics,
                         const OffsetQuestion& question, MoveFunction<void(SourceEnds)> done) {
    OffsetRequests requests;
    std::set<TopicPartition> by_time;
    for_each_source_partition(topics, [&](const TopicPartition& name, const auto& partition) {
        const std::optional<int64_t> timestamp = question.timestamp(name);
        if (!timestamp) return;
        if (*timestamp >= 0) by_time.insert(name);
        requests[partition.leader].isolation_level = question.read_committed ? 1 : 0;
        add_question(requests[partition.leader], name, *timestamp);
    });
    ask_for_offsets(
        client, std::move(requests), -1,
        [timed = std::move(by_time), then = std::move(done)](const OffsetAnswers& answers) mutable {
            SourceEnds offsets;
            for (const auto& [name, given] : answers) {
                if (given.front() >= 0) offsets[name] = given.front();
                if (given.front() < 0 && timed.contains(name)) offsets[name] = INT64_MAX;
            }
            then(std::move(offsets));
        });
}

void read_source_log_ends(SourceClient& client, const SourceTopics& topics,
                          MoveFunction<void(SourceEnds)> done) {
    constexpr int32_t kDebuggingReplica = -2;  // followers answer it too, with their log ends
    OffsetRequests requests;
    std::map<TopicPartition, size_t> asked;
    for_each_source_partition(topics, [&](const TopicPartition& name, const auto& partition) {
        std::set<int32_t> replicas(partition.isr.begin(), partition.isr.end());
        replicas.insert(partition.leader);
        for (const int32_t replica : replicas)
            add_question(requests[replica], name, OffsetQuestion::kEnd);
        asked[name] = replicas.size();
    });
    ask_for_offsets(
        client, std::move(requests), kDebuggingReplica,
        [counts = std::move(asked), then = std::move(done)](const OffsetAnswers& answers) mutable {
            SourceEnds ends;
            for (const auto& [name, given] : answers) {
                if (given.size() == counts[name] && std::ranges::min(given) >= 0)
                    ends[name] = std::ranges::max(given);
            }
            then(std::move(ends));
        });
}

void read_source_acls(SourceClient& client, const std::vector<mirroring::HostPort>& witnesses,
                      MoveFunction<void(Result<SourceAcls>)> done) {
    if (witnesses.size() < 2) return read_acls_of(client, client.any_broker(), std::move(done));
    auto ask_second = [&client, second = witnesses[1],
                       then = std::move(done)](Result<SourceAcls> first) mutable {
        if (!first.ok()) return then(std::move(first));
        read_acls_of(
            client, second,
            [listed = *std::move(first), last = std::move(then)](Result<SourceAcls> again) mutable {
                if (!again.ok() || *again == listed) return last(std::move(again));
                last(Status(Errc::Busy, "two brokers of the source list different ACLs"));
            });
    };
    read_acls_of(client, witnesses[0], std::move(ask_second));
}

}  // namespace millrace::services
