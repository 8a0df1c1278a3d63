// tests/unit/plans/fake_cluster.h: a model of a controller, its brokers and the plan topic, and a
// driver that runs an executor against it with faults.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <list>
#include <string>
#include <type_traits>
#include <utility>

#include "millrace/base/error_code.h"
#include "millrace/base/rng.h"
#include "millrace/plans/executor.h"
#include "millrace/wire/expected_assignment.h"
#include "millrace/wire/service_call.h"

namespace millrace::plans::fake {

using Ids = std::vector<int32_t>;
inline constexpr Duration kTick = milliseconds(100);
inline constexpr int64_t kTicksPerSecond = 10;
inline constexpr int64_t kLinkBytesPerSecond = 100'000'000;

inline bool among(const Ids& ids, int32_t id) { return std::ranges::count(ids, id) > 0; }

inline Ids except(Ids ids, const Ids& gone) {
    std::erase_if(ids, [&](int32_t id) { return among(gone, id); });
    return ids;
}

struct Replica {
    std::string dir = "/a";
    int64_t bytes = 0;
    std::optional<std::string> future;
    int64_t future_bytes = 0;
    bool damaged = false;  // nobody can copy it
};

struct Partition {
    Ids replicas, adding, removing, isr;
    int32_t leader = -1;
    int64_t bytes = 0;
    int64_t write_rate = 0;
    std::map<int32_t, Replica> logs;
    std::map<int32_t, std::string> preferred_dirs;
    bool store_hangs = false;  // a new replica cannot start
    bool unfetched = false;    // the same, and no broker knows why

    bool reassigning() const { return !adding.empty() || !removing.empty(); }
};

struct Broker {
    std::string rack;
    bool up = true;
    bool hung = false;
    std::set<std::string> full, offline;  // of the directories /a and /b
};

struct Metadata {
    std::map<int32_t, Broker> brokers;
    std::map<TopicPartition, Partition> partitions;
    std::map<std::string, Uuid> topic_ids;
    ConfigValues topic_configs, broker_configs;
    int32_t min_isr = 1;

    /// Exactly what the scope asks for, as the command line sees it.
    ClusterView view(const ViewScope& scope) const {
        ClusterView view;
        for (const auto& [id, broker] : brokers) {
            if (broker.up) view.living[id] = broker.rack;
            if (broker.up && scope.brokers.contains(id)) view.configurable.insert(id);
        }
        for (const auto& [name, one] : partitions) {
            if (scope.topics.contains(name.topic)) view.min_isr[name.topic] = min_isr;
            if (scope.topics.contains(name.topic) || scope.partitions.contains(name))
                view.topic_ids[name.topic] = topic_ids.at(name.topic);
            if (!scope.partitions.contains(name)) continue;
            view.replicas[name] = one.replicas;
            view.isr[name] = one.isr;
            view.leaders[name] = one.leader;
            if (one.reassigning()) view.ongoing[name] = {one.replicas, one.adding, one.removing};
        }
        for (const auto& entry : topic_configs) {
            if (scope.topics.contains(entry.first.first)) view.topic_configs.insert(entry);
        }
        for (const auto& entry : broker_configs) {
            if (view.configurable.contains(std::stoi(entry.first.first)))
                view.broker_configs.insert(entry);
        }
        return view;
    }
};

class Cluster : public Metadata {
  public:
    /// Brokers 1 to `count`, each in its own domains.
    explicit Cluster(int32_t count) {
        for (int32_t id = 1; id <= count; ++id)
            brokers[id].rack = "FD" + std::to_string(id) + "UD" + std::to_string(id);
    }

    Partition& create(const TopicPartition& name, const Ids& replicas, int64_t size) {
        topic_ids.try_emplace(name.topic, Uuid{1, topic_ids.size()});
        Partition& one = partitions[name];
        one.replicas = one.isr = replicas;
        one.leader = replicas.front();
        one.bytes = size;
        for (const int32_t id : replicas)
            one.logs[id].bytes = size;
        return one;
    }

