// src/storage/journal_writer.cc: entries, releases and the writes of groups.
#include "storage/journal_writer.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/base/sha2.h"
#include "millrace/env/clock.h"
#include "millrace/record/batch_iterator.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kJournalLog{"storage"};
/// Between looks at the free space.
constexpr Duration kCreationPause = seconds(10);
/// After an attempt has filled the disk, or a quota that the free space does not show.
constexpr Duration kFailedCreationPause = seconds(3600);

/// Hashed, because clients see other numbers from the same seed.
Uuid new_run_id(const env::Env& env, const JournalOptions& options) {
    const std::string source = fmt::format("journal {} {} {} {}", env.seed, env.clock.now().nanos,
                                           options.directory_id.to_string(), options.shard);
    return Uuid::from_bytes(sha2(ShaKind::Sha256, ByteView(source)).data());
}

/// The offset after these batches. Nothing if the page cache has lost them, which a sync reports.
std::optional<Offset> end_of_intact(ByteView batches) {
    std::optional<Offset> end;
    record::BatchIterator walk(batches);
    while (walk.next() && walk.valid_crc())
        end = walk.header().next_offset();
    return walk.end() == record::WalkEnd::Clean ? end : std::nullopt;
}

}  // namespace

JournalWriter::JournalWriter(const env::Env& env, std::string directory, JournalOptions options,
                             MoveFunction<void(const Status&)> on_failure)
    : env_(env),
      directory_(std::move(directory)),
      options_(std::move(options)),
      on_failure_(std::move(on_failure)),
      ring_(options_.file_bytes, options_.checkpoint_interval) {}

JournalFigures JournalWriter::figures() const {
    JournalFigures figures = figures_;
    figures.used_bytes = ring_.used_bytes();
    return figures;
}

// --- entries

bool JournalWriter::add(Log::State& log, MoveFunction<void(Status)>& done) {
    if (!add_entry(log)) {
        ++figures_.bypasses;
        return false;
    }
    waiters_.push_back(
        {ring_.open_sequence(), log.share_token(), log.written_end(), std::move(done)});
    if (write_ == nullptr) post_work();
    return true;
}

/// The bytes come from the page cache, so an append keeps nothing for a journal.
bool JournalWriter::add_entry(Log::State& log) {
    if (!failure_.ok() || is_finishing_ || log.topic_id.is_zero() ||
        !log.sync.journal_may_take(log.active().base()))
        return false;
    const uint64_t position = log.sync.covered_position();
    const uint64_t size = log.written_position() - position;
    if (size == 0 || size > options_.bypass_bytes) return false;
    if (file_ == nullptr) {
        create_file();
        return false;
    }
    const size_t header_bytes = append_header_bytes(log.partition.topic);
    if (!ring_.takes(header_bytes + size)) return false;
    // After a failure here, the flush finds out what is wrong with the file.
    const auto segment = log.active().log_file();
    if (!segment.ok() || !(*segment)->in_memory(position, size)) return false;
    uint8_t* const entry = open_group_.mutable_data() + kGroupHeaderBytes + ring_.open_bytes();
    const Result<size_t> got = (*segment)->read_at(position, {entry + header_bytes, size});
    const ByteView batches(entry + header_bytes, size);
    const std::optional<Offset> end =
        got.ok() && *got == size ? end_of_intact(batches) : std::nullopt;
    if (!end) return false;
    note_entry(log, header_bytes + size);
    write_append_header(entry, {log.sync.journal_chain(), log.topic_id, log.partition.partition,
                                log.partition.topic, log.active().base(), position, *end, batches});
    return true;
}

void JournalWriter::note_entry(Log::State& log, size_t entry_bytes) {
    ChainId id = log.sync.journal_chain();
    if (id == 0) {
        id = ++last_chain_;
        chains_[id] = {&log, log.topic_id, log.active().base()};
    }
    Chain& chain = chains_.at(id);
    MILLRACE_ASSERT(chain.segment_base == log.active().base(),
                    "the flush after a roll ends a chain");
    chain.last_sequence = ring_.open_sequence();
    chain.unflushed_bytes += entry_bytes;
    log.sync.on_journal_entry(id, log.written_place());
    ring_.on_entry(env_.clock.now(), entry_bytes);
}

