// src/tiering/batch_scan.cc: walks batches that may cross the borders of buffers.
#include "millrace/tiering/batch_scan.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/record/control_record.h"
#include "millrace/record/legacy_message.h"

namespace millrace::tiering {

namespace {

/// Calls `visit(buffer, from, count)` for the parts of the chain's bytes [from, from + count).
template <class Visit>
void visit_chain(const BufferChain& bytes, uint64_t from, uint64_t count, const Visit& visit) {
    for (const ChainPiece& piece : bytes.pieces()) {
        if (count == 0) return;
        const uint64_t size = piece.memory.size();
        if (from >= size) {
            from -= size;
            continue;
        }
        const uint64_t taken = std::min(count, size - from);
        visit(piece.memory, from, taken);
        from = 0;
        count -= taken;
    }
}

class BatchWalk {
  public:
    BatchWalk(const BufferChain& bytes, const ScanRequest& request)
        : bytes_(bytes), request_(request) {
        scan_.next = request.at;
    }

    Scan run() {
        std::optional<Scan::End> end;
        while (!end)
            end = step();
        scan_.end = taken_ > 0 ? Scan::End::Found : *end;
        if (taken_ > 0 && !request_.lists_transactions) gather_records();
        return std::move(scan_);
    }

  private:
    /// The next `count` bytes; copied only if they lie in several buffers.
    ByteView peek(uint64_t count) {
        ByteView view;
        uint64_t copied = 0;
        visit_chain(bytes_, scan_.next.position - request_.at.position, count,
                    [&](const Buffer& buffer, uint64_t from, uint64_t size) {
                        view = buffer.view().sub(from, size);
                        if (size == count) return;
                        if (copied == 0) joined_ = Buffer::allocate(count);
                        std::memcpy(joined_.mutable_data() + copied, view.data, size);
                        copied += size;
                        view = joined_.view();
                    });
        return view;
    }

    Scan::End problem(Scan::End end, const char* what, ByteView head) {
        scan_.problem = what;
        scan_.fingerprint = (scan_.next.position << 32U) | crc32c(head);
        return end;
    }

    Scan::End more(uint64_t bytes) {
        scan_.needed_bytes = bytes;
        return Scan::End::More;
    }

    std::optional<Scan::End> step() {
        const ScanPlace at = scan_.next;
        const auto segment_bytes = static_cast<uint64_t>(request_.segment.size);
        if (at.offset >= request_.upper) return Scan::End::Exhausted;
        if (at.position == segment_bytes && at.offset != kNoOffset) {
            if (request_.irregular) return Scan::End::Exhausted;
            return problem(Scan::End::Odd, "offsets are missing at the end", {});
        }
        if (at.position + record::kLogOverheadBytes > segment_bytes) {
            return problem(Scan::End::Damaged, "a batch is cut off", {});
        }
        const uint64_t present = request_.at.position + bytes_.size() - at.position;
        if (present < record::kLogOverheadBytes) return more(record::kLogOverheadBytes);
        const ByteView head = peek(record::kLogOverheadBytes);
        const auto length = load_big<int32_t>(head.data + record::kLengthAt);
        const uint64_t size = record::kLogOverheadBytes + static_cast<uint32_t>(length);
        if (length < record::length_min(record::kMagicV0) || size > segment_bytes - at.position) {
            return problem(Scan::End::Damaged, "a batch has a wrong length", head);
        }
        if (taken_ > 0 && taken_ + size > request_.max_bytes) return Scan::End::Found;
        if (size > request_.usual_batch_bytes_max && !request_.irregular) {
            return problem(Scan::End::Odd, "a batch is larger than the read buffer", head);
        }
        if (present < size) return more(size);
        return step_over(peek(size));
    }

    std::optional<Scan::End> step_over(ByteView stored) {
        const ByteView head = stored.sub(0, record::kMagicAt + 1);
        record::BatchIterator batches(stored);
        if (!batches.next())
            return problem(Scan::End::Damaged, "a batch has no known format", head);
        const record::BatchView header = batches.header();
        const Offset base = header.base_offset();
        const Offset expected = scan_.next.offset;
        const RemoteSegment& segment = request_.segment;
        if (base < std::max(expected, segment.start) || base > segment.end ||
            header.last_offset_delta() < 0 || header.last_offset_delta() > segment.end - base) {
            return problem(Scan::End::Damaged, "a batch has wrong offsets", head);
        }
        const bool wanted = header.last_offset() >= request_.from;
        if (wanted && expected == kNoOffset) {
            return problem(Scan::End::Damaged, "the offset index names a wrong batch", head);
        }
        // The offset of the next batch vouches for one that is only passed.
        if ((wanted || request_.irregular) && !batches.valid_crc()) {
            return problem(Scan::End::Damaged, "a batch has a wrong checksum", head);
        }
        if (!request_.irregular && !is_regular(header, expected)) {
            return problem(Scan::End::Odd, "a batch has an unexpected offset or epoch", head);
        }
        if (base >= request_.upper && !batches.is_legacy()) return Scan::End::Exhausted;
        if (wanted) {
            const auto end =
                request_.time ? search(batches, *request_.time, head) : take(stored, header);
            if (end) return end;
        }
        scan_.next = {scan_.next.position + stored.size, header.next_offset()};
        return std::nullopt;
    }

    bool is_regular(const record::BatchView& header, Offset expected) const {
        if (expected != kNoOffset && header.base_offset() != expected) return false;
        if (request_.foreign || record::is_legacy(header)) return true;
        // A segment has no epochs below the log start of the time of its upload.
        const auto epoch = epoch_at(request_.segment.epochs.view(), header.base_offset());
        return !epoch || *epoch == header.leader_epoch();
    }