    /// The topic is deleted and created again, with the same number of partitions.
    Partition& recreate(const TopicPartition& name, const Ids& replicas) {
        ++topic_ids.at(name.topic).high;
        std::erase_if(topic_configs,
                      [&](const auto& one) { return one.first.first == name.topic; });
        for (auto& [other, one] : partitions) {
            if (other.topic != name.topic) continue;
            one = {};
            create(other, replicas, 1);
        }
        return partitions.at(name);
    }

    void set_up(int32_t id, bool up) {
        brokers.at(id).up = up;
        for (auto& [name, one] : partitions) {
            if (!up && one.isr.size() > 1) std::erase(one.isr, id);
            choose_leader(one);
        }
    }

    void append(const Records& records) {
        for (const auto& [key, value] : records) {
            book.take(key, value);
            log.emplace_back(key, value);
            note(key + " " + value.value_or("deleted"));
        }
    }

    void note(const std::string& event) {
        trace += std::to_string(now.nanos / 1'000'000) + " " + event + "\n";
    }

    const StoredPlan& stored(const std::string& id = "r-1") const { return *book.find(id); }

    /// A state write of another command.
    void change(const std::function<void(StoredPlan&)>& edit, const std::string& id = "r-1") {
        StoredPlan plan = stored(id);
        edit(plan);
        append({next_state(plan, "other:" + std::to_string(log.size()))});
    }

    bool any_reassigning() const {
        return std::ranges::any_of(partitions, [](auto& one) { return one.second.reassigning(); });
    }

    void serve(Call& call) {
        std::visit(
            [this](auto& one) {
                using Type = std::decay_t<decltype(one)>;
                const bool to_broker = one.broker >= 0;
                if (to_broker && (!brokers.at(one.broker).up || brokers.at(one.broker).hung))
                    return;
                if (!controller_up && !std::is_same_v<Type, DescribeDirs>) return;
                one.response.emplace();
                handle(one);
            },
            call);
    }

    void tick() {
        now = now + kTick;
        std::map<std::pair<int32_t, std::string>, int64_t> used;
        for (auto& [name, one] : partitions)
            produce(name, one, used);
        for (auto& [name, one] : partitions) {
            if (one.leader < 0) continue;
            for (const int32_t id : except(one.replicas, one.isr))
                fetch(name, one, id, used);
            for (auto& [id, replica] : one.logs)
                copy_locally(id, replica, used);
            complete(name, one);
        }
    }

