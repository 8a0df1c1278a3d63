// src/broker/repair/log_repair.cc: drives the searches and rewrites of damaged logs.
#include "broker/repair/log_repair.h"

#include <algorithm>

#include "broker/directory_reports.h"
#include "broker/mirror/mirror_host.h"
#include "broker/repair/aside_reads.h"
#include "broker/repair/kept_checks.h"
#include "broker/repair/log_scrubber.h"
#include "broker/repair/replica_comparer.h"
#include "broker/repair/replica_digests.h"
#include "broker/repair/replica_reads.h"
#include "millrace/base/assert.h"
#include "millrace/base/backoff.h"
#include "millrace/base/log.h"
#include "millrace/broker/log_dirs.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/tier_port.h"
#include "millrace/env/background.h"
#include "millrace/storage/presumed_gaps.h"
#include "millrace/storage/unconfirmed_offsets.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kRepairLog{"repair"};
constexpr Backoff kRepairPause{milliseconds(50), seconds(5)};
/// Each attempt copies the segment up to its unreadable part.
constexpr Duration kUnreadablePause = seconds(600);
/// So often another replica is asked for an intact copy before unreadable bytes become missing.
constexpr size_t kUnreadableChecksMax = 4;
/// So long a compacted log waits for a replica that is away, if those in sync are being repaired.
constexpr Duration kUnmixedSourceWait = seconds(600);
constexpr size_t kShownRangesMax = 100;

Status try_later() { return {Errc::Cancelled, "not now"}; }

/// An order about missing records does not accept that deleted ones are back.
Status report_older_copy(storage::Log& log, storage::OffsetRange range) {
    log_error(kRepairLog, "{}: offsets {}-{} are from an older copy; deleted keys may be back",
              log.partition().to_string(), range.begin.value, range.end.value - 1);
    storage::UnconfirmedOffsets unconfirmed = storage::unconfirmed_of(log);
    unconfirmed.served.add(range);
    return storage::store_unconfirmed(log, unconfirmed);
}

/// In-sync replicas come first. Doubted batches are replaced only by theirs.
std::vector<PatchSearch::Source> repair_sources(const metadata::PartitionImage& state, NodeId self,
                                                bool of_doubts) {
    std::vector<PatchSearch::Source> sources;
    for (const NodeId id : state.replicas) {
        const bool shares_history = state.in_isr(id) && state.in_isr(self);
        if (id == self || (of_doubts && !shares_history)) continue;
        sources.insert(state.in_isr(id) ? sources.begin() : sources.end(), {id, shares_history});
    }
    return sources;
}
}  // namespace

std::vector<DamagedReplica::Range> shown_ranges(storage::OffsetRanges ranges, Offset start) {
    ranges.remove({Offset(0), start});
    std::vector<DamagedReplica::Range> shown;
    for (const storage::OffsetRange& range : ranges.all()) {
        if (shown.size() < kShownRangesMax)
            shown.push_back({range.begin.value, range.end.value - 1});
    }
    return shown;
}

LogRepair::LogRepair(Shard& shard) : shard_(shard), unconfirmed_(shard, *this) {}
LogRepair::~LogRepair() { stop(); }

void LogRepair::start() {
    if (shard_.directory_keeper == nullptr) return;
    digests_ = std::make_unique<ReplicaDigests>(shard_, health_);
    scrubber_ = std::make_unique<LogScrubber>(shard_, health_, *digests_);
}

void LogRepair::start_kept_checks(const std::function<void()>& on_news) {
    if (stopped_ || !kept_checks_.empty()) return;
    for (const auto duty : {metadata::KeptDuty::Sync, metadata::KeptDuty::Read})
        kept_checks_.push_back(std::make_unique<KeptChecks>(shard_, health_, duty, on_news));
}

void LogRepair::stop() {
    stopped_ = true;
    alive_.end();
    kept_checks_.clear();
    scrubber_.reset();
    digests_.reset();
    comparer_.reset();
    timer_.cancel();
    unconfirmed_.stop();
    if (client_) client_->stop();
}

