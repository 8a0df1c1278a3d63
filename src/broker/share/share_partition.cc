// src/broker/share/share_partition.cc: a share partition between its log and its share coordinator.
#include "broker/share/share_partition.h"

#include <algorithm>
#include <utility>

#include "broker/share/share_host.h"
#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/share/truncation.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kLog{"coordinator"};
constexpr int64_t kTimestampOfEnd = -1;
/// An acknowledgement waits so long for its write, which goes on afterwards.
constexpr Duration kAcknowledgeTimeout = seconds(5);
/// No records are delivered while a write has taken longer. Their acknowledgements would delay the
/// members' other partitions.
constexpr Duration kSlowStateWrite = seconds(1);
/// Of one acquisition, so that a long aborted transaction does not hold up the shard.
constexpr int kShareReadsMax = 8;
/// Without members, only the counts are kept, for metrics.
constexpr Duration kUnusedSharePartitionLife = seconds(300);
constexpr Duration kShareWarningInterval = seconds(60);

/// The state belongs to a later leader, or it was reset or deleted.
bool ends_share_state(ErrorCode error) {
    return error == ErrorCode::FencedLeaderEpoch || error == ErrorCode::FencedStateEpoch ||
           error == ErrorCode::InvalidRequest || error == ErrorCode::GroupIdNotFound;
}

/// The latest ones. None for a mounted topic, whose records have the epochs of another cluster.
std::vector<share::EpochStart> epoch_starts(Partition& partition, size_t count_max) {
    std::vector<share::EpochStart> starts;
    if (!partition.settings().topic.remote_mount_url.empty()) return starts;
    const std::span all(partition.log().leader_epochs().entries());
    for (const storage::EpochEntry& entry : all.last(std::min(all.size(), count_max)))
        starts.push_back({entry.epoch.value, entry.start_offset.value});
    return starts;
}
}  // namespace

class SharePartition::StartLookup final : public PartitionRequest<FindOffsets> {
  public:
    StartLookup(SharePartition& owner, share::StoredState stored)
        : owner_(owner), alive_(owner.alive_.watch()), stored_(std::move(stored)) {}

  private:
    void on_answered() override {
        if (!alive_) return;
        owner_.calling_ = false;
        const OffsetLookup& found = parts.front().found;
        if (found.error != ErrorCode::None) return owner_.back_off({});
        if (found.offset >= 0) stored_.start = found.offset;
        owner_.activate(stored_, false);
    }

    SharePartition& owner_;
    Lifetime::Watch alive_;
    share::StoredState stored_;
};

SharePartition::Loaded::Loaded(SharePartition& owner, const share::StoredState& stored,
                               bool start_is_stored)
    : deliveries(stored, start_is_stored, owner.settings_.rules, owner.counts_),
      reader(owner.shard_, [&owner] { owner.wake(); }),
      dead_letters(owner.shard_, owner.settings_, deliveries, [&owner] { owner.wake(); }) {}

SharePartition::SharePartition(Shard& shard, const ShareSettings& settings, ReadyList& ready,
                               const Partition& partition)
    : shard_(shard),
      settings_(settings),
      ready_(ready),
      id_{partition.topic_id(), partition.name().partition},
      name_(partition.name()),
      epoch_(partition.leader_epoch()) {}

Partition* SharePartition::led() {
    if (deposed_) return nullptr;
    Partition* const partition = shard_.partition(id_.topic_id, id_.index);
    // A reassignment raises the epoch under the same leader, which keeps its locks.
    if (partition != nullptr && partition->leads_since(epoch_)) {
        epoch_ = partition->leader_epoch();
        return partition;
    }
    deposed_ = true;
    wake();
    return nullptr;
}

// --- members

void SharePartition::add_member(share::Holder holder) {
    if (members_.insert(holder).second) on_forgotten();
}

void SharePartition::on_forgotten() {
    members_changed_ = true;
    make_ready();
}

void SharePartition::on_fetch() {
    if (std::exchange(members_changed_, false)) {
        check_.on_members_changed();
        if (loaded_ && loaded_->deliveries.is_settled() && acks_.empty()) unload();
    }
    if (loaded_ && check_.is_due(shard_.env().clock.now())) verify();
}

void SharePartition::remove_member(share::Holder holder) {
    if (members_.erase(holder) == 0) return;
    last_used_ = shard_.env().clock.now();
    check_.on_members_changed();
    if (loaded_) loaded_->deliveries.on_session_end(holder);
    wake();
}

