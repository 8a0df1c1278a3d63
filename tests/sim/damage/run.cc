// tests/sim/damage/run.cc: episodes of lost and damaged copies, after each of which the cluster
// heals.
//
// Every episode leaves one intact copy of each committed record.
#include <fmt/core.h>

#include <algorithm>
#include <deque>

#include "millrace/broker/log_health.h"
#include "millrace/broker/partition.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/storage/journal.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/marker_files.h"
#include "millrace/storage/meta_properties.h"
#include "millrace/wire/gen/alter_partition_reassignments_request.h"
#include "millrace/wire/gen/alter_partition_reassignments_response.h"
#include "millrace/wire/gen/broker_heartbeat_request.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/elect_leaders_request.h"
#include "millrace/wire/gen/elect_leaders_response.h"
#include "sim/crowd.h"
#include "sim/damage/file_faults.h"
#include "sim/damage/stream.h"
#include "sim/group_load.h"
#include "sim/liar.h"
#include "sim/run.h"
#include "sim/tiered/store.h"

namespace millrace::sim {
namespace damage {
namespace {

constexpr int kBrokers = 4;
constexpr int kEpisodes = 2;
constexpr Duration kHealTimeMax = seconds(90);
constexpr Duration kOperatorDelay = seconds(20);
/// The second cleaning removes the tombstones that the first one kept.
constexpr Duration kTwoCleanings = milliseconds(2000);
constexpr const char* kMetadataPartition = "__cluster_metadata-0";

bool has_tiered_topic(uint64_t seed) { return seed % 3 == 1; }
/// A scrubber would often find the damage before a client or the cleaner meets it. Without one,
/// damage may stay unseen, so such a seed has one episode and its files are not compared.
bool has_scrubber(uint64_t seed) { return seed % 2 == 0; }

bool touches_metadata(const std::string& path) {
    const std::string relative = relative_path(path);
    return relative.starts_with(kMetadataPartition) || relative == "meta.properties" ||
           (relative.empty() && !path.starts_with(kDataDirectory));
}

bool is_bootstrap(const FileFault& fault) { return fault.path.ends_with("/bootstrap.checkpoint"); }

/// No other replica can say what these files held, so the node may end with an error that names it.
bool may_stop_node(const FileFault& fault) {
    return fault.path.ends_with("/meta.properties") || fault.path.ends_with("/quorum-state") ||
           fault.partition() == storage::kJournalGuard || is_bootstrap(fault);
}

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
        {"log.cleaner.min.cleanable.ratio", rng.chance(2, 3) ? "0.01" : "0.5"},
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
    // Tombstones and markers go, and a follower that was away copies the compacted log again.
    if (rng.chance(2, 3)) options.config["log.cleaner.delete.retention.ms"] = "1000";
    if (!has_scrubber(seed)) options.config["log.scrub.bytes.per.second"] = "0";
    // The streams write their markers themselves.
    if (!groups.on) options.config["transaction.partition.verification.enable"] = "false";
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
          has_scrubber_(has_scrubber(seed)),
          has_groups_(groups.on),
          rng_(world.rng().fork()),
          meddler_(fault != nullptr && fault->make != nullptr ? fault->make() : nullptr),
          cluster_(world, options, seed),
          admin_(world, cluster_, "admin"),
          faults_(world),
          file_faults_(world),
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
    Process& another_broker(const Process& first) {
        return cluster_.node(
            1 + (first.site().number + static_cast<int>(rng_.below(kBrokers - 1))) % kBrokers);
    }
    Stream& any_stream() { return streams_[rng_.below(streams_.size())]; }
    const metadata::Image& image() { return cluster_.node(1).image(); }
    void wait(const std::function<std::string()>& obstacle);
    void create(const std::string& topic, metadata::ConfigMap configs);
    int64_t local_start(int number, const Stream& stream);
    void reassign(const Stream& stream, std::vector<int32_t> replicas);
    void move();
    std::string prefer(const Process& node);
    void check_leaders();
    bool restarts_after_unreadable_metadata(Process& node);
    void on_fatal(Process& node);
    void restore_directory_ids();
    void elect_without_unloaded_logs();
    void end(Process& node, bool cleanly);
    void crash_all();
    void stop_all(const Process& last);
    void take_down(Process& victim);
    void start_all();
    const Files& older_copy(const Process& node);
    void harm(Process& node, bool with_metadata);
    void harm_copies(Process& victim, Process& second);
    void flip_in_each_replica();
    void strike(Process& node, const FileFaults::Filter& allows);
    void strike_beside(Process& node, const FileFault& first);
    void harm_two_files(Process& victim);
    void harm_two_nodes(Process& victim, Process& second);
    void harm_with_power_cut(Process& victim);
    void lose_first_segments(Process& victim);
    void keep_damaged_replicas();
    void episode();
    void forget_cleanings();
    std::string unrest();
    void reread();
    void read_from(const Process& node);
    void await_scrubs();
    void heal(const std::vector<Process*>& damaged);
    void compare(Stream& stream, int64_t acked);