ClusterClient& LogRepair::client() {
    if (!client_)
        client_ = std::make_unique<ClusterClient>(shard_, env::PeerPurpose::Services, "repair");
    return *client_;
}

Partition* LogRepair::online(const Key& key) {
    Partition* partition = shard_.partition(key.first, key.second);
    const metadata::PartitionImage* state = shard_.image().topics.partition(key.first, key.second);
    const bool assigned = state != nullptr && state->has_replica(shard_.config().node_id);
    return assigned && partition != nullptr && !partition->offline() ? partition : nullptr;
}

void LogRepair::on_damage(const Key& key) {
    if (stopped_ || !noted_.insert(key).second || noted_.size() > 1) return;
    shard_.env().timers.post([this, alive = alive_.watch()] {
        if (alive) take_notes();
    });
}

void LogRepair::take_notes() {
    for (const Key& key : std::exchange(noted_, {})) {
        Partition* partition = online(key);
        if (partition == nullptr) continue;
        shard_.take_role(*partition, *shard_.image().topics.partition(key.first, key.second));
        unconfirmed_.update(key);
        if (storage::awaits_comparison(partition->log())) compare(key, false);
        if (!storage::damage_of(partition->log()).needs_repair()) continue;
        work_[key].due = shard_.env().clock.now();
        publish(key);
    }
    shard_.directory_reports().send();
    schedule();
    check_invariants();
}

void LogRepair::compare(const Key& key, bool is_copy_waiting) {
    shard_.shards().tell(kControlShard, [key, is_copy_waiting](Shard& control) {
        LogRepair& node = control.log_repair();
        if (node.stopped_) return;
        if (!node.comparer_)
            node.comparer_ =
                std::make_unique<ReplicaComparer>(control, node.client(), node.health_);
        node.comparer_->add(key, is_copy_waiting);
    });
}

void LogRepair::check_invariants() const {
    if (stopped_) return;
    MILLRACE_ASSERT(!busy_ || !timer_.is_armed(), "one step runs at a time");
    MILLRACE_ASSERT(!busy_ || !work_.empty(), "a step belongs to a damaged log");
    MILLRACE_ASSERT(work_.empty() || busy_ || timer_.is_armed() || !noted_.empty(),
                    "a damaged log gets another step");
    MILLRACE_ASSERT(!search_ || (busy_ && work_.contains(search_->key)),
                    "a search belongs to the running step");
    MILLRACE_ASSERT(!search_ || !search_->machine.done(), "a search waits for a replica");
    if (!is_verifying()) return;
    for (const auto& [key, work] : work_) {
        for (const Round* round : {&work.round, &work.last}) {
            MILLRACE_ASSERT(!round->unavailable.next(round->next),
                            "only offsets that were asked for are unavailable");
            MILLRACE_ASSERT(!round->of_doubts || round->unavailable.empty(),
                            "doubted batches are never unavailable");
            MILLRACE_ASSERT(!round->silent.contains(shard_.config().node_id),
                            "a replica does not wait for itself");
        }
    }
}

void LogRepair::publish(const Key& key, bool repaired) {
    std::optional<DamagedReplica> replica;
    if (Partition* partition = online(key); partition != nullptr && work_.contains(key)) {
        const Work& work = work_[key];
        const Offset start = partition->log().local_start_offset();
        const storage::LogDamage& damage = storage::damage_of(partition->log());
        storage::OffsetRanges unread = damage.missing;
        for (const storage::OffsetRange& range : damage.outdated.all())
            unread.add(range);
        replica = DamagedReplica{partition->name(),
                                 shown_ranges(unread, start),
                                 shown_ranges(work.last.unavailable, start),
                                 {work.last.silent.begin(), work.last.silent.end()},
                                 work.lacks_space};
        replica->awaits_store = work.last.awaits_store;
        for (const auto& [id, obstacle] : work.last.holders) {
            const bool is_outdated = obstacle == PatchSearch::Obstacle::Outdated;
            (is_outdated ? replica->outdated : replica->overlapping).push_back(id);
        }
        if (storage::withholds_transactions(partition->log()))
            replica->withheld = shown_ranges(damage.doubted, start);
        replica->impaired = damage.impairs() || !replica->withheld.empty();
        replica->lacks_source = work.last.of_doubts && work.failures > 0;
    }
    shard_.shards().tell(kControlShard, [key, replica, repaired](Shard& control) {
        LogRepair& node = control.log_repair();
        node.health_.damaged.erase(key);
        if (replica) node.health_.damaged.emplace(key, *replica);
        node.health_.repairs += repaired ? 1 : 0;
        if (node.scrubber_) node.scrubber_->expire_set_aside_soon();
    });
}

