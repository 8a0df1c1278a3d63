// include/millrace/dedup/filter.h: which records of a produced batch are stored.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "millrace/dedup/message_ids.h"
#include "millrace/dedup/window.h"
#include "millrace/record/batch_builder.h"
#include "millrace/record/batch_validate.h"

namespace millrace::dedup {

struct Rules {
    std::string header;  // dedup.header
    Duration time;       // dedup.window.ms
    size_t ids = 0;      // dedup.window.ids; at most kWindowIdsMax
    friend bool operator==(const Rules&, const Rules&) = default;
};

/// Working memory of Filter::admit; one serves all filters of a thread.
struct Scratch {
    record::RecordReader reader;
    record::BatchBuilder builder;
    RecordsRead read;  // of the batch that comes to admit()
    std::vector<RecordId> ids;
    std::vector<int32_t> dropped;
};

struct Admission {
    ErrorCode error = ErrorCode::None;  // INVALID_RECORD, MESSAGE_TOO_LARGE: nothing has changed
    int32_t keyless = -1;               // the record that lacks a key, if that is the error
    size_t added = 0;
    size_t duplicates = 0;
    WallMs timestamp = kNoTimestamp;  // the largest of the batch to store, if it has new ids
};

/// Ids forgotten before their time, by the limit that caused it.
struct ForgottenEarly {
    uint64_t for_count = 0;
    uint64_t for_memory = 0;
};

/// The window of one partition under its topic's rules. For each batch the leader calls validate()
/// or read(), then admit(), tries the append, and calls on_stored() or on_not_stored().
class Filter {
  public:
    /// `seed` is that of the hashes.
    Filter(Rules rules, uint64_t seed) : rules_(std::move(rules)), seed_(seed) {}

    const Rules& rules() const { return rules_; }
    uint64_t seed() const { return seed_; }
    const Window& window() const { return window_; }

    /// record::validate_produce and read(), with one decompression for most batches.
    record::ProduceVerdict validate(Buffer& batch, const record::ProduceRules& produce,
                                    const TopicPartition& partition, WallMs now,
                                    record::ValidateScratch& validate_scratch,
                                    Scratch& scratch) const;
    /// Puts the ids of a batch that was validated elsewhere into `scratch`.
    void read(const Buffer& batch, Scratch& scratch) const;
    /// Remembers the batch's new ids. A batch with duplicates is replaced by one without them that
    /// has the same offsets, producer and sequences. `needs_key`: the topic has several partitions.
    /// REQUIRES: the batch is valid under `produce`, and `scratch` has its ids.
    Admission admit(Buffer& batch, const record::ProduceRules& produce, bool needs_key, Instant now,
                    Scratch& scratch);
    void on_stored(const Admission& admission);
    /// The log refused the batch, or had it already. REQUIRES: no other call since its admit().
    void on_not_stored(const Admission& admission) { window_.take_back(admission.added); }

    /// Applies the rules and the window's share of the memory. Due after on_stored() and restore().
    ForgottenEarly trim(Instant now, uint64_t bytes_max);
    /// From then on trim() has ids to forget by time.
    Instant expires_at() const { return window_.oldest() + rules_.time; }

    /// Takes ids from the log that precede all that it has, as far as the rules' count allows.
    void restore(const StoredIds& stored, Instant appended);

  private:
    ErrorCode thin(Buffer& batch, const record::ProduceRules& produce, Scratch& scratch) const;

    Rules rules_;
    uint64_t seed_;
    Window window_;
    WallMs largest_timestamp_ = kNoTimestamp;  // of the stored batches whose ids it has seen
};

}  // namespace millrace::dedup
