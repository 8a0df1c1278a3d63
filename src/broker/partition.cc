// src/broker/partition.cc: produce, acks and state changes of one partition.
#include "millrace/broker/partition.h"

#include <algorithm>
#include <utility>

#include "broker/partition_dedup.h"
#include "broker/partition_schemas.h"
#include "millrace/base/assert.h"
#include "millrace/base/log.h"
#include "millrace/env/clock.h"
#include "millrace/record/control_record.h"
#include "millrace/storage/earlier_producers.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/log_start_watch.h"
#include "millrace/storage/presumed_gaps.h"
#include "millrace/storage/record_removal.h"
#include "millrace/storage/synced_acks.h"
#include "millrace/storage/unconfirmed_offsets.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kLog{"partition"};
// Larger batches gain nothing from sharing a write.
constexpr size_t kDeferredBatchBytesMax = 32U << 10;
// So long a producer waits for the answer of a leader that is gone: request.timeout.ms of Java's.
constexpr Duration kFirstBatchPatience = seconds(30);
// Followers that have not fetched in this epoch are called again after this part of its age, within these limits.
constexpr int64_t kCallsPerEpochAge = 8;
constexpr Duration kCallPauseMin = milliseconds(20);
constexpr Duration kCallPauseMax = seconds(1);
}

Partition::Partition(PartitionHost& host, TopicPartition name, Uuid topic_id, storage::Log& log,
                     Uuid directory_id, std::shared_ptr<const TopicSettings> settings)
    : host_(host),
      name_(std::move(name)),
      topic_id_(topic_id),
      directory_id_(directory_id),
      log_(&log),
      queue_(host.waiting_bytes) {
    if (!storage::is_start_deliberate(log)) start_witness_.on_inherited(log.log_start_offset());
    set_settings(std::move(settings));
    watch_log();
}

void Partition::watch_log() {
    storage::watch_for_damage(*log_, [this, alive = alive_.watch()] {
        if (alive) host_.on_damage(topic_id_, name_.partition);
    });
    storage::watch_log_start(*log_, [this, alive = alive_.watch()] {
        if (alive) note_change();
    });
    if (storage::damage_of(*log_).needs_repair() || storage::unconfirmed_of(*log_).is_reported() ||
        storage::awaits_comparison(*log_))
        host_.on_damage(topic_id_, name_.partition);
}

Partition::~Partition() {
    stop(ErrorCode::NotLeaderOrFollower);
    alive_.end();
}

void Partition::set_settings(std::shared_ptr<const TopicSettings> settings) {
    if (settings_ && settings->log->flush_messages < settings_->log->flush_messages) {
        // A start takes the high watermark of such a log for synced, also if no append follows.
        host_.timers.post([this, alive = alive_.watch()] {
            if (!alive) return;
            flush_if_due();
            if (offline_ || settings_->log->flush_messages != 1) return;
            log_->flush_async([this, alive](Status status) {
                if (!alive || offline_) return;
                if (status.ok() && (leader_ || (followed_leader() && follows_in_sync_))) status = storage::note_synced_acks(*log_);
                if (!status.ok()) fail(status);
            });
        });
    }
    settings_ = std::move(settings);
    is_mirrored_ = settings_->is_mirrored;
    log_->set_config(settings_->log);
    hold_uncaptured();
    const NodeId self = host_.node_id;
    leader_throttled_ = settings_->leader_throttled.contains(name_.partition, self);
    follower_throttled_ = settings_->follower_throttled.contains(name_.partition, self);
    if (leader_) leader_->set_min_insync_replicas(settings_->topic.min_insync_replicas);
    update_schemas();
    update_dedup();
    update_tier();
}

void Partition::switch_log(storage::Log& log, Uuid directory_id) {
    log.set_high_watermark(high_watermark());
    log_ = &log;
    directory_id_ = directory_id;
    log_->set_config(settings_->log);
    hold_uncaptured();
    update_tier();
    bytes_told_ = log_->size_bytes();
    // No write or flush of the old log may report its end.
    alive_.renew();
    watch_log();
    note_change();
    if (stored_start_.is_storing()) store_log_start();
    retention_waits_ = is_pruning_ = false;
    follower_loads_.end();
    tell_order(&replication::WriteOrder::on_log_replaced);
}

Offset Partition::high_watermark() const {
    return leader_ ? leader_->high_watermark() : log_->high_watermark();
}