    Instant now{1'000'000'000};
    PlanBook book;
    Records log;
    std::string trace;  // records and config changes, for the message of a failure
    bool topic_writable = true;
    bool controller_up = true;
    /// False: like Apache Kafka, it ignores the topic id and the replicas that a request expects.
    bool checks_expectations = true;
    /// In-sync replicas of throttled partitions use the quota too.
    bool counts_like_kafka = false;
    int16_t reassign_error = 0;
    int16_t config_error = 0;
    int config_changes = 0;
    std::string sender;
    /// Sees every change of replicas that a request or a completion makes.
    std::function<void(const TopicPartition&, const Partition& before, const Partition& after)>
        on_change;
    std::function<void(int8_t type, const std::string& name, const std::string& key)> on_set;

  private:
    using Usage = std::map<std::pair<int32_t, std::string>, int64_t>;

    void choose_leader(Partition& one) {
        const auto fits = [&](int32_t id) { return among(one.isr, id) && brokers.at(id).up; };
        if (one.leader >= 0 && fits(one.leader)) return;
        const auto found = std::ranges::find_if(one.replicas, fits);
        one.leader = found == one.replicas.end() ? -1 : *found;
    }

    bool listed(const TopicPartition& name, const char* key, int32_t id) const {
        const auto found = topic_configs.find({name.topic, key});
        return found != topic_configs.end() &&
               placement::list_entries(found->second)
                   .contains(std::to_string(name.partition) + ":" + std::to_string(id));
    }

    int64_t quota_left(int32_t id, const char* key, Usage& used) const {
        const auto found = broker_configs.find({std::to_string(id), key});
        const int64_t rate =
            found == broker_configs.end() ? kLinkBytesPerSecond : std::stoll(found->second);
        return std::max<int64_t>(0, rate / kTicksPerSecond - used[{id, key}]);
    }

    void produce(const TopicPartition& name, Partition& one, Usage& used) {
        if (one.leader < 0 || one.write_rate == 0) return;
        const int64_t added = one.write_rate / kTicksPerSecond;
        one.bytes += added;
        for (const int32_t id : one.isr) {
            one.logs[id].bytes = one.bytes;
            if (!counts_like_kafka || id == one.leader) continue;
            if (listed(name, kLeaderListKey, one.leader))
                used[{one.leader, kLeaderRateKey}] += added;
            if (listed(name, kFollowerListKey, id)) used[{id, kFollowerRateKey}] += added;
        }
    }

    void fetch(const TopicPartition& name, Partition& one, int32_t id, Usage& used) {
        const Broker& broker = brokers.at(id);
        if (!broker.up || broker.hung) return;
        if (!one.logs.contains(id)) {
            const std::string dir = one.preferred_dirs.contains(id) ? one.preferred_dirs[id] : "/a";
            if (broker.offline.contains(dir)) return;
            one.logs[id].dir = dir;
        }
        Replica& replica = one.logs[id];
        if (broker.full.contains(replica.dir)) return;
        if (one.store_hangs || one.unfetched || one.logs[one.leader].damaged) return;
        int64_t taken = std::min(one.bytes - replica.bytes, kLinkBytesPerSecond / kTicksPerSecond);
        const bool sends = listed(name, kLeaderListKey, one.leader);
        const bool receives = listed(name, kFollowerListKey, id);
        if (sends) taken = std::min(taken, quota_left(one.leader, kLeaderRateKey, used));
        if (receives) taken = std::min(taken, quota_left(id, kFollowerRateKey, used));
        if (sends) used[{one.leader, kLeaderRateKey}] += taken;
        if (receives) used[{id, kFollowerRateKey}] += taken;
        replica.bytes += taken;
        if (replica.bytes == one.bytes) one.isr.push_back(id);
    }

    void copy_locally(int32_t id, Replica& replica, Usage& used) {
        const Broker& broker = brokers.at(id);
        if (!replica.future || !broker.up || broker.full.contains(*replica.future)) return;
        const int64_t taken =
            std::min(replica.bytes - replica.future_bytes, quota_left(id, kDirRateKey, used));
        used[{id, kDirRateKey}] += taken;
        replica.future_bytes += taken;
        if (replica.future_bytes == replica.bytes)
            replica = {*replica.future, replica.bytes, std::nullopt, 0};
    }

    void keep_only(const TopicPartition& name, Partition& one, const Ids& replicas) {
        const Partition before = one;
        one.replicas = replicas;
        one.isr = except(one.isr, except(one.isr, replicas));
        one.adding = one.removing = {};
        std::erase_if(one.logs, [&](const auto& entry) { return !among(replicas, entry.first); });
        choose_leader(one);
        if (on_change) on_change(name, before, one);
    }

    void complete(const TopicPartition& name, Partition& one) {
        if (!one.reassigning() || !except(one.adding, one.isr).empty()) return;
        const Ids target = except(one.replicas, one.removing);
        if (except(one.isr, one.removing).empty()) return;
        if (one.adding.size() < one.removing.size() && !except(target, one.isr).empty()) return;
        keep_only(name, one, target);
    }

  public:
    ErrorCode reassign(const TopicPartition& name, const std::optional<Ids>& target) {
        if (!partitions.contains(name)) return ErrorCode::UnknownTopicOrPartition;
        Partition& one = partitions.at(name);
        const Ids original = except(one.replicas, one.adding);
        if (!target) {
            if (!one.reassigning()) return ErrorCode::NoReassignmentInProgress;
            if (except(one.isr, one.adding).empty()) return ErrorCode::InvalidReplicaAssignment;
            keep_only(name, one, original);
            return ErrorCode::None;
        }
        if (!std::ranges::all_of(*target, [this](int32_t id) { return brokers.contains(id); }))
            return ErrorCode::InvalidReplicaAssignment;
        one.adding = except(*target, original);
        one.removing = except(original, *target);
        one.replicas = *target;
        one.replicas.insert(one.replicas.end(), one.removing.begin(), one.removing.end());
        one.isr = except(one.isr, except(one.isr, one.replicas));
        complete(name, one);
        return ErrorCode::None;
    }

  private:
    bool is_other_topic(const std::string& name, const wire::UnknownTags& tags) const {
        return checks_expectations && topic_ids.contains(name) &&
               wire::expects_other_topic(tags, topic_ids.at(name));
    }

    bool has_other_replicas(const TopicPartition& name, const wire::UnknownTags& tags) const {
        if (!checks_expectations || !partitions.contains(name)) return false;
        const Partition& one = partitions.at(name);
        return wire::expects_other_replicas(tags, {one.replicas, one.adding, one.removing});
    }

    void handle(Reassign& call) {
        call.response->error_code = reassign_error;
        if (reassign_error != 0) return;
        for (const auto& topic : call.request.topics) {
            auto& results = call.response->responses.emplace_back();
            results.name = topic.name;
            for (const auto& one : topic.partitions) {
                auto& result = results.partitions.emplace_back();
                result.partition_index = one.partition_index;
                const TopicPartition name{topic.name, one.partition_index};
                if (is_other_topic(topic.name, topic.unknown_tags))
                    result.error_code = wire_error(ErrorCode::UnknownTopicId);
                else if (has_other_replicas(name, one.unknown_tags))
                    result.error_code = wire_error(ErrorCode::InvalidUpdateVersion);
                else
                    result.error_code = wire_error(reassign(name, one.replicas));
            }
        }
    }

    void handle(ListMoves& call) {
        for (const auto& [name, one] : partitions) {
            if (!one.reassigning()) continue;
            auto& topic = call.response->topics.emplace_back();
            topic.name = name.topic;
            auto& entry = topic.partitions.emplace_back();
            entry.partition_index = name.partition;
            entry.replicas = one.replicas;
            entry.adding_replicas = one.adding;
            entry.removing_replicas = one.removing;
        }
    }

    void handle(Elect& call) {
        for (const auto& topic : *call.request.topic_partitions) {
            if (is_other_topic(topic.topic, topic.unknown_tags)) continue;
            for (const int32_t index : topic.partitions) {
                const auto found = partitions.find({topic.topic, index});
                if (found == partitions.end()) continue;
                Partition& one = found->second;
                const int32_t preferred = one.replicas.front();
                if (among(one.isr, preferred) && brokers.at(preferred).up) one.leader = preferred;
            }
        }
    }

    static void alter(ConfigValues& values, const ConfigValues::key_type& key, int8_t operation,
                      const std::string& value) {
        if (operation == 0) values[key] = value;
        if (operation == 1) values.erase(key);
        if (operation < 2) return;
        std::set<std::string> entries = placement::list_entries(values[key]);
        for (const std::string& entry : placement::list_entries(value)) {
            if (operation == 2) entries.insert(entry);
            if (operation == 3) entries.erase(entry);
        }
        std::string& text = values[key] = "";
        for (const std::string& entry : entries)
            text += (text.empty() ? "" : ",") + entry;
    }

    void handle(AlterConfigs& call) {
        for (const auto& resource : call.request.resources) {
            auto& result = call.response->responses.emplace_back();
            result.resource_type = resource.resource_type;
            result.resource_name = resource.resource_name;
            result.error_code = config_error;
            if (is_other_topic(resource.resource_name, resource.unknown_tags))
                result.error_code = wire_error(ErrorCode::UnknownTopicId);
            if (result.error_code != 0) continue;
            const bool topic = resource.resource_type == OwnThrottle::kTopic;
            for (const auto& config : resource.configs) {
                ++config_changes;
                note(sender + " " + resource.resource_name + " " + config.name + " operation " +
                     std::to_string(config.config_operation) + " " + config.value.value_or(""));
                if (on_set && config.config_operation % 2 == 0)
                    on_set(resource.resource_type, resource.resource_name, config.name);
                alter(topic ? topic_configs : broker_configs, {resource.resource_name, config.name},
                      config.config_operation, config.value.value_or(""));
            }
        }
    }

    void handle(AskService& call) {
        const bool of_damage =
            wire::find_service_request(call.request.unknown_tags)->name == "log.damage";
        std::string rows = "{}";
        for (const auto& [name, one] : partitions) {
            if (!one.logs.contains(call.broker)) continue;
            if (of_damage ? !one.logs.at(call.broker).damaged
                          : !one.store_hangs || among(one.isr, call.broker))
                continue;
            rows += R"(,{"topic":")" + name.topic + R"(","partition":)" +
                    std::to_string(name.partition) +
                    (of_damage ? R"(,"unavailable":[{"first":20,"last":39}]})"
                               : R"(,"problem":"the store does not answer"})");
        }
        const std::string list = of_damage ? "damaged" : "replicas";
        call.response->unknown_tags.add(wire::encode_service_response(
            {ErrorCode::None, R"({"version":1,")" + list + R"(":[)" + rows + "]}"}));
    }

    void handle(DescribeDirs& call) {
        const Broker& broker = brokers.at(call.broker);
        for (const std::string path : {"/a", "/b"}) {
            auto& dir = call.response->results.emplace_back();
            dir.log_dir = path;
            dir.is_cordoned = broker.full.contains(path);
            if (broker.offline.contains(path))
                dir.error_code = wire_error(ErrorCode::KafkaStorageError);
            for (const auto& [name, one] : partitions) {
                const auto found = one.logs.find(call.broker);
                if (found == one.logs.end()) continue;
                const Replica& replica = found->second;
                if (replica.dir != path && replica.future != path) continue;
                auto& topic = dir.topics.emplace_back();
                topic.name = name.topic;
                auto& entry = topic.partitions.emplace_back();
                entry.partition_index = name.partition;
                entry.is_future_key = replica.dir != path;
                entry.partition_size = entry.is_future_key ? replica.future_bytes : replica.bytes;
            }
        }
    }

    ErrorCode move_dir(int32_t id, Partition& one, const std::string& path) {
        if (path != "/a" && path != "/b") return ErrorCode::LogDirNotFound;
        if (!one.logs.contains(id)) {
            one.preferred_dirs[id] = path;
            return ErrorCode::ReplicaNotAvailable;
        }
        Replica& replica = one.logs.at(id);
        if (replica.future == path) return ErrorCode::None;
        replica.future = replica.dir == path ? std::nullopt : std::optional(path);
        replica.future_bytes = 0;
        return ErrorCode::None;
    }

    void handle(MoveDirs& call) {
        for (const auto& dir : call.request.dirs) {
            for (const auto& topic : dir.topics) {
                auto& results = call.response->results.emplace_back();
                results.topic_name = topic.name;
                for (const int32_t index : topic.partitions) {
                    auto& result = results.partitions.emplace_back();
                    result.partition_index = index;
                    result.error_code = wire_error(
                        is_other_topic(topic.name, topic.unknown_tags)
                            ? ErrorCode::UnknownTopicId
                            : move_dir(call.broker, partitions.at({topic.name, index}), dir.path));
                }
            }
        }
    }
};

/// Chances in percent.
struct Faults {
    uint64_t lost = 0;     // a request, a response or an append
    uint64_t delayed = 0;  // the output of a step waits for the next tick
    uint64_t stale = 0;    // the view is not renewed; it is at most two seconds old
};

class Driver {
  public:
    Driver(Cluster& cluster, const ExecutorOptions& options, uint64_t seed,
           const std::string& plan = "r-1")
        : executor(cluster.stored(plan), options),
          name_(options.writer),
          cluster_(cluster),
          rng_(seed) {}

