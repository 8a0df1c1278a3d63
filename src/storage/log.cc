// src/storage/log.cc: the door of one partition's log: identity, offsets, epochs, producers.
#include "millrace/storage/log.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/crc32c.h"
#include "millrace/base/log.h"
#include "millrace/storage/topic_id_file.h"
#include "storage/checkpoint_file.h"
#include "storage/log_state.h"
#include "storage/txn_index_check.h"

namespace millrace::storage {
namespace {

const LogChannel kChannel{"storage"};
/// Indexes and batches that a look-up may need one after the other, of each segment and behind the last.
constexpr size_t kLoadsOfSegmentMax = 4;
constexpr size_t kLoadsMax = 6;

bool is_missing(const MissingBytes* missing) { return missing != nullptr && missing->file != nullptr; }

}  // namespace

Log::State::State(TopicPartition partition_in, std::string directory, env::FileSystem& files,
                  FileCache& cache, std::shared_ptr<const LogConfig> config_in, uint64_t seed)
    : partition(std::move(partition_in)), config(std::move(config_in)),
      home{&files, &cache, std::move(directory)}, rng(seed) {
    MILLRACE_ASSERT(config != nullptr, "a log has a configuration");
}

Log::State::~State() {
    if (token) *token = nullptr;
}

size_t Log::State::segment_index(Offset offset) const {
    const auto after = std::upper_bound(
        segments.begin(), segments.end(), offset,
        [](Offset wanted, const auto& segment) { return wanted < segment->base(); });
    return after == segments.begin() ? 0 : static_cast<size_t>(after - segments.begin()) - 1;
}

Status Log::State::fail(Status status) {
    MILLRACE_ASSERT(!status.ok(), "only failures are final");
    if (!failed) {
        failed = true;
        log_error(kChannel, "{}: {}", partition.to_string(), status.to_string());
    }
    return status;
}

Status Log::State::dead() const {
    return {Errc::IoError, fmt::format("{}: the log is offline after an earlier failure", home.directory)};
}

Status Log::State::settle_look_up(Status status, const MissingBytes* missing) {
    if (status.ok() || is_missing(missing) || status.errc() == Errc::Busy) return status;
    if (status.errc() != Errc::Corrupt) return fail(std::move(status));
    blame(status);
    return status;
}

Status Log::State::ready() {
    if (failed) return dead();
    if (home.unwritten.empty()) return {};
    if (Status status = write_deferred(); !status.ok()) return fail(std::move(status));
    return out_of_space ? fail({Errc::NoSpace, home.directory + ": not enough free space for the last batches"})
                        : Status{};
}

Offset Log::State::stable_offset() const {
    if (!producers) return high_watermark;
    const std::optional<Offset> unstable = producers->first_unstable_offset();
    if (!unstable) return high_watermark;
    return std::min(high_watermark, std::max(*unstable, log_start));
}

void Log::State::update_high_watermark(Offset offset) {
    high_watermark = std::clamp(offset, log_start, log_end);
    if (producers) producers->on_high_watermark(high_watermark);
}

void Log::State::check_invariants() const {
    MILLRACE_ASSERT(!segments.empty(), "a log has an active segment");
    MILLRACE_ASSERT(log_start <= high_watermark, "log start <= high watermark");
    MILLRACE_ASSERT(high_watermark <= log_end, "high watermark <= log end");
    MILLRACE_ASSERT(log_start <= local_start && local_start <= log_end, "log start <= local start <= log end");
    MILLRACE_ASSERT(log_start <= stable_offset(), "log start <= last stable offset");
    MILLRACE_ASSERT(sync.recovery_point() <= sync.durable_end() && sync.durable_end() <= written_end() &&
                        written_end() <= log_end,
                    "recovery point <= durable end <= written end <= log end");
    for (size_t i = 0; i < segments.size(); ++i) {
        MILLRACE_ASSERT(i == 0 || segments[i - 1]->base() < segments[i]->base(), "segments ascend");
        // Entries on the device may be damaged, so only those in memory are asserted.
        const auto entry = segments[i]->offsets().last_in_memory();
        MILLRACE_ASSERT(!entry || (entry->position < segments[i]->size_bytes() && entry->offset < end_of_segment(i)),
                        "index entries lie inside their file");
    }
    MILLRACE_ASSERT(segments.back()->base() <= log_end, "the active segment starts in the log");
}

Log::Log(std::unique_ptr<State> state) : state_(std::move(state)) {}
Log::~Log() = default;

const TopicPartition& Log::partition() const { return state_->partition; }
Uuid Log::topic_id() const { return state_->topic_id; }
const std::string& Log::directory() const { return state_->home.directory; }
bool Log::failed() const { return state_->failed; }
bool Log::damaged() const { return state_->damaged; }

void Log::leave_checkpoints() { state_->checkpointed = false; }

Status Log::set_topic_id(Uuid topic_id) {
    const CheckedChange checked(*state_);
    State& s = *state_;
    MILLRACE_TRY(s.ready());
    if (s.topic_id == topic_id) return {};
    MILLRACE_ASSERT(s.topic_id.is_zero(), "a log keeps its topic id");
    const std::string text = topic_id_text(topic_id);
    const Status written = replace_file(*s.home.files, s.home.directory, kPartitionMetadataFile,
                                        ByteView(text), Durability::Buffered);
    if (!written.ok()) return s.fail(written);
    s.topic_id = topic_id;
    s.sync.on_topic_id_written();
    return {};
}

void Log::set_config(std::shared_ptr<const LogConfig> config) {
    const CheckedChange checked(*state_);
    MILLRACE_ASSERT(config != nullptr, "a log has a configuration");
    State& s = *state_;
    const bool switches = config->tiered != s.config->tiered;
    s.config = std::move(config);
    if (s.config->flush_messages != 1 && !s.failed) {
        if (Status ended = s.markers.end_synced_acks(s.home, true); !ended.ok()) static_cast<void>(s.fail(std::move(ended)));
    }
    if (!switches || s.failed) return;
    // A failure is final, and the next call reports it.
    if (Status status = s.raise_log_start(s.local_start); !status.ok()) static_cast<void>(s.fail(std::move(status)));
}
const LogConfig& Log::config() const { return *state_->config; }

Offset Log::log_start_offset() const { return state_->log_start; }
Offset Log::log_end_offset() const { return state_->log_end; }
Offset Log::recovery_point() const { return state_->sync.recovery_point(); }
Offset Log::durable_end() const { return state_->sync.durable_end(); }
Offset Log::high_watermark() const { return state_->high_watermark; }
void Log::set_high_watermark(Offset offset) {
    const CheckedChange checked(*state_);
    state_->update_high_watermark(offset);
}
Offset Log::last_stable_offset() const { return state_->stable_offset(); }
std::optional<Offset> Log::first_unstable_offset() const {
    if (!state_->producers) return std::nullopt;
    return state_->producers->first_unstable_offset();
}
uint64_t Log::size_bytes() const {
    uint64_t total = 0;
    for (const auto& segment : state_->segments) total += segment->size_bytes();
    return total;
}
size_t Log::loads_max() const { return kLoadsMax + kLoadsOfSegmentMax * segment_count(); }
size_t Log::segment_count() const { return state_->segments.size(); }
Offset Log::active_segment_base() const { return state_->active().base(); }
OffsetPosition Log::end_position() const {
    return {state_->log_end, state_->active().base(), state_->active().size_bytes()};
}

Result<AppendOutcome> Log::append(AppendInput input) {
    const CheckedChange checked(*state_);
    if (state_->failed) return state_->dead();
    return state_->settle(state_->append_as_leader(input));
}

Status Log::write_out() {
    const CheckedChange checked(*state_);
    State& s = *state_;
    if (s.failed) return s.dead();
    if (Status status = s.write_deferred(); !status.ok()) return s.fail(std::move(status));
    return {};
}

Status Log::write_out_again() {
    MILLRACE_TRY(write_out());
    state_->out_of_space = false;
    return write_out();
}

size_t Log::deferred_bytes() const { return state_->home.unwritten.bytes(); }
Offset Log::written_end_offset() const { return state_->written_end(); }

Result<FollowerAppendOutcome> Log::append_as_follower(ByteView batches, LeaderEpoch leader_epoch,
                                                      WallMs now) {
    const CheckedChange checked(*state_);
    MILLRACE_TRY(state_->ready());
    return state_->settle(state_->append_verbatim(batches, leader_epoch, now));
}

Result<FollowerAppendOutcome> Log::defer_as_follower(const Buffer& batches, LeaderEpoch leader_epoch,
                                                     WallMs now) {
    const CheckedChange checked(*state_);
    MILLRACE_TRY(state_->ready());
    return state_->settle(state_->append_verbatim(batches.view(), leader_epoch, now, &batches));
}

Status Log::assign_leader_epoch(LeaderEpoch epoch, Offset start) {
    const CheckedChange checked(*state_);
    State& s = *state_;
    if (s.failed) return s.dead();
    // The file is written with the epoch's first batch: a node may come to lead thousands of
    // partitions at its start, and an epoch without a batch says nothing that a crash could lose.
    if (s.epochs.assign(epoch, start)) s.epochs_unwritten = true;
    return {};
}

Status Log::roll(WallMs now) {
    const CheckedChange checked(*state_);
    State& s = *state_;
    MILLRACE_TRY(s.ready());
    if (s.active().size_bytes() == 0 && s.active().base() == s.log_end) return {};
    Status status = s.roll_to(s.batches_end, now);
    return status.ok() ? status : s.fail(std::move(status));
}

Result<ReadOutcome> Log::read(const ReadInput& input) {
    State& s = *state_;
    MILLRACE_TRY(s.alive());
    Result<ReadOutcome> outcome = s.read(input);
    if (outcome.ok()) return outcome;
    if (outcome.status().errc() != Errc::Corrupt) return s.fail(outcome.status());
    // Bytes that went bad spoil this read, not the directory.
    const std::string& damage = outcome.status().message();
    if (const uint32_t told = crc32c(ByteView(damage)); std::exchange(s.told_damage, told) != told) {
        log_error(kChannel, "{}: {}", s.partition.to_string(), damage);
    }
    if (!s.blame(outcome.status()) && s.known_damage().suspects.empty()) {
        s.suspect(s.segment_index(input.start_offset), damage);
    }
    ReadOutcome corrupt;
    corrupt.error = ErrorCode::CorruptMessage;
    return corrupt;
}

MissingBytes Log::missing_from(Offset offset, size_t bytes_max) {
    ReadInput input;
    input.start_offset = offset;
    input.max_bytes = bytes_max;
    input.upper_bound = log_end_offset();
    input.min_one_message = true;
    input.may_wait = false;
    Result<ReadOutcome> outcome = read(input);
    if (!outcome.ok()) return {};  // the read itself says so
    for (const ChainPiece& piece : outcome->records.pieces()) {
        auto file = std::dynamic_pointer_cast<env::File>(piece.file.file);
        if (file && !file->in_memory(piece.file.offset, piece.file.size)) {
            return {std::move(file), piece.file.offset, piece.file.size};
        }
    }
    return std::move(outcome->missing);
}

Result<OffsetPosition> Log::position_of(Offset offset, MissingBytes* missing) {
    State& s = *state_;
    MILLRACE_TRY(s.alive());
    MILLRACE_ASSERT(offset <= s.log_end, "a position inside the log");
    const LookUp look_up(s.home, missing);
    MILLRACE_TRY_ASSIGN(const State::Located at, s.settle_look_up(s.locate(offset), missing));
    return OffsetPosition{offset, s.segments[at.segment]->base(), at.position};
}

const LeaderEpochs& Log::leader_epochs() const { return state_->epochs; }
LeaderEpoch Log::latest_epoch() const {
    const auto latest = state_->epochs.latest();
    return latest ? latest->epoch : kNoLeaderEpoch;
}
EpochEnd Log::end_offset_for_copy(LeaderEpoch epoch) const {
    return state_->epochs.end_offset_for_copy(epoch, state_->log_end);
}
EpochEnd Log::end_offset_for(LeaderEpoch epoch) const {
    return state_->epochs.end_offset_for(epoch, state_->log_end);
}

Log::GuardOutcome Log::start_verification(ProducerId id, ProducerEpoch epoch, int32_t sequence,
                                          bool supports_epoch_bump, WallMs now) {
    const auto outcome = state_->producer_state().start_verification(id, epoch, sequence,
                                                                     supports_epoch_bump, now);
    return {outcome.error, outcome.guard};
}

bool Log::has_ongoing_transaction(ProducerId id, ProducerEpoch epoch) const {
    return state_->producers && state_->producers->has_ongoing_transaction(id, epoch);
}

std::optional<ProducerView> Log::producer(ProducerId id) const {
    const ProducerEntry* entry = state_->producers ? state_->producers->find(id) : nullptr;
    if (entry == nullptr) return std::nullopt;
    return ProducerView{entry->epoch, entry->last_sequence(), entry->current_txn_first_offset};
}

std::vector<ActiveProducer> Log::active_producers() const {
    std::vector<ActiveProducer> active;
    if (!state_->producers) return active;
    for (const auto& [id, entry] : state_->producers->producers()) {
        active.push_back({id, entry.epoch, entry.last_sequence(), entry.last_timestamp,
                          entry.coordinator_epoch, entry.current_txn_first_offset});
    }
    return active;
}

void Log::expire_producers(WallMs now) {
    State& s = *state_;
    if (!s.producers) return;
    s.producers->expire(now, config().producer_id_expiration_ms);
}

Result<bool> Log::truncate_to(Offset offset, WallMs now) {
    const CheckedChange checked(*state_);
    MILLRACE_TRY(state_->write_or_drop(now));
    return state_->settle(state_->truncate(offset, now));
}

Status Log::truncate_fully_and_start_at(Offset offset, WallMs now) {
    const CheckedChange checked(*state_);
    MILLRACE_TRY(state_->write_or_drop(now));
    Status status = state_->truncate_fully(offset, now);
    return status.ok() ? status : state_->fail(std::move(status));
}

Status Log::delete_all_records(WallMs now) {
    const CheckedChange checked(*state_);
    MILLRACE_TRY(state_->write_or_drop(now));
    // The snapshot that the roll takes is all that will tell of producers: it is on the device before the records go.
    Status status = state_->roll_to(state_->log_end, now);
    if (status.ok()) status = state_->sync_last_snapshot();
    if (status.ok()) status = state_->delete_oldest_segments(state_->segments.size(), now);
    state_->epochs.forget_deleted();
    if (status.ok()) status = state_->home.files->sync_directory(state_->home.directory);
    return status.ok() ? status : state_->fail(std::move(status));
}

Result<ErrorCode> Log::advance_start(Offset offset) {
    const CheckedChange checked(*state_);
    State& s = *state_;
    MILLRACE_TRY(s.alive());
    if (offset > s.high_watermark) return ErrorCode::OffsetOutOfRange;
    if (offset <= s.log_start) return ErrorCode::None;
    Status status = s.raise_log_start(offset, true);
    if (!status.ok()) return s.fail(std::move(status));
    return ErrorCode::None;
}

void Log::hold_from(std::optional<Offset> offset) { state_->held_from = offset.value_or(Offset(INT64_MAX)); }

Result<size_t> Log::delete_old_segments(WallMs now, MissingBytes* missing, bool keep_active) {
    const CheckedChange checked(*state_);
    MILLRACE_TRY(state_->alive());
    Result<size_t> gone = state_->apply_retention(now, missing, keep_active);
    if (is_missing(missing)) return gone;
    // Retention goes on after the repair.
    if (gone.status().errc() == Errc::Corrupt && state_->blame(gone.status())) return size_t{0};
    return state_->settle(std::move(gone));
}

}  // namespace millrace::storage
