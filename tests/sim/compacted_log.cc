// tests/sim/compacted_log.cc: the last record of every key, and who may be gone.
#include "sim/compacted_log.h"

#include <algorithm>
#include <string_view>
#include <unordered_set>

#include "millrace/base/endian.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/record/control_record.h"

namespace millrace::sim {

namespace {

constexpr int16_t kCommitMarker = 1;

uint64_t hash_of(const record::BatchView& batch, const record::RecordView& record) {
    uint64_t hash = 0xcbf29ce484222325ULL ^
                    static_cast<uint64_t>(record::record_timestamp(batch, record).value);
    const auto add = [&hash](const std::optional<ByteView>& bytes) {
        hash = (hash ^ (bytes ? bytes->size + 1 : 0)) * 0x100000001b3ULL;
        if (bytes) hash = (hash ^ std::hash<std::string_view>{}(bytes->text())) * 0x100000001b3ULL;
    };
    add(record.key);
    add(record.value);
    return hash;
}

template <class Visit>
void each_record(const record::BatchView& batch, Visit visit) {
    auto records = record::BatchRecords::open(batch, record::kInflatedBytesMax);
    record::RecordView record;
    while (records.ok() && records->next(record)) {
        visit(record::record_offset(batch, record).value, record);
    }
}

}  // namespace

void CompactedLog::learn(const record::BatchView& batch) {
    each_record(batch, [&](int64_t offset, const record::RecordView& record) {
        if (batch.is_control()) {
            if (!record.key || record.key->size < 4) return;
            const auto type = load_big<int16_t>(record.key->data + 2);
            return decide(batch.producer_id().value, offset, type == kCommitMarker);
        }
        Entry& entry = entries_[offset];
        if (record.key) entry.key = std::string(record.key->text());
        entry.hash = hash_of(batch, record);
        entry.tombstone = !record.value;
        if (batch.is_transactional()) entry.open_producer = batch.producer_id().value;
    });
    end_ = std::max(end_, batch.next_offset().value);
}

void CompactedLog::learn_decision(const record::BatchView& batch, int64_t end) {
    if (!batch.is_control() || !batch.valid_crc()) return;
    if (const auto marker = record::read_end_txn_batch(batch)) decide(batch.producer_id().value, end, marker->commit);
}

void CompactedLog::decide(int64_t producer, int64_t marker, bool commit) {
    for (auto it = std::make_reverse_iterator(entries_.lower_bound(marker)); it != entries_.rend(); ++it) {
        Entry& entry = it->second;
        if (entry.open_producer != producer) continue;
        if (entry.decided_at >= 0) break;
        entry.decided_at = marker;
        entry.aborted = !commit;
    }
}

std::string CompactedLog::compare(const record::BatchView& batch,
                                  std::set<int64_t>& present) const {
    std::string wrong;
    if (batch.is_control()) return wrong;
    each_record(batch, [&](int64_t offset, const record::RecordView& record) {
        present.insert(offset);
        const auto known = entries_.find(offset);
        const bool same = known != entries_.end() && known->second.hash == hash_of(batch, record);
        if (!same) wrong = "another record at offset " + std::to_string(offset);
    });
    return wrong;
}

std::string CompactedLog::missing(const std::set<int64_t>& present, int64_t start,
                                  int64_t end) const {
    const auto from = entries_.lower_bound(start);
    const auto open = std::find_if(from, entries_.end(), [](const auto& item) {
        return item.second.open_producer >= 0 && item.second.decided_at < 0;
    });
    const int64_t stable = open == entries_.end() ? end_ : open->first;
    std::unordered_set<std::string_view> later;
    for (auto it = entries_.end(); it != from;) {
        const auto& [offset, entry] = *--it;
        if (offset < stable) {
            if (entry.aborted || !later.insert(entry.key).second || entry.tombstone) continue;
        }
        if (offset < end && !present.contains(offset)) {
            return "the last record of its key, at offset " + std::to_string(offset) + ", is gone";
        }
    }
    return {};
}

}  // namespace millrace::sim
