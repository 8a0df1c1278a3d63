// tests/unit/coordinator/share_streams_test.cc: seeded properties of share and streams groups.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

#include "coordinator/assignor.h"
#include "coordinator/streams_assignment.h"
#include "millrace/base/rng.h"
#include "unit/coordinator/group_machine.h"

namespace millrace::coordinator {

namespace {

using StreamsRequest = wire::StreamsGroupHeartbeatRequest;

size_t spread_of(const std::vector<size_t>& counts) {
    return std::ranges::max(counts) - std::ranges::min(counts);
}

void check_simple(std::vector<AssignorMember>& members, const Partitions& assignable,
                  bool homogeneous) {
    const AssignorResult result = assign_simple(members, assignable);
    Partitions covered;
    Partitions wanted;
    std::vector<size_t> counts;
    for (AssignorMember& member : members) {
        member.current = result.at(member.id);
        size_t& count = counts.emplace_back();
        for (const Uuid& topic : member.topics)
            wanted[topic] = assignable.at(topic);
        for (const auto& [topic, partitions] : member.current) {
            EXPECT_TRUE(member.topics.contains(topic));
            covered[topic].insert(partitions.begin(), partitions.end());
            count += partitions.size();
        }
        EXPECT_GT(count, 0U);
    }
    EXPECT_TRUE(covered == wanted);
    EXPECT_TRUE(!homogeneous || spread_of(counts) <= 1);
    EXPECT_TRUE(assign_simple(members, assignable) == result) << "nothing moves without a reason";
}

TEST(SimpleAssignor, UsesEveryPartitionAndEveryMemberEvenly) {
    for (uint64_t seed = 0; seed < 100; ++seed) {
        SCOPED_TRACE(seed);
        Rng rng(seed);
        const bool homogeneous = seed % 2 == 0;
        Partitions assignable{{Uuid{0, 0}, {0}}, {Uuid{0, 1}, {0}}};
        std::vector<AssignorMember> members;
        for (int step = 0; step < 15; ++step) {
            auto& grown = assignable[Uuid{0, rng.below(2)}];
            for (uint64_t n = rng.below(1 + seed % 5); n > 0; --n)
                grown.insert(static_cast<int32_t>(grown.size()));
            if (!members.empty() && rng.chance(1, 3))
                members.erase(members.begin() + rng.between(0, std::ssize(members) - 1));
            AssignorMember& added = members.emplace_back();
            added.id = std::to_string(step);
            added.topics = {Uuid{0, 0}, Uuid{0, 1}};
            if (!homogeneous) added.topics.erase(Uuid{0, rng.below(3)});
            check_simple(members, assignable, homogeneous);
        }
    }
}

/// Each task is active once and has its standbys, all in different processes.
void check_complete(const std::multimap<std::string, Tasks>& by_process, const TaskCounts& counts,
                    size_t standbys) {
    std::set<std::string> processes;
    std::map<TaskId, std::set<std::string>> holders;
    std::map<TaskId, int> active;
    for (const auto& [process, tasks] : by_process) {
        processes.insert(process);
        for (const auto& [task, role] : tasks) {
            EXPECT_TRUE(holders[task].insert(process).second);
            EXPECT_NE(role, TaskRole::Warmup);
            if (role == TaskRole::Active) ++active[task];
        }
    }
    for (const auto& [id, of] : counts) {
        for (TaskId task{id, 0}; task.partition < of.count; ++task.partition) {
            EXPECT_EQ(active[task], 1);
            EXPECT_EQ(holders[task].size(),
                      of.stateful ? std::min(standbys + 1, processes.size()) : 1);
        }
    }
}

TEST(StickyAssignor, PlacesEveryTaskAndMovesFew) {
    for (uint64_t seed = 0; seed < 100; ++seed) {
        SCOPED_TRACE(seed);
        Rng rng(seed);
        const TaskCounts counts{{"0", {static_cast<int32_t>(rng.between(1, 12)), false}},
                                {"1", {static_cast<int32_t>(rng.between(1, 12)), true}}};
        const size_t standbys = rng.below(3);
        const bool one_thread_each = seed % 2 == 0;
        StreamsGroup group;
        for (int32_t size = 1; size <= 8; ++size) {
            auto added = std::make_shared<StreamsMember>();
            const std::string added_id = std::to_string(rng.next());
            added->metadata.process_id = one_thread_each ? added_id : std::to_string(rng.below(3));
            group.members.set(added_id, added);
            std::multimap<std::string, Tasks> by_process;
            std::vector<size_t> active;
            int32_t moved = 0;
            for (const auto& [id, target] :
                 assign_sticky(group, counts, {}, static_cast<int32_t>(standbys))) {
                by_process.emplace(group.member(id)->metadata.process_id, target);
                size_t& count = active.emplace_back();
                for (const auto& [task, role] : target) {
                    if (role != TaskRole::Active) continue;
                    ++count;
                    if (!has_task(group.target_of(id), task, role)) ++moved;
                }
                group.targets.set(id, std::make_shared<Tasks>(target));
            }
            check_complete(by_process, counts, standbys);
            if (!one_thread_each) continue;
            EXPECT_LE(spread_of(active), 1U);
            EXPECT_LE(moved, (counts.at("0").count + counts.at("1").count + size - 1) / size);
        }
    }
}

/// Stream threads that run what they were last told. Responses get lost, appends fail, and other
/// coordinators take over from a compacted log.
class StreamsApplication {
  public:
    explicit StreamsApplication(uint64_t seed)
        : rng_(seed),
          partitions_(static_cast<int32_t>(rng_.between(1, 6))),
          settings_(draw_settings()),
          machine_(settings_,
                   image_with_topics(
                       {{"in", partitions_}, {"app-r", partitions_}, {"app-c", partitions_}})) {}