void LogRepair::publish_unconfirmed(const Key& key, std::optional<UnconfirmedReplica> replica) {
    shard_.shards().tell(kControlShard, [key, report = std::move(replica)](Shard& control) {
        LogRepair& node = control.log_repair();
        const bool was_known = node.health_.unconfirmed.erase(key) > 0;
        if (report) node.health_.unconfirmed.emplace(key, *report);
        if (!was_known && node.scrubber_) node.scrubber_->expire_set_aside_soon();
    });
}

void LogRepair::on_set_aside(bool truncates) {
    shard_.shards().tell(kControlShard, [truncates](Shard& control) {
        LogRepair& node = control.log_repair();
        node.health_.committed_truncations += truncates ? 1 : 0;
        if (node.scrubber_) node.scrubber_->expire_set_aside_soon();
    });
}

ErrorCode LogRepair::reject(const Key& key, int64_t leader) {
    Partition* partition = online(key);
    if (partition == nullptr) return ErrorCode::ReplicaNotAvailable;
    if (partition->followed_leader().value_or(kNoNode).value != leader)
        return ErrorCode::NotLeaderOrFollower;
    partition->reject();
    shard_.silence(*partition);
    shard_.take_role(*partition, *shard_.image().topics.partition(key.first, key.second));
    shard_.directory_reports().send();
    return ErrorCode::None;
}

bool LogRepair::give_up(const Key& key, storage::OffsetRange range) {
    Partition* partition = online(key);
    if (partition == nullptr) return false;
    storage::LogDamage damage = storage::damage_of(partition->log());
    if (!damage.missing.contains(range)) {
        const bool ends_wait = storage::withholds_transactions(partition->log()) &&
                               damage.doubted.contains(range) && !damage.missing.overlaps(range);
        if (!ends_wait && !damage.outdated.contains(range)) return false;
        // The order is to serve its own batches.
        Status stored = ends_wait ? storage::report_mixed(partition->log())
                                  : report_older_copy(partition->log(), range);
        if (ends_wait) damage.mixed_end = kNoOffset;
        damage.outdated.remove(range);
        if (stored.ok()) stored = storage::store_damage(partition->log(), damage);
        if (!stored.ok()) partition->on_load_failed(stored);
        // Both come before the response.
        unconfirmed_.update(key);
        publish(key);
        return stored.ok();
    }
    work_[key].given_up.add(range);
    work_[key].overruled = work_[key].last.holders;
    on_damage(key);
    check_invariants();
    return true;
}

void LogRepair::offer(const Key& key, uint32_t generation, storage::Patch patch) {
    const auto work = work_.find(key);
    if (work == work_.end()) return;
    work->second.offered.emplace(generation, std::move(patch));
    on_damage(key);
}

void LogRepair::schedule() {
    timer_.cancel();
    if (busy_ || work_.empty()) return;
    const auto next =
        std::ranges::min_element(work_, {}, [](const auto& entry) { return entry.second.due; });
    timer_.arm(shard_.env().timers, std::max(next->second.due, shard_.env().clock.now()),
               [this, key = next->first] {
                   busy_ = true;
                   step(key);
                   check_invariants();
               });
}

