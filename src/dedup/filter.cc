// src/dedup/filter.cc: judges the records of a batch, and builds the batch without its duplicates.
#include "millrace/dedup/filter.h"

#include <algorithm>
#include <utility>

namespace millrace::dedup {

namespace {
constexpr size_t kPrefetchDistance = 16;
/// The producer may have compressed better than the broker does. A thinned batch may therefore be
/// this many times max.message.bytes.
constexpr size_t kThinnedGrowthMax = 2;
/// The memory for more ids is given back after their batch.
constexpr size_t kScratchIdsMax = 65'536;

record::BatchOptions thinned_options(const record::BatchView& batch) {
    record::BatchOptions options;
    options.timestamp_type = batch.timestamp_type();
    options.log_append_time = batch.max_timestamp();
    options.producer_id = batch.producer_id();
    options.producer_epoch = batch.producer_epoch();
    options.base_sequence = batch.base_sequence();
    return options;
}
}  // namespace

void Filter::read(const Buffer& batch, Scratch& scratch) const {
    scratch.ids.clear();
    scratch.read =
        read_ids(record::BatchView(batch), rules_.header, seed_, scratch.reader, scratch.ids);
}

record::ProduceVerdict Filter::validate(Buffer& batch, const record::ProduceRules& produce,
                                        const TopicPartition& partition, WallMs now,
                                        record::ValidateScratch& validate_scratch,
                                        Scratch& scratch) const {
    const auto bytes_max = static_cast<size_t>(produce.max_message_bytes);
    scratch.read = {};
    if (batch.size() >= record::kBatchHeaderBytes && batch.size() <= bytes_max)
        read(batch, scratch);
    if (scratch.read.as_in_header &&
        scratch.read.largest_bytes <= static_cast<size_t>(produce.max_decompressed_message_bytes)) {
        record::ProduceRules by_header = produce;
        by_header.compressed_validation = record::CompressedValidation::Header;
        record::ProduceVerdict verdict =
            record::validate_produce(batch, by_header, partition, now, validate_scratch);
        // Only the full check names each record at fault.
        if (verdict.ok()) return verdict;
    }
    return record::validate_produce(batch, produce, partition, now, validate_scratch);
}

Admission Filter::admit(Buffer& batch, const record::ProduceRules& produce, bool needs_key,
                        Instant now, Scratch& scratch) {
    Admission admission;
    std::vector<RecordId>& ids = scratch.ids;
    scratch.dropped.clear();
    admission.error = scratch.read.error;
    const auto keyless = std::ranges::find(ids, false, &RecordId::has_key);
    if (admission.error == ErrorCode::None && needs_key && keyless != ids.end()) {
        admission.error = ErrorCode::InvalidRecord;
        admission.keyless = keyless->index;
    }
    if (admission.error == ErrorCode::None) {
        window_.forget_before(now + rules_.time * -1);
        for (size_t i = 0; i < ids.size(); ++i) {
            if (i + kPrefetchDistance < ids.size()) window_.prefetch(ids[i + kPrefetchDistance].id);
            if (!window_.add(ids[i].id, now)) scratch.dropped.push_back(ids[i].index);
        }
        admission.duplicates = scratch.dropped.size();
        admission.added = ids.size() - admission.duplicates;
        if (admission.duplicates > 0) admission.error = thin(batch, produce, scratch);
        if (admission.added > 0) admission.timestamp = record::BatchView(batch).max_timestamp();
    }
    if (ids.capacity() > kScratchIdsMax) {
        std::vector<RecordId>().swap(ids);
        std::vector<int32_t>().swap(scratch.dropped);
    }
    if (admission.error != ErrorCode::None) window_.take_back(std::exchange(admission.added, 0));
    return admission;
}

/// The last offset delta stays: followers derive the producer's last sequence from it.
ErrorCode Filter::thin(Buffer& batch, const record::ProduceRules& produce, Scratch& scratch) const {
    const record::BatchView source(batch);
    record::BatchBuilder& builder = scratch.builder;
    record::BatchOptions options = thinned_options(source);
    if (scratch.dropped.size() == static_cast<size_t>(source.record_count())) {
        // A look-up of the largest timestamp finds no record if an empty batch has it.
        builder.start(options);
        batch = builder.finish(source.last_offset_delta(),
                               std::min(source.max_timestamp(), largest_timestamp_));
        return ErrorCode::None;
    }
    options.compression = *source.compression();
    options.levels = produce.levels;
    builder.start(options);
    const size_t bytes_max = static_cast<size_t>(produce.max_message_bytes) * kThinnedGrowthMax;
    auto dropped = scratch.dropped.begin();
    scratch.reader.start(source);
    record::RecordView record;
    // By index: an uncompressed batch may have wrong offset deltas.
    for (int32_t index = 0; scratch.reader.next(record); ++index) {
        if (dropped != scratch.dropped.end() && *dropped == index) {
            ++dropped;
            continue;
        }
        builder.append_copy(index, record::record_timestamp(source, record), record);
        if (builder.flushed_bytes() > bytes_max) return ErrorCode::MessageTooLarge;
    }
    Buffer thinned = builder.finish(source.last_offset_delta());
    if (thinned.size() > bytes_max) return ErrorCode::MessageTooLarge;
    batch = std::move(thinned);
    return ErrorCode::None;
}

void Filter::on_stored(const Admission& admission) {
    largest_timestamp_ = std::max(largest_timestamp_, admission.timestamp);
}

ForgottenEarly Filter::trim(Instant now, uint64_t bytes_max) {
    window_.forget_before(now + rules_.time * -1);
    ForgottenEarly early;
    early.for_count = window_.keep_ids(rules_.ids);
    early.for_memory = window_.keep_bytes(bytes_max);
    return early;
}

void Filter::restore(const StoredIds& stored, Instant appended) {
    largest_timestamp_ = std::max(largest_timestamp_, stored.largest_timestamp);
    for (size_t left = stored.ids.size(); left > 0 && window_.size() < rules_.ids; --left) {
        if (left > kPrefetchDistance) window_.prefetch(stored.ids[left - 1 - kPrefetchDistance]);
        window_.add_older(stored.ids[left - 1], appended);
    }
}

}  // namespace millrace::dedup
