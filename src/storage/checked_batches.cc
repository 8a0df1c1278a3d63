// src/storage/checked_batches.cc: what makes a batch intact, and how the next one is found.
#include "storage/checked_batches.h"

#include <algorithm>
#include <array>
#include <bit>

#include "millrace/base/endian.h"
#include "millrace/record/legacy_message.h"
#include "storage/read_errors.h"

namespace millrace::storage {
namespace {

/// A device writes at least so much at once. What a crash kept from being written reads as zeros.
constexpr uint64_t kSectorBytes = 512;

bool all_zero(const uint8_t* bytes, size_t size) {
    return std::all_of(bytes, bytes + size, [](uint8_t byte) { return byte == 0; });
}

/// Whether offsets are absent after the batch at `position`, as they are if its offset has fallen.
Result<bool> precedes_gap(FileSource& file, uint64_t position,
                          const CheckedBatches::Options& options) {
    BatchScanner scanner(file, position, options.size, BatchScanner::kLookupChunkBytes);
    MILLRACE_TRY_ASSIGN(const bool found, scanner.next());
    if (!found) return false;
    const Offset end = scanner.header().next_offset();
    MILLRACE_TRY_ASSIGN(const bool more, scanner.next());
    const Offset next = more ? scanner.header().base_offset() : options.offsets.end;
    return next != kOffsetMax && end < next;
}

}  // namespace

std::optional<uint64_t> flipped_bit(uint32_t difference, uint64_t bytes) {
    constexpr uint32_t kPolynomial = 0x82F63B78;
    uint32_t effect = 1;
    for (uint64_t bit = bytes * 8; bit > 0 && difference != 0; --bit) {
        effect = (effect >> 1U) ^ ((effect & 1U) * kPolynomial);
        if (effect == difference) return bit - 1;
    }
    return std::nullopt;
}

Result<std::optional<record::EndTxnMarker>> end_marker_of(BatchScanner& batch) {
    if (!batch.header().is_control()) return std::optional<record::EndTxnMarker>();
    MILLRACE_TRY_ASSIGN(const ByteView bytes, batch.bytes());
    return bytes.empty() ? std::nullopt : record::read_end_txn_batch(record::BatchView(bytes));
}

std::optional<LeaderEpoch> deleted_epoch_max(const LeaderEpochs& epochs,
                                             const record::BatchView& header,
                                             LeaderEpoch partition_epoch) {
    const EpochEntry first = epochs.earliest().value_or(EpochEntry{partition_epoch, kOffsetMax});
    return header.last_offset() < first.start_offset ? std::optional(first.epoch) : std::nullopt;
}

Offset epoch_offset(const LeaderEpochs& epochs, const record::BatchView& header) {
    const Offset first = epochs.earliest().value_or(EpochEntry{{}, Offset(0)}).start_offset;
    return std::max(header.base_offset(), std::min(first, header.last_offset()));
}

bool contradicts(const LeaderEpochs& epochs, const record::BatchView& header) {
    return contradicts(epochs, epoch_offset(epochs, header), header.leader_epoch());
}

bool contradicts(const LeaderEpochs& epochs, Offset base, LeaderEpoch epoch) {
    return epoch != kNoLeaderEpoch && epochs.epoch_at(base).value_or(epoch) != epoch;
}

CheckedBatches::CheckedBatches(FileSource& file, const Options& options)
    : file_(file), options_(options), expected_(options.offsets.begin) {
    options_.stop = std::min(options_.stop, options_.size);
    restart(std::min(options_.from, options_.stop));
}

void CheckedBatches::restart(uint64_t position) {
    position_ = position;
    problem_ = nullptr;
    blames_successor_ = false;
    scanner_.emplace(file_, position, options_.stop, options_.chunk_bytes);
}

Result<bool> CheckedBatches::next() {
    const Result<const char*> verdict = judge();
    // Nothing is known of bytes that cannot be read, so they are never taken for a torn write.
    const Status& status = verdict.status();
    if (!status.ok() && (status.errc() != Errc::Corrupt || is_unreadable(status))) return status;
    problem_ = verdict.ok() ? *verdict : "the file is shorter than it was";
    if (problem_ != nullptr || scanner_->end() != record::WalkEnd::NotReached) return false;
    position_ = scanner_->valid_end();
    expected_ = scanner_->header().next_offset();
    skipped_ = false;
    return true;
}

Result<const char*> CheckedBatches::judge() {
    using Verdict = const char*;
    MILLRACE_TRY_ASSIGN(const bool more, scanner_->next());
    if (!more) {
        if (scanner_->end() == record::WalkEnd::Clean) return Verdict{};
        if (scanner_->end() != record::WalkEnd::CutOff) return Verdict{"no batch starts here"};
        return options_.stop < options_.size ? Verdict{} : "the batch is truncated";
    }
    if (options_.checksums) {
        MILLRACE_TRY_ASSIGN(const bool valid, scanner_->verify_crc());
        if (!valid) return Verdict{"the batch fails its checksum"};
    }
    const Verdict misplaced = "the batch's offset is out of order";
    const record::BatchView header = scanner_->header();
    const Offset base = header.base_offset();
    if (base < expected_ || header.next_offset() > options_.offsets.end ||
        header.last_offset() - options_.offsets.begin > INT32_MAX) {
        return misplaced;
    }
    if (base == expected_) return Verdict{};
    // A gap is compaction's, or this batch's offset has risen.
    MILLRACE_TRY_ASSIGN(const std::optional<Head> after, successor());
    if (!after) {
        const bool unconfirmed =
            options_.offsets.end == kOffsetMax && header.next_offset() != options_.stored_end;
        const bool one_bit =
            std::has_single_bit(static_cast<uint64_t>(base.value ^ expected_.value));
        return unconfirmed && one_bit && !skipped_ && !record::is_legacy(header) ? misplaced
                                                                                 : Verdict{};
    }
    const Offset lowest_end = expected_ + (header.next_offset() - base);
    if (after->base >= header.next_offset() || after->base < lowest_end) return Verdict{};
    MILLRACE_TRY_ASSIGN(const bool may_have_fallen,
                        precedes_gap(file_, scanner_->valid_end(), options_));
    blames_successor_ = after->base != lowest_end || may_have_fallen;
    return misplaced;
}

Result<std::optional<CheckedBatches::Head>> CheckedBatches::successor() {
    std::array<uint8_t, record::kMagicAt> bytes{};
    if (scanner_->valid_end() + bytes.size() > options_.size) return std::optional<Head>();
    MILLRACE_TRY_ASSIGN(const size_t got, scanner_->peek({bytes.data(), bytes.size()}));
    if (got < bytes.size()) return std::optional<Head>();
    return std::optional(Head{Offset(load_big<int64_t>(bytes.data())),
                              LeaderEpoch(load_big<int32_t>(&bytes[record::kLeaderEpochAt]))});
}

Result<bool> CheckedBatches::has_unwritten_sector(uint64_t end) {
    std::array<uint8_t, kSectorBytes> bytes{};
    // The leading bytes of an offset are zeros anyway.
    const auto zeros =
        static_cast<size_t>(std::countl_zero(static_cast<uint64_t>(expected_.value)) / 8);
    for (uint64_t at = position_; at < end;) {
        const size_t size = std::min(options_.size - at, kSectorBytes - at % kSectorBytes);
        MILLRACE_TRY_ASSIGN(const size_t got, read_stored(file_, at, {bytes.data(), size}));
        if (all_zero(bytes.data(), got) && (at > position_ || size > zeros)) return true;
        at += size;
    }
    return false;
}

Result<bool> CheckedBatches::skip_damage(bool unless_torn, const BatchEvidence& evidence) {
    MILLRACE_ASSERT(problem_ != nullptr, "there is damage to skip");
    const Offset highest = std::min(options_.offsets.end, options_.offsets.begin + INT32_MAX);
    const Offset stored_end = options_.offsets.end == kOffsetMax ? options_.stored_end : kNoOffset;
    const DamagedBatch damaged{position_,  options_.size,     {expected_, highest},
                               stored_end, blames_successor_, unless_torn};
    MILLRACE_TRY_ASSIGN(const NextBatch found, find_next_batch(file_, damaged, evidence));
    const uint64_t end = found.position;
    if (unless_torn) {
        uint64_t doubtful_end = end;
        if (scanner_->end() == record::WalkEnd::NotReached && scanner_->valid_end() == end) {
            // Then the zeros in its records are the producer's.
            MILLRACE_TRY_ASSIGN(const uint32_t difference, scanner_->crc_difference());
            if (std::popcount(difference) <= 1 || flipped_bit(difference, end - position_))
                doubtful_end = position_ + 1;
        }
        MILLRACE_TRY_ASSIGN(const bool unwritten, has_unwritten_sector(doubtful_end));
        if (unwritten || (end == options_.size && scanner_->end() == record::WalkEnd::CutOff))
            return false;
    }
    restart(end);
    certain_from_ = std::max(certain_from_, found.certain_from);
    skipped_ = true;
    return true;
}

}  // namespace millrace::storage
