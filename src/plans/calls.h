// src/plans/calls.h: builds the executor's requests and reads their responses.
#pragma once

#include "millrace/plans/requests.h"
#include "millrace/wire/expected_assignment.h"

namespace millrace::plans {

/// Kafka's controller accepts at most this many elections in one request.
inline constexpr size_t kPartitionsPerCall = 1'000;
inline constexpr int32_t kControllerTimeoutMs = 10'000;
/// Of the refusals that a note names.
inline constexpr size_t kRefusalsShown = 5;
/// Between two looks at reassignments in progress.
inline constexpr Duration kPoll = milliseconds(300);
/// How long to wait for a view that shows what the controller has acknowledged.
inline constexpr Duration kSeenLimit = seconds(5);

struct Target {
    std::optional<std::vector<int32_t>> replicas;  // nothing cancels the reassignment
    wire::ExpectedReplicas expected;
};
using Targets = std::map<TopicPartition, Target>;

/// REQUIRES: the view has the partition.
wire::ExpectedReplicas assignment_in(const PlanView& view, const TopicPartition& partition);
/// Makes each request that changes a topic depend on the topic's id.
void expect_topics(const std::map<std::string, Uuid>& ids, Calls& calls);

void add_reassignments(const Targets& targets, Calls& calls);
void add_elections(const std::set<TopicPartition>& partitions, Calls& calls);
void add_dir_moves(const std::map<PartitionReplica, std::string>& paths, Calls& calls);

/// The result for every partition of the request. Code 0 means accepted. A partition without a
/// result has a transient error.
std::map<TopicPartition, Refusal> results_of(const Reassign& call);
/// Whether the controller gave no response, or a transient error. Nothing for calls to brokers.
std::optional<bool> controller_failed(const Call& call);
/// The broker's message, or else the usual text of the error.
std::string refusal_text(const Refusal& refusal);

/// The last entry of `topics`, or a new one if that has another name.
template <class Topic>
Topic& topic_entry(std::vector<Topic>& topics, std::string Topic::*member,
                   const std::string& name) {
    if (topics.empty() || topics.back().*member != name) topics.emplace_back().*member = name;
    return topics.back();
}

}  // namespace millrace::plans