    /// Does all that is due at the cluster's time.
    void work() {
        constexpr int kStepsPerTickMax = 100;
        for (int steps = 0; !executor.ending() && cluster_.now >= wake_; ++steps) {
            ASSERT_LT(steps, kStepsPerTickMax) << "the executor spins";
            if (!pending_) step();
            if (rng_.chance(faults.delayed, 100)) return;
            deliver();
        }
    }

    bool said(const std::string& words) const {
        return std::ranges::any_of(
            lines, [&](const std::string& line) { return line.find(words) != std::string::npos; });
    }

    Executor executor;
    Faults faults;
    std::vector<std::string> lines;
    /// While it returns true, the driver keeps the output of its last step.
    std::function<bool(const Output&)> holds;
    std::function<bool(const Call&)> loses_response;

  private:
    void step() {
        if (faults.stale > 0 &&
            (!rng_.chance(faults.stale, 100) || cluster_.now - seen_at_ > seconds(2) || !seen_)) {
            seen_ = static_cast<const Metadata&>(cluster_);
            seen_at_ = cluster_.now;
        }
        const Metadata& metadata = faults.stale > 0 ? *seen_ : cluster_;
        pending_ = executor.step({cluster_.now, WallMs{cluster_.now.nanos / 1'000'000}},
                                 cluster_.book, metadata.view(executor.scope()));
        EXPECT_TRUE(pending_->records.empty() || pending_->calls.empty());
        lines.insert(lines.end(), pending_->lines.begin(), pending_->lines.end());
    }