Status Partition::apply(const metadata::PartitionImage& image) {
    if (offline_) return {};
    adding_ = image.adding;
    on_tier_change();
    if (tier_) note_completeness(image);
    const bool leads = image.leader == host_.node_id && !must_ask_store(image.leader_epoch);
    if (!leads || !leader_ || image.leader_epoch != leader_epoch_) {
        // An image may skip epochs, and another broker may have led in those.
        const bool stays = leads && leader_ && image.leader_epoch.value - 1 == leader_epoch_.value && !pending_cut();
        const Status status = stays ? lead_next_epoch(image) : leads ? become_leader(image) : become_follower(image);
        if (queue_.awaits_election() && leader_epoch_ >= queue_.expected_epoch()) end_election_wait();
        return status;
    }
    if (image.partition_epoch != partition_epoch_) {
        partition_epoch_ = image.partition_epoch;
        leader_->on_partition_change(host_.clock.now(), image.partition_epoch, image.replicas,
                                     image.isr, output_);
        note_change();
        carry_out(output_);
        settle_deletions();
    }
    return {};
}

Status Partition::become_leader(const metadata::PartitionImage& image) {
    std::unique_ptr<PartitionDedup> window = std::move(dedup_);  // a new epoch leaves the log as it is
    if (leader_) stop(ErrorCode::NotLeaderOrFollower);
    const LeaderEpoch last_epoch = std::exchange(leader_epoch_, image.leader_epoch);
    partition_epoch_ = image.partition_epoch;
    const NodeId last_leader = std::exchange(leader_id_, image.leader);
    hold_uncaptured();
    if (const std::optional<Offset> cut = pending_cut()) {
        const Status status = cut_mirrored(*cut);
        if (status.errc() == Errc::Busy) {
            // The epoch must not begin before the cut. MirrorHost tries again.
            leader_epoch_ = last_epoch;
            leader_id_ = last_leader;
            return become_follower(image);
        }
        MILLRACE_TRY(status);
    }
    dedup_ = std::move(window);
    if (Status status = log_->assign_leader_epoch(leader_epoch_, log_->log_end_offset());
        !status.ok()) {
        fail(status);
        return status;
    }
    replication::LeaderStart start;
    start.self = host_.node_id;
    start.epoch = leader_epoch_;
    start.partition_epoch = partition_epoch_;
    start.replicas = image.replicas;
    start.isr = image.isr;
    start.min_insync_replicas = settings_->topic.min_insync_replicas;
    start.unsynced_end = log_->written_end_offset();  // nobody was told of more, so no more is committed
    start.high_watermark = std::min(log_->high_watermark(), start.unsynced_end);
    order_.on_lead(log_progress(), start.high_watermark, settings_->log->flush_messages < storage::LogConfig::kForever);
    start.log_end = follower_told_end_ = order_.published_end();
    start.replica_lag_time_max = host_.replica_lag_time_max;
    start.now = host_.clock.now();
    led_ = {start.now, start.now, leader_epoch_};
    leader_ = std::make_unique<replication::Leader>(std::move(start));
    if (storage::lacks_earlier_producers(*log_)) {
        log_warn(kLog, "{}: leading without the producers of the batches before offset {}; a retry of one may be stored again",
                 name_.to_string(), log_->local_start_offset().value);
    }
    bytes_told_ = log_->size_bytes();
    log_->set_high_watermark(leader_->high_watermark());
    host_.high_watermarks_moved = true;
    update_dedup();
    if (leader_->has_followers()) {
        // Arms the check of who falls behind.
        leader_->on_tick(host_.clock.now(), output_);
        carry_out(output_);
    }
    begin_epoch();
    return {};
}

/// The log is as it was, so whatever waits for a turn, a write, a sync or the followers goes on waiting.
Status Partition::lead_next_epoch(const metadata::PartitionImage& image) {
    leader_epoch_ = image.leader_epoch;
    partition_epoch_ = image.partition_epoch;
    hold_uncaptured();
    const Offset end = log_->log_end_offset();
    if (Status status = log_->assign_leader_epoch(leader_epoch_, end); !status.ok()) {
        fail(status);
        return status;
    }
    leader_->on_next_epoch(host_.clock.now(), end, partition_epoch_, image.replicas, image.isr, output_);
    carry_out(output_);
    settle_deletions();
    begin_epoch();
    return {};
}

/// Waiting fetches name the last epoch, or have waited for this one.
void Partition::begin_epoch() {
    led_.epoch_began = host_.clock.now();
    watches_.notify(kWakeEveryFetch);
    follower_watches_.notify(kWakeEveryFetch);
    call_absent_followers();
}

