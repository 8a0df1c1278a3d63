// tests/sim/damage/ledger.cc: offsets, gaps, aborted transactions and tombstones.
#include "sim/damage/ledger.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/record/batch_iterator.h"

namespace millrace::sim::damage {

Ledger::Ledger(World& world, Coverage& coverage, std::string topic, bool compacted)
    : world_(world), coverage_(coverage), topic_(std::move(topic)), compacted_(compacted) {}

void Ledger::fail(const char* invariant, const std::string& what) const {
    world_.fail(kExitSafety, invariant, fmt::format("{}: {}", topic_, what));
}

Ledger::Transaction Ledger::begin_transaction() {
    outcomes_.push_back(Outcome::Open);
    open_from_[outcomes_.size() - 1] = end();
    return outcomes_.size() - 1;
}

void Ledger::on_marker_sent(Transaction transaction, bool commits) {
    outcomes_[transaction] = commits ? Outcome::Committed : Outcome::Aborted;
    open_from_.erase(transaction);
    ++unplaced_markers_;
}

int64_t Ledger::stable_end() const {
    return open_from_.empty() ? end() : open_from_.begin()->second;
}

void Ledger::on_batch_acked(int64_t base_offset) {
    if (!pending_.empty()) return place_pending(base_offset);
    if (base_offset != last_base_)
        fail("D1", fmt::format("the batch at offset {} got offset {}", last_base_, base_offset));
}

void Ledger::place_pending(int64_t base_offset) {
    if (base_offset < end() || base_offset > batches_end_ + unplaced_markers_)
        fail("D1", fmt::format("a batch got offset {}, not {}", base_offset, end()));
    unplaced_markers_ -= base_offset - batches_end_;
    acked_markers_ = 0;
    last_base_ = batches_end_ = base_offset;
    for (Record& record : std::exchange(pending_, {})) {
        offsets_of_key_[record.key].push_back(batches_end_);
        records_.emplace(batches_end_++, std::move(record));
    }
}

bool Ledger::is_overwritten(int64_t offset, const std::string& key) const {
    const auto overwrites = [&](const Record& later) {
        return later.key == key && outcome_of(later) == Outcome::Committed;
    };
    return std::ranges::any_of(pending_, overwrites) ||
           std::ranges::any_of(offsets_of_key_.at(key), [&](int64_t other) {
               return other > offset && overwrites(records_.at(other));
           });
}

void Ledger::skip_to(Reading& reading, int64_t offset) {
    if (offset <= reading.position) return;
    const auto end = records_.lower_bound(offset);
    for (auto skipped = records_.lower_bound(reading.position); skipped != end; ++skipped) {
        const auto& [at, record] = *skipped;
        const Outcome outcome = outcome_of(record);
        if (compacted_ && outcome == Outcome::Aborted) continue;
        const bool is_cleanable = compacted_ && outcome == Outcome::Committed;
        if (is_cleanable && is_overwritten(at, record.key)) continue;
        if (!is_cleanable || record.value)
            fail(reading.invariant, fmt::format("{} has a gap at offset {}", reading.who, at));
        coverage_.add(Covered::TombstoneRemoved);
        if (const auto held = reading.values.find(record.key); held != reading.values.end())
            reading.undeleted = held->second;
    }
    reading.position = offset;
}

void Ledger::check_isolation(const Reading& reading, int64_t offset, bool is_listed) {
    const Outcome outcome = outcome_of(records_.at(offset));
    if (is_listed) coverage_.add(Covered::AbortListed);
    if (outcome == (is_listed ? Outcome::Aborted : Outcome::Committed)) return;
    fail("D5", fmt::format("{} {} at offset {}", reading.who,
                           outcome == Outcome::Open ? "reads an open transaction"
                           : is_listed              ? "is told to skip a committed record"
                                                    : "gets an aborted record",
                           offset));
}

void Ledger::read_records(Reading& reading, const record::BatchView& batch,
                          std::optional<bool> is_listed) {
    auto records = record::BatchRecords::open(batch, record::kInflatedBytesMax);
    for (record::RecordView one; records->next(one);) {
        const int64_t offset = record::record_offset(batch, one).value;
        const auto written = records_.find(offset);
        const auto value = one.value ? std::optional(one.value->text()) : std::nullopt;
        if (written == records_.end() || written->second.value != value || !one.key ||
            written->second.key != one.key->text()) {
            fail(reading.invariant,
                 fmt::format("{} has a wrong record at offset {}", reading.who, offset));
        }
        if (offset < reading.position) continue;
        skip_to(reading, offset);
        reading.position = offset + 1;
        if (is_listed) check_isolation(reading, offset, *is_listed);
        const Record& record = written->second;
        if (!compacted_ || outcome_of(record) != Outcome::Committed) continue;
        if (value) reading.values[record.key] = offset;
        if (!value) reading.values.erase(record.key);
    }
}

void Ledger::read(Reading& reading, ByteView batches, int64_t limit, record::AbortFilter* aborted) {
    for (record::BatchIterator walk(batches); reading.position < limit && walk.next();) {
        if (!walk.valid_crc()) {
            fail(reading.invariant, fmt::format("{} has a wrong checksum at offset {}", reading.who,
                                                reading.position));
        }
        const record::BatchView batch = walk.batch();
        const int64_t base = batch.base_offset().value;
        if (base >= limit) return skip_to(reading, limit);
        const auto is_listed =
            aborted != nullptr ? std::optional(aborted->is_aborted(batch)) : std::nullopt;
        if (!batch.is_control() && batch.record_count() > 0) {
            if (base >= batches_end_ && !pending_.empty()) place_pending(base);
            read_records(reading, batch, is_listed);
        }
        skip_to(reading, batch.next_offset().value);
    }
}

std::optional<int64_t> Ledger::first_at(int64_t start, WallMs time) const {
    const auto found = std::find_if(records_.lower_bound(start), records_.end(),
                                    [&](const auto& entry) { return entry.second.time >= time; });
    return found == records_.end() ? std::nullopt : std::optional(found->first);
}

std::optional<WallMs> Ledger::time_at(int64_t offset) const {
    const auto found = records_.find(offset);
    return found == records_.end() ? std::nullopt : std::optional(found->second.time);
}

}  // namespace millrace::sim::damage