void LogRepair::end_step(const Key& key, const Status& status) {
    Work& work = work_[key];
    work.lacks_space = status.errc() == Errc::NoSpace;
    const bool is_fatal = !status.ok() && !work.lacks_space && status.errc() != Errc::Cancelled;
    if (Partition* partition = online(key);
        partition != nullptr && (is_fatal || (!status.ok() && partition->log().failed()))) {
        partition->on_load_failed(status);
    }
    work.due = shard_.env().clock.now();
    if (!status.ok()) work.due = work.due + kRepairPause.after(++work.failures);
    Partition* partition = online(key);
    const bool repaired =
        partition != nullptr && !storage::damage_of(partition->log()).needs_repair();
    if (repaired) log_info(kRepairLog, "{} is repaired", partition->name().to_string());
    if (repaired || partition == nullptr) work_.erase(key);
    publish(key, repaired);
    busy_ = false;
    schedule();
    check_invariants();
}

void LogRepair::step(const Key& key) {
    Partition* partition = online(key);
    if (partition == nullptr) return end_step(key, {});
    storage::Log& log = partition->log();
    // It drops the ranges that the log start has passed.
    if (const Status status = storage::store_damage(log, storage::damage_of(log)); !status.ok())
        return end_step(key, status);
    const storage::LogDamage& damage = storage::damage_of(log);
    work_[key].absent_gaps.on_step(storage::may_have_been_repaired(log));
    if (log.is_out_of_space()) return end_step(key, try_later());
    if (!damage.suspects.empty() && shard_.env().clock.now() < work_[key].unreadable_until)
        return drop_unreadable(key, *partition);
    if (!damage.suspects.empty())
        return rewrite(key, *partition, {{*damage.suspects.begin(), *damage.suspects.begin()}});
    if (auto offered = std::exchange(work_[key].offered, std::nullopt);
        offered && offered->first == log.generation() &&
        damage.missing.contains(offered->second.range) &&
        offered->second.range.end <= storage::patch_limit(log, offered->second.range.begin)) {
        const storage::OffsetRange range = offered->second.range;
        log_info(kRepairLog, "{}: restoring offsets {}-{} from the mirror's source",
                 partition->name().to_string(), range.begin.value, range.end.value - 1);
        return rewrite(key, *partition, std::move(offered->second));
    }
    if (damage.missing.empty() && !damage.unreplayed.empty()) {
        return end_step(key, storage::replay_repaired(log, shard_.env().clock.wall()));
    }
    search(key, *partition);
}

/// A read may succeed later, so the bytes stay for a while unless another replica has the whole
/// segment. They cannot stay for ever: replicas that are damaged in one segment need each other.
void LogRepair::drop_unreadable(const Key& key, Partition& partition) {
    const storage::Log& log = partition.log();
    std::vector<NodeId> others = shard_.image().topics.partition(key.first, key.second)->isr;
    std::erase(others, shard_.config().node_id);
    const Offset base = *storage::damage_of(log).suspects.begin();
    const size_t check = ++work_[key].checks;
    const bool is_alone = others.empty();
    auto checked = [this, key, base, check, is_alone, generation = log.generation()](bool intact) {
        Partition* here = online(key);
        // The only copy waits for a second attempt, in case its device was away.
        const bool has_waited = is_alone ? work_[key].refusals > 1 : check >= kUnreadableChecksMax;
        if ((!intact && !has_waited) || here == nullptr || here->log().generation() != generation ||
            !storage::damage_of(here->log()).suspects.contains(base)) {
            return end_step(key, try_later());
        }
        work_[key].unreadable_until = {};
        work_[key].checks = work_[key].refusals = 0;
        storage::Patch patch{{base, base}};
        patch.drops_unreadable = true;
        rewrite(key, *here, std::move(patch));
        check_invariants();
    };
    if (others.empty()) return checked(false);
    check_replica(client(), others[check % others.size()],
                  {key.first, key.second, std::max(base, log.log_start_offset()),
                   ReplicaRead::Terms::Missing},
                  storage::patch_limit(log, base), std::move(checked));
}

