// src/mirroring/batches.cc: checks, stamps and, where it must, rebuilds a source's batches.
#include "millrace/mirroring/batches.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/endian.h"
#include "millrace/base/sha2.h"
#include "millrace/record/batch_builder.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/record/control_record.h"
#include "millrace/record/legacy_message.h"
#include "millrace/record/record_reader.h"

namespace millrace::mirroring {
namespace {

constexpr int64_t kOwnIds = int64_t{1} << 40;
constexpr int64_t kEmptyBatchOffsetsMax = int64_t{1} << 30;
/// After this much work on one response, the rest is fetched again.
constexpr size_t kRebuiltBytesMax = size_t{32} << 20;

int64_t cluster_key(std::string_view cluster_id) {
    const std::vector<uint8_t> digest = sha2(ShaKind::Sha256, ByteView(cluster_id));
    return load_big<int64_t>(digest.data()) & (kMappedIds - 1);
}

MutableByteView writable(const Buffer& bytes) { return {bytes.mutable_data(), bytes.size()}; }

/// The records of `batch` from `from` on, with this codec.
Result<Buffer> rebuilt_from(const record::BatchView& batch, Offset from,
                            record::CompressionType codec) {
    const Offset base = std::max(batch.base_offset(), from);
    const auto dropped = static_cast<int32_t>(base - batch.base_offset());
    record::BatchOptions options;
    options.base_offset = base;
    options.compression = codec;
    options.timestamp_type = batch.timestamp_type();
    options.log_append_time = batch.max_timestamp();
    options.producer_id = batch.producer_id();
    options.producer_epoch = batch.producer_epoch();
    if (batch.base_sequence() >= 0) {
        options.base_sequence = record::increment_sequence(batch.base_sequence(), dropped);
    }
    options.is_transactional = batch.is_transactional();
    options.is_control = batch.is_control();
    record::BatchBuilder builder;
    builder.start(options);
    record::RecordReader reader;
    reader.start(batch);
    int32_t last = -1;
    for (record::RecordView one; reader.next(one); last = one.offset_delta) {
        if (one.offset_delta <= last || one.offset_delta > batch.last_offset_delta()) {
            return {Errc::Corrupt, "the offsets of its records do not rise"};
        }
        if (one.offset_delta < dropped) continue;
        builder.append_copy(one.offset_delta - dropped, record::record_timestamp(batch, one), one);
        if (builder.size_bytes() > 2 * kLegacyInflatedBytesMax) {
            return {Errc::LimitExceeded, "it is too large to be rebuilt"};
        }
    }
    MILLRACE_TRY(reader.status());
    return builder.finish(batch.last_offset_delta() - dropped, batch.max_timestamp());
}

Status check_source_header(const record::BatchView& header) {
    if (header.base_offset() < Offset(0) || header.base_offset() > kSourceOffsetMax ||
        header.last_offset_delta() < 0) {
        return {Errc::Corrupt, "its offsets are invalid"};
    }
    if (!header.compression()) return {Errc::Corrupt, "its compression type is unknown"};
    if (!record::is_legacy(header) &&
        (header.record_count() < 0 || header.record_count() - 1 > header.last_offset_delta())) {
        return {Errc::Corrupt, "its record count is invalid"};
    }
    return {};
}

class BatchPreparer {
  public:
    BatchPreparer(const Buffer& records, const BatchRules& rules)
        : records_(records), rules_(rules), walk_(records.view()), next_(rules.log_end) {}

    PreparedBatches run() {
        while (!is_done_ && result_.fault.ok() && rebuilt_bytes_ < kRebuiltBytesMax && walk_.next())
            result_.fault = take();
        if (walk_.end() == record::WalkEnd::Corrupt) {
            result_.fault = {Errc::Corrupt, "its length or its message format is invalid"};
        }
        if (!result_.fault.ok()) {
            result_.fault = {Errc::Corrupt, fmt::format("the batch at offset {} cannot be read: {}",
                                                        next_.value, result_.fault.message())};
        }
        end_run();
        return std::move(result_);
    }

  private:
    Status take() {
        const record::BatchView header = walk_.header();
        if (!walk_.valid_crc()) return {Errc::Corrupt, "it fails its checksum"};
        MILLRACE_TRY(check_source_header(header));
        const bool is_first = next_ == rules_.log_end;
        if (is_first && header.last_offset() < next_) return {};
        if (header.last_offset() >= rules_.source_high_watermark) {
            // A source may read its high watermark before its log. No checksum covers the offset.
            is_done_ = true;
            if (!is_first || next_ >= rules_.source_high_watermark) return {};
            return {Errc::Corrupt, "it lies beyond the source's high watermark"};
        }
        Buffer batch = records_.slice(walk_.start(), walk_.stored().size);
        if (walk_.is_legacy()) {
            MILLRACE_TRY_ASSIGN(batch, record::as_batch(batch.view(), kLegacyInflatedBytesMax));
            const record::BatchView converted(batch.view());
            MILLRACE_TRY(check_source_header(converted));
            if (!converted.valid_crc()) return {Errc::Corrupt, "it fails its checksum"};
            if (converted.last_offset() != header.last_offset()) {
                return {Errc::Corrupt, "its offsets are invalid"};
            }
            rebuilt_bytes_ += batch.size();
        }
        const bool is_divided = record::BatchView(batch.view()).base_offset() < next_;
        if (is_divided && !is_first) return {Errc::Corrupt, "its offset does not rise"};
        if (is_divided || (walk_.is_legacy() && header.is_compressed())) {
            MILLRACE_TRY_ASSIGN(
                batch, rebuilt_from(record::BatchView(batch.view()), next_,
                                    header.compression().value_or(record::CompressionType::None)));
        }
        add(std::move(batch), !is_divided && !walk_.is_legacy());
        return {};
    }

