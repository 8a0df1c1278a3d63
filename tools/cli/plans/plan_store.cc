// tools/cli/plans/plan_store.cc: plans kept in the cluster, in a compacted topic of one partition.
#include "cli/plans/plan_store.h"

#include <fmt/core.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <random>
#include <thread>
#include <utility>

#include "cli/plans/plan_loop.h"
#include "cli/records/record_sender.h"
#include "millrace/plans/plan_grant.h"
#include "millrace/plans/plan_topic.h"
#include "millrace/wire/gen/create_topics_response.h"

namespace millrace::cli {
namespace {

constexpr int kWaitMs = 100;
constexpr int kTries = 20;
constexpr int kLeaderTries = 50;
constexpr std::chrono::milliseconds kLeaderPause{200};
const TopicPartition kWhere{kPlansTopic, 0};

std::string text_of(const std::optional<ByteView>& bytes) {
    if (!bytes) return "";
    return {reinterpret_cast<const char*>(bytes->data), bytes->size};
}

/// Waits for a leader: "no plan" must never mean that nobody was there to tell.
int64_t offset_of(Client& client, int64_t timestamp) {
    for (int i = 0; i < kLeaderTries; ++i) {
        std::map<TopicPartition, FoundOffset> found;
        try {
            found = find_offsets(client, std::set{kWhere}, timestamp);
        } catch (const Failure& failure) {  // the leader of a moment ago
            if (failure.exit_code != kNoConnection || i + 1 == kLeaderTries) throw;
        }
        if (found.contains(kWhere) && found.at(kWhere).error_code == 0) {
            return found.at(kWhere).offset;
        }
        std::this_thread::sleep_for(kLeaderPause);
    }
    throw Failure{kNoConnection, fmt::format("the topic {} has no leader", kPlansTopic),
                  "Start the brokers that host its replicas. Find them: millrace health"};
}

}  // namespace

void PlanStore::refresh() {
    if (!started_) {
        const auto metadata = client_.metadata(std::vector<std::string>{kPlansTopic});
        const auto none = static_cast<int16_t>(ErrorCode::UnknownTopicOrPartition);
        if (metadata.topics.empty() || metadata.topics.front().error_code == none) return;
        fetcher_.start(kWhere, offset_of(client_, kEarliestTimestamp));
        started_ = true;
    }
    const int64_t end = offset_of(client_, kLatestTimestamp);
    while (fetcher_.position(kWhere) < end) {
        fetcher_.round(kWaitMs, [this](const FetchedRecord& found) {
            std::optional<std::string> value;
            if (found.record.value) value = text_of(found.record.value);
            book_.take(text_of(found.record.key), value);
            return true;
        });
    }
}

StoredPlan PlanStore::find(const std::string& id) {
    refresh();
    if (const StoredPlan* found = choose_plan(plans(), id); found != nullptr) return *found;
    if (id.empty())
        throw Failure{kNotFound, "this cluster has no reassignment plans",
                      "Create a plan with millrace rebalance-rackaware, then start it with --execute."};
    throw Failure{kNotFound, fmt::format("plan '{}' does not exist", id),
                  plans().empty() ? "" : "List the plans with millrace reassign-partitions list. The newest "
                                        "is " + plans().rbegin()->first};
}

StoredPlan PlanStore::find_unfinished(const std::string& id) {
    refresh();
    const StoredPlan* open = id.empty() ? newest_unfinished(plans()) : nullptr;
    return open != nullptr ? *open : find(id);
}

void PlanStore::bind_moves(StoredPlan& plan) {
    if (const StoredPlan* undone = book_.find(plan.undo_of)) {
        PlanView then;
        for (const PlannedMove& move : undone->moves)
            then.topic_ids[move.partition.topic] = move.topic_id;
        plans::bind_topics(plan.moves, then);
    }
    plans::ViewScope scope;
    for (const PlannedMove& move : plan.moves)
        scope.partitions.insert(move.partition);
    plans::ClusterView view = read_view(client_, scope);
    plans::bind_topics(plan.moves, view);
    // With --additional, a plan may be made for a partition that is being reassigned, from its whole
    // replica list or from its original replicas. It does not replace a repair that runs beside it.
    for (const auto& [id, other] : plans()) {
        if (!plans::is_repair(other) || is_over(other.phase) || !is_driven(other)) continue;
        for (const PlannedMove& move : other.moves)
            view.ongoing.erase(move.partition);
    }
    for (PlannedMove& move : plan.moves) {
        const auto found = view.ongoing.find(move.partition);
        if (found == view.ongoing.end()) continue;
        const OngoingReassignment& ongoing = found->second;
        std::vector<int32_t> original = ongoing.replicas;
        std::erase_if(original, [&](int32_t id) { return std::ranges::count(ongoing.adding, id) > 0; });
        if (move.from != ongoing.replicas && move.from != original) continue;
        move.from = ongoing.replicas;
        move.replaces = true;
    }
}

void PlanStore::add(StoredPlan& plan) {
    bind_moves(plan);
    if (!started_) make_topic();  // CreateTopics needs an ACL even if the topic exists
    plans::Records records = book_.forgotten();
    for (plans::Record& record : plans::new_plan_records(plan, new_writer_name()))
        records.push_back(std::move(record));
    write(records);
    refresh();
    const auto found = plans().find(plan.id);
    if (found == plans().end()) return;  // not to be seen yet; the next write tells
    if (book_.counted(plan.id, plan.writer) && move_records(found->second) == move_records(plan))
        return;
    throw Failure{kConflict, fmt::format("another command has already stored a plan with id {}", plan.id),
                  "Try again."};
}

bool PlanStore::try_save(StoredPlan& plan) {
    const std::string writer = new_writer_name();
    write({plans::next_state(plan, writer)});
    refresh();
    if (book_.counted(plan.id, writer)) {
        ++plan.revision;
        plan.writer = writer;
        return true;
    }
    if (const auto repair = book_.repair(plan.id, writer, new_writer_name())) {
        write({*repair});
        refresh();
    }
    return false;
}

StoredPlan PlanStore::update(const std::string& id,
                             const std::function<void(StoredPlan&)>& change) {
    for (int i = 0; i < kTries; ++i) {
        StoredPlan plan = find(id);
        change(plan);
        if (try_save(plan)) return plan;
    }
    throw Failure{kConflict, fmt::format("plan {} is being changed by other commands", id), "Try again."};
}

void PlanStore::note_throttles(const StoredPlan& plan) {
    const plans::Records records = book_.note_records(plan.id, plan.throttles);
    if (!records.empty()) write(records);
    refresh();
}

void PlanStore::write(const plans::Records& records) {
    bool created = false;
    RecordSender sender(client_, {kPlansTopic, "none", -1, 0},
                        topic_to_write(client_, kPlansTopic, created));
    for (const auto& [key, value] : records)
        sender.add({key, value, {}});
    sender.flush();
}

void PlanStore::make_topic() {
    wire::CreateTopicsRequest request = plans::plan_topic_request({}, client_.timeout_ms());
    auto& topic = request.topics.front();
    topic.assignments.clear();  // the controller chooses
    topic.num_partitions = 1;
    topic.replication_factor = static_cast<int16_t>(
        std::clamp<size_t>(cluster_nodes(client_).size(), 1, plans::kPlanTopicReplicas));
    // A broker whose directories are all cordoned or full takes no replica.
    for (;; --topic.replication_factor) {
        const auto response = client_.ask<wire::CreateTopicsResponse>(request);
        if (response.topics.empty()) return;
        const auto& result = response.topics.front();
        const auto error = error_code_from(result.error_code);
        if (error == ErrorCode::InvalidReplicationFactor && topic.replication_factor > 1) continue;
        if (error != ErrorCode::TopicAlreadyExists)
            check_error(result.error_code, result.error_message, "topic __millrace_plans");
        return;
    }
}

std::string who_am_i() {
    char host[256] = "";
    gethostname(host, sizeof host - 1);
    const passwd* user = getpwuid(geteuid());
    return fmt::format("{}@{}", user != nullptr ? user->pw_name : "nobody", host);
}

std::string driver_name() { return fmt::format("{}:{}", who_am_i(), getpid()); }

std::string new_writer_name() {
    std::random_device random;
    return fmt::format("{}:{:08x}{:08x}", driver_name(), random(), random());
}

bool is_driven(const StoredPlan& plan) {
    if (!plan.driven(now_ms())) return false;
    const size_t colon = plan.driver.rfind(':');
    if (plan.driver.substr(0, colon) != who_am_i()) return true;
    return ::kill(std::atoi(plan.driver.c_str() + colon + 1), 0) == 0;
}

std::string new_plan_id(const PlanStore& store) {
    const int64_t now = now_ms();
    std::string id;
    do {
        id = plans::plan_id(now, std::random_device{}());
    } while (store.plans().contains(id));
    return id;
}

}  // namespace millrace::cli