void LogRepair::search(const Key& key, Partition& partition) {
    Work& work = work_[key];
    const storage::Log& log = partition.log();
    const storage::LogDamage& damage = storage::damage_of(log);
    const metadata::PartitionImage& state = *shard_.image().topics.partition(key.first, key.second);
    if (work.round.of_doubts != damage.missing.empty()) work.round = {};
    work.round.of_doubts = damage.missing.empty();
    const Offset from = std::max(work.round.next, log.local_start_offset());
    const auto range = (work.round.of_doubts ? damage.doubted : damage.missing).next(from);
    PatchSearch::Goal goal;
    goal.sources = repair_sources(state, shard_.config().node_id, work.round.of_doubts);
    // This replica answers from the store. That is the only source of a lone replica.
    if (!work.round.of_doubts && partition.is_tiered())
        goal.sources.push_back({shard_.config().node_id});
    if (!range || (goal.sources.empty() && state.replicas.size() > 1)) {
        if (work.round.unavailable != work.last.unavailable && !work.round.unavailable.empty()) {
            log_error(kRepairLog,
                      "{}: no reachable replica gives the offsets {}; see `millrace log status`",
                      partition.name().to_string(), work.round.unavailable.to_string());
        }
        const Instant now = shard_.env().clock.now();
        if (const size_t mixed = work.round.mixed.size(); mixed > 0) {
            // A replica that is new or held back can only become a copy of those.
            std::set<NodeId> outside = work.held_back;
            outside.insert(state.adding.begin(), state.adding.end());
            std::erase_if(outside,
                          [&](NodeId id) { return !state.has_replica(id) || state.in_isr(id); });
            const bool are_all = mixed + outside.size() + 1 >= state.replicas.size();
            work.accepts_mixed_at =
                std::min(work.accepts_mixed_at, are_all ? now : now + kUnmixedSourceWait);
        }
        work.last = std::exchange(work.round, {});
        work.held_back.clear();
        if (!work.last.mixed.empty()) find_held_back(key, partition);
        return end_step(key, try_later());
    }
    const Offset begin = std::max(from, range->begin);
    goal.highest = std::min(range->end, storage::patch_limit(log, begin));
    goal.range = {begin, goal.highest};
    // What happens if nobody has the offsets is the same for the whole goal.
    for (const auto& part : {work.given_up.next(begin), damage.presumed.next(begin)}) {
        if (part)
            goal.range.end =
                std::min(goal.range.end, part->begin > begin ? part->begin : part->end);
    }
    if (goal.range.empty()) {
        work.round.next = range->end;
        return end_step(key, {});
    }
    goal.lowest = range->begin <= log.local_start_offset() ? Offset(0) : range->begin;
    goal.damage_end = range->end;
    goal.compacted = log.config().cleanup_compact;
    goal.was_compacted = storage::may_be_compacted(log);
    goal.of_doubts = work.round.of_doubts;
    if (!work.round.of_doubts && work.given_up.contains(goal.range)) goal.order = work.overruled;
    goal.epochs = log.leader_epochs();
    goal.is_presumed = damage.presumed.overlaps(goal.range);
    for (const auto& [id, broker] : shard_.image().cluster.brokers) {
        if (!broker->fenced || (goal.order && goal.order->contains(id))) goal.keepers.push_back(id);
    }
    // A copy of a log that was patched from another may have a value without its tombstone.
    const bool refuses_mixed =
        goal.of_doubts && goal.was_compacted && shard_.env().clock.now() < work.accepts_mixed_at;
    search_.emplace(Search{key, partition.directory_id(), log.generation(), partition.name().topic,
                           refuses_mixed, PatchSearch(std::move(goal))});
    ask();
}

/// A leader gives no follower the batches of a mixed log with transactions.
void LogRepair::find_held_back(const Key& key, Partition& partition) {
    if (!partition.is_leader() || !storage::withholds_transactions(partition.log())) return;
    const metadata::PartitionImage& state = *shard_.image().topics.partition(key.first, key.second);
    const Offset mixed_end = storage::damage_of(partition.log()).mixed_end;
    ReplicaRead wanted{key.first, key.second, Offset(0)};
    wanted.topic = partition.name().topic;
    for (const NodeId id : state.replicas) {
        const metadata::BrokerImage* broker = shard_.image().cluster.broker(id);
        if (state.in_isr(id) || broker == nullptr || broker->fenced) continue;
        read_log_end(client(), id, wanted,
                     [this, alive = alive_.watch(), key, id, mixed_end](std::optional<Offset> end) {
                         if (alive && end && *end < mixed_end && work_.contains(key))
                             work_[key].held_back.insert(id);
                     });
    }
}

