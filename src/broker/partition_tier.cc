// src/broker/partition_tier.cc: a replica of a tiered topic: its reports, and local deletion.
#include <algorithm>
#include <deque>
#include <utility>

#include "millrace/base/backoff.h"
#include "millrace/base/log.h"
#include "millrace/broker/partition.h"
#include "millrace/env/disk.h"
#include "millrace/env/timer.h"
#include "millrace/record/control_record.h"
#include "millrace/storage/log_seed.h"
#include "millrace/storage/record_removal.h"
#include "millrace/storage/unconfirmed_offsets.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kReplicaTierLog{"tier"};
/// While a closed segment is not stable. Watching the high watermark would slow down every append.
constexpr Backoff kStableCheck{milliseconds(2), seconds(1)};
/// Tiered ends that wait for dedup.window.ms to pass, at equal distances in time.
constexpr int64_t kAgingEndsMax = 8;
}  // namespace

/// Exists while the topic is tiered. Everything that it starts holds it weakly.
class PartitionTier : public std::enable_shared_from_this<PartitionTier> {
  public:
    explicit PartitionTier(Partition& partition)
        : partition_(partition),
          host_(partition.host_),
          topic_id_(partition.topic_id_),
          index_(partition.name_.partition) {}
    ~PartitionTier() { report_gone(); }
    PartitionTier(const PartitionTier&) = delete;
    PartitionTier& operator=(const PartitionTier&) = delete;

    /// Runs local retention and reports the replica, after the present event.
    void note() {
        changed_ = true;
        pause_.reset();
        look_later();
    }

    void look_later() {
        if (std::exchange(due_, true)) return;
        host_.timers.post([weak = weak_from_this()] {
            if (const auto self = weak.lock()) self->look(0);
        });
    }

    void on_retention_check() {
        rolled_at_ = kNoOffset;
        look_later();
    }

    /// Listens to the partition's present log.
    void attach() {
        storage::Log& log = *partition_.log_;
        if (std::exchange(log_, &log) == &log) return;
        ++generation_;
        log_generation_ = log.generation();
        log.set_tier_listener([weak = weak_from_this()] {
            if (const auto self = weak.lock()) self->on_log_changed();
        });
    }

    uint64_t generation() const { return generation_; }
    const std::optional<TieredEnd>& end() const { return end_; }

    bool set_end(const TieredEnd& end) {
        if (!fits(end)) return false;
        if (end_ && end.last < end_->last) forget_aging();
        end_ = end;
        look_later();
        return true;
    }

    void confirm(Offset end) {
        confirmed_end_ = end;
        look_later();
    }
    Offset unconfirmed_end() const { return unconfirmed_end_; }

    void note_store_asked(LeaderEpoch epoch) { store_asked_in_ = epoch; }
    bool has_asked_store(LeaderEpoch epoch) const { return store_asked_in_ == epoch; }

    /// Something other than the log's own files says that it has all committed records.
    bool is_complete() const { return is_complete_; }
    void set_complete(bool is_complete) { is_complete_ = is_complete; }

    void withdraw() {
        end_.reset();
        confirmed_end_ = kNoOffset;
        forget_aging();
    }

  private:
    struct AgingEnd {
        Offset end;
        Instant since;
    };

    bool fits(const TieredEnd& end) const {
        const storage::Log& log = *partition_.log_;
        return end.last == kNoOffset ||
               (end.first <= log.local_start_offset() && end.last < log.log_end_offset() &&
                (end.last < log.log_start_offset() ||
                 log.leader_epochs().epoch_at(end.last) == end.epoch));
    }

    void on_log_changed() {
        const uint32_t generation = partition_.log_->generation();
        if (std::exchange(log_generation_, generation) != generation) {
            ++generation_;
            withdraw();
        }
        note();
    }

    void forget_aging() {
        aging_.clear();
        aged_end_ = kNoOffset;
    }

