// src/services/tier/tier_uploads.cc: the driver of tiering::Uploader.
#include "services/tier/tier_uploads.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/broker/log_health.h"
#include "millrace/env/clock.h"
#include "services/tier/tier_pace.h"

namespace millrace::services {

using tiering::StepResult;

namespace {

bool may_upload(const TierReplica& replica) {
    return leads_tiered(replica) || replica.catalog->missing_count() > 0;
}

}  // namespace

const tiering::Uploader* TierUploads::of(const tiering::PartitionId& id) const {
    const auto found = partitions_.find(id);
    return found == partitions_.end() ? nullptr : &found->second.machine;
}

void TierUploads::on_inspected(const tiering::PartitionId& id, const tiering::LeaderView& view) {
    const auto found = partitions_.find(id);
    if (found == partitions_.end()) return;
    found->second.machine.on_inspected(context_.shard().env().clock.wall(), view);
    take_turns(id);
}

void TierUploads::stop() {
    alive_.end();
    for (const auto& [id, partition] : partitions_) {
        for (const auto& [upload, running] : partition.transfers) {
            for (const env::ObjectTicket ticket : running.tickets)
                context_.store().cancel(ticket);
        }
    }
    partitions_.clear();
}

void TierUploads::on_image(const metadata::Changes& changes) {
    for (const auto& [id, name] : changes.topics_deleted)
        counts_.erase(name);
    if (changes.configs.empty()) return;
    apply_settings();
    give_slots();
}

void TierUploads::on_replica(const TierReplica& replica) {
    if (may_upload(replica)) {
        partitions_.try_emplace(replica.name.id(), replica.name);
        counts_.try_emplace(replica.name.topic);
    }
    take_turns(replica.name.id());
}

void TierUploads::add_metrics(std::vector<ServiceMetric>& out) const {
    for (const auto& [topic, counts] : counts_) {
        add_topic_metric(out, "RemoteCopyBytesPerSec", "Bytes of segments that were uploaded.",
                         topic, counts.bytes);
        add_topic_metric(out, "RemoteCopyRequestsPerSec", "Attempts to upload a segment.", topic,
                         counts.requests);
        add_topic_metric(out, "RemoteCopyErrorsPerSec", "Failed attempts to upload a segment.",
                         topic, counts.errors);
    }
}

void TierUploads::apply_settings() {
    const config::DynamicSettings& settings = context_.shard().dynamic_settings();
    slots_max_ =
        static_cast<size_t>(std::max(1, settings.remote_log_manager_copier_thread_pool_size));
}

void TierUploads::take_turns(const tiering::PartitionId& id) {
    take_turn(id, false);
    give_slots();
}

/// One slot a turn, so a partition with a long backlog starves no other.
void TierUploads::give_slots() {
    while (slots_ < slots_max_ && !waiting_.empty())
        take_turn(waiting_.take(), true);
}

void TierUploads::take_turn(const tiering::PartitionId& id, bool slot) {
    const auto found = partitions_.find(id);
    if (found == partitions_.end()) return;
    Partition& partition = found->second;
    const TierReplica* replica = context_.replica(id);
    std::optional<tiering::LeaderView> view;
    if (replica != nullptr && may_upload(*replica)) {
        view.emplace(leader_view(*replica, replica->state));
    }
    env::Clock& clock = context_.shard().env().clock;
    tiering::UploaderOutput out;
    partition.machine.on_turn(clock.now(), clock.wall(), view ? &*view : nullptr, slot, out);
    slots_ = slots_ - partition.slots + partition.machine.slots();
    partition.slots = partition.machine.slots();
    context_.pace().on_uploads(slots_ > 0);

    for (const uint64_t upload : out.cancel) {
        Transfer& running = partition.transfers[upload];
        if (std::exchange(running.cancelled, true)) continue;
        for (const env::ObjectTicket ticket : running.tickets)
            context_.store().cancel(ticket);
    }
    for (const uint64_t upload : out.ended)
        partition.transfers.erase(upload);
    deletions_.add(partition.name, std::move(out.abandoned));
    for (const tiering::UploadAction& action : out.actions) {
        const Key key{id, action.upload};
        if (action.step == tiering::UploadStep::Prepare) {
            open(key, action.base, view->leader_epoch);
        } else if (action.step == tiering::UploadStep::Store) {
            store(key);
        } else if (action.step == tiering::UploadStep::PutManifest) {
            put(key, transfer(key).manifest, std::nullopt);
        } else {
            write(key, action.step);
        }
    }
    if (out.wants_slot) waiting_.add(id);
    partition.timer.arm_if_earlier(context_.shard().env().timers, out.wake_at,
                                   [this, id] { take_turns(id); });
    if (!view && partition.machine.idle()) partitions_.erase(found);
}

TierUploads::Transfer& TierUploads::transfer(const Key& key) {
    return partitions_.find(key.partition)->second.transfers[key.upload];
}

void TierUploads::open(const Key& key, Offset base, LeaderEpoch leader_epoch) {
    using Part = broker::OpenSegments::Part;
    std::vector<Part> parts;
    Part& part = add_tier_part<broker::OpenSegments>(parts, key.partition);
    part.leader_epoch = leader_epoch;
    part.base = base;
    ask_partitions_later<broker::OpenSegments>(
        context_.shard(), alive_, std::move(parts), [this, key](std::vector<Part>& answered) {
            Part& opened = answered.front();
            if (opened.error == ErrorCode::CorruptMessage) {
                return on_unreadable(key, opened.base,
                                     "it waits for a repair, or one of its files cannot be read");
            }
            if (opened.error != ErrorCode::None) return step_done(key, {StepResult::NotYet});
            if (!ownership_.is_own()) return step_done(key, ownership_.obstacle());
            transfer(key).source = std::make_shared<tiering::UploadSource>(
                partitions_.find(key.partition)->second.name, std::move(opened.source),
                context_.random_id(), context_.shard().config().node_id,
                context_.shard().env().clock.wall(), context_.objects().cipher());
            check(key);
        });
}

/// At twice the rate to which uploads yield, so that the next segment is ready in time.
void TierUploads::check(const Key& key) {
    const env::Env& env = context_.shard().env();
    const int64_t rate = context_.pace().yield_rate();
    if (rate == INT64_MAX) return check_now(key);
    const uint64_t bytes =
        std::min(tiering::UploadSource::kCheckStepBytes, transfer(key).source->file_bytes());
    const Instant start = std::max(checks_free_at_, env.clock.now());
    checks_free_at_ = start + Duration{static_cast<int64_t>(bytes) * 500'000'000 / rate};
    env.timers.arm(start, [this, watch = alive_.watch(), key] {
        if (watch) check_now(key);
    });
}

void TierUploads::check_now(const Key& key) {
    if (transfer(key).cancelled) return step_done(key, {StepResult::NotYet});
    const std::shared_ptr<tiering::UploadSource> source = transfer(key).source;
    const auto status = std::make_shared<Status>();
    context_.objects().compute(
        true, [source, status] { *status = source->check_more(); },
        [this, watch = alive_.watch(), key, status] {
            if (!watch) return;
            const tiering::UploadSource& checked = *transfer(key).source;
            // Once, in case a rewrite of the segment finds nothing to remove.
            Partition& partition = partitions_.find(key.partition)->second;
            if (const Offset base = checked.segment().start;
                status->errc() == Errc::Corrupt &&
                std::exchange(partition.reported_damage, base) != base) {
                const auto& [topic_id, index] = key.partition;
                broker::report_damage(context_.shard(), topic_id, PartitionIndex(index), base,
                                      status->message());
            }
            if (!status->ok())
                return on_unreadable(key, checked.segment().start, status->message());
            if (!checked.checked()) return check(key);
            partitions_.find(key.partition)
                ->second.machine.on_prepared(key.upload, checked.segment());
            step_done(key, {});
        });
}

void TierUploads::write(const Key& key, tiering::UploadStep step) {
    const tiering::RemotePartition& name = partitions_.find(key.partition)->second.name;
    const tiering::RemoteSegment& segment = transfer(key).source->segment();
    const bool finishes = step == tiering::UploadStep::WriteFinished;
    context_.write(finishes
                       ? tiering::update_record(name, segment, tiering::SegmentState::CopyFinished,
                                                segment.broker, context_.shard().env().clock.wall())
                       : tiering::started_record(name, segment),
                   [this, key, bytes = finishes ? segment.size : 0](WriteOutcome outcome) {
                       Counts* counts = counts_of(key);
                       if (counts != nullptr && outcome == WriteOutcome::Accepted) {
                           counts->bytes += static_cast<uint64_t>(bytes);
                       }
                       step_done(key, step_outcome(outcome));
                   });
}

void TierUploads::store(const Key& key) {
    if (Counts* counts = counts_of(key)) counts->requests += 1;
    const auto made = std::make_shared<Result<tiering::SegmentPuts>>(tiering::SegmentPuts{});
    context_.objects().compute(
        true, [source = transfer(key).source, made] { *made = source->make_puts(); },
        [this, watch = alive_.watch(), key, made] {
            if (!watch) return;
            Transfer& running = transfer(key);
            const Status& status = made->status();
            if (running.cancelled) return step_done(key, {StepResult::NotYet});
            if (status.errc() == Errc::Unsupported) {
                return step_done(key, {StepResult::Failed, "cannot encrypt: " + status.message(),
                                       "Check the key pairs under rsm.config.encryption."});
            }
            if (!status.ok()) {
                return on_unreadable(key, running.source->segment().start, status.message());
            }
            tiering::SegmentPuts& puts = **made;
            running.manifest = std::move(puts.manifest);
            put(key, std::move(puts.indexes), std::nullopt);
            put(key, std::move(puts.log), puts.log_crc32c);
        });
}

void TierUploads::put(const Key& key, env::ObjectRequest request, std::optional<uint32_t> crc32c) {
    Transfer& running = transfer(key);
    running.puts_running += 1;
    running.tickets.push_back(context_.store().submit(
        std::move(request), {{}, crc32c},
        [this, watch = alive_.watch(), key](const env::ObjectResponse& response, const Buffer&) {
            if (watch) on_put(key, response);
        }));
}

void TierUploads::on_put(const Key& key, const env::ObjectResponse& response) {
    Transfer& running = transfer(key);
    if (!response.ok() && running.outcome.result != StepResult::Unclear) {
        const bool unclear = response.outcome == env::ObjectOutcome::Unclear;
        running.outcome = {unclear ? StepResult::Unclear : StepResult::Failed, response.problem,
                           response.fix};
    }
    if (--running.puts_running > 0) return;
    running.tickets.clear();
    step_done(key, std::exchange(running.outcome, {}));
}

void TierUploads::on_unreadable(const Key& key, Offset base, const std::string& reason) {
    step_done(key,
              {StepResult::Damaged,
               fmt::format("the local segment at offset {} is damaged: {}", base.value, reason),
               "Move the leadership to another replica, then move this replica to another "
               "broker. Without another replica, delete the records of that segment."});
}

void TierUploads::step_done(const Key& key, tiering::StepOutcome outcome) {
    Partition& partition = partitions_.find(key.partition)->second;
    const bool failed = outcome.result != StepResult::Done && outcome.result != StepResult::NotYet;
    if (failed && !transfer(key).cancelled) {
        if (Counts* counts = counts_of(key)) counts->errors += 1;
        if (partition.machine.failure().problem.empty()) {
            log_warn(kLeadingLog, "uploads of {} wait: {}", partition.name.to_string(),
                     outcome.problem);
        }
    }
    partition.machine.on_step_done(context_.shard().env().clock.now(), key.upload,
                                   std::move(outcome));
    take_turns(key.partition);
}

TierUploads::Counts* TierUploads::counts_of(const Key& key) {
    const auto found = counts_.find(partitions_.find(key.partition)->second.name.topic);
    return found == counts_.end() ? nullptr : &found->second;
}

}  // namespace millrace::services