/// A follower of Apache Kafka or of an older release adds a partition only when its long poll ends. It may learn
/// of this epoch after the call, so the call is repeated while records or deletions wait for it.
void Partition::call_absent_followers() {
    if (!leader_ || !leader_->awaits_first_fetch()) return;
    if (leader_->high_watermark() >= order_.offered_end() && deletions_.empty()) return;
    host_.call_followers();
    const Instant now = host_.clock.now();
    arm_timer(now + std::clamp(Duration{(now - led_.epoch_began).nanos / kCallsPerEpochAge}, kCallPauseMin, kCallPauseMax));
}

void Partition::stop(ErrorCode error) {
    queue_.end_election_wait();
    dedup_.reset();
    on_tier_change();
    replication::WriteOutput ended;
    order_.on_stop(ended);
    if (leader_) {
        leader_->on_resign(error, output_);
        leader_.reset();
        carry_out(output_);
    }
    for (replication::WriteWaiter& waiter : ended.waiters) waiter.done(error);
    queue_.fail_all(error);
    for (MoveFunction<void()>& done : ended.after_write) done();
    std::vector<PendingDeletion> deletions = std::exchange(deletions_, {});
    for (PendingDeletion& pending : deletions) pending.done(error, -1);
    watches_.notify(kWakeEveryFetch);
    follower_watches_.notify(kWakeEveryFetch);
}

void Partition::go_offline() {
    if (offline_) return;
    offline_ = true;
    stop(ErrorCode::KafkaStorageError);
}

void Partition::fail(const Status& status) {
    if (offline_) return;
    log_error(kLog, "{}: {}; taking the log directory offline", name_.to_string(),
              status.to_string());
    const std::string directory = log_->directory();
    go_offline();
    host_.on_disk_failure(directory, status);
}

bool Partition::on_read_failed(const Status& status) {
    if (offline_ || !storage::note_failed_read(*log_, status)) fail(status);
    return !offline_;
}

ErrorCode Partition::check_epoch(int32_t current_leader_epoch, bool leader_needed) const {
    if (offline_) return ErrorCode::KafkaStorageError;
    if (current_leader_epoch != -1) {
        if (current_leader_epoch < leader_epoch_.value) return ErrorCode::FencedLeaderEpoch;
        if (current_leader_epoch > leader_epoch_.value) return ErrorCode::UnknownLeaderEpoch;
    }
    if (leader_needed && !leader_) return ErrorCode::NotLeaderOrFollower;
    return ErrorCode::None;
}

PartitionTraffic& PartitionTraffic::operator+=(const PartitionTraffic& more) {
    produce_requests += more.produce_requests;
    failed_produce_requests += more.failed_produce_requests;
    records_in += more.records_in;
    bytes_in += more.bytes_in;
    fetch_requests += more.fetch_requests;
    failed_fetch_requests += more.failed_fetch_requests;
    bytes_out += more.bytes_out;
    replicated_bytes_in += more.replicated_bytes_in;
    replicated_bytes_out += more.replicated_bytes_out;
    reassigned_bytes_in += more.reassigned_bytes_in;
    reassigned_bytes_out += more.reassigned_bytes_out;
    return *this;
}

void Partition::produce(AppendRecords::Part& part, int16_t acks) {
    traffic_.produce_requests += 1;
    const size_t bytes = part.batch.size();
    const uint64_t records = bytes < record::kBatchHeaderBytes
                                 ? 0
                                 : static_cast<uint64_t>(record::BatchView(part.batch.view()).record_count());
    append_of_client(part, acks);
    if (part.outcome.error != ErrorCode::None) {
        traffic_.failed_produce_requests += 1;
        return;
    }
    traffic_.bytes_in += bytes;
    traffic_.records_in += records;
}

[[gnu::cold, gnu::noinline]] static void refuse_mounted(ProduceOutcome& outcome) {
    outcome.error = ErrorCode::PolicyViolation;
    outcome.error_message = "The topic is read-only: it is mounted from the store of another cluster.";
}