    /// A leader rebuilds its window of message ids from local segments, and a new replica begins
    /// at the end of a remote segment. So the bound is such an end, with nothing of the window
    /// below it.
    Offset end_outside_window(Offset end, Duration window) {
        const Instant now = host_.clock.now();
        while (!aging_.empty() && now - aging_.front().since >= window) {
            aged_end_ = aging_.front().end;
            aging_.pop_front();
        }
        const bool spaced = aging_.empty() || (now - aging_.back().since) * kAgingEndsMax >= window;
        if (spaced && end > (aging_.empty() ? aged_end_ : aging_.back().end)) {
            aging_.push_back({end, now});
        }
        return aged_end_;
    }

    Status delete_uploaded(storage::MissingBytes* missing) {
        storage::Log& log = *partition_.log_;
        storage::LocalRetention rules;
        rules.now = host_.clock.wall();
        rules.uploaded_end = end_ ? end_->last + 1 : kNoOffset;
        rules.short_of_space = host_.is_short_of_space(partition_.directory_id_);
        // Records with old timestamps breach local retention at once. A roll after every upload
        // would fill the store and the metadata topic with tiny segments.
        const Offset active = log.active_segment_base();
        rules.may_roll = active != rolled_at_ && host_.may_roll(partition_.directory_id_);
        if (const int64_t window = log.config().dedup_window_ms; window > 0 && end_) {
            const Offset aged = end_outside_window(rules.uploaded_end, milliseconds(window));
            if (!rules.short_of_space) rules.uploaded_end = aged;
        }
        Offset due = kNoOffset;
        rules.confirmed_end = confirmed_end_;
        rules.due_end = &due;
        MILLRACE_TRY_ASSIGN(const size_t deleted, log.delete_uploaded_segments(rules, missing));
        confirmed_end_ = std::min(confirmed_end_, due);
        if (due == confirmed_end_) due = kNoOffset;
        if (std::exchange(unconfirmed_end_, due) != due) changed_ = true;
        if (log.active_segment_base() != active) rolled_at_ = log.active_segment_base();
        if (deleted == 0) return {};
        log_info(kReplicaTierLog,
                 "{}: deleted {} uploaded segments{}; local log start offset is {}",
                 partition_.name_.to_string(), deleted,
                 rules.short_of_space ? " to free disk space" : "", log.local_start_offset().value);
        return {};
    }

    /// `loads`: how many ranges were brought into memory for this look.
    void look(size_t loads) {
        if (partition_.offline_) {
            due_ = false;
            return report_gone();
        }
        storage::MissingBytes missing;
        storage::MissingBytes* const out =
            loads < partition_.log_->loads_max() ? &missing : nullptr;
        Status status = partition_.is_tiered() ? delete_uploaded(out) : Status{};
        std::optional<ReplicaState> state;
        if (status.ok() && (changed_ || partition_.log_->last_stable_offset() >= unstable_end_)) {
            Result<ReplicaState> inspected = partition_.inspect(out);
            status = inspected.status();
            if (inspected.ok()) state = std::move(inspected).value();
        }
        if (missing.file != nullptr) return load(missing, loads + 1);
        due_ = false;
        if (!status.ok()) return partition_.fail(status);
        if (state) report(*std::move(state));
        wake_later();
    }

    void load(const storage::MissingBytes& missing, size_t loads) {
        auto loaded = [weak = weak_from_this(), loads](const Status& status) {
            const auto self = weak.lock();
            if (!self) return;
            if (!status.ok()) self->partition_.on_read_failed(status);
            self->look(loads);
        };
        missing.file->load_async(missing.offset, missing.size, std::move(loaded));
    }

    void report(ReplicaState state) {
        changed_ = false;
        reported_ = state.tiered;
        unstable_end_ = Offset(INT64_MAX);
        for (const storage::ClosedSegment& segment : state.closed) {
            if (segment.end > state.last_stable)
                unstable_end_ = std::min(unstable_end_, segment.end);
        }
        if (!state.tiered) partition_.tier_.reset();
        host_.on_tiered_replica(std::move(state));
    }