// --- releases

void JournalWriter::on_flushed(Log::State& log) {
    const ChainId id = log.sync.journal_chain();
    // Long before the cleaner comes to the segment.
    if (id != 0 && chains_.at(id).segment_base != log.active().base() &&
        !log.sync.needs_journal()) {
        release_chain(id);
    }
}

Status JournalWriter::release(Log::State& log, Offset below) {
    const ChainId id = log.sync.journal_chain();
    if (id == 0 || chains_.at(id).segment_base < below) {
        if (log.sync.needs_journal()) MILLRACE_TRY(log.flush_now());
        if (log.sync.journal_chain() != 0) release_chain(id);
    }
    return confirm_releases();
}

void JournalWriter::release_chain(ChainId id) {
    if (Log::State* log = chains_.at(id).log; log != nullptr) log->sync.on_chain_ended();
    chains_.erase(id);
    ring_.on_release(id);
    post_work();
}

Status JournalWriter::confirm_releases() {
    while (failure_.ok() && ring_.has_unconfirmed_releases()) {
        if (write_ != nullptr || begin_write()) {
            end_write();
        } else if (const Status flushed = checkpoint_now(); !flushed.ok()) {
            fail(flushed);
        }
    }
    return failure_;
}

/// A replay finds no folder for the chain, so it needs no release until one returns.
void JournalWriter::on_departure(Log::State& log) {
    if (log.sync.journal_chain() == 0) return;
    chains_.at(log.sync.journal_chain()).log = nullptr;
    departed_.emplace(log.partition, log.sync.journal_chain());
    log.sync.on_chain_ended();
    has_unsynced_departure_ = true;
}

Status JournalWriter::on_arrival(const TopicPartition& partition, const Uuid& topic_id) {
    const auto [first, last] = departed_.equal_range(partition);
    for (auto at = first; at != last;) {
        if (!topic_id.is_zero() && chains_.at(at->second).topic_id != topic_id) {
            ++at;
            continue;
        }
        // First, or a crash could bring the old folder back without its entries.
        if (const Status synced = env_.files.sync_directory(directory_); !synced.ok()) fail(synced);
        release_chain(at->second);
        at = departed_.erase(at);
    }
    return confirm_releases();
}

// --- the file

void JournalWriter::create_file() {
    if (creation_ != nullptr || env_.clock.now() < next_creation_) return;
    next_creation_ = env_.clock.now() + kCreationPause;
    if (!options_.has_space()) return;
    head_ = {new_run_id(env_, options_), options_.directory_id, options_.file_bytes};
    creation_ = std::make_shared<JournalCreation>(env_.files, directory_, options_.shard, head_);
    continue_creation();
}

void JournalWriter::continue_creation() {
    auto made = std::make_shared<Result<std::shared_ptr<env::File>>>(nullptr);
    env_.background.run([made, creation = creation_] { *made = creation->step(); },
                        [this, alive = alive_.watch(), made] {
                            if (alive) on_created(std::move(*made));
                        });
}

void JournalWriter::on_created(Result<std::shared_ptr<env::File>> file) {
    const bool is_unfinished = file.ok() && *file == nullptr;
    if (is_unfinished && !is_finishing_ && failure_.ok()) return continue_creation();
    creation_.reset();
    if (is_unfinished) return work();  // the stop, or the next start, removes its file
    if (file.ok()) {
        file_ = *std::move(file);
        open_group_ = allocate_journal_blocks(ring_.group_bytes_max());
        in_flight_ = allocate_journal_blocks(ring_.group_bytes_max());
        log_info(kJournalLog, "{}: created a journal of {} bytes for shard {}", directory_,
                 options_.file_bytes, options_.shard);
    } else if (file.status().errc() == Errc::NoSpace) {
        next_creation_ = env_.clock.now() + kFailedCreationPause;
        log_warn(kJournalLog, "{}: no space for a journal; each partition syncs its own file",
                 directory_);
    } else {
        fail(file.status());
    }
    work();
}

// --- writes