void LogRepair::ask() {
    PatchSearch& machine = search_->machine;
    while (!machine.done()) {
        const metadata::BrokerImage* broker = shard_.image().cluster.broker(machine.source());
        if (broker != nullptr && !broker->fenced) break;
        machine.on_answer({broker == nullptr});
    }
    if (machine.done()) {
        Search ended = std::move(*search_);
        search_.reset();
        return on_searched(ended);
    }
    ReplicaRead wanted{search_->key.first, search_->key.second, machine.position()};
    wanted.topic = search_->topic;
    if (!machine.is_of_doubts()) wanted.terms = ReplicaRead::Terms::Missing;
    if (search_->refuses_mixed) wanted.terms = ReplicaRead::Terms::Unmixed;
    if (machine.takes_outdated()) wanted.terms = ReplicaRead::Terms::AlsoOutdated;
    const auto take = [this](const ReplicaBatches& answer) {
        if (answer.is_mixed) work_[search_->key].round.mixed.insert(search_->machine.source());
        search_->machine.on_answer(answer);
        ask();
        check_invariants();
    };
    if (const auto epoch = machine.set_aside_epoch())
        return read_set_aside(client(), machine.source(), wanted, *epoch, take);
    read_replica(client(), machine.source(), wanted, take);
}

void LogRepair::on_searched(Search& search) {
    const Key& key = search.key;
    Work& work = work_[key];
    Partition* partition = online(key);
    if (partition == nullptr || partition->directory_id() != search.directory ||
        partition->log().generation() != search.generation) {
        return end_step(key, try_later());
    }
    storage::Log& log = partition->log();
    storage::LogDamage damage = storage::damage_of(log);
    storage::Patch& patch = search.machine.patch();
    const storage::OffsetRange absent = search.machine.absent();
    const bool all_answered = search.machine.proves_absence();
    if (!(work.round.of_doubts ? damage.doubted : damage.missing).contains(absent) ||
        !damage.suspects.empty()) {
        return end_step(key, try_later());
    }
    // The batches stay as they are, or their source may be mixed too.
    const bool stays = all_answered && !search.machine.explains_absence();
    if (work.round.of_doubts && (patch.range.empty() ? stays : !search.refuses_mixed)) {
        if (const Status noted = storage::report_mixed(log); !noted.ok())
            return end_step(key, noted);
    }
    if (search.machine.is_patch_outdated()) {
        if (const Status noted = report_older_copy(log, patch.range); !noted.ok())
            return end_step(key, noted);
    }
    if (!patch.range.empty() && search.machine.is_patch_uncompared()) {
        // The source may be lost before its own comparison ends.
        if (const Status noted = storage::require_comparison(log); !noted.ok())
            return end_step(key, noted);
        compare(key, false);
        shard_.shards().tell(kControlShard, [key](Shard& control) {
            if (const auto& comparer = control.log_repair().comparer_) comparer->begin_anew(key);
        });
    }
    if (!patch.range.empty()) {
        log_info(kRepairLog, "{}: restoring offsets {}-{}", partition->name().to_string(),
                 patch.range.begin.value, patch.range.end.value - 1);
        if (damage.presumed.overlaps(patch.range)) work.absent_gaps.on_filled();
        return rewrite(key, *partition, std::move(patch));
    }
    const bool is_only_copy =
        shard_.image().topics.partition(key.first, key.second)->replicas.size() == 1;
    storage::UnconfirmedOffsets unconfirmed = storage::unconfirmed_of(log);
    if (work.round.of_doubts) {
        // A replica that lacks the offsets does not confirm a segment that may have deleted keys.
        if (all_answered && (is_only_copy || !damage.outdated.overlaps(absent))) {
            const bool is_unsure = search.machine.is_undecided() && damage.is_mixed();
            if (is_unsure) {
                log_error(kRepairLog,
                          "{}: offsets {}-{} are not copied, because their source has a gap that "
                          "it cannot confirm; deleted keys may be back",
                          partition->name().to_string(), absent.begin.value, absent.end.value - 1);
            }
            // The only replica has reported its uncertain batches when it found them.
            const bool is_alone = stays && !is_only_copy && absent.begin < log.high_watermark();
            if (is_alone) {
                log_error(kRepairLog, "{}: no other replica confirms the batches of offsets {}-{}",
                          partition->name().to_string(), absent.begin.value, absent.end.value - 1);
            }
            if (is_unsure || is_alone || damage.outdated.overlaps(absent))
                unconfirmed.served.add(absent);
            if (const Status noted = storage::store_unconfirmed(log, unconfirmed); !noted.ok())
                return end_step(key, noted);
            damage.doubted.remove(absent);
            // A patch before them may have brought back the first batches of their transactions.
            const bool is_sealed = absent.end <= log.active_segment_base();
            if ((!is_only_copy || damage.is_mixed()) && storage::may_be_compacted(log))
                damage.unreplayed.add({absent.begin, is_sealed ? absent.end : storage::kOffsetMax});
        }
    } else if (search.machine.is_given_up()) {
        // A copy of a compacted log has too many for an order each.
        const storage::OffsetRanges noted = storage::presumed_gaps(log, absent.begin);
        if (AbsentGaps::is_one_of_many(absent, noted))
            return end_step(key, accept_gaps(key, log, noted, false));
        return close_gap(key, *partition, search.machine);
    } else if (all_answered && damage.presumed.contains(absent)) {
        return on_gap_absent(key, *partition, search.machine);
    } else {
        work.round.unavailable.add(absent);
        if (MirrorHost* mirrors = shard_.mirrors()) mirrors->on_missing(key, absent);
        work.round.holders.insert(search.machine.holders().begin(), search.machine.holders().end());
        if (search.machine.voids_order()) work.given_up.remove(absent);
    }
    work.round.next = absent.end;
    work.round.silent.insert(search.machine.silent().begin(), search.machine.silent().end());
    // This replica is asked only for the store's batches.
    const bool is_unasked = work.round.silent.erase(shard_.config().node_id) > 0;
    for (const NodeId id : search.machine.silent_keepers()) {
        if (id != shard_.config().node_id) work.round.silent.insert(id);
    }
    work.round.awaits_store =
        work.round.awaits_store || is_unasked || search.machine.awaits_store();
    end_step(key, storage::store_damage(log, damage));
}