    void report_gone() {
        if (std::exchange(reported_, false)) host_.on_tiered_replica_gone(topic_id_, index_);
    }

    void wake_later() {
        timer_.cancel();
        if (unstable_end_ == Offset(INT64_MAX)) return;
        timer_.arm(host_.timers, host_.clock.now() + pause_.take(), [this] { look_later(); });
    }

    Partition& partition_;
    PartitionHost& host_;
    Uuid topic_id_;
    PartitionIndex index_;
    const storage::Log* log_ = nullptr;  // only compared
    uint32_t log_generation_ = 0;
    uint64_t generation_ = 0;
    std::optional<TieredEnd> end_;
    Offset confirmed_end_ = kNoOffset;
    Offset unconfirmed_end_ = kNoOffset;
    LeaderEpoch store_asked_in_ = kNoLeaderEpoch;
    std::deque<AgingEnd> aging_;
    Offset aged_end_ = kNoOffset;
    Offset rolled_at_ = kNoOffset;    // by local retention, since the last periodic check
    Offset unstable_end_{INT64_MAX};  // of the first closed segment that was reported as unstable
    Backoff pause_ = kStableCheck;
    env::Timer timer_;
    bool is_complete_ = false;
    bool due_ = false;       // a look is posted, or waits for the device
    bool changed_ = false;   // since the last report
    bool reported_ = false;  // the service knows this replica
};

void Partition::update_tier() {
    if (!tier_ && is_tiered() && !settings_->log->withheld) {
        tier_ = std::make_shared<PartitionTier>(*this);
    }
    if (!tier_) return;
    if (!is_tiered()) tier_->withdraw();
    tier_->attach();
    tier_->note();
}

void Partition::on_tier_change() {
    if (tier_) tier_->note();
}

void Partition::apply_local_retention() {
    if (tier_) tier_->on_retention_check();
}

std::optional<TieredEnd> Partition::tiered_end() const {
    return tier_ ? tier_->end() : std::nullopt;
}

bool Partition::set_tiered_end(const TieredEnd& end) {
    return tier_ && is_tiered() && tier_->set_end(end);
}

void Partition::confirm_stored(uint64_t generation, Offset end) {
    if (tier_ && tier_->generation() == generation) tier_->confirm(end);
}

void Partition::note_completeness(const metadata::PartitionImage& image) {
    const NodeId self = host_.node_id;
    if (image.has_leader() && image.leader != self) return tier_->set_complete(image.in_isr(self));
    // The controller keeps a broker eligible only if it returns from its last clean stop.
    bool is_complete = tier_->is_complete() || leader_ || std::ranges::count(image.elr, self) > 0;
    if (image.leader == self && image.leader_epoch != leader_epoch_) {
        const bool takes_over =
            followed_leader() && leader_epoch_.value + 1 == image.leader_epoch.value;
        // An unclean election is the order to go on without the records.
        const bool is_ordered =
            image.replicas.size() > 1 && image.recovery != metadata::LeaderRecoveryState::Recovered;
        is_complete = is_complete || takes_over || is_ordered || image.isr.size() > 1;
    }
    tier_->set_complete(is_complete);
}

/// A log cannot tell by itself that it is an older copy, or on a new disk. No leader precedes epoch
/// 0. A mirror gets lost records from its source.
bool Partition::must_ask_store(LeaderEpoch epoch) const {
    if (!tier_ || !is_tiered() || leader_ || epoch <= LeaderEpoch(0) ||
        !settings_->topic.remote_mount_url.empty() || tier_->has_asked_store(epoch))
        return false;
    return log_->log_end_offset() == Offset(0) || (!tier_->is_complete() && !is_mirrored_);
}