/// Entries of the present event share a group.
void JournalWriter::post_work() {
    if (std::exchange(is_work_posted_, true)) return;
    env_.timers.post([this, alive = alive_.watch()] {
        if (!alive) return;
        is_work_posted_ = false;
        work();
    });
}

void JournalWriter::work() {
    const auto alive = alive_.watch();
    answer_waiters();
    if (!alive || (is_finishing_ && !on_finished_)) return;
    if (failure_.ok() && file_ != nullptr) {
        if (!is_finishing_ && ring_.is_checkpoint_due(env_.clock.now())) begin_checkpoint();
        // Answers make logs write what they had held back, and their entries join the group.
        if (write_ == nullptr && !is_work_posted_) begin_write();
        if (!is_finishing_) timer_.arm_if_earlier(env_.timers, ring_.wake_at(), [this] { work(); });
    }
    const bool is_busy = creation_ != nullptr || write_ != nullptr || is_work_posted_ ||
                         (failure_.ok() && ring_.is_in_checkpoint());
    if (is_finishing_ && !is_busy) std::exchange(on_finished_, nullptr)(failure_);
}

bool JournalWriter::begin_write() {
    const Instant now = env_.clock.now();
    const std::optional<JournalWrite> write = ring_.next_write(now);
    if (!write) return false;
    size_t size = kJournalBlockBytes;
    group_began_ = write->is_head ? Instant::never() : now;
    if (write->is_head) {
        head_.tail_sequence = write->sequence;
        write_journal_head(in_flight_.mutable_data(), head_);
    } else {
        std::swap(open_group_, in_flight_);
        uint8_t* const group = in_flight_.mutable_data();
        size_t entries_bytes = write->append_bytes;
        for (const ChainId chain : write->releases) {
            write_release(group + kGroupHeaderBytes + entries_bytes, chain);
            entries_bytes += kReleaseBytes;
        }
        size = seal_group(group, head_.run_id, write->sequence, entries_bytes);
        figures_.bytes += size;
    }
    write_ = file_->write_durably_async(write->position, in_flight_.slice(0, size),
                                        [this, alive = alive_.watch(), number = ++writes_begun_] {
                                            if (!alive) return;
                                            // A release may have waited for it.
                                            if (write_ != nullptr && number == writes_begun_)
                                                end_write();
                                            work();
                                        });
    return true;
}

void JournalWriter::end_write() {
    if (const Status written = std::exchange(write_, nullptr)->finish(); !written.ok())
        return fail(written);
    const Instant now = env_.clock.now();
    ring_.on_written(now);
    if (group_began_ == Instant::never()) {
        if (!ring_.is_in_checkpoint()) forget_void_chains();
        return;
    }
    ++figures_.commits;
    figures_.commit_times.add(now - group_began_);
    for (; durable_waiters_ < waiters_.size(); ++durable_waiters_) {
        const Waiter& waiter = waiters_[durable_waiters_];
        if (waiter.sequence >= ring_.durable_sequence()) break;
        if (Log::State* log = *waiter.log; log != nullptr)
            log->sync.on_journal_entry_durable(waiter.end);
    }
}

void JournalWriter::answer_waiters() {
    const auto alive = alive_.watch();
    while (alive && !waiters_.empty() && (durable_waiters_ > 0 || !failure_.ok())) {
        Waiter waiter = std::move(waiters_.front());
        waiters_.pop_front();
        const bool is_durable = durable_waiters_ > 0;
        durable_waiters_ -= is_durable ? 1 : 0;
        if (*waiter.log == nullptr) {
            waiter.done({Errc::Cancelled, "the log is closed"});
        } else {
            waiter.done(is_durable ? Status{} : (*waiter.log)->fail(failure_));
        }
    }
}

// --- the end

void JournalWriter::fail(const Status& status) {
    if (!failure_.ok()) return;
    abandon(status);
    on_failure_(status);
}

void JournalWriter::abandon(const Status& reason) {
    if (!failure_.ok()) return;
    failure_ = reason;
    timer_.cancel();
    if (!waiters_.empty() || on_finished_) post_work();
}

void JournalWriter::finish(MoveFunction<void(Status)> done) {
    is_finishing_ = true;
    on_finished_ = std::move(done);
    timer_.cancel();
    work();
}

}  // namespace millrace::storage