std::span<const share::LogBatch> SharePartition::next_batches(int64_t from) {
    Partition* const partition = led();
    if (partition == nullptr) return {};
    if (!loaded_) {
        load();
        return {};
    }
    if (shard_.env().clock.now() >= loaded_->unstored_since + kSlowStateWrite) return {};
    const Offset start = partition->log().log_start_offset();
    if (loaded_->deliveries.on_log_start(start.value, start >= partition->high_watermark())) wake();
    const std::optional<int64_t> offset = loaded_->deliveries.next_offset(from);
    if (!offset) return {};
    return loaded_->reader.batches_at(*partition, *offset, settings_.read_committed);
}

bool SharePartition::has_records() { return !next_batches(0).empty(); }

int64_t SharePartition::available_bytes(int64_t enough) {
    if (!has_records()) return 0;
    PartitionFetch fetch;
    fetch.fetch_offset = *loaded_->deliveries.next_offset();
    fetch.max_bytes = static_cast<int32_t>(enough);
    fetch.read_committed = settings_.read_committed;
    fetch.min_one_message = true;
    fetch.may_wait = false;
    Partition& partition = *led();
    // As in Kafka, a reader of an older segment does not wait.
    if (fetch.fetch_offset < partition.log().active_segment_base().value) return enough;
    const PartitionRead result = partition.read_uncounted(fetch);
    return result.extras ? enough : static_cast<int64_t>(result.records.size());
}

void SharePartition::acquire(share::Holder holder, share::Budget& budget, SharedRecords& out) {
    share::Acquisition taken;
    for (int reads = 0; reads < kShareReadsMax && !taken.is_complete; ++reads) {
        const std::span<const share::LogBatch> batches = next_batches(taken.next);
        if (batches.empty()) break;
        const std::vector<share::LogBatch> needed =
            loaded_->deliveries.on_fetch(shard_.env().clock.now(), holder, batches, budget, taken);
        const ChainPiece& records = loaded_->reader.records();
        for (size_t i = 0; i < needed.size();) {
            const size_t from = needed[i].position;
            size_t end = from;
            for (; i < needed.size() && needed[i].position == end; ++i)
                end += needed[i].bytes;
            share::append_part(out.records, records, from, end - from);
            if (records.is_file()) led()->count_bytes_out(end - from);  // the store counts its own
        }
        arm(loaded_->deliveries.wake_at());
        if (needed.empty()) wake();  // offsets may have been skipped
    }
    out.ranges = std::move(taken.ranges);
}

ErrorCode SharePartition::error() {
    if (led() == nullptr) return ErrorCode::NotLeaderOrFollower;
    return loaded_ ? loaded_->reader.error() : load_error_;
}

void SharePartition::take_back(share::Holder holder, std::span<const share::AcquiredRange> ranges) {
    if (loaded_) loaded_->deliveries.on_undelivered(holder, ranges);
    wake();
}

void SharePartition::acknowledge(share::Holder holder, std::span<const share::AckBatch> batches,
                                 AckDone done) {
    if (led() == nullptr) return done({ErrorCode::NotLeaderOrFollower});
    if (!loaded_) {
        return done({load_error_ == ErrorCode::None ? ErrorCode::InvalidRecordState
                                                    : ErrorCode::UnknownTopicOrPartition});
    }
    const Instant now = shard_.env().clock.now();
    const share::AckOutcome outcome = loaded_->deliveries.on_acknowledge(now, holder, batches);
    wake();
    if (outcome.revision == 0) return done(outcome);
    acks_.push_back({outcome.revision, now + kAcknowledgeTimeout, std::move(done)});
}

// --- the share coordinator

/// REQUIRES: led().
share::Origin SharePartition::origin() {
    return {check_.origin_id(), epoch_starts(*led(), share::kOriginEpochsMax)};
}

/// One attempt. A repeated write then includes the changes that came meanwhile.
void SharePartition::call(share::StateOperation operation, share::StoredState state,
                          MoveFunction<void(share::StateResult)> done) {
    calling_ = true;
    state.leader_epoch = epoch_.value;
    if (!state.origin) state.origin.emplace();  // a Read returns the origin only if it has one
    shard_.shares().states().call(
        {operation, {settings_.group, id_}, std::move(state)}, Duration(),
        [this, alive = alive_.watch(), then = std::move(done)](share::StateResult result) mutable {
            if (!alive) return;
            calling_ = false;
            then(std::move(result));
        });
}