    void disturb() {
        const std::string id = std::to_string(rng_.below(6));
        machine_.wait(milliseconds(rng_.between(0, 100)));
        machine_.refuse_next_append = rng_.chance(1, 15);
        if (rng_.chance(1, 25)) return fail_over();
        if (!threads_.contains(id)) threads_[id].process = std::to_string(std::stoi(id) % 4);
        if (threads_.size() == 1 || !rng_.chance(1, 12)) return heartbeat(id, rng_.chance(1, 8));
        threads_[id].epoch = kLeaveEpoch;
        if (rng_.chance(2, 3)) heartbeat(id, true);
        threads_.erase(id);
    }
    void settle() {
        machine_.refuse_next_append = false;
        for (int round = 0, calm = 0; calm < 3; ++round) {
            ASSERT_LT(round, 400) << "the group does not become stable";
            machine_.wait(seconds(4));
            for (const auto& entry : threads_)
                heartbeat(entry.first, false);
            const auto group = describe();
            const bool warming = std::ranges::any_of(group.members, [](const auto& member) {
                return !member.target_assignment.warmup_tasks.empty();
            });
            const bool stable =
                group.group_state == "Stable" && group.members.size() == threads_.size();
            calm = stable && !warming ? calm + 1 : 0;
        }
        std::multimap<std::string, Tasks> by_process;
        for (const auto& [id, thread] : threads_)
            by_process.emplace(thread.process, thread.tasks);
        check_complete(by_process, {{"0", {partitions_, false}}, {"1", {partitions_, true}}},
                       static_cast<size_t>(settings_.streams.standby_replicas.value));
    }
    bool saw_warmup = false;

  private:
    struct Thread {
        std::string process;
        int32_t epoch = 0;
        Tasks tasks;
        TaskOffsets restored;
    };

