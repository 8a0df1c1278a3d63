// src/services/tier/tier_deletions.cc: the driver of tiering::Deleter.
#include "services/tier/tier_deletions.h"

#include <iterator>

#include "millrace/env/clock.h"
#include "millrace/tiering/keys.h"

namespace millrace::services {

namespace {

/// A manifest stands for a whole segment, so it goes first.
constexpr tiering::ObjectKind kRemovalOrder[] = {
    tiering::ObjectKind::Manifest, tiering::ObjectKind::Log, tiering::ObjectKind::Indexes};

}  // namespace

void TierDeletions::add(const tiering::RemotePartition& name,
                        std::vector<tiering::Doomed> segments) {
    if (segments.empty()) return;
    const Duration settle = tiering::settle_time(tier_task_interval(context_));
    Partition& partition = partitions_.try_emplace(name.id(), name, settle).first->second;
    for (tiering::Doomed& doomed : segments)
        partition.machine.on_doomed(std::move(doomed));
    take_turns(name.id());
}

void TierDeletions::withdraw(const tiering::PartitionId& id) {
    const auto found = partitions_.find(id);
    if (found == partitions_.end()) return;
    found->second.machine.on_withdrawn();
    if (found->second.machine.idle()) partitions_.erase(found);
}

const tiering::Deleter* TierDeletions::of(const tiering::PartitionId& id) const {
    const auto found = partitions_.find(id);
    return found == partitions_.end() ? nullptr : &found->second.machine;
}

void TierDeletions::when_done(std::function<void(const tiering::PartitionId&)> listener) {
    listeners_.push_back(std::move(listener));
}

void TierDeletions::stop() {
    alive_.end();
    partitions_.clear();
}

void TierDeletions::on_image(const metadata::Changes& changes) {
    for (const auto& [id, name] : changes.topics_deleted)
        counts_.erase(name);
}

void TierDeletions::on_replica_gone(const tiering::PartitionId& id) {
    const tiering::Deleter* machine = of(id);
    if (machine != nullptr && machine->idle()) partitions_.erase(id);
}

void TierDeletions::add_metrics(std::vector<ServiceMetric>& out) const {
    std::map<std::string, Counts> all = counts_;
    for (const auto& [id, replica] : context_.replicas()) {
        if (leads_tiered(replica)) all.try_emplace(replica.name.topic);
    }
    for (const auto& [topic, counts] : all) {
        add_topic_metric(out, "RemoteDeleteRequestsPerSec",
                         "Attempts to delete a segment from the store.", topic, counts.requests);
        add_topic_metric(out, "RemoteDeleteErrorsPerSec",
                         "Failed attempts to delete a segment from the store.", topic,
                         counts.errors);
    }
}

void TierDeletions::take_turns(const tiering::PartitionId& id) {
    env::Clock& clock = context_.shard().env().clock;
    turns_.add(id);
    while (running_ < kRunningMax && !turns_.empty()) {
        const auto found = partitions_.find(turns_.take());
        if (found == partitions_.end()) continue;
        Partition& partition = found->second;
        tiering::DeleterOutput out;
        partition.machine.on_turn(clock.now(), clock.wall(), out);
        partition.timer.arm_if_earlier(context_.shard().env().timers, out.wake_at,
                                       [this, own = found->first] { take_turns(own); });
        if (out.again) turns_.add(found->first);
        if (out.action) run(partition.name, *out.action);
        if (partition.machine.empty(clock.wall()) && partition.machine.failure().problem.empty()) {
            partitions_.erase(found);
        }
    }
}

void TierDeletions::run(const tiering::RemotePartition& name, const tiering::DeleteAction& action) {
    running_ += 1;
    const tiering::RemoteSegment& segment = action.segment;
    if (action.step == tiering::DeleteStep::Remove) return remove(name, segment, 0);
    const auto state = action.step == tiering::DeleteStep::WriteStarted
                           ? tiering::SegmentState::DeleteStarted
                           : tiering::SegmentState::DeleteFinished;
    context_.write(tiering::update_record(name, segment, state, context_.shard().config().node_id,
                                          segment.event_time),
                   [this, id = name.id(), segment_id = segment.id](WriteOutcome outcome) {
                       step_done(id, segment_id, step_outcome(outcome));
                   });
}

void TierDeletions::remove(const tiering::RemotePartition& name,
                           const tiering::RemoteSegment& segment, size_t object) {
    context_.store().submit(
        env::ObjectRequest::remove(tiering::object_key(name, segment, kRemovalOrder[object])),
        {tiering::object_prefix(segment), {}},
        [this, watch = alive_.watch(), name, segment, object](const env::ObjectResponse& response,
                                                              const Buffer&) {
            if (!watch) return;
            if (response.ok() && object + 1 < std::size(kRemovalOrder)) {
                return remove(name, segment, object + 1);
            }
            count(name, !response.ok());
            if (response.ok()) return step_done(name.id(), segment.id, {});
            step_done(name.id(), segment.id,
                      {tiering::StepResult::Failed, response.problem, response.fix});
        });
}

void TierDeletions::step_done(const tiering::PartitionId& id, const Uuid& segment_id,
                              tiering::StepOutcome outcome) {
    running_ -= 1;
    Partition& partition = partitions_.find(id)->second;
    if (outcome.result == tiering::StepResult::Failed &&
        partition.machine.failure().problem.empty()) {
        log_warn(kLeadingLog, "a deletion of a remote segment of {} waits: {}",
                 partition.name.to_string(), outcome.problem);
    }
    partition.machine.on_step_done(context_.shard().env().clock.now(), segment_id,
                                   std::move(outcome));
    if (partition.machine.idle() && partition.machine.failure().problem.empty()) {
        for (const auto& listener : listeners_)
            listener(id);
    }
    take_turns(id);
}

void TierDeletions::count(const tiering::RemotePartition& name, bool failed) {
    if (context_.shard().image().topics.find(name.topic_id) == nullptr) return;
    Counts& counts = counts_[name.topic];
    counts.requests += 1;
    counts.errors += failed ? 1 : 0;
}

}  // namespace millrace::services