void Partition::append_of_client(AppendRecords::Part& part, int16_t acks) {
    ProduceOutcome& outcome = part.outcome;
    ErrorCode closed = check_epoch(-1, true);
    const bool leads = closed == ErrorCode::None;
    if (is_mirrored_ && leads) [[unlikely]] return refuse_mirrored(outcome);
    if (leads && acks == -1) closed = leader_->check_acks_all();
    if (closed != ErrorCode::None) {
        outcome = {};  // what was found in the contents elsewhere does not matter
        outcome.error = closed;
        if (leads) outcome.log_start_offset = log_->log_start_offset().value;
        return;
    }
    const WallMs now = host_.clock.wall();
    if (!part.checked) AppendRecords::check(part, settings_->produce, name_, now, host_.scratch);
    if (outcome.error != ErrorCode::None) {
        if (!settings_->topic.remote_mount_url.empty()) return refuse_mounted(outcome);
        // MESSAGE_TOO_LARGE and CORRUPT_MESSAGE are found before Kafka knows the log's start.
        if (outcome.error != ErrorCode::MessageTooLarge &&
            outcome.error != ErrorCode::CorruptMessage) {
            outcome.log_start_offset = log_->log_start_offset().value;
        }
        return;
    }
    storage::AppendInput input;
    input.batch = std::move(part.batch);
    input.guard = part.guard;
    input.now = now;
    // With acks=0 nobody waits for a shared write, and its failure has to close the connection now.
    input.may_defer = acks != 0 && input.batch.size() <= kDeferredBatchBytesMax;
    append(std::move(input), outcome);
}

/// Retriable for every client, and one of those after which it asks for the leader again: it may be
/// another one by then.
void Partition::refuse_for_space(ProduceOutcome& outcome) {
    outcome.error = ErrorCode::KafkaStorageError;
    outcome.error_message = "The leader's disk is full; produce requests are rejected until it has free space";
    outcome.log_start_offset = log_->log_start_offset().value;
    host_.on_no_room(*this);
}

/// A producer's first batch went to the leader before this one and comes again; a later one came
/// straight here. The log does not know the producer and would take any sequence for its first, and
/// the first batch would be out of order until the producer gives it up. After a while whoever goes
/// on in the middle is one that the log has forgotten.
bool Partition::overtakes_first(ProducerId producer, int32_t sequence) const {
    if (sequence <= 0 || led_.first_epoch <= LeaderEpoch(0)) return false;
    if (host_.clock.now() >= led_.since + kFirstBatchPatience) return false;
    return !log_->producer(producer);
}

void Partition::append(storage::AppendInput input, ProduceOutcome& outcome) {
    const bool of_client = input.origin == storage::AppendOrigin::Client;
    const auto use = of_client ? storage::SpaceUse::Records : storage::SpaceUse::Coordination;
    const auto refused = [&](const RefusedBatches::Key& key) {
        queue_.note_refused(host_.clock.now(), key, ErrorCode::KafkaStorageError);
        refuse_for_space(outcome);
    };
    const auto key = RefusedBatches::key_of(record::BatchView(input.batch.view()));
    const storage::Room room = host_.room_for(directory_id_, use, input.batch.size());
    if (room == storage::Room::None) return refused(key);
    if (const ErrorCode earlier = queue_.refusal_of(host_.clock, key); earlier != ErrorCode::None) {
        if (earlier == ErrorCode::KafkaStorageError) return refuse_for_space(outcome);
        outcome.error = earlier;
        return;
    }
    if (of_client && overtakes_first(key.producer, key.sequence)) {
        outcome.error = ErrorCode::NotLeaderOrFollower;
        outcome.log_start_offset = log_->log_start_offset().value;
        return;
    }
    input.may_defer = (input.may_defer || log_->write_may_wait()) && room == storage::Room::Plenty;
    input.leader_epoch = leader_epoch_;
    Result<storage::AppendOutcome> appended = log_->append(std::move(input));
    if (!appended.ok()) {
        fail(appended.status());
        outcome.error = ErrorCode::KafkaStorageError;
        return;
    }
    outcome.error = appended->error;
    if (outcome.error == ErrorCode::KafkaStorageError) return refused(key);
    if (outcome.error != ErrorCode::RecordListTooLarge) {
        outcome.log_start_offset = log_->log_start_offset().value;
    }
    if (outcome.error != ErrorCode::None) return;
    outcome.base_offset = appended->base_offset.value;
    outcome.log_append_time_ms = appended->log_append_time.value;
    outcome.required = appended->last_offset + 1;
    if (appended->duplicate) return;
    on_appended();
    // The flush that it started, or a deferred write in it, may have failed at once: then nothing
    // may be acknowledged.
    if (!offline_) return;
    outcome.error = ErrorCode::KafkaStorageError;
    outcome.base_offset = -1;
}