    void deliver() {
        if (holds && holds(*pending_)) {
            wake_ = cluster_.now + kTick;
            return;
        }
        Output output = *std::exchange(pending_, std::nullopt);
        wake_ = output.wake;
        cluster_.sender = name_;
        if (!output.records.empty()) {
            const bool stored = cluster_.topic_writable && !rng_.chance(faults.lost, 100);
            if (stored) cluster_.append(output.records);
            if (!stored || rng_.chance(faults.lost, 100)) wake_ = cluster_.now + Executor::kRetry;
        }
        for (Call& call : output.calls) {
            if (!rng_.chance(faults.lost, 100)) cluster_.serve(call);
            if (rng_.chance(faults.lost, 100) || (loses_response && loses_response(call)))
                std::visit([](auto& one) { one.response.reset(); }, call);
        }
        executor.answered(cluster_.now, output.calls);
    }

    std::string name_;
    Cluster& cluster_;
    Rng rng_;
    Instant wake_;
    std::optional<Output> pending_;
    std::optional<Metadata> seen_;
    Instant seen_at_;
};

/// A cluster with the plan "r-1" and the drivers that work on it.
struct World {
    explicit World(int32_t brokers = 5) : cluster(brokers) {}

    /// Adds a partition and its move.
    PlannedMove& add(const TopicPartition& name, const Ids& from, const Ids& to, int32_t wave = 0,
                     int64_t bytes = 1'000'000) {
        cluster.create(name, from, bytes);
        return plan.moves.emplace_back(
            PlannedMove{name, from, to, {}, bytes, wave, {}, cluster.topic_ids.at(name.topic)});
    }

