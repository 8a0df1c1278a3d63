// src/services/mirror/source_reads.cc: the requests that describe a source, in its versions.
#include "services/mirror/source_reads.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>

#include "millrace/wire/gen/describe_acls_request.h"
#include "millrace/wire/gen/describe_acls_response.h"
#include "millrace/wire/gen/describe_configs_request.h"
#include "millrace/wire/gen/describe_configs_response.h"
#include "millrace/wire/gen/list_groups_request.h"
#include "millrace/wire/gen/list_groups_response.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/offset_fetch_request.h"
#include "millrace/wire/gen/offset_fetch_response.h"
#include "services/mirror/mirror_context.h"

namespace millrace::services {
namespace {

using broker::SourceClient;
using mirroring::SourceTopic;
using mirroring::SourceTopics;
using TopicsGathering = Gathering<SourceTopics>;
using GroupsGathering = Gathering<SourceGroups>;

constexpr size_t kSourceConfigsPerRequest = 200;
constexpr size_t kSourceGroupsInFlight = 32;  // at each broker
constexpr int8_t kTopicConfigSource = 1;

template <class Request>
auto as_it_is(Request request) {
    return [made = std::move(request)](int16_t) -> const Request& { return made; };
}

const char* source_error_name(int16_t code) {
    return error_code_name(error_code_from(code).value_or(ErrorCode::UnknownServerError));
}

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
void read_source_configs(SourceClient& client, const std::shared_ptr<TopicsGathering>& all,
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
                return read_source_configs(client, all, std::move(left));
            }
            if (response.status().errc() == Errc::Unsupported) {
                for (auto& [name, topic] : all->state)
                    topic.configs_state = SourceTopic::Configs::Denied;
            }
            all->close();
        });
}

void take_group_offsets(const std::string& group, const Result<wire::OffsetFetchResponse>& response,
                        SourceGroups& groups, size_t& count) {
    const int16_t error = response.ok() ? response->error_code : int16_t{0};
    if (error == wire_error(ErrorCode::GroupAuthorizationFailed) ||
        error == wire_error(ErrorCode::GroupIdNotFound)) {
        return;
    }
    if (!response.ok() || error != 0) {
        groups.problem =
            fmt::format("cannot read the offsets of the group {}: {}", group,
                        response.ok() ? source_error_name(error) : response.status().message());
        return;
    }
    std::vector<mirroring::GroupOffset>& offsets = groups.offsets[group];
    for (const auto& topic : response->topics) {
        for (const auto& partition : topic.partitions) {
            if (partition.error_code != 0 || partition.committed_offset < 0) continue;
            if (++count > kSourceOffsetsMax) {
                groups.problem =
                    fmt::format("the source has more than {} group offsets", kSourceOffsetsMax);
                return;
            }
            offsets.push_back({topic.name, Uuid(), partition.partition_index,
                               partition.committed_offset, partition.metadata.value_or("")});
        }
    }
}

/// The groups that one broker coordinates.
struct SourceCoordinator {
    SourceClient& client;
    SourceClient::Address address;
    std::shared_ptr<GroupsGathering> all;
    std::shared_ptr<size_t> offset_count;
    std::vector<std::string> left{};
};

void read_next_group(const std::shared_ptr<SourceCoordinator>& broker) {
    if (broker->left.empty()) return broker->all->end_part();
    wire::OffsetFetchRequest request;
    request.group_id = std::move(broker->left.back());
    request.topics.reset();
    broker->left.pop_back();
    auto done = [broker,
                 group = request.group_id](const Result<wire::OffsetFetchResponse>& response) {
        take_group_offsets(group, response, broker->all->state, *broker->offset_count);
        if (!response.ok()) broker->left.clear();
        read_next_group(broker);
    };
    broker->client.call<wire::OffsetFetchResponse>(broker->address, {{2, 7}},
                                                   as_it_is(std::move(request)), std::move(done));
}

}  // namespace

SourceTopics source_topics_of(const wire::MetadataResponse& response) {
    SourceTopics topics;
    for (const auto& one : response.topics) {
        if (!one.name || one.error_code == wire_error(ErrorCode::UnknownTopicOrPartition)) continue;
        SourceTopic& topic = topics[*one.name];
        topic = {one.topic_id, one.is_internal,
                 one.error_code == wire_error(ErrorCode::TopicAuthorizationFailed)};
        if (one.error_code != 0) continue;
        topic.leaders.assign(one.partitions.size(), -1);
        for (const auto& partition : one.partitions) {
            const auto place = static_cast<size_t>(partition.partition_index);
            if (place < topic.leaders.size()) topic.leaders[place] = partition.leader_id;
        }
    }
    return topics;
}

