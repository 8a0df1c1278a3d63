// src/services/tier/tier_presence.cc: the queue of checks, and their requests.
#include "services/tier/tier_presence.h"

#include <algorithm>

#include "millrace/env/clock.h"
#include "millrace/tiering/continuation.h"
#include "millrace/tiering/keys.h"
#include "services/tier/tier_ask.h"

namespace millrace::services {
namespace {

/// A follower checks only what it could upload again.
tiering::OffsetRange watched_range(const TierReplica& replica) {
    return {replica.state.is_leader ? replica.state.log_start : replica.state.local_start};
}

}  // namespace

TierPresence::TierPresence(TierContext& context, SetMissing set_missing)
    : context_(context), set_missing_(std::move(set_missing)) {}

void TierPresence::doubt(const tiering::PartitionId& id, Offset offset) {
    add({id, Reason::Read}, {{offset, offset + 1}});
}

void TierPresence::check_duplicates(const tiering::PartitionId& id, tiering::OffsetRange range,
                                    MoveFunction<void()> done) {
    add({id, Reason::Duplicates}, {range, SIZE_MAX, std::move(done)});
}

TierPresence::LocalLogCheck TierPresence::check_local_log(const tiering::PartitionId& id,
                                                          const tiering::Lineage& log,
                                                          tiering::OffsetRange range) {
    if (range.from >= range.until) return {true};
    const auto known = partitions_.find(id);
    if (known == partitions_.end()) return {};
    Partition& partition = known->second;
    const tiering::OffsetRange checked = partition.local_log_checked;
    if (context_.shard().env().clock.now() < partition.local_log_checked_until &&
        checked.from <= range.from && range.until <= checked.until)
        return {true, tiering::first_unstored(*context_.replica(id)->catalog, log, range.from,
                                              range.until)};
    if (!checks_.contains({id, Reason::Discard})) ++partition.local_log_attempts;
    const auto done = [this, id, range] {
        Partition& same = partitions_.at(id);
        same.local_log_checked = range;
        same.local_log_checked_until = context_.shard().env().clock.now() + kLocalLogCheckLasts;
        same.local_log_attempts = 0;
    };
    add({id, Reason::Discard}, {range, SIZE_MAX, done});
    if (partition.local_log_attempts <= kLocalLogAttemptsMax) return {};
    return {true, range.from};
}

std::string TierPresence::damage_of(const tiering::PartitionId& id) const {
    const auto partition = partitions_.find(id);
    if (partition == partitions_.end() || partition->second.damaged.empty()) return {};
    return partition->second.damaged.begin()->second.result.problem;
}

void TierPresence::stop() {
    alive_.end();
    tick_.cancel();
    soon_.cancel();
    partitions_.clear();
}

void TierPresence::on_replica(const TierReplica& replica) {
    if (replica.mounted || !replica.ready) return on_replica_gone(replica.name.id());
    partitions_.try_emplace(replica.name.id());
    confirm_if_asked(replica);
    arm_tick();
}

/// If it returns, its catalog may have forgotten what the running checks have found.
void TierPresence::on_replica_gone(const tiering::PartitionId& id) {
    partitions_.erase(id);
    for (auto at = checks_.lower_bound({id, Reason()});
         at != checks_.end() && at->first.first == id; ++at) {
        at->second.failed = true;
    }
}

void TierPresence::add_metrics(std::vector<ServiceMetric>& out) const {
    size_t missing = 0;
    for (const auto& [id, replica] : context_.replicas()) {
        if (leads_tiered(replica)) missing += replica.catalog->missing_count();
    }
    out.push_back({"millrace_tier_missing_segments",
                   "Remote segments of the led partitions with a missing or damaged object.",
                   static_cast<double>(missing)});
}

void TierPresence::arm_tick() {
    tick_.arm_if_earlier(context_.shard().env().timers,
                         context_.shard().env().clock.now() + tier_task_interval(context_), [this] {
                             if (partitions_.empty()) return;
                             for (auto& [id, partition] : partitions_) {
                                 partition.asked.second =
                                     kNoOffset;  // repeats a check that has failed
                                 const TierReplica& replica = *context_.replica(id);
                                 std::erase_if(partition.damaged, [&replica](const auto& entry) {
                                     return replica.catalog->find(entry.first) == nullptr;
                                 });
                                 confirm_if_asked(replica);
                             }
                             sample();
                             arm_tick();
                         });
}

void TierPresence::sample() {
    auto at = partitions_.upper_bound(last_sampled_);
    for (size_t seen = 0, taken = 0; seen < partitions_.size() && taken < kSampledPartitions;
         ++seen, ++at) {
        if (at == partitions_.end()) at = partitions_.begin();
        const tiering::PartitionId& id = last_sampled_ = at->first;
        const TierReplica& replica = *context_.replica(id);
        const tiering::OffsetRange range = watched_range(replica);
        const bool has_missing = replica.catalog->missing_count() > 0;
        if (has_missing) add({id, Reason::Missing}, {{}, 1});
        if (!has_missing &&
            tiering::SegmentWalk().next(*replica.catalog, range, false) == nullptr) {
            continue;
        }
        add({id, Reason::Sample},
            {range, std::min(kSampledSegments, replica.catalog->finished_count())});
        ++taken;
    }
}

void TierPresence::confirm_if_asked(const TierReplica& replica) {
    const tiering::PartitionId id = replica.name.id();
    const std::pair asked(replica.state.generation, replica.state.unconfirmed_end);
    if (checks_.contains({id, Reason::LocalRetention})) return;
    if (std::exchange(partitions_.at(id).asked, asked) == asked || asked.second == kNoOffset)
        return;
    const auto confirm = [this, id, asked] {
        const TierReplica& checked = *context_.replica(id);
        broker::ConfirmStored::Part part;
        part.generation = asked.first;
        part.end = std::min(asked.second, checked.tiered_end.offset + 1);
        ask_tier_replica<broker::ConfirmStored>(context_.shard(), id, part, alive_.watch(),
                                                [](const broker::ConfirmStored::Part&) {});
        confirm_if_asked(checked);
    };
    add({id, Reason::LocalRetention},
        {{replica.state.local_start, asked.second}, SIZE_MAX, confirm});
}

void TierPresence::add(const Key& key, Check check) {
    if (!partitions_.contains(key.first) || !checks_.emplace(key, std::move(check)).second) return;
    queued_.push_back(key);
    soon_.arm_if_earlier(context_.shard().env().timers, context_.shard().env().clock.now(),
                         [this] { run_queued(); });
}

void TierPresence::run_queued() {
    while (running_ < kRunningMax && !queued_.empty()) {
        const Key key = queued_.front();
        queued_.pop_front();
        step(key);
    }
}

const tiering::RemoteSegment* TierPresence::next_segment(const Key& key) {
    const auto& [id, reason] = key;
    Check& check = checks_.at(key);
    const tiering::Catalog& catalog = *context_.replica(id)->catalog;
    if (precedes_deletion(reason))
        return check.walk.next_unproven(catalog, check.range, check.intact);
    tiering::SegmentWalk* walk = &check.walk;
    if (reason == Reason::Sample) walk = &partitions_.at(id).sampled;
    if (reason == Reason::Missing) walk = &partitions_.at(id).missing;
    const bool only_missing = reason == Reason::Missing;
    const tiering::RemoteSegment* segment = walk->next(catalog, check.range, only_missing);
    if (segment != nullptr || walk == &check.walk) return segment;
    return walk->next(catalog, check.range, only_missing);
}

tiering::SegmentAudit::Options TierPresence::audit_options(const Key& key, const Uuid& segment_id) {
    const auto& [id, reason] = key;
    const Partition& partition = partitions_.at(id);
    const Instant now = context_.shard().env().clock.now();
    tiering::SegmentAudit::Options options;
    options.cipher = context_.objects().cipher();
    if (precedes_deletion(reason)) {
        options.reads_content = !tiering::store_checks_content(context_.store().location(""));
    } else if (reason == Reason::Read) {
        const auto& [read_id, until] = partition.read_in_vain;
        options.reads_content = read_id != segment_id || now >= until;
    }
    if (const auto known = partition.damaged.find(segment_id); known != partition.damaged.end()) {
        options.reads_content = true;
        if (now < known->second.reread_at) options.damage = known->second.result;
    }
    return options;
}

/// One segment at a time, so that a long check does not delay the others.
void TierPresence::step(const Key& key) {
    Check& check = checks_.at(key);
    if (!partitions_.contains(key.first) || check.failed || check.segments_left == 0) {
        checks_.erase(key);
        return;
    }
    --check.segments_left;
    const tiering::RemoteSegment* segment = next_segment(key);
    if (segment == nullptr) {
        MoveFunction<void()> done = std::move(checks_.extract(key).mapped().done);
        if (done) done();
        return;
    }
    ++running_;
    check.losses = partitions_.at(key.first).losses;
    run_round(key,
              std::make_shared<tiering::SegmentAudit>(context_.replica(key.first)->name, *segment,
                                                      audit_options(key, segment->id)));
}

void TierPresence::run_round(const Key& key, const AuditPtr& audit) {
    size_t index = 0;
    for (env::ObjectRequest& request : audit->begin_round()) {
        context_.store().submit(
            std::move(request), {tiering::object_prefix(audit->segment()), {}},
            [this, alive = alive_.watch(), key, audit, index](env::ObjectResponse response,
                                                              Buffer data) {
                if (!alive) return;
                // At once: another check may be about to allow a deletion.
                if (response.outcome == env::ObjectOutcome::NotFound && !checks_.at(key).failed)
                    apply(key, *audit, {tiering::AuditResult::Kind::Missing});
                if (audit->on_response(index, std::move(response), std::move(data)))
                    end_round(key, audit);
            });
        ++index;
    }
}

void TierPresence::end_round(const Key& key, const AuditPtr& audit) {
    context_.objects().compute(
        audit->reads_content(), [audit] { audit->end_round(); },
        [this, alive = alive_.watch(), key, audit] {
            if (!alive) return;
            const bool wanted = !checks_.at(key).failed;
            if (wanted && !audit->result()) return run_round(key, audit);
            --running_;
            queued_.push_back(key);
            if (wanted) apply(key, *audit, *audit->result());
            run_queued();
        });
}

void TierPresence::apply(const Key& key, const tiering::SegmentAudit& audit,
                         const tiering::AuditResult& result) {
    using Kind = tiering::AuditResult::Kind;
    const auto& [id, reason] = key;
    if (result.kind == Kind::Unknown) {
        checks_.at(key).failed = true;
        failure_ = {tiering::StepResult::Failed, result.problem, result.fix};
        return;
    }
    failure_ = {};
    const TierReplica& replica = *context_.replica(id);
    const tiering::RemoteSegment* segment = replica.catalog->find(audit.segment().id);
    if (segment == nullptr || !segment->finished()) return;
    Partition& partition = partitions_.at(id);
    const Instant now = context_.shard().env().clock.now();
    if (result.kind == Kind::Damaged) {
        Damage& damage = partition.damaged[segment->id];
        if (damage.result.stamp != result.stamp || now >= damage.reread_at) {
            log_error(kLeadingLog, "{}: {}; local copies of offsets {} to {} are kept",
                      replica.name.to_string(), result.problem, segment->start.value,
                      segment->end.value);
            damage = {result, now + kDamageRereadPause};
        }
    } else if (result.kind == Kind::Intact) {
        // This audit may have found an object just before another one missed it.
        if (segment->missing && checks_.at(key).losses != partition.losses) return;
        if (audit.reads_content()) partition.damaged.erase(segment->id);
        if (partition.damaged.contains(segment->id)) return;  // another check has found more
        if (precedes_deletion(reason)) checks_.at(key).intact.insert(segment->id);
        if (reason == Reason::Read && audit.reads_content())
            partition.read_in_vain = {segment->id, now + tier_task_interval(context_)};
    }
    const bool missing = result.kind != Kind::Intact;
    if (segment->missing == missing) return;
    if (missing) ++partition.losses;
    if (result.kind == Kind::Missing && replica.catalog->missing_count() == 0) {
        log_error(kLeadingLog,
                  "{}: the store lacks an object of offsets {} to {}; local copies are kept",
                  replica.name.to_string(), segment->start.value, segment->end.value);
    }
    add({id, Reason::Whole}, {watched_range(replica)});
    set_missing_(id, audit.segment().id, missing);
}

}  // namespace millrace::services