    std::optional<Scan::End> take(ByteView stored, const record::BatchView& header) {
        if (taken_ == 0) {
            if (stored.size > request_.max_bytes && !request_.min_one_batch) {
                return Scan::End::TooLarge;
            }
            scan_.first = scan_.next;
        }
        taken_ += stored.size;
        scan_.transactional = scan_.transactional || header.is_transactional();
        if (request_.lists_transactions && header.is_transactional()) list_step(stored, header);
        changes_epochs_ = changes_epochs_ || served_epoch(header) != header.leader_epoch();
        return std::nullopt;
    }

    void list_step(ByteView stored, const record::BatchView& header) {
        using Kind = TransactionStep::Kind;
        Kind kind = Kind::Batch;
        if (header.is_control()) {
            const auto marker = record::read_end_txn_batch(record::BatchView(stored));
            if (!marker) return;  // compaction has removed it, after all its batches
            kind = marker->commit ? Kind::Commit : Kind::Abort;
        }
        scan_.steps.push_back({header.producer_id(), header.base_offset(), kind});
    }

    LeaderEpoch served_epoch(const record::BatchView& header) const {
        if (request_.foreign) return kNoLeaderEpoch;
        const LeaderEpoch own = header.leader_epoch();
        if (!request_.corrects_epochs || own == kNoLeaderEpoch) return own;
        return epoch_at(request_.segment.epochs.view(), header.base_offset()).value_or(own);
    }

    std::optional<Scan::End> search(record::BatchIterator& batches, WallMs time, ByteView head) {
        if (batches.header().max_timestamp() < time) return std::nullopt;
        const LeaderEpoch epoch = served_epoch(batches.header());
        const Result<bool> found =
            record::any_record(batches.batch(), [&](WallMs timestamp, Offset offset) {
                scan_.record = {timestamp, offset, epoch};
                return timestamp >= time && offset >= request_.from && offset < request_.upper;
            });
        if (!found.ok()) return problem(Scan::End::Damaged, "a batch has unreadable records", head);
        return *found ? std::optional(Scan::End::Found) : std::nullopt;
    }

    void gather_records() {
        const uint64_t begin = scan_.first.position - request_.at.position;
        if (!changes_epochs_) {
            return visit_chain(bytes_, begin, taken_,
                               [&](const Buffer& buffer, uint64_t from, uint64_t size) {
                                   scan_.records.append(buffer.slice(from, size));
                               });
        }
        Buffer copy = Buffer::allocate(taken_);
        uint8_t* to = copy.mutable_data();
        visit_chain(bytes_, begin, taken_, [&](const Buffer& buffer, uint64_t from, uint64_t size) {
            to = std::copy_n(buffer.data() + from, size, to);
        });
        for (record::BatchIterator batches(copy.view()); batches.next();) {
            if (batches.is_legacy()) continue;
            record::stamp_leader_epoch(
                {copy.mutable_data() + batches.start(), batches.stored().size},
                served_epoch(batches.header()));
        }
        scan_.records.append(std::move(copy));
    }

    const BufferChain& bytes_;
    const ScanRequest& request_;
    Scan scan_;
    uint64_t taken_ = 0;
    bool changes_epochs_ = false;
    Buffer joined_;
};

}  // namespace

Scan scan_batches(const BufferChain& bytes, const ScanRequest& request) {
    return BatchWalk(bytes, request).run();
}

Buffer empty_batch(Offset from, Offset upper, LeaderEpoch epoch) {
    Buffer batch = Buffer::allocate(record::kBatchHeaderBytes);
    uint8_t* const bytes = batch.mutable_data();
    std::memset(bytes, 0xFF, batch.size());  // -1: no timestamps, no producer, no sequence
    store_big(bytes + record::kBaseOffsetAt, from.value);
    store_big(bytes + record::kLengthAt, record::length_min(record::kMagicV2));
    store_big(bytes + record::kLeaderEpochAt, epoch.value);
    store_big(bytes + record::kMagicAt, record::kMagicV2);
    store_big<int16_t>(bytes + record::kAttributesAt, 0);
    store_big(bytes + record::kLastOffsetDeltaAt,
              static_cast<int32_t>(std::min<int64_t>(upper - from - 1, INT32_MAX)));
    store_big<int32_t>(bytes + record::kRecordCountAt, 0);
    store_big(bytes + record::kCrcAt, record::BatchView(batch.view()).compute_crc());
    return batch;
}

Result<bool> collect_aborts(ByteView txn_index, Offset from, Offset until, Offset upper,
                            std::vector<RemoteAbort>& out) {
    // Version, producer id, first offset, offset of the marker, last stable offset after it.
    constexpr size_t kEntryBytes = 34;
    const size_t size_before = out.size();
    const auto corrupt = [&] {
        out.resize(size_before);
        return Status(Errc::Corrupt, "the transaction index has a wrong entry");
    };
    if (txn_index.size % kEntryBytes != 0) return corrupt();
    for (const uint8_t* at = txn_index.begin(); at != txn_index.end(); at += kEntryBytes) {
        const Offset first(load_big<int64_t>(at + 10));
        const Offset marker(load_big<int64_t>(at + 18));
        if (load_big<int16_t>(at) < 0 || first > marker) return corrupt();
        if (marker < from || marker >= until) continue;
        if (first < upper) out.push_back({{ProducerId(load_big<int64_t>(at + 2)), first}, marker});
        if (Offset(load_big<int64_t>(at + 26)) >= upper) return true;
    }
    return false;
}

}  // namespace millrace::tiering