void SharePartition::back_off(const share::StateResult& result) {
    const Instant now = shard_.env().clock.now();
    next_call_ = now + delay_.take();
    arm(next_call_);
    const bool is_usual = result.error == ErrorCode::None || ends_share_state(result.error) ||
                          is_passing_state_error(result.error);
    if (is_usual || now < next_warning_) return;
    next_warning_ = now + kShareWarningInterval;
    log_warn(kLog, "share group {}, {}: the share coordinator responded with {} {}",
             settings_.group, name_.to_string(), error_code_name(result.error),
             result.message.value_or(""));
}

void SharePartition::load() {
    if (calling_ || shard_.env().clock.now() < next_call_) return;
    call(share::StateOperation::Read, {}, [this](share::StateResult result) {
        Partition* const partition = led();
        if (partition == nullptr) return;
        // Java's consumer throws on a coordinator error in a fetch, so the fetch only waits.
        if (result.error == ErrorCode::None || is_passing_state_error(result.error)) {
            load_error_ = ErrorCode::None;
        } else {
            load_error_ = result.error == ErrorCode::FencedLeaderEpoch
                              ? ErrorCode::NotLeaderOrFollower
                              : ErrorCode::UnknownServerError;
        }
        if (result.error != ErrorCode::None) return back_off(result);
        check_.on_loaded(shard_.env().clock.now(), result.state);
        const std::optional<int64_t> lost_from =
            share::find_truncation(result.state, epoch_starts(*partition, SIZE_MAX),
                                   partition->log().log_end_offset().value);
        if (lost_from) return truncate(result.state, *lost_from);
        if (result.state.start < 0 && settings_.reset == ShareSettings::Reset::Earliest) {
            result.state.start = partition->log().log_start_offset().value;
        }
        if (result.state.start >= 0) return activate(result.state, true);
        find_start(*partition, std::move(result.state));
    });
}

/// A Write cannot lower the start offset. A coordinator that knows no origins keeps only the start
/// offset of this call, so the records that were in flight are delivered again.
void SharePartition::truncate(const share::StoredState& stored, int64_t offset) {
    share::StoredState state{stored.state_epoch, 0, std::min(stored.start, offset)};
    state.origin.emplace(origin()).truncated_at = offset;
    call(share::StateOperation::Initialize, std::move(state),
         [this, offset](const share::StateResult& result) {
             back_off(result);  // the next load reads the outcome
             if (result.error != ErrorCode::None) return;
             log_warn(kLog,
                      "share group {}, {}: the log was truncated to offset {}, so the group gets "
                      "the records from there on",
                      settings_.group, name_.to_string(), offset);
         });
}

void SharePartition::verify() {
    if (calling_ || shard_.env().clock.now() < next_call_) return;
    call(share::StateOperation::Read, {}, [this](const share::StateResult& result) {
        const bool has_ended = ends_share_state(result.error);
        if (result.error != ErrorCode::None && !has_ended) return back_off(result);
        if (has_ended || !check_.on_checked(shard_.env().clock.now(), result.state)) unload();
        work();
    });
}

void SharePartition::find_start(const Partition& partition, share::StoredState stored) {
    calling_ = true;
    stored.start = partition.high_watermark().value;  // if no record is new enough
    const auto lookup = std::make_shared<StartLookup>(*this, std::move(stored));
    FindOffsets::Part& part = lookup->parts.emplace_back();
    part.topic_id = id_.topic_id;
    part.partition = id_.index;
    const int64_t since = shard_.env().clock.wall().value - settings_.reset_age.millis();
    part.timestamp = settings_.reset == ShareSettings::Reset::Latest ? kTimestampOfEnd
                                                                     : std::max<int64_t>(since, 0);
    ask_partitions<FindOffsets>(shard_, lookup);
}

void SharePartition::activate(const share::StoredState& stored, bool start_is_stored) {
    delay_.reset();
    loaded_ = std::make_unique<Loaded>(*this, stored, start_is_stored);
    wake();
}

/// REQUIRES: no write is in progress, or the object is about to be destroyed.
void SharePartition::unload() {
    loaded_.reset();
    make_ready();
    for (WaitingAck& ack : std::exchange(acks_, {}))
        ack.done({ErrorCode::NotLeaderOrFollower});
}