    bool has_scrubber_;
    bool all_compacted_copies_damaged_ = false;
    bool has_groups_;
    Rng rng_;
    std::unique_ptr<Meddler> meddler_;
    Coverage coverage_;
    std::optional<tiered::Store> store_;
    Cluster cluster_;
    Client admin_;
    Faults faults_;
    FileFaults file_faults_;
    GroupLoad groups_;
    std::deque<Stream> streams_;
    std::map<int, std::vector<Files>> copies_;  // by broker, from times without damage
    std::vector<FileFault> struck_;             // in this episode, or able to stop a node
    std::vector<std::string> partitions_;
};

void DamageRun::wait(const std::function<std::string()>& obstacle) {
    for (const Instant end = world.now() + kHealTimeMax; !obstacle().empty();
         world.run_for(milliseconds(100))) {
        if (end - world.now() <= kHealTimeMax - kOperatorDelay) {
            restore_directory_ids();
            elect_without_unloaded_logs();
        }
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
    const bool compacted = topic == "compacted";
    streams_.emplace_back(world, cluster_, coverage_, topic,
                          Stream::Options{compacted, !has_groups_ && rng_.chance(3, 4),
                                          !compacted && rng_.chance(2, 3)});
}

/// By the name of the first segment. Only the store has the records before it.
int64_t DamageRun::local_start(int number, const Stream& stream) {
    if (stream.topic() != "tiered") return stream.kept_from();
    Process& node = cluster_.node(number);
    const std::vector<std::string> segments =
        segments_in(node, folder_of(node, stream.partition()));
    return std::max(stream.kept_from(), segments.empty() ? 0 : base_offset_of(segments.front()));
}

void DamageRun::reassign(const Stream& stream, std::vector<int32_t> replicas) {
    wire::AlterPartitionReassignmentsRequest request;
    request.topics.emplace_back().name = stream.topic();
    request.topics[0].partitions.emplace_back().replicas = std::move(replicas);
    admin_.call_now<wire::AlterPartitionReassignmentsResponse>(request, 0);
}

void DamageRun::move() {
    const Stream& stream = any_stream();
    const auto first = static_cast<int32_t>(rng_.below(kBrokers));
    world.say(fmt::format("{} moves to three brokers from {} on", stream.topic(), 1 + first));
    reassign(stream, {1 + first, 1 + (first + 1) % kBrokers, 1 + (first + 2) % kBrokers});
}

/// Makes the node the preferred leader of its replicas, and names one that it does not lead yet.
std::string DamageRun::prefer(const Process& node) {
    const NodeId id(node.site().number);
    std::string obstacle;
    for (const Stream& stream : streams_) {
        if (!cluster_.node(1).up()) return "node 1 is not up";
        const metadata::PartitionImage& state =
            *image().topics.partition(stream.topic(), PartitionIndex(0));
        if (!state.has_replica(id)) continue;
        if (state.leader != id)
            obstacle = fmt::format("node {} does not lead {}", id.value, stream.topic());
        if (state.replicas.front() == id || state.is_reassigning()) continue;
        std::vector<int32_t> replicas{id.value};
        for (const NodeId other : state.replicas) {
            if (other != id) replicas.push_back(other.value);
        }
        reassign(stream, std::move(replicas));
    }
    return obstacle;
}

void DamageRun::check_leaders() {
    const auto number = static_cast<int>(world.running() >> 32U);
    if (number < 1 || cluster_.node(number).state() == Process::State::Down) return;
    Process& node = cluster_.node(number);
    if (node.fatal()) return on_fatal(node);
    if (!node.up()) return;
    for (Stream& stream : streams_) {
        const metadata::TopicImage* topic = node.image().topics.find(stream.topic());
        broker::Partition* here =
            topic == nullptr ? nullptr : node.partition(topic->id, PartitionIndex(0));
        if (here != nullptr && here->is_leader() && here->leader_epoch() > stream.leader_epoch())
            stream.on_leader(number, here->leader_epoch(), here->log().log_end_offset().value);
    }
}

/// A running node ends if it cannot read a metadata record that it has not applied yet. The next
/// start repairs the log without an operator.
bool DamageRun::restarts_after_unreadable_metadata(Process& node) {
    const auto fault = std::ranges::find_if(struck_, [&](const FileFault& one) {
        // If the search for the batch fails, the line before the error names the file.
        const std::string of_search = one.path.substr(0, one.path.rfind('/')) + ": offset ";
        const std::string error = node.last_error();
        const bool is_named =
            error.find(one.path) != std::string::npos ||
            (error.find(of_search) != std::string::npos && error.ends_with(" cannot be read"));
        return one.node == node.site().number && one.is_under_running_node &&
               one.partition() == kMetadataPartition && one.path.ends_with(".log") && is_named;
    });
    if (fault == struck_.end()) return false;
    fault->is_under_running_node = false;
    node.kill(Crash::Process);
    node.start();
    return true;
}

/// The operator restores the file that the error names, and starts the node again.
void DamageRun::on_fatal(Process& node) {
    while (node.fatal()) {
        if (restarts_after_unreadable_metadata(node)) continue;
        const auto named = std::ranges::find_if(struck_, [&](const FileFault& fault) {
            const std::string name = relative_path(fault.path);
            if (is_bootstrap(fault) &&
                node.last_error().find("the metadata log is empty") == std::string::npos)
                return false;
            return fault.node == node.site().number && may_stop_node(fault) &&
                   node.last_error().find(name.substr(
                       0, name.size() - (name.ends_with('/') ? 1 : 0))) != std::string::npos;
        });
        if (named == struck_.end()) {
            world.fail(kExitSafety, "D4",
                       fmt::format("node {} ends: {}", node.site().number, node.last_error()));
        }
        coverage_.add(Covered::StartRefused);
        world.say("the operator restores " + named->path);
        node.kill(Crash::Process);
        FileFaults::restore(node, *named);
        struck_.erase(named);
        node.start();
    }
}

/// A second log directory without its identity stays offline, and a partition may wait for it.
void DamageRun::restore_directory_ids() {
    const auto keeps_offline = [this](const FileFault& fault) {
        Process& node = cluster_.node(fault.node);
        return fault.path.ends_with("/meta.properties") && node.up() &&
               !storage::MetaPropertiesEnsemble::load(node.disk(), node.log_dirs())
                    .error_log_dirs.empty();
    };
    const auto fault = std::ranges::find_if(struck_, keeps_offline);
    if (fault == struck_.end()) return;
    Process& node = cluster_.node(fault->node);
    world.say("the operator restores " + fault->path);
    node.kill(Crash::Process);
    FileFaults::restore(node, *fault);
    struck_.erase(fault);
    node.start();
    on_fatal(node);
}

/// A log that has lost both files about its remote segments cannot report its end to an election.
void DamageRun::elect_without_unloaded_logs() {
    for (int n = 1; n <= kBrokers; ++n) {
        Process& node = cluster_.node(n);
        const auto* topic = node.up() ? node.image().topics.find("tiered") : nullptr;
        if (topic == nullptr || topic->partition(PartitionIndex(0))->has_leader()) continue;
        broker::Partition* here = node.partition(topic->id, PartitionIndex(0));
        if (here == nullptr || !storage::needs_new_copy(here->log())) continue;
        world.say("the operator orders an unclean election of tiered");
        wire::ElectLeadersRequest request;
        request.election_type = 1;
        auto& wanted = request.topic_partitions.emplace().emplace_back();
        wanted.topic = "tiered";
        wanted.partitions = {0};
        admin_.call_now<wire::ElectLeadersResponse>(request, 2);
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

void DamageRun::stop_all(const Process& last) {
    for (int i = 0; i < kBrokers; ++i)
        end(cluster_.node(1 + (last.site().number + i) % kBrokers), true);
}

void DamageRun::take_down(Process& victim) {
    const uint64_t how = rng_.below(4);
    if (how < 2) return end(victim, how == 0);
    how == 2 ? crash_all() : stop_all(victim);
}

void DamageRun::start_all() {
    const auto first = static_cast<int>(rng_.below(static_cast<uint64_t>(cluster_.size())));
    for (int i = 0; i < cluster_.size(); ++i) {
        Process& node = cluster_.node(1 + (first + i) % cluster_.size());
        if (node.state() != Process::State::Down) continue;
        // Only an empty disk is formatted.
        const auto is_empty = [&](const std::string& path) { return !node.disk().list(path).ok(); };
        if (std::ranges::any_of(node.log_dirs(), is_empty)) {
            const Status formatted = node.format();
            world.check(formatted.ok(), "D4", formatted.to_string());
        }
        world.say(fmt::format("node {} starts", node.site().number));
        node.start();
        on_fatal(node);
        world.run_for(milliseconds(rng_.between(0, rng_.chance(1, 8) ? 3000 : 100)));
    }
}

const Files& DamageRun::older_copy(const Process& node) {
    const std::vector<Files>& copies = copies_.at(node.site().number);
    return copies[rng_.below(copies.size())];
}

/// A fault of a disk, or of most partitions at once.
void DamageRun::harm(Process& node, bool with_metadata) {
    const auto say = [&](const char* what) {
        world.say(fmt::format("damage: node {}: {}", node.site().number, what));
        world.title += fmt::format(" {}:{}", node.site().number, what);
    };
    const uint64_t kind = rng_.below(12);
    if (kind >= 9) {
        say("journals");
        return faults_.damage_journals(node);
    }
    if (kind < 2) {
        say("disk-replaced");
        return node.config().controller_role ? node.disk().erase_folder(kDataDirectory)
                                             : node.lose_disk();
    }
    if (kind == 2) {
        say("directory-left-out");
        return node.set_log_dirs({node.log_dirs().front()});
    }
    if (kind == 3) {
        say("old-directory");
        return put_back(node, older_copy(node), std::string(kDataDirectory) + "/");
    }
    say(kind == 5 ? "folders-missing" : "segments");
    if (kind == 4 && with_metadata) faults_.damage_log(node, folder_of(node, kMetadataPartition));
    for (const std::string& partition : partitions_) {
        const std::string folder = folder_of(node, partition);
        if (folder.empty() || rng_.chance(1, 3)) continue;
        if (kind == 5) world.say("damage: " + folder + " is missing");
        kind == 5 ? node.disk().erase_folder(folder) : faults_.damage_log(node, folder);
    }
}

void DamageRun::harm_copies(Process& victim, Process& second) {
    const uint64_t kind = rng_.below(8);
    if (kind < 3) {
        crash_all();
        harm(victim, true);
        if (kind == 0) harm(second, false);
    } else if (kind == 3) {
        stop_all(any_broker());
        harm(victim, true);
    } else if (kind < 6) {
        if (rng_.chance(1, 2)) move();
        end(victim, rng_.chance(1, 2));
        harm(victim, true);
    } else {
        if (kind == 6) crash_all();
        flip_in_each_replica();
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
}

/// Each in another place, while it runs or not.
void DamageRun::flip_in_each_replica() {
    Stream& stream = any_stream();
    world.title += " flips:" + stream.topic();
    if (stream.topic() == "compacted") all_compacted_copies_damaged_ = true;
    stream.ignore_current_fetch();
    const int64_t step =
        stream.topic() == "tiered" ? 7 : (stream.acked() - stream.kept_from()) / (kBrokers + 1);
    for (int n = 1; n <= kBrokers; ++n) {
        const std::string folder = folder_of(cluster_.node(n), stream.partition());
        const int64_t offset = stream.acked() - step * n;
        if (folder.empty() || offset < local_start(n, stream)) continue;
        faults_.flip_in_batch(cluster_.node(n), folder, offset, offset + step);
    }
}

void DamageRun::strike(Process& node, const FileFaults::Filter& allows) {
    std::optional<FileFault> fault = file_faults_.strike(node, older_copy(node), allows);
    if (!fault) return;
    world.title += " " + fault->text();
    std::erase_if(struck_, [&](const FileFault& earlier) {
        if (earlier.node != fault->node || earlier.path != fault->path) return false;
        // The node never writes that file again, so it may still be damaged.
        if (earlier.path.ends_with("/meta.properties") || is_bootstrap(earlier))
            fault->bytes_before = earlier.bytes_before;
        return true;
    });
    struck_.push_back(*fault);
}

/// Another file, most often one that bears on the same partition.
void DamageRun::strike_beside(Process& node, const FileFault& first) {
    const bool is_near = !first.partition().empty() && rng_.chance(3, 4);
    const bool with_checkpoints = rng_.chance(1, 3);
    // A majority of the controllers keeps its metadata log.
    const bool spares_metadata = node.site().number != first.node && touches_metadata(first.path) &&
                                 node.config().controller_role &&
                                 cluster_.node(first.node).config().controller_role;
    strike(node, [&](const std::string& path) {
        if (relative_path(path) == relative_path(first.path)) return false;
        if (spares_metadata && touches_metadata(path)) return false;
        const std::string partition = FileFault{0, "", path, ""}.partition();
        return !is_near || partition == first.partition() ||
               (with_checkpoints && partition.empty());
    });
}

bool any_file(const std::string& /*path*/) { return true; }

void DamageRun::harm_two_files(Process& victim) {
    coverage_.add(Covered::TwoFiles);
    take_down(victim);
    strike(victim, any_file);
    strike_beside(victim, FileFault(struck_.back()));
    start_all();
}

/// The third replica is in sync throughout, so it has every committed record.
void DamageRun::harm_two_nodes(Process& victim, Process& second) {
    coverage_.add(Covered::TwoNodes);
    const uint64_t how = rng_.below(5);
    if (how < 2) {
        crash_all();
    } else if (how < 4) {
        end(second, rng_.chance(1, 2));
        // A clean stop needs a majority of the controllers.
        const bool has_quorum =
            !victim.config().controller_role || !second.config().controller_role;
        end(victim, has_quorum && rng_.chance(1, 2));
    }
    strike(victim, any_file);
    strike_beside(second, FileFault(struck_.back()));
    start_all();
}

/// The power fails before the damage, or while the node works it off.
void DamageRun::harm_with_power_cut(Process& victim) {
    coverage_.add(Covered::FileAndPowerCut);
    const auto cut_power = [&] {
        const bool everywhere = rng_.chance(2, 3);
        world.title +=
            everywhere ? " power-cut" : fmt::format(" {}:power-cut", victim.site().number);
        for (Process* node : cluster_.all_servers()) {
            if (everywhere || node == &victim) node->kill(Crash::Machine);
        }
    };
    const bool cuts_first = rng_.chance(1, 2);
    cuts_first ? cut_power() : take_down(victim);
    strike(victim, any_file);
    if (cuts_first) return start_all();
    if (rng_.chance(1, 3)) {
        victim.start();
        on_fatal(victim);
    } else {
        start_all();
    }
    const uint64_t step = victim.disk().steps() + rng_.below(uint64_t{8} << rng_.below(8));
    world.run_until([&] { return victim.disk().steps() >= step; }, seconds(3));
    cut_power();
    start_all();
}

/// And each file of the directory that could tell.
void DamageRun::lose_first_segments(Process& victim) {
    world.title += fmt::format(" {}:first-segments", victim.site().number);
    end(victim, true);
    const std::string folder = folder_of(victim, streams_.front().partition());
    if (folder.empty()) return start_all();
    const std::vector<std::string> segments = segments_in(victim, folder);
    const int64_t kept = base_offset_of(segments[segments.size() / 2]);
    const auto entries = victim.disk().list(folder);
    for (const env::DirectoryEntry& entry : *entries) {
        const std::string path = folder + "/" + entry.name;
        const bool stays = entry.name.starts_with('0') ? std::stoll(entry.name) >= kept
                                                       : entry.name == "partition.metadata";
        if (!stays) world.check(victim.disk().remove(path).ok(), "D4", path + " cannot be removed");
    }
    start_all();
}

/// The replication factor falls, and only the replica that goes has one batch intact.
void DamageRun::keep_damaged_replicas() {
    world.title += " fewer-replicas";
    Stream& stream = streams_.front();
    const auto state = [&] { return *image().topics.partition(stream.topic(), PartitionIndex(0)); };
    std::vector<int32_t> all;
    for (const auto before = state(); const NodeId id : before.replicas)
        all.push_back(id.value);
    const std::vector<int32_t> staying(all.begin(), all.end() - 1);
    const int64_t offset = (stream.kept_from() + stream.acked()) / 2;
    stream.ignore_current_fetch();
    for (const int32_t number : staying) {
        Process& node = cluster_.node(number);
        faults_.flip_in_batch(node, folder_of(node, stream.partition()), offset, stream.acked());
    }
    for (const std::vector<int32_t>& replicas : {staying, all}) {
        wait([&] {
            if (state().is_reassigning()) return "a reassignment does not end";
            if (state().replicas.size() == replicas.size()) return "";
            reassign(stream, replicas);
            return "a reassignment does not begin";
        });
    }
}

void DamageRun::episode() {
    Process& victim = any_broker();
    Process& second = another_broker(victim);
    // Such a fault may show only at a later start.
    std::erase_if(struck_, [](const FileFault& fault) { return !may_stop_node(fault); });
    world.title += " |";
    for (Process* node : {&victim, &second})
        copies_[node->site().number].push_back(copy_of(*node));
    // It takes the lead as soon as it is in sync again.
    prefer(victim);
    world.run_for(milliseconds(rng_.between(100, 2500)));
    const uint64_t kind = rng_.below(8);
    if (kind == 0 && rng_.chance(1, 2)) {
        rng_.chance(1, 2) ? lose_first_segments(victim) : keep_damaged_replicas();
    } else if (kind < 3) {
        harm_two_files(victim);
    } else if (kind < 5) {
        harm_two_nodes(victim, second);
        return heal({&victim, &second});
    } else if (kind < 6 || !has_scrubber_) {
        harm_with_power_cut(victim);
    } else {
        harm_copies(victim, second);
    }
    heal({&victim});
}

/// Apache Kafka removes the files that list the cleaned segments. The comparison that follows runs
/// beside the producers and the cleaners, and must find no difference.
void DamageRun::forget_cleanings() {
    const auto& state = *image().topics.partition("compacted", PartitionIndex(0));
    Process& node = cluster_.node(state.replicas[rng_.below(state.replicas.size())].value);
    world.title += fmt::format(" | {}:no-cleaner-lists", node.site().number);
    const auto health = [&]() -> const broker::LogHealth& {
        return broker::log_health(node.node().shard());
    };
    // A comparison needs another replica without damage. Its report from then awaits an operator.
    decltype(broker::LogHealth::unconfirmed) earlier;
    if (all_compacted_copies_damaged_) earlier = health().unconfirmed;
    end(node, true);
    const std::string folder = folder_of(node, "compacted-0");
    for (const storage::Marker marker : {storage::Marker::GapsBelow, storage::Marker::Digests}) {
        static_cast<void>(  // a log that was never cleaned may lack it
            node.disk().remove(folder + "/" + std::string(storage::marker_name(marker))));
    }
    start_all();
    wait([this] { return unrest(); });
    wait([&] { return health().uncompared == 0 ? "" : "a comparison does not end"; });
    // Log starts do differ after a failed DeleteRecords. The writer's next one must end the report.
    wait([&] {
        for (const auto& [key, replica] : health().unconfirmed) {
            for (const Stream& stream : streams_) {
                if (stream.topic() == replica.partition.topic && !replica.differing.empty() &&
                    stream.has_failed_deletion(replica.differing.back().last + 1))
                    return "a repeated DeleteRecords does not end the difference";
            }
        }
        return "";
    });
    for (const auto& [key, replica] : health().unconfirmed) {
        const auto offsets = [](const auto& range) { return std::pair(range.first, range.last); };
        const bool is_earlier =
            std::ranges::equal(replica.uncompared, earlier[key].uncompared, {}, offsets, offsets);
        world.check(replica.differing.empty() && (replica.uncompared.empty() || is_earlier), "D3",
                    replica.partition.to_string() + " does not agree with another replica");
    }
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

void DamageRun::reread() {
    for (Stream& stream : streams_)
        stream.reread();
    for (const Stream& stream : streams_)
        wait([&] { return stream.obstacle(); });
}

void DamageRun::read_from(const Process& node) {
    wait([&] { return prefer(node); });
    coverage_.add(Covered::DamagedLeader);
    reread();
}

void DamageRun::await_scrubs() {
    const auto scrubs = [this](int n) {
        return broker::log_health(cluster_.node(n).node().shard()).scrubs;
    };
    std::map<int, uint64_t> before;
    for (int n = 1; n <= kBrokers; ++n)
        before[n] = scrubs(n);
    // If a planted fault has switched the scrubber off, as much time passes.
    const Instant end = world.now() + seconds(15);
    for (int n = 1; n <= kBrokers; ++n)
        wait([&] { return scrubs(n) > before[n] + 1 || world.now() > end ? "" : "no scrub"; });
}

void DamageRun::heal(const std::vector<Process*>& damaged) {
    wait([this] { return unrest(); });
    std::vector<int64_t> acked;
    acked.reserve(streams_.size());
    for (const Stream& stream : streams_)
        acked.push_back(stream.acked());
    const Instant cleaned = world.now() + kTwoCleanings;
    for (const Process* node : damaged)
        read_from(*node);
    if (has_scrubber_) await_scrubs();
    world.run_for(std::max(cleaned - world.now(), Duration()));
    wait([this] { return unrest(); });
    reread();
    wait([this] { return unrest(); });
    for (size_t i = 0; has_scrubber_ && i < streams_.size(); ++i)
        compare(streams_[i], acked[i]);
}

void DamageRun::compare(Stream& stream, int64_t acked) {
    std::optional<std::string> other;
    for (const NodeId id : image().topics.partition(stream.topic(), PartitionIndex(0))->replicas) {
        Process& node = cluster_.node(id.value);
        const std::string folder = folder_of(node, stream.partition());
        const int64_t start = local_start(id.value, stream);
        for (const std::string& segment : segments_in(node, folder, start)) {
            world.check(!node.disk().has_unreadable_page(segment), "D3",
                        fmt::format("node {} cannot read {}", id.value, segment));
        }
        stream.check_replica(node, start, acked);
        if (stream.topic() != "plain") continue;
        const std::string batches = batches_in(node, folder, start);
        std::string kept;
        for (record::BatchIterator walk{ByteView(batches)};
             walk.next() && walk.header().last_offset().value < acked;) {
            if (walk.header().base_offset().value >= start) kept += walk.stored().text();
        }
        world.check(other.value_or(kept) == kept, "D3",
                    fmt::format("{}: the bytes of node {} differ from another replica's",
                                stream.topic(), id.value));
        other = kept;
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
    const auto await_records = [this](int64_t count) {
        wait([&] {
            const auto is_short = [&](const Stream& stream) { return stream.acked() < count; };
            return std::ranges::any_of(streams_, is_short) ? "nothing is produced" : unrest();
        });
    };
    await_records(25);
    for (int n = 1; n <= kBrokers; ++n)
        copies_[n].push_back(copy_of(cluster_.node(n)));
    await_records(70);
    for (int i = 0; i < (has_scrubber_ ? kEpisodes : 1); ++i)
        episode();
    if (has_scrubber_) forget_cleanings();
    RunReport report;
    for (Stream& stream : streams_)
        stream.finish();
    for (const Stream& stream : streams_) {
        wait([&] { return stream.obstacle(); });
        report.acked_records += static_cast<uint64_t>(stream.acked());
    }
    reread();
    Model unused(world);
    Crowd(world, cluster_, unused).drain(groups_);
    if (has_groups_) world.run_for(seconds(1));
    groups_.expect_stale_answers(false);
    groups_.verify("after healing");
    report.commits = groups_.commits();
    report.coverage = coverage_;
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
        // The request has a version, a topic id, a partition and the offset, and may go on.
        constexpr size_t kOffsetEnd = 1 + 16 + 4 + 8;
        char& lowest = call->body.at(kOffsetEnd - 1);
        lowest = static_cast<char>(lowest | 7);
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
            found_by("D2", {"repair-skips", "a repair leaves out the first missing batches",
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
