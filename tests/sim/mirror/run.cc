// tests/sim/mirror/run.cc: a mirror from its creation to its stop, and in half of the seeds back.
//
// Faults hit both clusters in every state. The operator's steps are those of `millrace mirror`.
#include "sim/run.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "millrace/broker/partition.h"
#include "sim/damage/faults.h"
#include "sim/mirror/acls.h"
#include "sim/mirror/operator.h"
#include "sim/mirror/workload.h"

namespace millrace::sim {
namespace mirror {
namespace {

ClusterOptions draw_options(uint64_t seed, int shards, int sites_from) {
    Rng rng(seed + static_cast<uint64_t>(sites_from));
    ClusterOptions options;
    options.sites_from = sites_from;
    for (int node = 1; node <= options.nodes; ++node)
        options.shards.push_back(shards_of_node(shards, seed, sites_from + node));
    options.config = {
        {"default.replication.factor", "3"},
        {"min.insync.replicas", "2"},
        {"log.flush.interval.messages", "1"},
        {"offsets.topic.num.partitions", "2"},
        // With one replica, a group has no coordinator while its broker is down.
        {"offsets.topic.replication.factor", rng.chance(1, 3) ? "1" : "3"},
        {"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
        {"super.users", "User:ANONYMOUS"},
        // The clusters' defaults differ.
        {"log.retention.hours", rng.chance(1, 2) ? "168" : "720"},
        {"message.max.bytes", std::to_string(2'000'000 + sites_from)},
        {"transaction.state.log.num.partitions", "1"},
        {"log.index.size.max.bytes", "4096"},
        {"log.initial.task.delay.ms", "300"},
        {"log.cleaner.backoff.ms", "900"},
        {"log.retention.check.interval.ms", "2000"},
        {"log.segment.delete.delay.ms", "500"},
        {"log.scrub.interval.ms", "2500"},
        {"broker.session.timeout.ms", "2000"},
        {"broker.heartbeat.interval.ms", "400"},
        {"replica.lag.time.max.ms", "3000"},
        {"replica.fetch.backoff.ms", "200"},
        {"leader.imbalance.check.interval.seconds", "3"}};
    // Without sessions, every fetch names all partitions.
    if (rng.chance(1, 6)) options.config["max.incremental.fetch.session.cache.slots"] = "0";
    return options;
}

Target leader_of(const TopicPartition& partition) {
    return {Target::Kind::Leader, partition.topic, {}, partition.partition.value};
}

class MirrorRun {
  public:
    MirrorRun(uint64_t seed, int shards, const PlantedFault* fault)
        : world(seed),
          rng_(world.rng().fork()),
          meddler_(fault != nullptr ? fault->make() : nullptr),
          first_(world, draw_options(seed, shards, 0), seed * 2, "Zmlyc3QtY2x1c3Rlci0wMQ"),
          second_(world, draw_options(seed, shards, kSecondSites), seed * 2 + 1,
                  "c2Vjb25kLWNsdXN0ZXItMQ"),
          clients_(world, first_),
          copies_acls_(rng_.chance(3, 4)) {
        first_.pair_with(second_);
        second_.pair_with(first_);
        for (Side* side : {&first_, &second_}) {
            for (Process* node : side->cluster().all_servers())
                node->meddler = meddler_.get();
        }
    }
    /// A process that ends tells its peers, also those of the other cluster.
    ~MirrorRun() {
        first_.go_down();
        second_.go_down();
    }
    MirrorRun(const MirrorRun&) = delete;
    MirrorRun& operator=(const MirrorRun&) = delete;

    RunReport run();

    World world;

  private:
    Duration draw_time(int64_t from_ms, int64_t to_ms) {
        return milliseconds(rng_.between(from_ms, to_ms));
    }
    void disturb() { (rng_.chance(2, 3) ? target_ : source_)->disturb(); }
    void depose_a_leader();
    void restrict_the_mirror();
    void damage_the_copy(bool has_source);
    void hinder_promotion();

    void prepare();
    void act(bool is_mirrored);
    void create();
    void fail_back();
    void miss_a_tombstone();
    void promote();
    void fail_over();
    void take_over(int64_t gap, bool is_promotion);

    bool await_copy(const TopicPartition& partition);
    void await_config(const char* topic, const char* key);
    void check_running(const TopicPartition& partition);
    void check_removals(const ClientView& before);
    void check_replicas(Side& side);

    Rng rng_;
    std::unique_ptr<Meddler> meddler_;
    Side first_;
    Side second_;
    Side* source_ = &first_;
    Side* target_ = &second_;
    Workload clients_;
    std::optional<Operator> operator_;
    bool copies_acls_;
    Kept kept_;
    std::vector<std::string> accepted_;  // obstacles
};

// --- faults

/// The longest time is beyond that after which a source that ends below the copy fails a topic.
void MirrorRun::depose_a_leader() {
    const Target led = rng_.chance(1, 3) ? of_group(kGroup) : leader_of(clients_.any_partition());
    source_->depose(led, rng_.chance(1, 16) ? seconds(40) : draw_time(3000, 12'000));
}

void MirrorRun::restrict_the_mirror() {
    Side& source = *source_;
    const Duration time = draw_time(1000, 8000);
    if (rng_.chance(1, 3)) {
        source.set_quota(rng_.between(200, 2000));
        return source.defer(time, [&source] { source.set_quota(0); });
    }
    const std::vector<metadata::AclImage> all = mirror_grants();
    std::vector<metadata::AclImage> missing = {all[rng_.below(all.size())]};
    if (rng_.chance(1, 3)) missing.assign(all.end() - 2, all.end());
    for (const metadata::AclImage& acl : missing)
        source.remove_acl(acl);
    source.defer(time, [&source, missing] { source.add_acls(missing); });
}

/// Only the source can restore a batch that every replica has lost. It may soon delete a batch of a
/// copy that keeps its log start.
void MirrorRun::damage_the_copy(bool has_source) {
    if (!has_source || kept_.starts.contains(kPlain) || rng_.chance(1, 2))
        return target_->damage_a_node();
    const TopicPartition partition = all_partitions().at(rng_.below(2));
    const History& history = clients_.history(partition);
    if (history.deleted_below >= history.end() || !await_copy(partition)) return;
    target_->damage_all_replicas(partition, rng_.between(history.deleted_below, history.end() - 1));
}

/// The source's clients make their last changes under a fault that lasts into the promotion.
void MirrorRun::hinder_promotion() {
    const uint64_t kind = rng_.below(7);
    if (kind < 2) depose_a_leader();
    if (kind == 2) restrict_the_mirror();
    if (kind == 3) disturb();
    if (kind < 4 && rng_.chance(1, 2)) world.run_for(draw_time(0, 3000));
    for (int64_t left = rng_.between(0, 3); left > 0; --left)
        clients_.act();
    if (rng_.chance(1, 2)) clients_.change_config();
    if (rng_.chance(1, 3)) clients_.change_acl();
    if (rng_.chance(1, 4)) clients_.delete_records();
    clients_.end_transaction(true);
    if (kind < 5) clients_.commit(kLateGroup);
    if (kind == 4) source_->hold_down(of_group(kLateGroup), draw_time(4000, 10'000));
    if (kind < 5) return;
    clients_.commit_in_transaction(rng_.chance(1, 2) ? kGroup : kLateGroup);
    if (rng_.chance(1, 4)) clients_.write_in_transaction();
    source_->defer(draw_time(2000, 5000), [this] { clients_.end_transaction(true); });
}

// --- steps

void MirrorRun::prepare() {
    for (Side* side : {&first_, &second_}) {
        side->heal();
        side->add_acls(mirror_grants());
    }
    std::vector<metadata::AclImage> acls = user_acls();
    acls.push_back(lasting_denial());
    first_.add_acls(acls);
    const std::string segment_bytes = std::to_string(rng_.between(1000, 4000));
    first_.create(kPlain, 2, {{"internal.segment.bytes", segment_bytes}});
    first_.create(kCompacted, 1,
                  {{"internal.segment.bytes", "1000"},
                   {"cleanup.policy", "compact"},
                   {"min.cleanable.dirty.ratio", "0.01"}});
}

void MirrorRun::act(bool is_mirrored) {
    const uint64_t kind = rng_.below(100);
    if (kind < 78) {
        clients_.act();
    } else if (kind < 89) {
        disturb();
    } else if (kind == 89 && is_mirrored) {
        depose_a_leader();
    } else if (kind < 92) {
        restrict_the_mirror();
    } else if (kind < 96 && is_mirrored) {
        operator_->change(rng_.chance(1, 3) ? "pause" : "resume");
    } else if (is_mirrored) {
        check_running(clients_.any_partition());
    }
    world.run_for(draw_time(0, 150));
    source_->run_deferred();
}

/// M10 holds after every event.
void MirrorRun::create() {
    const auto check_denial = [this, denial = lasting_denial()] {
        for (int number = 1; copies_acls_ && number <= target_->cluster().size(); ++number) {
            Process& node = target_->cluster().node(number);
            if (!node.up() || node.image().topics.find(std::string_view(kPlain)) == nullptr)
                continue;
            bool is_denied = false;
            for (const auto& [id, acl] : node.image().acls)
                is_denied = is_denied || *acl == denial;
            world.check(is_denied, "M10", "a topic exists without its denial");
        }
    };
    world.set_after_event(check_denial);
    disturb();
    operator_->create(copies_acls_);
    world.set_after_event(nullptr);
}

void MirrorRun::fail_back() {
    if (rng_.chance(1, 2)) clients_.delete_records();
    if (rng_.chance(1, 2)) clients_.change_acl();
    kept_ = {read_view(*target_, false), {}, {}, {}};
    // The former source's own clients may have deleted records that the other cluster still has.
    source_->heal();
    for (const auto& [partition, log] : kept_.before.uncommitted) {
        if (log.start > source_->read(partition).start) accepted_ = {"start"};
    }
    disturb();
    operator_->fail_back(kept_);
    world.run_for(seconds(1));
    check_removals(kept_.before);
}

/// The source's cleaner removes a tombstone while the mirror is paused. The topic must fail, unless
/// the key is deleted all the same (M9).
void MirrorRun::miss_a_tombstone() {
    const TopicPartition partition{kCompacted, PartitionIndex(0)};
    const auto has_key = [&](const Records& records) {
        return std::ranges::any_of(records,
                                   [](const auto& one) { return one.second.key == "gone"; });
    };
    clients_.end_transaction(true);
    clients_.write(partition, {"gone", "value"});
    source_->run_deferred(true);
    operator_->change("resume");
    source_->heal();
    target_->heal();
    await_copy(partition);
    source_->configure(kCompacted, "delete.retention.ms", "2000");
    await_config(kCompacted, "delete.retention.ms");
    operator_->change("pause");
    operator_->await_state("paused");
    clients_.write(partition, {"gone", ""});
    source_->wait([&] {
        clients_.write(partition);
        world.run_for(milliseconds(200));
        return has_key(source_->read(partition).records) ? "the source keeps a tombstone" : "";
    });
    if (rng_.chance(3, 4)) target_->hold_down(leader_of(partition), draw_time(0, 3000));
    const ClientView before = read_view(*target_, false);
    operator_->change("resume");
    const bool has_failed = !await_copy(partition);
    source_->configure(kCompacted, "delete.retention.ms", "");
    if (has_failed) {
        operator_->resync(kCompacted);
        check_removals(before);
    }
    await_config(kCompacted, "delete.retention.ms");
    await_copy(partition);
    world.check(!has_key(last_values(target_->read(partition).records)), "M9",
                "a deleted key survives in the copy");
}

void MirrorRun::promote() {
    operator_->change("resume");
    if (rng_.chance(1, 2)) damage_the_copy(true);
    hinder_promotion();
    const int64_t gap = operator_->prove(accepted_, kept_);
    target_->disturb();
    operator_->change("stop", gap);
    take_over(gap, true);
}

void MirrorRun::fail_over() {
    const int64_t gap = rng_.chance(2, 3) ? rng_.between(1, 50) : 0;
    if (rng_.chance(1, 3)) damage_the_copy(false);
    // A copy that keeps up would leave a failback nothing to cut.
    if (rng_.chance(1, 2)) operator_->change("pause");
    for (int64_t left = rng_.between(0, 8); left > 0; --left)
        clients_.act();
    if (rng_.chance(2, 3)) source_->go_down();
    target_->disturb();
    operator_->change("stop", gap);
    take_over(gap, false);
}

/// The target becomes the source, with its own history.
void MirrorRun::take_over(int64_t gap, bool is_promotion) {
    world.run_for(draw_time(0, 60));
    target_->disturb();
    const std::map<TopicPartition, int64_t> stops = operator_->await_stop();
    source_->come_back();
    source_->run_deferred(true);
    if (is_promotion) {
        const ClientView source = read_view(*source_, true);
        const std::string text =
            difference(source, read_view(*target_, false), kept_, copies_acls_);
        world.check(text.empty(), "M8", "after a promotion, " + text);
    }
    std::swap(source_, target_);
    clients_.move_to(*source_, source_ == &first_);
    source_->heal();
    for (const auto& [partition, stop] : stops) {
        const std::string name = partition.to_string();
        History& history = clients_.history(partition);
        const LogView log = source_->read(partition);
        history.check(world, partition, log, is_promotion ? history.end() : stop);
        world.check(log.stable >= log.end, "M3", name + " has an open transaction after the stop");
        world.check(source_->await_committed(kGroup, partition, false) <= stop, "M5",
                    fmt::format("{}: the group is beyond the stop offset {}", name, stop));
        history.continue_at(stop, partition, log);
        world.check(clients_.write(partition) >= stop + gap, "M4",
                    fmt::format("{}: a new record is below offset {}", name, stop + gap));
        history.check(world, partition, source_->read(partition), history.end());
    }
}

// --- checks

/// False if the topic has failed as stale.
bool MirrorRun::await_copy(const TopicPartition& partition) {
    Json topic;
    target_->wait([&]() -> std::string {
        topic = operator_->topic_status(partition.topic);
        if (topic["state"] == "failed" && topic["reason"] != "stale")
            world.fail(kExitSafety, "M6", topic.dump());
        const Json& one = topic["partitions"][static_cast<size_t>(partition.partition.value)];
        const bool is_copied = one["endOffset"] >= clients_.history(partition).end();
        return is_copied || topic["state"] == "failed" ? "" : topic.dump();
    });
    return topic["state"] != "failed";
}

void MirrorRun::await_config(const char* topic, const char* key) {
    source_->heal();
    const std::string wanted = source_->configs(topic).at(key);
    target_->wait([&] { return target_->configs(topic).at(key) == wanted ? "" : key; });
    target_->heal();
}

void MirrorRun::check_running(const TopicPartition& partition) {
    const std::optional<int64_t> committed = target_->committed(kGroup, partition);
    // A deposed leader may still answer with an older end.
    if (committed > 0) target_->heal();
    const LogView log = target_->read(partition);
    clients_.history(partition).check(world, partition, log, log.end);
    world.check(committed.value_or(0) <= log.end, "M5",
                partition.to_string() + ": a copied group offset is beyond the end");
}

/// M11. The cleaner goes on meanwhile, so of a compacted topic only listed last values count.
void MirrorRun::check_removals(const ClientView& before) {
    target_->heal();
    for (const auto& [partition, log] : before.uncommitted) {
        const bool is_compacted = partition.topic == kCompacted;
        const Records present = target_->read(partition).records;
        const Records aside = target_->set_aside(partition);
        const Records wanted =
            is_compacted ? last_values(before.committed.at(partition).records) : log.records;
        for (const auto& record : wanted) {
            const bool is_listed =
                std::ranges::any_of(operator_->removals(), [&](const Removal& one) {
                    return one.partition == partition && one.first <= record.first &&
                           record.first <= one.last;
                });
            const Records& place = is_listed ? aside : present;
            if (record.first < log.start || (is_compacted && !is_listed) ||
                std::ranges::count(place, record) > 0)
                continue;
            world.fail(kExitSafety, "M11",
                       fmt::format("offset {} of {} is removed, but not {}", record.first,
                                   partition.to_string(), is_listed ? "set aside" : "listed"));
        }
    }
}

void MirrorRun::check_replicas(Side& side) {
    side.await_scrub();
    side.heal();
    for (const TopicPartition& partition : all_partitions()) {
        const History& history = clients_.history(partition);
        const int64_t start = side.read(partition).start;
        for (Process* node : side.cluster().all_servers()) {
            LogView log{start};
            const std::string folder = damage::folder_of(*node, partition.to_string());
            add_records(ByteView(damage::batches_in(*node, folder)), log);
            history.check(world, partition, log, history.end());
        }
    }
}

RunReport MirrorRun::run() {
    prepare();
    const int rounds = rng_.chance(1, 2) ? 2 : 1;
    for (int round = 0; round < rounds; ++round) {
        operator_.emplace(world, *source_, *target_);
        for (int64_t left = rng_.between(0, 30); left > 0; --left)
            act(false);
        round == 0 ? create() : fail_back();
        for (int64_t left = rng_.between(5, 35); left > 0; --left)
            act(true);
        if (round == 0 && rng_.chance(1, 5)) miss_a_tombstone();
        rng_.chance(2, 3) ? promote() : fail_over();
        check_replicas(*source_);
    }
    RunReport report;
    for (const TopicPartition& partition : all_partitions())
        report.acked_records += clients_.history(partition).acked.size();
    report.hash = world.hash();
    report.events = world.events();
    report.virtual_ms = world.now().nanos / 1'000'000;
    return report;
}

}  // namespace
}  // namespace mirror

RunReport run_mirror_seed(uint64_t seed, bool trace, const std::string& commit, int shards,
                          const PlantedFault* fault) {
    mirror::MirrorRun run(seed, shards, fault);
    run.world.trace = trace;
    run.world.title = fmt::format("mirror seed={} commit={}", seed, commit);
    return run.run();
}

}  // namespace millrace::sim