void LogRepair::on_gap_absent(const Key& key, Partition& partition, const PatchSearch& search) {
    using Verdict = AbsentGaps::Verdict;
    storage::Log& log = partition.log();
    const storage::OffsetRange gap = search.absent();
    // A replica that has lost its log start takes that of the others, and deletes no record by it.
    if (search.has_seen_deletion() && gap.begin == log.log_start_offset() &&
        (gap.end <= log.high_watermark() || storage::is_start_presumed(log)))
        return end_step(key, partition.skip_lost_start(gap.end));
    const storage::OffsetRanges noted = storage::presumed_gaps(log, gap.begin);
    const Verdict verdict = work_[key].absent_gaps.on_absent(gap, search.has_seen_gap(), noted);
    if (verdict == Verdict::AskForNext) {
        work_[key].round.next = gap.end;
        return end_step(key, {});
    }
    if (verdict != Verdict::Close)
        return end_step(key, accept_gaps(key, log, noted, verdict == Verdict::Accept));
    storage::UnconfirmedOffsets unconfirmed = storage::unconfirmed_of(log);
    if (!search.explains_absence()) unconfirmed.skip(gap);
    const Status stored = storage::store_unconfirmed(log, unconfirmed);
    return stored.ok() ? close_gap(key, partition, search) : end_step(key, stored);
}

Status LogRepair::accept_gaps(const Key& key, storage::Log& log, const storage::OffsetRanges& gaps,
                              bool has_witness) {
    for (const storage::OffsetRange& gap : gaps.all()) {
        work_[key].given_up.remove(gap);
        work_[key].round.unavailable.remove(gap);
        work_[key].last.unavailable.remove(gap);
    }
    MILLRACE_TRY(
        storage::accept_gaps(log, gaps, {has_witness, work_[key].absent_gaps.may_be_patched()}));
    unconfirmed_.update(key);  // or `health` would see neither the damage nor the report
    return {};
}

