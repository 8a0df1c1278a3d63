// tools/cli/cluster/top_reader.cc: the requests that `top` makes, and the sums over their answers.
#include <algorithm>

#include "cli/cluster/broker_status.h"
#include "cli/cluster/cluster_verdict.h"
#include "cli/cluster/top_view.h"
#include "cli/groups/group_commands.h"
#include "cli/interrupt.h"
#include "cli/wall_clock.h"
#include "millrace/wire/gen/describe_log_dirs_request.h"
#include "millrace/wire/gen/describe_log_dirs_response.h"

namespace millrace::cli {
namespace {

constexpr int kSilentMs = 2'000;      // for one part, before it says that it cannot be read
constexpr int64_t kRestParts = 8;     // so many times as long as reading took: a ninth of a processor at most
constexpr int64_t kRestMaxMs = 10'000;
constexpr int64_t kStartsMs = 60'000;  // between two looks at where idle logs begin
constexpr size_t kGroupsPerLook = 1'000;

/// Never set back, other than the time of day.
int64_t steady_ms() {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

/// Partitions whose leader answers, with nothing read yet.
LogReadings logs_to_read(const ClusterState& state) {
    std::set<int32_t> answering;
    for (const ClusterBroker& broker : state.brokers) {
        if (broker.answers) answering.insert(broker.id);
    }
    LogReadings logs;
    for (const placement::Topic& topic : state.snapshot.topics) {
        auto& partitions = logs[topic.name];
        const Uuid id = state.topic_ids.at(topic.name);
        for (const placement::Partition& partition : topic.partitions) {
            const int32_t leader = partition.leader.value_or(-1);
            if (answering.contains(leader)) partitions[partition.partition] = {-1, 0, -1, leader, id};
        }
    }
    return logs;
}

template <class Logs>
auto* reading_of(Logs& logs, const std::string& topic, int32_t partition) {
    using Pointer = decltype(&logs.begin()->second.begin()->second);
    const auto partitions = logs.find(topic);
    if (partitions == logs.end()) return Pointer{};
    const auto log = partitions->second.find(partition);
    return log == partitions->second.end() ? Pointer{} : &log->second;
}

void read_offsets_into(Client& client, std::map<int32_t, wire::ListOffsetsRequest> requests, LogReadings& logs,
                       int64_t LogReading::*field) {
    ask_offsets(client, std::move(requests), false, [&](const std::string& topic, const auto& p) {
        LogReading* log = reading_of(logs, topic, p.partition_index);
        if (log != nullptr && p.error_code == 0) log->*field = p.offset;
    });
}

}  // namespace

/// A part that took long rests for longer, so that looking costs a cluster of any size little.
void TopReader::read_part(Part& part, const std::function<void()>& ask) {
    const int64_t begin = steady_ms();
    if (begin < part.due_ms || interrupted()) return;
    try {
        client_.renew(kSilentMs);
        ask();
        part.was_read = true;
        part.trouble.clear();
        part.due_ms = steady_ms() + std::min(kRestParts * (steady_ms() - begin), kRestMaxMs);
    } catch (const Failure& failure) {
        part.trouble = failure.error;
        client_.forget_connections();
        if (&part == &state_part_ && !part.was_read) throw;
    }
}

void TopReader::read() {
    read_part(state_part_, [this] { read_cluster_state(); });
    read_part(logs_part_, [this] { read_logs(); });
    if (!meter_.has_rates()) logs_part_.due_ms = 0;  // rates take two looks
    read_part(groups_part_, [this] { read_groups(); });
    read_part(plans_part_, [this] { read_plans(); });
    sum_up();
}

void TopReader::read_state() {
    read_part(state_part_, [this] { read_cluster_state(); });
    state_part_.due_ms = 0;
    read_part(plans_part_, [this] { read_plans(); });
    sum_up();
}

void TopReader::read_cluster_state() {
    state_ = read_cluster(client_, Sizes::Left);
    read_broker_status(client_, store_, state_);
    view_.unknowns = state_.unknowns();
    view_.cluster_id = state_.cluster_id;
    view_.shortage = shortage_of(state_);
    const Spread spread = spread_of(state_);
    view_.not_rack_safe = spread.violations;
    view_.healthy = is_healthy(state_, view_.shortage);
    view_.headline = headline(state_, view_.shortage, spread);
    view_.controller = state_.quorum.leader;
    view_.controllers_away = state_.quorum.away();
}

/// Sizes are read after the end offsets, so that they include every record that the offsets count.
void TopReader::read_logs() {
    LogReadings logs = logs_to_read(state_);
    std::map<int32_t, wire::ListOffsetsRequest> requests;
    for (const auto& [topic, partitions] : logs) {
        for (const auto& [partition, log] : partitions)
            add_partition(requests[log.leader], topic, partition, kLatestTimestamp);
    }
    read_offsets_into(client_, std::move(requests), logs, &LogReading::end);
    const int64_t now = steady_ms();
    if (!state_.dirs_denied()) read_sizes(logs);
    read_starts(logs, now);
    meter_.on_logs(now, std::move(logs));
}

void TopReader::read_sizes(LogReadings& logs) {
    std::map<int32_t, wire::DescribeLogDirsRequest> requests;
    for (const auto& [topic, partitions] : logs) {
        for (const auto& [partition, log] : partitions) {
            auto& topics = *requests[log.leader].topics;
            if (topics.empty() || topics.back().topic != topic) topics.emplace_back().topic = topic;
            topics.back().partitions.push_back(partition);
        }
    }
    for (const auto& [leader, request] : requests) {
        client_.renew(kSilentMs);
        for (const auto& dir : client_.ask_node<wire::DescribeLogDirsResponse>(leader, request).results) {
            for (const auto& topic : dir.topics) {
                for (const auto& p : topic.partitions) {
                    LogReading* log = reading_of(logs, topic.name, p.partition_index);
                    if (log != nullptr && log->leader == leader && !p.is_future_key) log->bytes = p.partition_size;
                }
            }
        }
    }
}

/// Of the logs that changed; of all every kStartsMs.
void TopReader::read_starts(LogReadings& logs, int64_t now) {
    const bool all = starts_at_ms_ == 0 || now - starts_at_ms_ > kStartsMs;
    std::map<int32_t, wire::ListOffsetsRequest> requests;
    for (auto& [topic, partitions] : logs) {
        for (auto& [partition, log] : partitions) {
            const LogReading* was = reading_of(meter_.logs(), topic, partition);
            if (was != nullptr) log.start = was->start;
            if (all || was == nullptr || was->end != log.end || was->bytes != log.bytes)
                add_partition(requests[log.leader], topic, partition, kEarliestTimestamp);
        }
    }
    client_.renew(kSilentMs);
    read_offsets_into(client_, std::move(requests), logs, &LogReading::start);
    if (all) starts_at_ms_ = now;
}

std::vector<GroupDescription> TopReader::groups_to_read() {
    std::vector<GroupDescription> wanted;
    std::set<std::string> names;
    const auto want = [&](const TopGroup& group) {
        if (wanted.size() == kGroupsPerLook || !names.insert(group.id).second) return;
        GroupDescription& one = wanted.emplace_back();
        one.id = group.id;
        one.state = group.state;
    };
    for (size_t i = 0; i < std::min(kTopRowsMax, view_.groups.size()); ++i) {
        const auto known = groups_.find(view_.groups[i].id);
        if (known != groups_.end()) want(known->second);
    }
    auto next = groups_.upper_bound(last_group_);
    for (size_t i = 0; i < groups_.size() && wanted.size() < kGroupsPerLook; ++i, ++next) {
        if (next == groups_.end()) next = groups_.begin();
        want(next->second);
        last_group_ = next->first;
    }
    return wanted;
}

void TopReader::read_groups() {
    GroupClient client(client_);
    std::map<std::string, TopGroup> groups;
    for (const GroupListing& listing : client.list()) {
        if (!has_offsets(listing)) continue;
        const auto known = groups_.find(listing.id);
        TopGroup& group = groups[listing.id];
        if (known != groups_.end()) group = std::move(known->second);
        group.id = listing.id;
        group.state = listing.state;
    }
    for (const auto& [id, group] : groups_) {
        if (groups.contains(id)) continue;
        meter_.forget(id);
        times_.erase(id);
    }
    groups_ = std::move(groups);
    const std::vector<GroupDescription> wanted = groups_to_read();
    const auto lags = lags_of(client, wanted, &times_);
    const int64_t now = steady_ms();
    for (size_t i = 0; i < wanted.size(); ++i) {
        Commits commits;
        for (const PartitionLag& row : lags[i].rows) {
            // The jump of a group over deleted records is no traffic.
            if (row.committed && row.deleted == 0) commits.emplace_back(row.partition, row.position());
        }
        meter_.on_commits(now, wanted[i].id, std::move(commits));
        TopGroup& group = groups_.at(wanted[i].id);
        group.total = total_of(lags[i]);
        group.records_read = meter_.read_by(group.id);
    }
    view_.groups_known = true;
    view_.groups.clear();
    for (const auto& [id, group] : groups_)
        view_.groups.push_back(group);
    std::stable_sort(view_.groups.begin(), view_.groups.end(), [](const TopGroup& a, const TopGroup& b) {
        return a.total.lag.value_or(-1) > b.total.lag.value_or(-1);
    });
}

void TopReader::read_plans() {
    view_.reassigning.reset();
    if (state_.quorum.leaderless()) return;  // only a controller knows of moves
    try {
        view_.reassigning = static_cast<int64_t>(list_reassignments(client_).size());
        store_.refresh();
    } catch (const Failure& failure) {
        if (failure.exit_code != kDenied) throw;
        view_.plans.clear();
        return;
    }
    std::vector<TopPlan> plans;
    for (const auto& [id, plan] : store_.plans()) {
        if (is_over(plan.phase) || !plan.is_whole()) continue;
        TopPlan& shown = plans.emplace_back();
        shown.plan = plan;
    }
    // The plans stay where they are from here on: their progress points into them.
    for (TopPlan& shown : plans) {
        const PlanView view = look_at(client_, shown.plan.moves);
        shown.progress = progress_of(shown.plan, view, copied_bytes(client_, shown.plan, view));
        stalls_.mark(shown.progress, now_ms());
    }
    view_.plans = std::move(plans);
}

void TopReader::sum_up() {
    view_.time_ms = now_ms();
    view_.trouble.clear();
    // Whatever else fails then, this is why.
    const auto of_quorum = state_.quorum.trouble();
    if (of_quorum && state_.quorum.leaderless() && state_part_.trouble.empty()) view_.trouble = of_quorum->error;
    for (const Part* part : {&state_part_, &logs_part_, &groups_part_, &plans_part_}) {
        if (view_.trouble.empty()) view_.trouble = part->trouble;
    }
    view_.measured = meter_.has_rates();
    view_.flow = {};
    view_.topics.clear();
    std::map<int32_t, Flow> brokers;
    const auto flows = meter_.flows();
    for (const placement::Topic& topic : state_.snapshot.topics) {
        TopTopic& shown = view_.topics.emplace_back();
        shown.name = topic.name;
        shown.partitions = static_cast<int64_t>(topic.partitions.size());
        const auto through = flows.find(topic.name);
        shown.bytes = 0;
        for (const placement::Partition& partition : topic.partitions) {
            const LogReading* log = reading_of(meter_.logs(), topic.name, partition.partition);
            if (log == nullptr || log->bytes < 0) shown.bytes.reset();
            else if (shown.bytes) *shown.bytes += log->bytes;
            if (through == flows.end()) continue;
            const auto flow = through->second.find(partition.partition);
            if (flow == through->second.end()) continue;
            shown.flow += flow->second;
            brokers[partition.leader.value_or(-1)] += flow->second;
        }
        view_.flow += shown.flow;
    }
    view_.brokers.clear();
    for (const ClusterBroker& broker : state_.brokers)
        view_.brokers.push_back({broker, brokers[broker.id]});
    std::stable_sort(view_.brokers.begin(), view_.brokers.end(),
                     [](const TopBroker& a, const TopBroker& b) {
                         return a.broker.answers < b.broker.answers;
                     });
    std::stable_sort(view_.topics.begin(), view_.topics.end(), [](const TopTopic& a, const TopTopic& b) {
        return std::pair(a.flow.bytes_in + a.flow.bytes_out, a.flow.records_in + a.flow.records_out) >
               std::pair(b.flow.bytes_in + b.flow.bytes_out, b.flow.records_in + b.flow.records_out);
    });
}

}  // namespace millrace::cli