ProduceOutcome Partition::append_internal(Buffer batch, storage::VerificationGuard guard) {
    ProduceOutcome outcome;
    outcome.error = check_epoch(-1, true);
    if (outcome.error == ErrorCode::None) outcome.error = leader_->check_acks_all();
    if (outcome.error != ErrorCode::None) return outcome;
    if (batch.size() > static_cast<size_t>(settings_->topic.max_message_bytes)) {
        outcome.error = ErrorCode::MessageTooLarge;
        return outcome;
    }
    storage::AppendInput input;
    input.batch = std::move(batch);
    input.origin = storage::AppendOrigin::Coordinator;
    input.guard = guard;
    input.now = host_.clock.wall();
    append(std::move(input), outcome);
    return outcome;
}

ProduceOutcome Partition::append_marker(const MarkerAppend& marker) {
    ProduceOutcome outcome;
    outcome.error = check_epoch(-1, true);
    if (outcome.error == ErrorCode::None) outcome.error = leader_->check_acks_all();
    if (outcome.error != ErrorCode::None) return outcome;
    if (!settings_->topic.remote_mount_url.empty() || is_mirrored_) {
        // The transaction has no records here, and the next offset belongs to the other cluster.
        outcome.required = Offset(0);
        return outcome;
    }
    storage::AppendInput input;
    input.now = host_.clock.wall();
    input.batch = record::make_end_txn_batch(marker.producer_id, marker.producer_epoch,
                                             {marker.commit, marker.coordinator_epoch}, input.now);
    input.origin = storage::AppendOrigin::Coordinator;
    input.transaction_version = marker.transaction_version;
    append(std::move(input), outcome);
    return outcome;
}

bool Partition::must_wait(Offset required, int16_t acks) const {
    if (offline_ || !leader_) return true;  // when_acked says why it failed
    if (acks == 0) return log_->written_end_offset() < required;
    return (acks == -1 ? leader_->high_watermark() : order_.published_end()) < required;
}

void Partition::when_acked(Offset required, int16_t acks, Instant deadline,
                           MoveFunction<void(ErrorCode)> done) {
    if (offline_ || !leader_) {
        done(offline_ ? ErrorCode::KafkaStorageError : ErrorCode::NotLeaderOrFollower);
        return;
    }
    if (acks != -1) {
        if (must_wait(required, acks)) {
            order_.wait_for(required, std::move(done));
        } else {
            done(ErrorCode::None);
        }
        return;
    }
    if (free_acks_.empty()) {
        free_acks_.push_back(acks_.size());
        acks_.emplace_back();
    }
    const replication::AckWaiterId id = free_acks_.back();
    free_acks_.pop_back();
    acks_[id] = std::move(done);
    leader_->park_ack(id, required, deadline, host_.clock.now(), output_);
    carry_out(output_);
}

void Partition::carry_out(replication::LeaderOutput& output) {
    if (output.high_watermark_moved) {
        host_.high_watermarks_moved = true;
        if (leader_) log_->set_high_watermark(leader_->high_watermark());
        const uint64_t size = log_->size_bytes();
        if (!watches_.empty()) {
            watches_.notify(size > bytes_told_ ? static_cast<int64_t>(size - bytes_told_)
                                               : kWakeEveryFetch);
        }
        bytes_told_ = size;
        if (!follower_watches_.empty()) follower_watches_.notify(0);
        if (on_high_watermark_) on_high_watermark_();
    }
    std::vector<MoveFunction<void(ErrorCode)>> ready;
    std::vector<ErrorCode> errors;
    for (const replication::AckDone& done : output.acks) {
        MILLRACE_ASSERT(done.waiter < acks_.size(), "an ack of an unknown waiter");
        ready.push_back(std::move(acks_[done.waiter]));
        errors.push_back(done.error);
        free_acks_.push_back(done.waiter);
    }
    const Instant wake_at = output.wake_at;
    std::optional<replication::IsrProposal> proposal = std::move(output.propose);
    output.clear();
    arm_timer(wake_at);
    if (proposal.has_value()) host_.on_isr_proposal(*this, *std::move(proposal));
    for (size_t i = 0; i < ready.size(); ++i) ready[i](errors[i]);
}

/// An earlier wake-up that is armed stays: the machine says then what comes next.
void Partition::arm_timer(Instant wake_at) {
    if (wake_at == Instant::never()) return;
    timer_.arm_if_earlier(host_.timers, wake_at, [this] {
        if (!leader_) return;
        leader_->on_tick(host_.clock.now(), output_);
        carry_out(output_);
        settle_deletions();
        call_absent_followers();
    });
}

}  // namespace millrace::broker
