// src/broker/repair/replica_comparer.cc: the reads of a comparison, their pace, and their retries.
#include "broker/repair/replica_comparer.h"

#include <algorithm>

#include "broker/repair/log_repair.h"
#include "broker/repair/log_walk.h"
#include "broker/repair/replica_reads.h"
#include "millrace/base/log.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/background.h"
#include "millrace/storage/presumed_gaps.h"

namespace millrace::broker {

namespace {
using storage::LogComparison;

constexpr LogChannel kComparerLog{"repair"};
/// A turn then only looks whether other replicas are left.
constexpr Duration kScrubberOffPause = seconds(60);
constexpr Duration kComparisonRetryPause = milliseconds(100);
/// A comparison waits for a replica as long as it has worked so far, within these limits.
constexpr Duration kComparisonWaitMin = seconds(2);
constexpr Duration kComparisonWaitMax = seconds(60);

LogComparison::Goal comparison_goal(const storage::Log& log) {
    const bool deletes = log.config().cleanup_delete || log.config().tiered;
    return {deletes ? log.local_start_offset() : Offset(0), storage::uncleaned_from(log), deletes};
}

ErrorCode store_difference(Shard& owner, const ReplicaComparer::Key& key,
                           const LogComparison::Goal& goal, storage::OffsetRange offsets) {
    Partition* partition = owner.log_repair().online(key);
    if (partition == nullptr) return ErrorCode::ReplicaNotAvailable;
    // A change of cleanup.policy may explain it.
    const LogComparison::Goal now = comparison_goal(partition->log());
    if (now.dense_from != goal.dense_from || now.allows_deletion != goal.allows_deletion)
        return ErrorCode::ReplicaNotAvailable;
    // A report ends when the log start passes it, but this log start may be the difference.
    if (!goal.allows_deletion)
        offsets.end = std::max(offsets.end, partition->log().log_start_offset() + 1);
    storage::UnconfirmedOffsets found;
    found.differing.add(offsets);
    return owner.log_repair().unconfirmed().take(key, found);
}

ErrorCode store_uncompared(Shard& owner, const ReplicaComparer::Key& key, Partition& partition) {
    const storage::Log& log = partition.log();
    if (!storage::awaits_comparison(log)) return ErrorCode::None;  // it has been replaced by a copy
    storage::UnconfirmedOffsets found;
    const Offset from = comparison_goal(log).allows_deletion ? log.local_start_offset() : Offset(0);
    found.uncompared.add({from, log.log_end_offset()});
    if (found.is_reported() && storage::withholds_copies(log)) {
        log_error(kComparerLog,
                  "{} has gaps that no file explains, and no other replica to compare them with; "
                  "see `millrace log status`",
                  partition.name().to_string());
    }
    return owner.log_repair().unconfirmed().take(key, found);
}

void await_again(Shard& owner, const ReplicaComparer::Key& key) {
    Partition* partition = owner.log_repair().online(key);
    if (partition == nullptr) return;
    const Status stored = storage::require_comparison(partition->log());
    if (!stored.ok()) partition->on_load_failed(stored);
}
}  // namespace

struct ReplicaComparer::OwnLog {
    LogComparison::Goal goal;
    Offset high_watermark;
    Offset end;
    bool awaits_comparison = false;
    bool is_tiered = false;
};

ReplicaComparer::ReplicaComparer(Shard& control, ClusterClient& client, LogHealth& health)
    : shard_(control),
      client_(client),
      health_(health),
      bytes_per_second_(control.config().number("log.scrub.bytes.per.second")) {}

ReplicaComparer::~ReplicaComparer() { alive_.end(); }

void ReplicaComparer::add(const Key& key, bool is_copy_waiting) {
    const metadata::TopicImage* topic = shard_.image().topics.find(key.first);
    if (topic == nullptr) return;
    const auto [place, is_new] = work_.try_emplace(key);
    Work& work = place->second;
    if (is_new) due_.emplace(work.due = shard_.env().clock.now(), key);
    if (!is_copy_waiting) return schedule();
    work.duty.on_copy_withheld(shard_.env().clock.now());
    if (!std::exchange(work.has_held_copy, true)) {
        log_info(kComparerLog,
                 "{}-{} is compared with the other replicas before one of them copies it",
                 topic->name, key.second.value);
    }
    if (job_ && job_->key == key) {
        job_->is_urgent = true;
    } else if (!std::exchange(work.is_urgent, true)) {
        urgent_.push_back(key);
    }
    if (job_ && job_->pauses) wait({}, &ReplicaComparer::proceed);
    schedule();
}

void ReplicaComparer::begin_anew(const Key& key) {
    if (const auto found = work_.find(key); found != work_.end()) found->second.duty.on_patched();
    if (job_ && job_->key == key) job_->is_outdated = true;
}

void ReplicaComparer::schedule() {
    MILLRACE_ASSERT(work_.size() == due_.size() + (job_ ? 1 : 0), "each log gets its turn");
    health_.uncompared = work_.size();
    health_.uncomparable = bytes_per_second_ == 0 ? work_.size() : warned_;
    if (job_ || due_.empty()) return;
    if (!urgent_.empty()) return wait({}, &ReplicaComparer::begin);
    wait(due_.begin()->first - shard_.env().clock.now(), &ReplicaComparer::begin);
}

void ReplicaComparer::wait(Duration time, Step step) {
    timer_.arm(shard_.env().timers, shard_.env().clock.now() + std::max(time, Duration{}),
               [this, step] { (this->*step)(); });
}

bool ReplicaComparer::are_in_sync(const Key& key, NodeId other) const {
    const auto* state = shard_.image().topics.partition(key.first, key.second);
    return state != nullptr && state->in_isr(other) && state->in_isr(shard_.config().node_id);
}

void ReplicaComparer::begin() {
    const Key key = urgent_.empty() ? due_.begin()->second : urgent_.front();
    if (!urgent_.empty()) urgent_.pop_front();
    Work& work = work_.at(key);
    due_.erase({work.due, key});
    job_.emplace(Job{key, std::exchange(work.is_urgent, false)});
    job_->began = job_->progressed = shard_.env().clock.now();
    const NodeId self = shard_.config().node_id;
    const auto* state = shard_.image().topics.partition(key.first, key.second);
    if (state == nullptr) return forget();
    job_->name = {shard_.image().topics.find(key.first)->name, key.second};
    // No new replica has copied this one meanwhile, so its gaps go with it.
    if (!state->has_replica(self)) {
        if (!work.duty.has_witness()) {
            log_warn(kComparerLog, "{} was moved off this broker before its comparison",
                     job_->name.to_string());
        }
        return forget();
    }
    std::vector<ComparisonDuty::Other> others;
    for (const NodeId id : state->replicas) {
        if (id != self) others.push_back({id, are_in_sync(key, id)});
    }
    const ComparisonDuty::Turn turn = work.duty.next(job_->began, others, job_->is_urgent);
    job_->other = turn.other;
    switch (turn.action) {
        case ComparisonDuty::Action::Compare:
            if (bytes_per_second_ == 0 && !job_->is_urgent) return end_job(kScrubberOffPause);
            return ask_for_end();
        case ComparisonDuty::Action::Wait: return end_job(work.duty.pause());
        case ComparisonDuty::Action::End: return conclude(false);
        case ComparisonDuty::Action::EndUnconfirmed: return conclude(true);
    }
}

void ReplicaComparer::proceed() {
    job_->pauses = false;
    if (!are_in_sync(job_->key, job_->other))
        return retry(&ReplicaComparer::proceed, "one of the two is not in sync");
    LogComparison& machine = *job_->machine;
    switch (machine.need()) {
        case LogComparison::Need::End: return ask_for_end();
        case LogComparison::Need::Nothing: return report();
        case LogComparison::Need::Work:
            return shard_.env().background.run([running = job_->machine] { running->run(); },
                                               [this, alive = alive_.watch()] {
                                                   if (alive) proceed();
                                               });
        case LogComparison::Need::Batches: break;
    }
    const bool is_own = machine.side() == LogComparison::Side::Own;
    read_replica(client_, is_own ? shard_.config().node_id : job_->other,
                 read_at(machine.position()),
                 [this, alive = alive_.watch()](const ReplicaBatches& answer) {
                     if (alive) on_batches(answer);
                 });
}

ReplicaRead ReplicaComparer::read_at(Offset offset) const {
    return {job_->key.first, job_->key.second, offset, ReplicaRead::Terms::Compared,
            job_->name.topic};
}

/// This broker may not know yet that it has left the ISR, so its own log end is not enough.
void ReplicaComparer::ask_for_end() {
    read_log_end(client_, job_->other, read_at(Offset(0)),
                 [this, alive = alive_.watch()](std::optional<Offset> end) {
                     if (!alive) return;
                     const char* const reason = "the other replica does not give its log end";
                     if (!end && !job_->machine) return fail(reason);
                     if (!end) return retry(&ReplicaComparer::proceed, reason);
                     job_->other_end = *end;
                     await_commit();
                 });
}

void ReplicaComparer::await_commit() {
    shard_.shards().call<std::optional<OwnLog>>(
        shard_.shards().owner(job_->key.first, job_->key.second),
        [key = job_->key](Shard& owner) -> std::optional<OwnLog> {
            Partition* partition = owner.log_repair().online(key);
            if (partition == nullptr) return std::nullopt;
            const storage::Log& log = partition->log();
            return OwnLog{comparison_goal(log), log.high_watermark(), log.log_end_offset(),
                          storage::awaits_comparison(log), log.config().tiered};
        },
        [this, alive = alive_.watch()](const std::optional<OwnLog>& log) {
            if (alive) on_own_log(log);
        });
}

void ReplicaComparer::on_own_log(const std::optional<OwnLog>& log) {
    if (!log) return fail("this replica is offline");
    if (!log->awaits_comparison) return conclude(false);  // it has been replaced by a copy
    if (!job_->end) job_->end = std::max(log->end, job_->other_end);
    if (log->high_watermark < *job_->end)
        return retry(&ReplicaComparer::await_commit, "the last records are not committed");
    if (!job_->machine) {
        job_->goal = log->goal;
        job_->is_tiered = log->is_tiered;
        job_->machine = std::make_shared<LogComparison>(log->goal);
    }
    job_->machine->on_end(*std::exchange(job_->end, std::nullopt));
    job_->progressed = shard_.env().clock.now();
    proceed();
}

void ReplicaComparer::on_batches(const ReplicaBatches& answer) {
    LogComparison& machine = *job_->machine;
    const bool is_own = machine.side() == LogComparison::Side::Own;
    if (answer.answered && !answer.batches.empty()) {
        machine.on_batches(answer.batches);
    } else if (answer.answered && answer.lacks_until > machine.position() &&
               answer.lacks_until != storage::kOffsetMax) {
        machine.on_log_start(answer.lacks_until);
    } else if (answer.ends_with_gap_to > machine.position() && !job_->is_tiered) {
        // In a tiered topic, Apache Kafka also gives no batches if its store is slow.
        machine.on_gap(answer.ends_with_gap_to);
    } else {
        const char* const reason =
            is_own ? "this replica cannot be read" : "the other replica does not give its batches";
        // A broker that denies READ would otherwise hold up each of the other logs.
        return job_->has_read_other ? retry(&ReplicaComparer::proceed, reason) : fail(reason);
    }
    job_->has_read_other = job_->has_read_other || !is_own;
    job_->progressed = shard_.env().clock.now();
    job_->pauses = !job_->is_urgent && urgent_.empty();
    if (!job_->pauses) return wait({}, &ReplicaComparer::proceed);
    // Each of the two replicas is read at the scrubber's pace.
    wait(scrub_time(answer.batches.size() / 2, bytes_per_second_), &ReplicaComparer::proceed);
}

void ReplicaComparer::report() {
    const LogComparison::Outcome& outcome = job_->machine->outcome();
    if (outcome.verdict == LogComparison::Verdict::Undecided) return fail(outcome.reason);
    const auto next = [this] {
        Work& work = work_.at(job_->key);
        if (!job_->is_outdated) work.duty.on_compared(job_->other);
        warned_ -= std::exchange(work.has_warned, false) ? 1 : 0;
        end_job({});
    };
    if (outcome.verdict == LogComparison::Verdict::Same) {
        log_info(kComparerLog, "{} agrees with the replica on broker {}", job_->name.to_string(),
                 job_->other.value);
        return next();
    }
    const bool is_own = outcome.holder == LogComparison::Side::Own;
    log_error(kComparerLog,
              "{} differs from the replica on broker {} within offsets {}-{}. The first difference "
              "is a record that only broker {} serves; see `millrace log status`",
              job_->name.to_string(), job_->other.value, outcome.offsets.begin.value,
              outcome.offsets.end.value - 1,
              (is_own ? shard_.config().node_id : job_->other).value);
    shard_.shards().call<ErrorCode>(
        shard_.shards().owner(job_->key.first, job_->key.second),
        [key = job_->key, goal = job_->goal, offsets = outcome.offsets](Shard& owner) {
            return store_difference(owner, key, goal, offsets);
        },
        [this, alive = alive_.watch(), next](ErrorCode error) {
            if (alive) error == ErrorCode::None ? next() : fail("the difference cannot be stored");
        });
}

void ReplicaComparer::conclude(bool is_unconfirmed) {
    shard_.shards().call<bool>(
        shard_.shards().owner(job_->key.first, job_->key.second),
        [key = job_->key, is_unconfirmed](Shard& owner) {
            Partition* partition = owner.log_repair().online(key);
            if (partition == nullptr) return false;
            if (is_unconfirmed && store_uncompared(owner, key, *partition) != ErrorCode::None)
                return false;
            const Status ended = storage::end_comparison(partition->log());
            if (!ended.ok()) partition->on_load_failed(ended);
            return ended.ok();
        },
        [this, alive = alive_.watch()](bool has_ended) {
            if (!alive) return;
            if (has_ended && job_->is_outdated) {  // a patch has overtaken this call
                shard_.shards().tell(shard_.shards().owner(job_->key.first, job_->key.second),
                                     [key = job_->key](Shard& owner) { await_again(owner, key); });
                return end_job({});
            }
            if (has_ended) return forget();
            ComparisonDuty& duty = work_.at(job_->key).duty;
            duty.on_failed();
            end_job(duty.pause());
        });
}

void ReplicaComparer::retry(Step step, std::string_view reason) {
    const Duration patience =
        std::clamp(job_->progressed - job_->began, kComparisonWaitMin, kComparisonWaitMax);
    if (shard_.env().clock.now() >= job_->progressed + patience) return fail(reason);
    wait(kComparisonRetryPause, step);
}

void ReplicaComparer::fail(std::string_view reason) {
    Work& work = work_.at(job_->key);
    work.duty.on_failed();
    if (work.duty.keeps_failing() && !std::exchange(work.has_warned, true)) {
        ++warned_;
        log_warn(kComparerLog, "{} cannot be compared with the replica on broker {} yet: {}",
                 job_->name.to_string(), job_->other.value, reason);
    }
    // The next attempt reads the same batches again, so a long one is not repeated at once.
    end_job(std::max(work.duty.pause(), job_->progressed - job_->began));
}

void ReplicaComparer::forget() {
    warned_ -= work_.extract(job_->key).mapped().has_warned ? 1 : 0;
    end_job({});
}

void ReplicaComparer::end_job(Duration pause) {
    if (const auto left = work_.find(job_->key); left != work_.end())
        due_.emplace(left->second.due = shard_.env().clock.now() + pause, job_->key);
    job_.reset();
    schedule();
}

}  // namespace millrace::broker
