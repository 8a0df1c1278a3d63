// src/storage/journal_ring.cc: what a journal writes next, and when its space is free again.
#include "storage/journal_ring.h"

#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"

namespace millrace::storage {
namespace {

/// They share one block with the group's header.
constexpr size_t kReleasesOfGroupMax = (kJournalBlockBytes - kGroupHeaderBytes) / kReleaseBytes;
/// Appends leave so much free for releases, or this part of a small ring.
constexpr uint64_t kReleaseSpaceBytes = uint64_t{2} << 20U;
constexpr uint64_t kReleaseSpaceParts = 8;
constexpr uint64_t kLargestGroupsMin = 4;

}  // namespace

JournalRing::JournalRing(uint64_t file_bytes, Duration checkpoint_interval)
    : file_bytes_(file_bytes),
      capacity_(file_bytes - kJournalHeads * kJournalBlockBytes),
      group_bytes_max_(std::min<uint64_t>(
          kGroupBytesMax, capacity_ / kLargestGroupsMin / kJournalBlockBytes * kJournalBlockBytes)),
      checkpoint_interval_(checkpoint_interval) {
    MILLRACE_ASSERT(file_bytes >= kFileBytesMin && file_bytes % kJournalBlockBytes == 0,
                    "a journal has whole blocks, and enough of them");
}

Instant JournalRing::wake_at() const {
    const bool may_write = !in_flight_ && fits(kJournalBlockBytes, 0);
    return std::min(may_begin_checkpoint() ? checkpoint_at_ : Instant::never(),
                    may_write ? idle_group_at_ : Instant::never());
}

/// A group does not go around the end of the file.
uint64_t JournalRing::start_of(uint64_t group_bytes) const {
    const uint64_t rest = capacity_ - head_ % capacity_;
    return group_bytes <= rest ? head_ : head_ + rest;
}

bool JournalRing::fits(uint64_t group_bytes, uint64_t spare_bytes) const {
    return start_of(group_bytes) + group_bytes + spare_bytes <= tail_.position + capacity_;
}

bool JournalRing::takes(size_t entry_bytes) const {
    const uint64_t group_bytes =
        whole_journal_blocks(open_bytes_ + entry_bytes) + kJournalBlockBytes;
    return group_bytes <= group_bytes_max_ &&
           fits(group_bytes, std::min(kReleaseSpaceBytes, capacity_ / kReleaseSpaceParts));
}

void JournalRing::on_entry(Instant now, size_t entry_bytes) {
    open_bytes_ += entry_bytes;
    checkpoint_at_ = std::min(checkpoint_at_, now + checkpoint_interval_);
}

std::optional<JournalWrite> JournalRing::next_write(Instant now) {
    if (in_flight_) return std::nullopt;
    if (!checkpoint_ || !checkpoint_->is_flushed) return next_group(now);
    in_flight_ = InFlight{.is_head = true};
    JournalWrite write;
    write.is_head = true;
    write.position = journal_head_position(checkpoint_->heads_written, file_bytes_);
    write.sequence = checkpoint_->tail.sequence;
    return write;
}

std::optional<JournalWrite> JournalRing::next_group(Instant now) {
    if (open_bytes_ == 0 && releases_.empty() && now < idle_group_at_) return std::nullopt;
    const size_t releases = std::min(releases_.size(), kReleasesOfGroupMax);
    const uint64_t bytes =
        whole_journal_blocks(kGroupHeaderBytes + open_bytes_ + releases * kReleaseBytes);
    if (!fits(bytes, 0)) {
        MILLRACE_ASSERT(open_bytes_ == 0, "an entry that was taken finds space");
        return std::nullopt;
    }
    MILLRACE_ASSERT(bytes <= group_bytes_max_, "a group fits its buffer");
    JournalWrite write;
    const uint64_t start = start_of(bytes);
    write.position = kJournalBlockBytes + start % capacity_;
    write.sequence = open_sequence_++;
    write.append_bytes = std::exchange(open_bytes_, 0);
    write.releases.assign(releases_.begin(),
                          releases_.begin() + static_cast<std::ptrdiff_t>(releases));
    head_ = start + bytes;
    idle_group_at_ = Instant::never();
    in_flight_ = InFlight{.has_appends = write.append_bytes > 0, .releases = releases};
    return write;
}

void JournalRing::on_written(Instant now) {
    MILLRACE_ASSERT(in_flight_.has_value(), "only a write in flight can end");
    const InFlight ended = *std::exchange(in_flight_, std::nullopt);
    if (ended.is_head) {
        if (++checkpoint_->heads_written < kJournalHeads) return;
        tail_ = std::exchange(checkpoint_, std::nullopt)->tail;
        return;
    }
    completed_ = {head_, open_sequence_};
    releases_.erase(releases_.begin(),
                    releases_.begin() + static_cast<std::ptrdiff_t>(releases_written_));
    releases_written_ = ended.releases - releases_written_;
    if (ended.has_appends) idle_group_at_ = now + kIdleGroupDelay;
}

bool JournalRing::may_begin_checkpoint() const {
    return !checkpoint_ && completed_.sequence > tail_.sequence;
}

bool JournalRing::is_checkpoint_due(Instant now) const {
    return may_begin_checkpoint() && (used_bytes() >= capacity_ / 2 || now >= checkpoint_at_);
}

void JournalRing::on_checkpoint_began(Instant now) {
    MILLRACE_ASSERT(!checkpoint_ || !checkpoint_->is_flushed, "both heads get the same tail");
    checkpoint_ = Checkpoint{.tail = completed_};
    const bool entries_remain = open_bytes_ > 0 || (in_flight_ && in_flight_->has_appends);
    checkpoint_at_ = entries_remain ? now + checkpoint_interval_ : Instant::never();
}

void JournalRing::on_checkpoint_flushed() {
    MILLRACE_ASSERT(checkpoint_.has_value(), "a checkpoint is under way");
    checkpoint_->is_flushed = true;
}

}  // namespace millrace::storage
