// tests/sim/damage/run.cc: episodes of lost and damaged copies, after each of which the cluster
// heals.
//
// Every episode leaves one intact copy of each committed record.
#include <fmt/core.h>

#include <algorithm>
#include <deque>

#include "millrace/broker/log_health.h"
#include "millrace/broker/partition.h"
#include "millrace/storage/journal.h"
#include "millrace/wire/gen/alter_partition_reassignments_request.h"
#include "millrace/wire/gen/alter_partition_reassignments_response.h"
#include "millrace/wire/gen/broker_heartbeat_request.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "sim/crowd.h"
#include "sim/damage/faults.h"
#include "sim/damage/stream.h"
#include "sim/group_load.h"
#include "sim/liar.h"
#include "sim/run.h"
#include "sim/tiered/store.h"

namespace millrace::sim {
namespace damage {
namespace {

constexpr int kBrokers = 4;
constexpr int kEpisodes = 3;
constexpr Duration kHealTimeMax = seconds(90);

bool has_tiered_topic(uint64_t seed) { return seed % 3 == 1; }

ClusterOptions draw_options(uint64_t seed, int shards, const GroupOptions& groups) {
    Rng rng(seed);
    ClusterOptions options;
    options.brokers = kBrokers;
    options.controllers = rng.chance(1, 2) ? 1 : 3;
    options.nodes = options.controllers == 1 ? kBrokers + 1 : kBrokers;
    for (int node = 1; node <= options.nodes; ++node)
        options.shards.push_back(shards_of_node(shards, seed, node));
    groups.configure(options.config);
    const metadata::ConfigMap own = {
        {"min.insync.replicas", "2"},
        {"log.flush.interval.messages", "1"},
        {"log.index.size.max.bytes", "4096"},
        {"log.index.interval.bytes", "400"},
        {"log.initial.task.delay.ms", "300"},
        {"log.cleaner.backoff.ms", "900"},
        {"log.segment.delete.delay.ms", "500"},
        {"log.flush.offset.checkpoint.interval.ms", rng.chance(1, 2) ? "900" : "60000"},
        {"replica.high.watermark.checkpoint.interval.ms", rng.chance(1, 2) ? "500" : "5000"},
        {"log.scrub.interval.ms", std::to_string(rng.between(500, 3000))},
        {"broker.session.timeout.ms", "2000"},
        {"broker.heartbeat.interval.ms", "400"},
        {"replica.lag.time.max.ms", "3000"},
        {"replica.fetch.backoff.ms", "200"},
        {"leader.imbalance.check.interval.seconds", "1"},
    };
    for (const auto& [key, value] : own)
        options.config[key] = value;
    // A follower that was away then copies the compacted log again.
    if (seed % 4 == 3) options.config["log.cleaner.delete.retention.ms"] = "1000";
    if (!has_tiered_topic(seed)) return options;
    options.config.insert({{"remote.log.storage.system.enable", "true"},
                           {"remote.log.storage.url", "file:///bucket"},
                           {"remote.log.manager.task.interval.ms", "700"},
                           {"log.retention.check.interval.ms", "700"},
                           {"rlmm.config.remote.log.metadata.topic.num.partitions", "1"}});
    return options;
}

class DamageRun {
  public:
    DamageRun(uint64_t seed, const ClusterOptions& options, const GroupOptions& groups,
              const PlantedFault* fault)
        : world(seed),
          rng_(world.rng().fork()),
          meddler_(fault != nullptr && fault->make != nullptr ? fault->make() : nullptr),
          cluster_(world, options, seed),
          admin_(world, cluster_, "admin"),
          faults_(world),
          groups_(world, cluster_, groups) {
        for (Process* node : cluster_.all_servers())
            node->meddler = meddler_.get();
        if (has_tiered_topic(seed)) {
            store_.emplace(world, coverage_, false);
            for (Process* node : cluster_.all_servers())
                store_->serve(*node);
        }
        world.set_after_event([this] {
            if (store_) store_->after_event();
            check_leaders();
        });
    }
    RunReport run();

