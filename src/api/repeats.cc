// src/api/repeats.cc: which entries of a request are equal, API by API.
#include "api/repeats.h"

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "api/access.h"
#include "millrace/wire/gen/consumer_group_describe_request.h"
#include "millrace/wire/gen/describe_configs_request.h"
#include "millrace/wire/gen/describe_groups_request.h"
#include "millrace/wire/gen/describe_producers_request.h"
#include "millrace/wire/gen/describe_share_group_offsets_request.h"
#include "millrace/wire/gen/describe_transactions_request.h"
#include "millrace/wire/gen/offset_fetch_request.h"
#include "millrace/wire/gen/share_group_describe_request.h"
#include "millrace/wire/gen/streams_group_describe_request.h"

namespace millrace::api {
namespace {

template <class Entry, class KeyOf>
void keep_first(std::vector<Entry>& entries, const KeyOf& key_of) {
    if (entries.size() <= kEntriesWithRepeatsMax) return;
    std::set<decltype(key_of(entries.front()))> seen;
    take_out(entries, [&](const Entry& entry) { return !seen.insert(key_of(entry)).second; });
}

void keep_first(std::vector<std::string>& names) {
    keep_first(names, [](const std::string& name) { return name; });
}

/// A topic may stand in the list several times; each of its partitions stays once in all of them.
template <class Topic>
void keep_first_partitions(std::vector<Topic>& topics) {
    size_t count = 0;
    for (const Topic& topic : topics)
        count += topic.partition_indexes.size();
    if (count <= kEntriesWithRepeatsMax) return;
    std::map<std::pair<std::string, Uuid>, std::set<int32_t>> seen;
    for (Topic& topic : topics) {
        Uuid id;
        if constexpr (requires { topic.topic_id; }) id = topic.topic_id;
        std::set<int32_t>& of_topic = seen[{topic.name, id}];
        take_out(topic.partition_indexes,
                 [&](int32_t index) { return !of_topic.insert(index).second; });
    }
}

}  // namespace

void drop_repeats(wire::ConsumerGroupDescribeRequest& request) { keep_first(request.group_ids); }

void drop_repeats(wire::DescribeConfigsRequest& request) {
    keep_first(request.resources, [](const auto& resource) {
        return std::pair(resource.resource_type, resource.resource_name);
    });
}

void drop_repeats(wire::DescribeGroupsRequest& request) { keep_first(request.groups); }

void drop_repeats(wire::DescribeProducersRequest& request) {
    keep_first_partitions(request.topics);
}

void drop_repeats(wire::DescribeTransactionsRequest& request) {
    keep_first(request.transactional_ids);
}

void drop_repeats(wire::OffsetFetchRequest& request) {
    if (request.topics) keep_first_partitions(*request.topics);
    keep_first(request.groups, [](const auto& group) { return group.group_id; });
    for (auto& group : request.groups) {
        if (group.topics) keep_first_partitions(*group.topics);
    }
}

void drop_repeats(wire::DescribeShareGroupOffsetsRequest& request) {
    keep_first(request.groups, [](const auto& group) { return group.group_id; });
}

void drop_repeats(wire::ShareGroupDescribeRequest& request) { keep_first(request.group_ids); }

void drop_repeats(wire::StreamsGroupDescribeRequest& request) { keep_first(request.group_ids); }

}  // namespace millrace::api
