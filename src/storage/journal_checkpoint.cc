// src/storage/journal_checkpoint.cc: flushes the logs that have entries, so that a journal's tail
// may move.
#include <utility>

#include "millrace/env/clock.h"
#include "storage/journal_writer.h"

namespace millrace::storage {
namespace {

/// More would delay the journal's own writes.
constexpr size_t kCheckpointFlushesMax = 4;
constexpr uint64_t kCheckpointFlushBytesMax = uint64_t{512} << 10U;

}  // namespace

void JournalWriter::begin_checkpoint() {
    ring_.on_checkpoint_began(env_.clock.now());
    ++checkpoints_begun_;
    for (const auto& [id, chain] : chains_)
        to_flush_.push_back(id);
    flush_more();
}

/// Null if a flush has covered its entries, or the log is gone.
Log::State* JournalWriter::log_to_flush(ChainId id) const {
    const auto chain = chains_.find(id);
    Log::State* const log = chain == chains_.end() ? nullptr : chain->second.log;
    return log != nullptr && log->sync.needs_journal() ? log : nullptr;
}

void JournalWriter::flush_more() {
    // In an event of its own, because a flush may end inside the call.
    const auto step_ended = [this, alive = alive_.watch(),
                             checkpoint = checkpoints_begun_](const Status& status) {
        if (!alive) return;
        env_.timers.post([this, alive, checkpoint, status] {
            if (alive) on_checkpoint_step(checkpoint, status);
        });
    };
    while (flushing_ < kCheckpointFlushesMax && flushing_bytes_ < kCheckpointFlushBytesMax &&
           !to_flush_.empty()) {
        const ChainId id = to_flush_.back();
        to_flush_.pop_back();
        Log::State* const log = log_to_flush(id);
        if (log == nullptr) continue;
        ++flushing_;
        flushing_bytes_ += std::exchange(chains_.at(id).unflushed_bytes, 0);
        log->flush_async(step_ended);
    }
    if (flushing_ > 0) return;
    if (!std::exchange(has_unsynced_departure_, false)) return ring_.on_checkpoint_flushed();
    // A deleted log was not flushed, so its folder must not come back.
    ++flushing_;
    auto synced = std::make_shared<Status>();
    env_.background.run([synced, &files = env_.files,
                         directory = directory_] { *synced = files.sync_directory(directory); },
                        [synced, step_ended] { step_ended(*synced); });
}

void JournalWriter::on_checkpoint_step(uint64_t checkpoint, const Status& status) {
    if (!status.ok() && status.errc() != Errc::Cancelled) fail(status);
    if (failure_.ok() && checkpoint == checkpoints_begun_) {
        if (--flushing_ == 0) flushing_bytes_ = 0;
        flush_more();
    }
    work();
}

/// For a release that finds the ring full. It takes the place of a checkpoint under way.
Status JournalWriter::checkpoint_now() {
    ring_.on_checkpoint_began(env_.clock.now());
    ++checkpoints_begun_;
    flushing_ = flushing_bytes_ = 0;
    to_flush_.clear();
    for (const auto& [id, chain] : chains_)
        to_flush_.push_back(id);
    for (const ChainId id : std::exchange(to_flush_, {})) {
        if (Log::State* const log = log_to_flush(id); log != nullptr)
            MILLRACE_TRY(log->flush_now());
    }
    MILLRACE_TRY(env_.files.sync_directory(directory_));
    ring_.on_checkpoint_flushed();
    return {};
}

void JournalWriter::forget_void_chains() {
    ++figures_.checkpoints;
    figures_.commit_times.fade();
    std::erase_if(chains_, [this](const auto& entry) {
        const Chain& chain = entry.second;
        if (chain.last_sequence >= ring_.tail_sequence()) return false;
        if (chain.log != nullptr) chain.log->sync.on_chain_ended();
        return true;
    });
    std::erase_if(departed_, [this](const auto& entry) { return !chains_.contains(entry.second); });
}

}  // namespace millrace::storage