void LogRepair::close_gap(const Key& key, Partition& partition, const PatchSearch& search) {
    storage::Log& log = partition.log();
    const storage::OffsetRange gap = search.absent();
    log_warn(kRepairLog, "{}: no replica has offsets {}-{}; they are a gap from now on",
             partition.name().to_string(), gap.begin.value, gap.end.value - 1);
    if (gap.begin == log.log_start_offset() && storage::is_start_presumed(log) &&
        !search.has_seen_gap())
        return end_step(key, partition.skip_lost_start(gap.end));
    storage::Patch patch{{gap.begin, gap.begin}};
    patch.is_gap = true;
    patch.pad_to(gap.end, log.leader_epochs());
    rewrite(key, partition, std::move(patch));
}

void LogRepair::rewrite(const Key& key, Partition& partition, storage::Patch patch) {
    const storage::OffsetRange range = patch.range;
    patch.is_only_copy =
        shard_.image().topics.partition(key.first, key.second)->replicas.size() == 1;
    const Status no_space(Errc::NoSpace, "not enough free space for a segment");
    if (partition.log().is_out_of_space() ||
        !shard_.log_dirs().has_files_for_roll(partition.directory_id())) {
        return end_step(key, no_space);
    }
    const auto job =
        storage::SegmentRewrite::plan(partition.log(), std::move(patch), shard_.env().clock.wall());
    if (!job.ok()) return end_step(key, job.status());
    if (shard_.log_dirs().find(partition.directory_id())->space.spare_bytes() < (*job)->bytes())
        return end_step(key, no_space);
    shard_.env().background.run(
        [running = *job] { running->run(); },
        [this, alive = alive_.watch(), key, range, ended = *job] {
            if (!alive) return;
            const Status status = online(key) != nullptr ? ended->install() : try_later();
            if (status.errc() == Errc::Busy) {
                storage::suspect_segment(online(key)->log(), range.begin, status.message());
                ++work_[key].refusals;
                work_[key].unreadable_until = shard_.env().clock.now() + kUnreadablePause;
                return end_step(key, try_later());
            }
            if (status.ok()) {
                work_[key].failures = 0;
                work_[key].given_up.remove(range);
                work_[key].last.unavailable.remove(range);
            }
            end_step(key, status);
        });
}

const LogHealth& log_health(Shard& control) { return control.log_repair().health(); }

void report_damage(Shard& control, const Uuid& topic_id, PartitionIndex partition, Offset offset,
                   const std::string& reason) {
    control.shards().tell(control.shards().owner(topic_id, partition), [=](Shard& shard) {
        Partition* here = shard.partition(topic_id, partition);
        if (here != nullptr && !here->offline())
            storage::suspect_segment(here->log(), offset, reason);
    });
}

void give_up_offsets(Shard& control, const TopicPartition& partition, DamagedReplica::Range range,
                     MoveFunction<void(wire::ServiceResponse)> respond) {
    if (control.image().topics.partition(partition.topic, partition.partition) == nullptr) {
        return respond({ErrorCode::UnknownTopicOrPartition, "there is no such partition"});
    }
    const LogRepair::Key key{control.image().topics.find(partition.topic)->id, partition.partition};
    if (control.tier != nullptr &&
        control.tier->give_up(key.first, key.second, Offset(range.first), Offset(range.last)))
        return respond({});
    control.shards().call<wire::ServiceResponse>(
        control.shards().owner(key.first, key.second),
        [key, range](Shard& shard) -> wire::ServiceResponse {
            const bool valid = range.first <= range.last && range.last < INT64_MAX;
            if (valid &&
                shard.log_repair().give_up(key, {Offset(range.first), Offset(range.last + 1)}))
                return {};
            return {ErrorCode::OffsetOutOfRange, "not all of these offsets are missing"};
        },
        std::move(respond));
}

}  // namespace millrace::broker