bool Partition::awaits_store() const {
    return leader_id_ == host_.node_id && must_ask_store(leader_epoch_);
}

void Partition::end_store_wait() {
    if (tier_) tier_->note_store_asked(leader_epoch_);
}

void Partition::abort_transactions_of(ByteView snapshot) {
    const auto producers = storage::snapshot_producers(snapshot);
    if (!producers.ok()) return;  // it is empty
    for (const storage::SnapshotProducer& producer : *producers) {
        if (!leader_ || producer.transaction_start == kNoOffset) continue;
        storage::AppendInput input;
        input.now = host_.clock.wall();
        input.batch = record::make_end_txn_batch(
            producer.id, producer.epoch,
            {false, std::max(producer.coordinator_epoch, CoordinatorEpoch(0))}, input.now);
        input.origin = storage::AppendOrigin::Coordinator;
        ProduceOutcome outcome;
        append(std::move(input), outcome);
        log_warn(kReplicaTierLog,
                 "{}: the end of the transaction of producer {} from offset {} is lost; {}",
                 name_.to_string(), producer.id.value, producer.transaction_start.value,
                 outcome.error == ErrorCode::None ? "it is aborted"
                                                  : "abort it with `millrace txn abort`");
    }
}

Result<ReplicaState> Partition::inspect(storage::MissingBytes* missing) {
    ReplicaState state;
    MILLRACE_TRY_ASSIGN(state.closed, log_->closed_segments(missing));
    state.name = name_;
    state.topic_id = topic_id_;
    state.tiered = is_tiered();
    state.is_leader = is_leader();
    state.awaits_store = awaits_store();
    state.is_start_inherited = inherited_start() > Offset(0);
    if (const auto unlisted = storage::unconfirmed_of(*log_).unlisted.next(Offset(0)))
        state.unlisted_from = unlisted->begin;
    state.leader_epoch = leader_epoch_;
    state.log_start = log_->log_start_offset();
    state.local_start = log_->local_start_offset();
    state.last_stable = log_->last_stable_offset();
    state.high_watermark = high_watermark();
    state.log_end = log_->log_end_offset();
    state.held_from = log_->held_from();
    state.epochs = log_->leader_epochs().entries();
    // Without segments below the log start: retention would take them for part of the active one.
    state.local_bytes = log_->end_position().position;
    for (const storage::ClosedSegment& segment : state.closed)
        state.local_bytes += segment.size_bytes;
    state.tiered_end = tiered_end();
    state.unconfirmed_end = tier_ ? tier_->unconfirmed_end() : kNoOffset;
    state.generation = tier_ ? tier_->generation() : 0;
    return state;
}

ErrorCode Partition::open_segment(OpenSegments::Part& part, storage::MissingBytes* missing) {
    if (const ErrorCode error = check_epoch(part.leader_epoch.value, false);
        error != ErrorCode::None) {
        return error;
    }
    Result<storage::SegmentSource> source =
        log_->open_segment(part.base, host_.clock.wall(), missing);
    if (log_->failed()) fail(source.status());
    if (source.status().errc() == Errc::InvalidInput) return ErrorCode::OffsetOutOfRange;
    if (source.status().errc() == Errc::Busy) return ErrorCode::OffsetNotAvailable;
    if (!source.ok()) return offline_ ? ErrorCode::KafkaStorageError : ErrorCode::CorruptMessage;
    if (source->segment.end > log_->last_stable_offset()) return ErrorCode::OffsetNotAvailable;
    part.source = std::move(source).value();
    return ErrorCode::None;
}

ErrorCode Partition::raise_log_start(LeaderEpoch epoch, Offset offset) {
    if (const ErrorCode error = check_epoch(epoch.value, true); error != ErrorCode::None) {
        return error;
    }
    const Result<ErrorCode> moved =
        storage::remove_below(*log_, offset, removal(storage::RemovalReason::Retention));
    if (!moved.ok()) fail(moved.status());
    if (offline_) return ErrorCode::KafkaStorageError;
    host_.call_followers();  // their fetches wait for records, not for a new log start
    return *moved;
}

