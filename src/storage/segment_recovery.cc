// src/storage/segment_recovery.cc: one pass over a segment that rebuilds what is derived from it.
#include "storage/segment_recovery.h"

#include <fmt/core.h>

#include <algorithm>
#include <limits>

#include "millrace/record/legacy_message.h"

namespace millrace::storage {
namespace {

constexpr uint64_t kPositionMax = std::numeric_limits<int32_t>::max();  // of an index entry

}  // namespace

Result<std::string> SegmentRecovery::judge(BatchScanner& scanner, Outcome& outcome) const {
    const record::BatchView header = scanner.header();
    if (header.base_offset() < outcome.next_offset) {
        return std::string("the batch's offset is out of order");
    }
    if (header.last_offset() - segment_.base() > std::numeric_limits<int32_t>::max()) {
        return std::string("the batch's offset is too far from the segment's base offset");
    }
    if (scanner.position() > kPositionMax) return std::string("the segment is too large");
    if (options_.epochs && !record::is_legacy(header) && header.leader_epoch() < last_epoch_) {
        return std::string("the batch's leader epoch is older than that of the previous batch");
    }
    if (options_.is_wrong_epoch && options_.is_wrong_epoch(header)) {
        return std::string("the batch's leader epoch differs from that in leader-epoch-checkpoint");
    }
    if (options_.verify) {
        MILLRACE_TRY_ASSIGN(const bool valid, scanner.verify_crc());
        if (!valid && !options_.keep_damaged) return std::string("the batch fails its checksum");
        if (!valid && outcome.damaged_batches++ == 0) outcome.damaged_position = scanner.position();
    }
    return std::string();
}

Status SegmentRecovery::take(BatchScanner& scanner) {
    const record::BatchView header = scanner.header();
    MILLRACE_TRY(segment_.note_batch(header, scanner.position(), *log_.config));
    log_.met_transactions = log_.met_transactions || header.is_transactional();
    if (options_.epochs && !record::is_legacy(header)) {
        last_epoch_ = header.leader_epoch();
        // Assigning drops all later epochs. Compaction may have removed their first batches, and then only the
        // checkpoint file knows where they began. A follower that diverges there must be told so.
        const bool may_have_gaps = log_.markers.gaps_below().has_value() || log_.config->cleanup_compact;
        const bool is_known = may_have_gaps && log_.epochs.epoch_at(header.base_offset()) == last_epoch_ &&
                              log_.epochs.epoch_at(header.last_offset()) == last_epoch_;
        if (!is_known) MILLRACE_TRY(log_.assign_epoch(last_epoch_, header.base_offset()));
    }
    if (!options_.txns) return {};
    std::optional<record::EndTxnMarker> marker;
    if (header.is_control()) {
        MILLRACE_TRY_ASSIGN(const ByteView bytes, scanner.bytes());
        if (!bytes.empty()) marker = record::read_end_txn_batch(record::BatchView(bytes));
    }
    return log_.replay_batch(header, marker, &segment_);
}

Result<SegmentRecovery::Outcome> SegmentRecovery::run() {
    if (segment_.size_bytes() == 0) {
        // A node may have thousands of these.
        MILLRACE_TRY(segment_.clear_indexes(options_.txns));
        Outcome empty;
        empty.next_offset = empty.affected = segment_.base();
        return empty;
    }
    MILLRACE_TRY(segment_.reset_indexes(*log_.config, options_.txns));
    MILLRACE_TRY_ASSIGN(auto file, segment_.log_file());
    BatchScanner scanner(*file, 0, segment_.size_bytes(), BatchScanner::kRecoveryChunkBytes);
    Outcome outcome;
    outcome.next_offset = segment_.base();
    bool jumped = false;
    while (true) {
        MILLRACE_TRY_ASSIGN(const bool more, scanner.next());
        if (!more) break;
        MILLRACE_TRY_ASSIGN(outcome.reason, judge(scanner, outcome));
        if (!outcome.reason.empty()) {
            // A base offset that rotted upwards (no checksum covers it) shows in its successor.
            outcome.affected = jumped ? std::min(outcome.next_offset, scanner.header().base_offset())
                                      : outcome.next_offset;
            return outcome;
        }
        jumped = scanner.header().base_offset() > outcome.next_offset;
        MILLRACE_TRY(take(scanner));
        outcome.valid_bytes = scanner.valid_end();
        outcome.next_offset = scanner.header().next_offset();
    }
    outcome.affected = outcome.next_offset;
    if (scanner.end() == record::WalkEnd::CutOff) outcome.reason = "the batch is truncated";
    if (scanner.end() == record::WalkEnd::Corrupt) outcome.reason = "no batch starts here";
    if (scanner.end() == record::WalkEnd::Unknown) {
        // What fits its place is no torn write: somebody else's records, not to be cut.
        const int64_t ahead = scanner.header().base_offset() - outcome.next_offset;
        outcome.unknown_format = ahead >= 0 && ahead <= std::numeric_limits<int32_t>::max();
        outcome.reason = outcome.unknown_format
                             ? fmt::format("a batch has message format {}, which this release does not support; the "
                                           "file is unchanged",
                                           scanner.header().magic())
                             : "no batch starts here";
    }
    return outcome;
}

}  // namespace millrace::storage