void read_source_topics(SourceClient& client, std::vector<std::string> expected,
                        std::function<bool(const std::string&, const SourceTopic&)> wants_configs,
                        MoveFunction<void(Result<SourceTopics>)> done) {
    auto with_configs = [&client, wants = std::move(wants_configs),
                         then = std::move(done)](Result<SourceTopics> topics) mutable {
        if (!topics.ok()) return then(topics.status());
        std::vector<std::string> names;
        for (const auto& [name, topic] : *topics) {
            if (wants(name, topic)) names.push_back(name);
        }
        const auto all = TopicsGathering::begin(
            [last = std::move(then)](SourceTopics read) mutable { last(std::move(read)); });
        all->state = *std::move(topics);
        read_source_configs(client, all, std::move(names));
    };
    auto on_listing = [&client, missing = std::move(expected), next = std::move(with_configs)](
                          const Result<wire::MetadataResponse>& listing) mutable {
        if (!listing.ok()) return next(listing.status());
        SourceTopics topics = source_topics_of(*listing);
        std::erase_if(missing, [&](const std::string& name) { return topics.contains(name); });
        if (missing.empty()) return next(std::move(topics));
        client.metadata(std::move(missing),
                        [listed = std::move(topics), last = std::move(next)](
                            const Result<wire::MetadataResponse>& named) mutable {
                            if (!named.ok()) return last(named.status());
                            listed.merge(source_topics_of(*named));
                            last(std::move(listed));
                        });
    };
    client.metadata(std::nullopt, std::move(on_listing));
}

void read_source_ends(SourceClient& client, const SourceTopics& topics,
                      MoveFunction<void(SourceEnds)> done) {
    std::map<int32_t, wire::ListOffsetsRequest> requests;
    for (const auto& [name, topic] : topics) {
        for (size_t index = 0; index < topic.leaders.size(); ++index) {
            if (!client.brokers().contains(topic.leaders[index])) continue;
            auto& asked = requests[topic.leaders[index]].topics;
            if (asked.empty() || asked.back().name != name) asked.emplace_back().name = name;
            auto& partition = asked.back().partitions.emplace_back();
            partition.partition_index = static_cast<int32_t>(index);
            partition.timestamp = -1;
        }
    }
    const auto all = Gathering<SourceEnds>::begin(std::move(done));
    const auto take = [all](const Result<wire::ListOffsetsResponse>& response) {
        for (size_t i = 0; response.ok() && i < response->topics.size(); ++i) {
            for (const auto& one : response->topics[i].partitions) {
                if (one.error_code != 0 || one.offset < 0) continue;
                all->state[{response->topics[i].name, PartitionIndex(one.partition_index)}] =
                    one.offset;
            }
        }
        all->end_part();
    };
    for (auto& [leader, request] : requests) {
        request.replica_id = -1;
        all->add_part();
        client.call<wire::ListOffsetsResponse>(client.brokers().at(leader), {{1, 7}},
                                               as_it_is(std::move(request)), take);
    }
    all->close();
}

void read_source_groups(SourceClient& client, const mirroring::Settings& settings,
                        MoveFunction<void(SourceGroups)> done) {
    const auto all = GroupsGathering::begin(std::move(done));
    const auto count = std::make_shared<size_t>(0);
    for (const auto& [id, address] : client.brokers()) {
        const auto broker =
            std::make_shared<SourceCoordinator>(SourceCoordinator{client, address, all, count});
        auto on_listing = [broker, settings,
                           node = id](const Result<wire::ListGroupsResponse>& response) {
            std::string& problem = broker->all->state.problem;
            if (response.status().errc() == Errc::Unsupported) return broker->all->end_part();
            if (!response.ok() || response->error_code != 0) {
                problem = fmt::format("cannot list the groups of the source's broker {}: {}", node,
                                      response.ok() ? source_error_name(response->error_code)
                                                    : response.status().message());
                return broker->all->end_part();
            }
            for (const auto& group : response->groups) {
                if (group.protocol_type == "share" || !settings.copies_group(group.group_id))
                    continue;
                broker->left.push_back(group.group_id);
            }
            if (broker->left.size() > kSourceGroupsMax) {
                problem = fmt::format("the source's broker {} has more than {} groups", node,
                                      kSourceGroupsMax);
                broker->left.resize(kSourceGroupsMax);
            }
            for (size_t i = 0; i < kSourceGroupsInFlight; ++i) {
                broker->all->add_part();
                read_next_group(broker);
            }
            broker->all->end_part();
        };
        all->add_part();
        client.call<wire::ListGroupsResponse>(
            address, {{0, 4}}, as_it_is(wire::ListGroupsRequest()), std::move(on_listing));
    }
    all->close();
}

void read_source_acls(SourceClient& client,
                      MoveFunction<void(Result<std::vector<metadata::AclImage>>)> done) {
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
        then(std::move(acls));
    };
    client.call<wire::DescribeAclsResponse>(client.any_broker(), {{1, 3}},
                                            as_it_is(std::move(request)), std::move(take));
}

}  // namespace millrace::services