    void store() {
        plan.id = "r-1";
        plan.by = "ann";
        plan.driver = "first";
        cluster.append(new_plan_records(plan, "creator"));
    }

    Driver& start(const std::string& name = "first", Claim claim = Claim::Own,
                  ExecutorOptions options = {}) {
        if (plan.id.empty()) store();
        options.driver = name;
        options.writer = "w" + std::to_string(++started);
        options.claim = claim;
        return drivers.emplace_back(cluster, options, seed * 1'000 + started);
    }

    /// What `reassign-partitions cancel` does.
    Driver& cancel(bool force = false) {
        cluster.change([](StoredPlan& now) { now.driver = now.by = "bob"; });
        Driver& driver = start("bob");
        driver.executor.stop(PlanPhase::Cancelled, "cancelled by bob", force);
        return driver;
    }

    void tick() {
        for (Driver& driver : drivers)
            driver.work();
        cluster.tick();
    }

    /// False if the condition does not hold within the time.
    bool until(const std::function<bool()>& condition, int64_t limit_seconds = 60) {
        for (int64_t i = 0; i < limit_seconds * kTicksPerSecond && !condition(); ++i)
            tick();
        return condition();
    }
    void pass(int64_t time_seconds) {
        until([] { return false; }, time_seconds);
    }
    bool moving() {
        return until([this] { return cluster.any_reassigning(); });
    }
    bool ends(int64_t limit_seconds = 60) {
        const auto ended = [](const Driver& driver) {
            return driver.executor.ending().has_value();
        };
        return until([&] { return std::ranges::all_of(drivers, ended); }, limit_seconds);
    }

    const Partition& at(const TopicPartition& name) const { return cluster.partitions.at(name); }
    bool is_clean() const {
        return cluster.topic_configs.empty() && cluster.broker_configs.empty() &&
               cluster.stored().throttles.empty() && !cluster.any_reassigning();
    }

    Cluster cluster;
    StoredPlan plan;
    std::list<Driver> drivers;
    uint64_t seed = 1;
    uint64_t started = 0;
};

}  // namespace millrace::plans::fake