    void add(Buffer bytes, bool is_in_place) {
        const record::BatchView batch(bytes.view());
        const bool has_gap = batch.base_offset() > next_;
        if (!result_.first_missing &&
            (has_gap || batch.record_count() <= batch.last_offset_delta())) {
            result_.first_missing = next_;
        }
        if (has_gap || !is_in_place) end_run();
        if (has_gap) fill_gap(batch.base_offset());
        record::stamp_leader_epoch(writable(bytes), rules_.epoch);
        if (const ProducerId id = rules_.producer_ids(batch.producer_id());
            id != batch.producer_id()) {
            store_big(bytes.mutable_data() + record::kProducerIdAt, id.value);
            store_big(bytes.mutable_data() + record::kCrcAt, batch.compute_crc());
        }
        next_ = batch.next_offset();
        result_.last = {next_, batch.max_timestamp()};
        result_.is_transactional = result_.is_transactional || batch.is_transactional();
        if (!is_in_place) return result_.batches.append(std::move(bytes));
        if (run_bytes_ == 0) run_start_ = walk_.start();
        run_bytes_ += bytes.size();
    }

    void fill_gap(Offset end) {
        if (next_ == rules_.log_end && !rules_.lost_transactions.empty()) {
            result_.batches.append(skip_to(end, rules_));
        } else if (rules_.fills_gaps) {
            result_.batches.append(empty_batch(next_, end, rules_.epoch));
        }
    }

    void end_run() {
        result_.batches.append(records_.slice(run_start_, std::exchange(run_bytes_, 0)));
    }

    const Buffer& records_;
    const BatchRules& rules_;
    record::BatchIterator walk_;
    Offset next_;
    size_t run_start_ = 0;  // of batches that stay where they are
    size_t run_bytes_ = 0;
    size_t rebuilt_bytes_ = 0;
    bool is_done_ = false;
    PreparedBatches result_;
};

}  // namespace

ProducerIdMap::ProducerIdMap(std::string_view source_cluster_id, std::string_view target_cluster_id)
    : source_key_(cluster_key(source_cluster_id)), target_key_(cluster_key(target_cluster_id)) {}

ProducerId ProducerIdMap::operator()(ProducerId id) const {
    if (id.value < 0) return id;
    if (id.value < kMappedIds) return ProducerId(kMappedIds + (id.value ^ source_key_));
    const int64_t own = (id.value - kMappedIds) ^ target_key_;
    return own < kOwnIds ? ProducerId(own) : id;
}

PreparedBatches prepare_batches(const Buffer& records, const BatchRules& rules) {
    return BatchPreparer(records, rules).run();
}

BufferChain skip_to(Offset end, const BatchRules& rules) {
    std::vector<OpenTransaction> lost = rules.lost_transactions;
    lost.resize(std::min(lost.size(), static_cast<size_t>(end - rules.log_end)));
    BufferChain batches = abort_markers(lost, rules.log_end, rules.epoch, rules.now);
    const Offset next = rules.log_end + std::ssize(lost);
    if (next < end) batches.append(empty_batch(next, end, rules.epoch));
    return batches;
}

BufferChain abort_markers(const std::vector<OpenTransaction>& open, Offset log_end,
                          LeaderEpoch epoch, WallMs now) {
    BufferChain batches;
    for (const OpenTransaction& one : open) {
        const CoordinatorEpoch coordinator(std::max(0, one.coordinator_epoch));
        Buffer marker =
            record::make_end_txn_batch(one.producer, one.epoch, {false, coordinator}, now);
        record::stamp_base_offset(writable(marker), log_end);
        record::stamp_leader_epoch(writable(marker), epoch);
        batches.append(std::move(marker));
        log_end = log_end + 1;
    }
    return batches;
}

Buffer empty_batch(Offset begin, Offset end, LeaderEpoch epoch) {
    MILLRACE_ASSERT(begin < end, "a batch has offsets");
    record::BatchOptions options;
    options.base_offset = end - begin > kEmptyBatchOffsetsMax ? end - 1 : begin;
    options.leader_epoch = epoch;
    record::BatchBuilder builder;
    builder.start(options);
    return builder.finish(static_cast<int32_t>(end - options.base_offset - 1));
}

}  // namespace millrace::mirroring