    World world;

  private:
    Process& any_broker() { return cluster_.node(static_cast<int>(rng_.between(1, kBrokers))); }
    Stream& any_stream() { return streams_[rng_.below(streams_.size())]; }
    const metadata::Image& image() { return cluster_.node(1).image(); }
    void wait(const std::function<std::string()>& obstacle);
    void create(const std::string& topic, metadata::ConfigMap configs);
    int64_t local_start(int number, const Stream& stream);
    void move();
    void check_leaders();
    void end(Process& node, bool cleanly);
    void crash_all();
    void start_all();
    void harm(Process& node, const Files& old_copy, bool with_metadata);
    void episode();
    std::string unrest();
    void heal();
    void compare(const Stream& stream, int64_t acked);

    Rng rng_;
    std::unique_ptr<Meddler> meddler_;
    Coverage coverage_;
    std::optional<tiered::Store> store_;
    Cluster cluster_;
    Client admin_;
    Faults faults_;
    GroupLoad groups_;
    std::deque<Stream> streams_;
    std::map<std::string, LeaderEpoch> led_epochs_;
    std::vector<std::string> partitions_;
};

void DamageRun::wait(const std::function<std::string()>& obstacle) {
    for (const Instant end = world.now() + kHealTimeMax; !obstacle().empty();
         world.run_for(milliseconds(100))) {
        if (world.now() >= end) world.fail(kExitLiveness, "D4", obstacle());
    }
}

void DamageRun::create(const std::string& topic, metadata::ConfigMap configs) {
    wire::CreateTopicsRequest request;
    auto& wanted = request.topics.emplace_back();
    wanted.name = topic;
    wanted.num_partitions = 1;
    wanted.replication_factor = 3;
    configs["internal.segment.bytes"] = std::to_string(rng_.between(1000, 5000));
    for (const auto& [key, value] : configs) {
        wanted.configs.emplace_back().name = key;
        wanted.configs.back().value = value;
    }
    wait([&] {
        admin_.call_now<wire::CreateTopicsResponse>(request, 7);
        return image().topics.find(topic) != nullptr ? "" : topic + " cannot be created";
    });
    streams_.emplace_back(world, cluster_, topic);
}

/// By the name of the first segment. Only the store has the records before it.
int64_t DamageRun::local_start(int number, const Stream& stream) {
    if (stream.topic() != "tiered") return 0;
    Process& node = cluster_.node(number);
    for (const auto& [path, bytes] : files_below(node, folder_of(node, "tiered-0"))) {
        if (path.ends_with(".log")) return std::stoll(path.substr(path.rfind('/') + 1));
    }
    return 0;
}

void DamageRun::move() {
    wire::AlterPartitionReassignmentsRequest request;
    request.topics.emplace_back().name = any_stream().topic();
    const auto first = static_cast<int32_t>(rng_.below(kBrokers));
    request.topics[0].partitions.emplace_back().replicas = {1 + first, 1 + (first + 1) % kBrokers,
                                                            1 + (first + 2) % kBrokers};
    world.say(
        fmt::format("{} moves to three brokers from {} on", request.topics[0].name, 1 + first));
    admin_.call_now<wire::AlterPartitionReassignmentsResponse>(request, 0);
}

/// D1: the log of a new leader reaches as far as the acknowledgements.
void DamageRun::check_leaders() {
    const auto number = static_cast<int>(world.running() >> 32U);
    if (number < 1 || cluster_.node(number).state() == Process::State::Down) return;
    Process& node = cluster_.node(number);
    world.check(!node.fatal(), "D4", node.last_error());
    if (!node.up()) return;
    for (const Stream& stream : streams_) {
        const metadata::TopicImage* topic = node.image().topics.find(stream.topic());
        broker::Partition* here =
            topic == nullptr ? nullptr : node.partition(topic->id, PartitionIndex(0));
        if (here == nullptr || !here->is_leader() ||
            here->leader_epoch() <= led_epochs_[stream.topic()])
            continue;
        led_epochs_[stream.topic()] = here->leader_epoch();
        world.check(here->log().log_end_offset().value >= stream.acked(), "D1",
                    fmt::format("{}: node {} leads with {} of {} records", stream.topic(), number,
                                here->log().log_end_offset().value, stream.acked()));
    }
}

void DamageRun::end(Process& node, bool cleanly) {
    world.say(fmt::format("node {} {}", node.site().number, cleanly ? "stops" : "crashes"));
    if (!cleanly) return node.kill(rng_.chance(1, 2) ? Crash::Machine : Crash::Process);
    node.stop();
    wait([&] { return node.state() == Process::State::Down ? "" : "a stop does not end"; });
}

void DamageRun::crash_all() {
    for (Process* node : cluster_.all_servers())
        end(*node, false);
}

void DamageRun::start_all() {
    const auto first = static_cast<int>(rng_.below(static_cast<uint64_t>(cluster_.size())));
    for (int i = 0; i < cluster_.size(); ++i) {
        Process& node = cluster_.node(1 + (first + i) % cluster_.size());
        if (node.state() != Process::State::Down) continue;
        const Status formatted = node.format();
        world.check(formatted.ok(), "D4", formatted.to_string());
        world.say(fmt::format("node {} starts", node.site().number));
        node.start();
        world.check(!node.fatal(), "D4", node.last_error());
        world.run_for(milliseconds(rng_.between(0, rng_.chance(1, 5) ? 4000 : 100)));
    }
}

void DamageRun::harm(Process& node, const Files& old_copy, bool with_metadata) {
    const auto say = [&](const std::string& what) {
        world.say(fmt::format("damage: node {}: {}", node.site().number, what));
    };
    const uint64_t kind = rng_.below(15);
    if (kind >= 12) return faults_.damage_journals(node);
    if (kind < 2) {
        say("a disk is replaced");
        return node.config().controller_role ? node.disk().erase_folder(kDataDirectory)
                                             : node.lose_disk();
    }
    if (kind == 2) {
        say("a directory is left out");
        return node.set_log_dirs({node.log_dirs().front()});
    }
    if (kind == 3) {
        say("an old copy is put back");
        node.disk().erase_folder(kDataDirectory);
        // Checkpoints last: the simulator forbids a new folder that they already name.
        for (const bool last : {false, true}) {
            for (const auto& [path, bytes] : old_copy) {
                if ((path.find("offset-checkpoint") != std::string::npos) == last)
                    node.disk().put(path, bytes);
                if (last || !path.ends_with(".wal")) continue;
                // The copy has only files.
                const Status made = node.disk().make_directories(
                    fmt::format("{}/{}", kDataDirectory, storage::kJournalGuard));
                world.check(made.ok(), "D4", made.to_string());
            }
        }
        return;
    }
    if (kind == 4 && with_metadata)
        faults_.damage_log(node, folder_of(node, "__cluster_metadata-0"));
    for (const std::string& partition : partitions_) {
        const std::string folder = folder_of(node, partition);
        if (folder.empty() || rng_.chance(1, 3)) continue;
        if (kind == 5) say(folder + " is missing");
        kind == 5 ? node.disk().erase_folder(folder) : faults_.damage_log(node, folder);
    }
}

void DamageRun::episode() {
    Process& victim = any_broker();
    Process& second = any_broker();
    const Files old_copy = files_below(victim, kDataDirectory);
    const Files second_copy = files_below(second, kDataDirectory);
    world.run_for(milliseconds(rng_.between(100, 2500)));
    const uint64_t kind = rng_.below(8);
    if (kind < 3) {
        crash_all();
        harm(victim, old_copy, true);
        if (kind == 0 && &second != &victim) harm(second, second_copy, false);
    } else if (kind == 3) {
        for (int i = 0; i < kBrokers; ++i)
            end(cluster_.node(1 + (second.site().number + i) % kBrokers), true);
        harm(victim, old_copy, true);
    } else if (kind < 6) {
        if (rng_.chance(1, 2)) move();
        end(victim, rng_.chance(1, 2));
        harm(victim, old_copy, true);
    } else {
        // Each replica in another place, while it runs or not.
        if (kind == 6) crash_all();
        Stream& stream = any_stream();
        stream.ignore_current_fetch();
        for (int n = 1; n <= kBrokers; ++n) {
            const std::string folder = folder_of(cluster_.node(n), stream.topic() + "-0");
            const int64_t offset = stream.topic() == "tiered" ? stream.acked() - 7 * n
                                                              : stream.acked() * n / (kBrokers + 1);
            if (folder.empty() || offset < local_start(n, stream)) continue;
            faults_.flip_in_batch(cluster_.node(n), folder, offset);
        }
    }
    start_all();
    if (rng_.chance(1, 3)) move();
    if (rng_.chance(1, 4)) {
        world.run_for(milliseconds(rng_.between(0, 2500)));
        crash_all();
        start_all();
    }
    for (Process* node : {&victim, &second}) {
        if (node->log_dirs().size() > 1) continue;
        wait([&] { return node->up() ? "" : "a node with one directory does not start"; });
        world.run_for(milliseconds(rng_.between(0, 500)));
        end(*node, true);
        node->set_log_dirs({node->log_dirs().front(), kDataDirectory});
        start_all();
    }
    heal();
}

std::string DamageRun::unrest() {
    for (Process* node : cluster_.all_servers()) {
        if (!node->up()) return fmt::format("node {} is not up", node->site().number);
        const auto& damaged = broker::log_health(node->node().shard()).damaged;
        if (damaged.empty()) continue;
        return fmt::format("{} is damaged on node {}",
                           damaged.begin()->second.partition.to_string(), node->site().number);
    }
    partitions_.clear();
    for (const auto& [id, topic] : image().topics.by_id) {
        for (const auto& [index, state] : topic->partitions) {
            partitions_.push_back(fmt::format("{}-{}", topic->name, index.value));
            const bool whole =
                state->isr.size() == state->replicas.size() && !state->is_reassigning() &&
                std::ranges::count(state->directories, metadata::kDirectoryLost) == 0;
            if (!whole)
                return fmt::format("{} has leader {} and {} in sync", partitions_.back(),
                                   state->leader.value, state->isr.size());
        }
    }
    return "";
}

void DamageRun::heal() {
    wait([this] { return unrest(); });
    std::vector<int64_t> acked;
    acked.reserve(streams_.size());
    for (const Stream& stream : streams_)
        acked.push_back(stream.acked());
    const auto scrubs = [this](int n) {
        return broker::log_health(cluster_.node(n).node().shard()).scrubs;
    };
    std::map<int, uint64_t> before;
    for (int n = 1; n <= kBrokers; ++n)
        before[n] = scrubs(n);
    // Without a scrubber, as much time passes.
    const Instant end = world.now() + seconds(15);
    for (int n = 1; n <= kBrokers; ++n)
        wait([&] { return scrubs(n) > before[n] + 1 || world.now() > end ? "" : "no scrub"; });
    wait([this] { return unrest(); });
    for (size_t i = 0; i < streams_.size(); ++i)
        compare(streams_[i], acked[i]);
}

void DamageRun::compare(const Stream& stream, int64_t acked) {
    std::string other;
    for (const NodeId id : image().topics.partition(stream.topic(), PartitionIndex(0))->replicas) {
        Process& node = cluster_.node(id.value);
        const std::string batches = batches_in(node, folder_of(node, stream.topic() + "-0"));
        stream.check_replica(fmt::format("node {}", id.value), ByteView(batches),
                             local_start(id.value, stream), acked);
        if (stream.topic() != "plain") continue;
        size_t size = 0;
        for (record::BatchIterator walk{ByteView(batches)};
             walk.next() && walk.header().last_offset().value < acked;)
            size = walk.valid_bytes();
        world.check(other.empty() || other.compare(0, size, batches, 0, size) == 0, "D3",
                    fmt::format("{}: the bytes of node {} differ from another replica's",
                                stream.topic(), id.value));
        other = batches;
    }
}

RunReport DamageRun::run() {
    start_all();
    wait([this] { return unrest(); });
    cluster_.begin_discovery();
    create("plain", {{"cleanup.policy", "delete"}});
    create("compacted", {{"cleanup.policy", "compact"}});
    if (store_) {
        create("tiered", {{"remote.storage.enable", "true"},
                          {"local.retention.bytes", std::to_string(rng_.between(1, 6000))}});
    }
    groups_.expect_stale_answers(true);
    groups_.begin();
    wait([this] {
        const auto is_short = [](const Stream& stream) { return stream.acked() < 60; };
        return std::ranges::any_of(streams_, is_short) ? "nothing is produced" : unrest();
    });
    for (int i = 0; i < kEpisodes; ++i)
        episode();
    RunReport report;
    for (Stream& stream : streams_) {
        stream.finish();
        wait(
            [&] { return stream.finished() ? "" : stream.topic() + " cannot be written or read"; });
        report.acked_records += static_cast<uint64_t>(stream.acked());
    }
    Model unused(world);
    Crowd(world, cluster_, unused).drain(groups_);
    world.run_for(seconds(1));
    groups_.expect_stale_answers(false);
    groups_.verify("after healing");
    report.commits = groups_.commits();
    report.hash = world.hash();
    report.events = world.events();
    report.virtual_ms = world.now().nanos / 1'000'000;
    return report;
}

std::unique_ptr<Meddler> log_ends_equal() {
    return lie_in<wire::BrokerHeartbeatRequest>(Who::Nodes, [](int, auto& request) {
        std::vector<metadata::LogEnd> logs = metadata::find_log_ends(request.unknown_tags);
        for (metadata::LogEnd& log : logs)
            log = {log.topic_id, log.partition, log.leader_epoch};
        request.unknown_tags = {};
        request.unknown_tags.add(metadata::encode_log_ends(logs));
    });
}

std::unique_ptr<Meddler> repair_skips() {
    return lie_in<wire::DescribeClusterRequest>(Who::Nodes, [](int, auto& request) {
        Result<wire::ServiceRequest> call = wire::find_service_request(request.unknown_tags);
        if (!call.ok() || call->name != broker::kLogReadCall) return;
        call->body.back() = static_cast<char>(call->body.back() | 7);
        request.unknown_tags = {};
        request.unknown_tags.add(wire::encode_service_request(*call));
    });
}

}  // namespace
}  // namespace damage

std::vector<PlantedFault> damage_faults() {
    const auto found_by = [](const char* invariant, PlantedFault fault) {
        fault.damage = true;
        fault.invariant = invariant;
        return fault;
    };
    return {found_by("D1", {"log-ends-equal", "an election does not compare the logs",
                            damage::log_ends_equal}),
            found_by("D3", {"repair-skips", "a repair leaves out the first missing batches",
                            damage::repair_skips}),
            found_by("D3", {"never-scrubbed",
                            "damage that nobody reads stays",
                            nullptr,
                            {{"log.scrub.bytes.per.second", "0"}}})};
}

RunReport run_damage_seed(uint64_t seed, bool trace, const std::string& commit, int shards,
                          const PlantedFault* fault) {
    GroupOptions groups = GroupOptions::draw(seed);
    groups.on = seed % 16 == 0;
    groups.replication_factor = 3;
    groups.min_isr = 2;
    ClusterOptions options = damage::draw_options(seed, shards, groups);
    if (fault != nullptr) options.config.insert(fault->config.begin(), fault->config.end());
    damage::DamageRun run(seed, options, groups, fault);
    run.world.trace = trace;
    run.world.title = fmt::format("damage seed={} commit={}", seed, commit);
    return run.run();
}

}  // namespace millrace::sim