    GroupSettings draw_settings() {
        GroupSettings settings;
        settings.streams.initial_rebalance_delay_ms.value = 100;
        settings.streams.assignment_interval_ms.value = static_cast<int32_t>(rng_.between(0, 200));
        settings.streams.standby_replicas.value = static_cast<int32_t>(rng_.below(3));
        settings.streams.warmup_replicas.value = static_cast<int32_t>(rng_.below(3));
        settings.streams.task_offset_interval_ms = {5'000};
        settings.streams.acceptable_recovery_lag = 0;
        return settings;
    }
    /// Without task offsets, which are not in the log.
    wire::StreamsGroupDescribeResponse::DescribedGroup describe() {
        wire::StreamsGroupDescribeRequest request;
        request.group_ids = {"g"};
        auto group =
            std::get<wire::StreamsGroupDescribeResponse>(machine_.ask(request)).groups.at(0);
        for (auto& member : group.members)
            member.task_offsets = member.task_end_offsets = {};
        return group;
    }
    void fail_over() {
        const auto before = describe();
        machine_.compact(rng_.below(machine_.log.size() + 1));
        ASSERT_TRUE(machine_.load());
        EXPECT_TRUE(describe() == before);
    }
    /// Process 3 never makes progress.
    static void report_offsets(Thread& thread, StreamsRequest& request) {
        constexpr int64_t kEnd = 3;
        request.task_offsets = request.task_end_offsets.emplace();
        std::erase_if(thread.restored,
                      [&](const auto& entry) { return !thread.tasks.contains(entry.first); });
        for (const auto& [task, role] : thread.tasks) {
            if (role == TaskRole::Active) continue;
            auto& entry = request.task_offsets->emplace_back();
            entry.subtopology_id = task.subtopology;
            entry.partition = task.partition;
            entry.offset = thread.process == "3" ? 0 : std::min(++thread.restored[task], kEnd);
            request.task_end_offsets->emplace_back(entry).offset = kEnd;
        }
    }
    void heartbeat(const std::string& id, bool loses_response) {
        Thread& thread = threads_.at(id);
        StreamsRequest request =
            thread.epoch == 0 ? streams_join(thread.process) : StreamsRequest();
        request.group_id = "g";
        request.member_id = id;
        request.member_epoch = thread.epoch;
        list_tasks(thread.tasks, request.active_tasks.emplace(), request.standby_tasks.emplace(),
                   request.warmup_tasks.emplace());
        report_offsets(thread, request);
        const auto response =
            std::get<ThenCreate<wire::StreamsGroupHeartbeatResponse>>(machine_.ask(request))
                .response;
        const auto error = static_cast<ErrorCode>(response.error_code);
        if (loses_response || error == ErrorCode::CoordinatorNotAvailable) return;
        if (error != ErrorCode::None) {
            EXPECT_EQ(error, ErrorCode::FencedMemberEpoch);
            thread = {thread.process, 0, {}, {}};
            return;
        }
        thread.epoch = response.member_epoch;
        if (!response.active_tasks) return;
        thread.tasks = listed_tasks<Tasks>(*response.active_tasks, *response.standby_tasks,
                                           *response.warmup_tasks);
        saw_warmup = saw_warmup || !response.warmup_tasks->empty();
        check_exclusive();
    }
    void check_exclusive() const {
        std::set<TaskId> active;
        std::set<std::pair<std::string, TaskId>> directories;
        for (const auto& [id, thread] : threads_) {
            for (const auto& [task, role] : thread.tasks) {
                EXPECT_TRUE(role != TaskRole::Active || active.insert(task).second) << "two owners";
                EXPECT_TRUE(directories.emplace(thread.process, task).second)
                    << "twice in a process";
            }
        }
    }

    Rng rng_;
    int32_t partitions_;
    GroupSettings settings_;
    GroupMachine machine_;
    std::map<std::string, Thread> threads_;
};

TEST(StreamsReconciliation, ATaskHasOneOwnerAndTheGroupBecomesStable) {
    // --gtest_repeat goes on with new seeds.
    static uint64_t seed = 0;
    int with_warmups = 0;
    for (int run = 0; run < 40 && !HasFailure(); ++run) {
        SCOPED_TRACE(++seed);
        StreamsApplication application(seed);
        for (int step = 0; step < 120; ++step)
            application.disturb();
        application.settle();
        if (application.saw_warmup) ++with_warmups;
    }
    EXPECT_GT(with_warmups, 5);
}

class StreamsTopologyTest : public ::testing::Test {
  protected:
    /// Topics whose names start with "r" are repartition topics.
    Subtopology& add(const std::string& id, const std::vector<std::string>& inputs,
                     const std::vector<std::string>& sinks = {}) {
        Subtopology& part = value.subtopologies.emplace_back();
        part.subtopology_id = id;
        part.repartition_sink_topics = sinks;
        for (const std::string& name : inputs) {
            if (name.starts_with("r")) {
                part.repartition_source_topics.emplace_back().name = name;
            } else {
                part.source_topics.push_back(name);
            }
        }
        return part;
    }
    ConfiguredTopology configure() const {
        return configure_topology(std::make_shared<Topology>(value),
                                  *image_with_topics({{"two", 2}, {"five", 5}, {"r-three", 3}}));
    }
    wire::StreamsGroupTopologyValue value;
};

TEST_F(StreamsTopologyTest, CountsDoNotDependOnTheOrderOfSubtopologies) {
    std::vector<std::string> ids{"0", "1", "2"};
    do {
        value.subtopologies.clear();
        add(ids[0], {"five"}, {"r1"});
        add(ids[1], {"two", "r1"}, {"r2"});
        add(ids[2], {"r2"}).state_changelog_topics.emplace_back().name = "log";
        const ConfiguredTopology result = configure();
        EXPECT_EQ(result.status, StreamsStatus::MissingInternalTopics);
        for (const char* name : {"r1", "r2", "log"})
            EXPECT_EQ(result.partitions.at(name), 5) << name;
    } while (std::ranges::next_permutation(ids).found);
}

TEST_F(StreamsTopologyTest, CopartitioningChangesOnlyFlexibleCounts) {
    add("0", {"five"}, {"r"});
    Subtopology& join = add("1", {"two", "r"});
    auto& group = join.copartition_groups.emplace_back();
    group.source_topics = group.repartition_source_topics = {0};
    EXPECT_EQ(configure().partitions.at("r"), 2);
    join.repartition_source_topics[0].partitions = 4;
    EXPECT_EQ(configure().status, StreamsStatus::IncorrectlyPartitionedTopics);
    group.source_topics = {1};
    EXPECT_EQ(configure().invalid.error, ErrorCode::StreamsInvalidTopology);
}

TEST_F(StreamsTopologyTest, AnExistingInternalTopicMustHaveTheDerivedCount) {
    add("0", {"two"}, {"r-three"});
    Subtopology& reader = add("1", {"r-three"});
    EXPECT_EQ(configure().status, StreamsStatus::IncorrectlyPartitionedTopics);
    reader.repartition_source_topics[0].partitions = 3;
    EXPECT_EQ(configure().tasks.at("1").count, 3);
}

TEST_F(StreamsTopologyTest, LoopsAndImpossibleCountsAreInvalid) {
    add("0", {"r1"}, {"r2"});
    Subtopology& second = add("1", {"r2"}, {"r1"});
    for (const int32_t count : {0, -1, INT32_MAX}) {
        second.repartition_source_topics[0].partitions = count;
        EXPECT_EQ(configure().invalid.error, ErrorCode::StreamsInvalidTopology) << count;
    }
}

}  // namespace

}  // namespace millrace::coordinator