void SharePartition::write() {
    if (loaded_->deliveries.revision() == loaded_->deliveries.stored_revision()) return;
    const Instant now = shard_.env().clock.now();
    loaded_->unstored_since = std::min(loaded_->unstored_since, now);
    if (!check_.may_write(now)) return verify();
    if (calling_ || now < next_call_ || led() == nullptr) return;
    std::optional<share::StoredState> change = loaded_->deliveries.next_write();
    change->state_epoch = check_.state_epoch();
    check_.on_write(now, *change);
    change->origin = origin();
    call(share::StateOperation::Write, *std::move(change),
         [this, revision = loaded_->deliveries.revision()](const share::StateResult& result) {
             if (result.error == ErrorCode::None) {
                 delay_.reset();
                 loaded_->unstored_since = Instant::never();
                 check_.on_written();
                 loaded_->deliveries.on_stored(revision);
                 return work();
             }
             check_.on_write_failed();
             back_off(result);
             if (ends_share_state(result.error)) unload();
         });
}

// --- after each event

void SharePartition::make_ready() {
    if (!std::exchange(is_ready_, true)) ready_.emplace(id_, this);
}

void SharePartition::wake() {
    make_ready();
    if (std::exchange(woken_, true)) return;
    shard_.env().timers.post([this, alive = alive_.watch()] {
        if (!alive) return;
        woken_ = false;
        work();
    });
}

void SharePartition::on_progress(int64_t /*bytes*/) {
    unlink();
    wake();
}

void SharePartition::rest() {
    Partition* const partition = led();
    if (partition == nullptr) return;
    if (!is_linked()) link(partition->watches());
    if (!loaded_ || members_changed_ || has_records() || error() != ErrorCode::None || woken_)
        return;
    if (std::exchange(is_ready_, false)) ready_.erase(id_);
}

/// Runs as an event of its own, because it may destroy this object.
void SharePartition::work() {
    const Instant now = shard_.env().clock.now();
    Partition* const partition = led();
    make_ready();
    if (partition != nullptr && loaded_) {
        loaded_->deliveries.on_tick(now);
        loaded_->dead_letters.step(*partition);
        write();
        // Without members, nothing else would notice that the group was deleted.
        if (!loaded_->dead_letters.obstacle().empty() && check_.is_due(now)) verify();
    }
    // Those that wait come before the fetch that follows an acknowledgement.
    shard_.shares().serve_waiters(*this);
    while (!acks_.empty()) {
        const bool is_stored = acks_.front().revision <= loaded_->deliveries.stored_revision();
        if (!is_stored && now < acks_.front().deadline) break;
        AckDone done = std::move(acks_.front().done);
        acks_.pop_front();
        done({is_stored ? ErrorCode::None : ErrorCode::CoordinatorNotAvailable});
    }
    if (partition == nullptr) {
        unload();
        return shard_.shares().remove_partition(settings_.group, id_);
    }
    if (!is_linked() && !shard_.shares().waiters_of(*this).empty()) link(partition->watches());
    if (loaded_ && members_.empty() && loaded_->deliveries.is_settled()) unload();
    arm(std::min({loaded_ ? loaded_->deliveries.wake_at() : Instant::never(),
                  acks_.empty() ? Instant::never() : acks_.front().deadline,
                  next_call_ > now ? next_call_ : Instant::never()}));
}

void SharePartition::arm(Instant when) {
    timer_.arm_if_earlier(shard_.env().timers, when, [this] { work(); });
}

bool SharePartition::sweep(size_t& spare_bytes) {
    if (loaded_) {
        loaded_->reader.forget_if_unused(spare_bytes);
        loaded_->dead_letters.forget_unused_records();
        // Fetches do not visit an idle partition, and a wait may last for many of them.
        if (check_.is_due(shard_.env().clock.now())) {
            make_ready();
            if (!shard_.shares().waiters_of(*this).empty()) verify();
        }
    }
    const bool is_old = shard_.env().clock.now() >= last_used_ + kUnusedSharePartitionLife;
    return !loaded_ && members_.empty() && (is_old || counts_.delivered == 0);
}

SharePartitionFigures SharePartition::figures() const {
    SharePartitionFigures figures{settings_.group, name_, 0, 0, counts_};
    if (!loaded_) return figures;
    figures.in_flight = loaded_->deliveries.in_flight();
    figures.acquired = loaded_->deliveries.acquired();
    figures.obstacle = loaded_->dead_letters.obstacle();
    if (!figures.obstacle.empty()) figures.blocked = loaded_->deliveries.archiving();
    return figures;
}

}  // namespace millrace::broker