ErrorCode Partition::continue_at(storage::LogBeginning beginning) {
    // A negative one is invalid, and has to stay so.
    if (beginning.log_start < Offset(0)) return begin_at(beginning);
    // The catalog may have lost its first segments. If they have expired, the leader learns that
    // later.
    if (log_->log_end_offset() > Offset(0)) beginning.log_start = log_->log_start_offset();
    const bool has_records = log_->local_start_offset() < log_->log_end_offset();
    const Offset former = log_->log_start_offset();
    const ErrorCode error = has_records ? restart_at(beginning, storage::RemovalReason::OneWitness)
                                        : begin_at(beginning);
    if (log_->log_start_offset() > former) start_witness_.on_inherited(log_->log_start_offset());
    return error;
}

void Partition::offer_all_to_store() {
    // Without an epoch, the leader has not compared the two logs.
    if (log_->latest_epoch() == kNoLeaderEpoch) return;
    log_->set_high_watermark(log_->written_end_offset());
    host_.high_watermarks_moved = true;
    if (log_->active_segment_base() == log_->log_end_offset() || !host_.may_roll(directory_id_))
        return;
    if (const Status rolled = log_->roll(host_.clock.wall()); !rolled.ok()) fail(rolled);
}

ErrorCode Partition::skip_to(const storage::LogBeginning& beginning, Offset unstored) {
    constexpr auto kOneWitness = storage::RemovalReason::OneWitness;
    const bool is_unexplained =
        beginning.log_start > log_->log_start_offset() &&
        judge_leader_start(beginning.log_start, beginning.offset) == kOneWitness;
    const Offset end = log_->log_end_offset();
    const bool keeps =
        unstored != kNoOffset ||
        (is_unexplained && log_->local_start_offset() < std::min(beginning.log_start, end));
    const ErrorCode error = keeps ? restart_at(beginning, kOneWitness) : begin_at(beginning);
    if (error != ErrorCode::None) return error;
    // The segment's leader epochs may begin later.
    if (log_->log_start_offset() > beginning.log_start)
        start_witness_.on_inherited(log_->log_start_offset());
    if (unstored == kNoOffset) return error;
    log_error(
        kReplicaTierLog,
        "{}: the store lacks offset {}, and no upload has restored it; the records are set aside",
        name_.to_string(), unstored.value);
    // The report keeps those files from expiring.
    storage::UnconfirmedOffsets report = storage::unconfirmed_of(*log_);
    report.uncompared.add({unstored, end});
    if (const Status stored = storage::store_unconfirmed(*log_, report); !stored.ok()) fail(stored);
    return offline_ ? ErrorCode::KafkaStorageError : error;
}

ErrorCode Partition::begin_at(const storage::LogBeginning& beginning) {
    return restart_at(beginning, storage::RemovalReason::Upload);
}

ErrorCode Partition::restart_at(const storage::LogBeginning& beginning,
                                storage::RemovalReason reason) {
    const Status status = storage::restart_at(*log_, beginning, removal(reason, true));
    if (log_->failed()) fail(status);
    if (offline_) return ErrorCode::KafkaStorageError;
    if (!status.ok()) {
        log_warn(kReplicaTierLog, "{}: cannot start at offset {}: {}", name_.to_string(),
                 beginning.offset.value, status.message());
        return ErrorCode::CorruptMessage;
    }
    log_info(kReplicaTierLog, "{}: the local log starts at offset {}; log start offset is {}",
             name_.to_string(), beginning.offset.value, log_->log_start_offset().value);
    host_.high_watermarks_moved = true;
    stop(ErrorCode::NotLeaderOrFollower);
    return ErrorCode::None;
}

}  // namespace millrace::broker
