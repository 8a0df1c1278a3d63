// src/storage/log_digest.cc: the hashes of batches and of last values, and their buckets.
//
// Brokers of different releases compare these hashes. A change needs a new version of log.digest.
#include "millrace/storage/log_digest.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <map>
#include <unordered_map>

#include "millrace/base/endian.h"
#include "millrace/record/control_record.h"
#include "millrace/record/legacy_message.h"
#include "millrace/record/record_reader.h"

namespace millrace::storage {
namespace {

constexpr uint64_t kDigestedLegacyBytesMax = 64U << 20;

uint64_t digest_hash(ByteView bytes, uint64_t seed) {
    return XXH3_64bits_withSeed(bytes.data, bytes.size, seed);
}

uint64_t digest_hash(int64_t first, int64_t second, uint64_t seed) {
    std::array<uint8_t, 2 * sizeof(int64_t)> bytes{};
    store_big(bytes.data(), first);
    store_big(&bytes[sizeof(int64_t)], second);
    return digest_hash({bytes.data(), bytes.size()}, seed);
}

int64_t buckets_over(OffsetRange offsets, int bits) {
    return ((offsets.end.value - 1) >> bits) - (offsets.begin.value >> bits) + 1;
}

OffsetRange common_offsets(OffsetRange one, OffsetRange other) {
    return {std::max(one.begin, other.begin), std::min(one.end, other.end)};
}

/// REQUIRES: the offsets are those of whole buckets.
uint64_t sum_over(const LogDigest& digest, OffsetRange offsets) {
    const int bits = digest.goal.bucket_bits();
    const int64_t first = (offsets.begin.value >> bits) - (digest.goal.offsets.begin.value >> bits);
    uint64_t sum = 0;
    for (int64_t i = 0; i < buckets_over(offsets, bits); ++i)
        sum += digest.sums.at(static_cast<size_t>(first + i));
    return sum;
}

}  // namespace

int DigestGoal::bucket_bits() const {
    int bits = 0;
    while (buckets_over(offsets, bits) > buckets_max)
        ++bits;
    return bits;
}

size_t DigestGoal::buckets() const {
    return static_cast<size_t>(buckets_over(offsets, bucket_bits()));
}

DigestMatch match_digests(const LogDigest& one, const LogDigest& other) {
    DigestMatch match;
    if (one.goal.by_key != other.goal.by_key || (one.goal.by_key && one.goal.end != other.goal.end))
        return match;
    const OffsetRange both =
        common_offsets(common_offsets(one.covered, other.covered), one.goal.offsets);
    const int64_t width = int64_t{1} << std::max(one.goal.bucket_bits(), other.goal.bucket_bits());
    for (Offset at(both.begin.value / width * width); !both.empty() && at < both.end;
         at = at + width) {
        const OffsetRange bucket = common_offsets({at, at + width}, both);
        if (bucket != common_offsets({at, at + width}, one.goal.offsets) ||
            bucket != common_offsets({at, at + width}, other.goal.offsets))
            continue;
        match.compared = {match.compared.empty() ? bucket.begin : match.compared.begin, bucket.end};
        if (sum_over(one, bucket) != sum_over(other, bucket)) match.differing.add(bucket);
    }
    return match;
}

/// Follows the keys of the covered offsets up to the goal's end.
class LogDigester::LastValues {
  public:
    struct Value {
        Offset offset = kNoOffset;
        uint64_t hash = 0;  // 0: a tombstone
    };

    LastValues(LogDigest& digest, size_t keys_max) : digest_(digest), keys_max_(keys_max) {}

    /// False: the batch does not decode, or open transactions have too many records.
    bool add(const record::BatchView& batch) {
        if (batch.is_control()) {
            end_transaction(batch);
            return true;
        }
        reader_.start(batch);
        for (record::RecordView one; reader_.next(one) && undecided_ <= kKeysMax;)
            add_record(batch, one);
        return undecided_ <= kKeysMax && reader_.status().ok();
    }
    const std::unordered_map<uint64_t, Value>& committed() const { return committed_; }

  private:
    void add_record(const record::BatchView& batch, const record::RecordView& one) {
        Value value{record::record_offset(batch, one)};
        // A cleaner removes the records without a key.
        if (!one.key || value.offset < digest_.goal.offsets.begin ||
            value.offset >= digest_.goal.end)
            return;
        const uint64_t key = digest_hash(*one.key, 0);
        auto last = committed_.find(key);
        if (last == committed_.end()) {
            if (committed_.size() == keys_max_)
                digest_.covered.end = std::min(digest_.covered.end, value.offset);
            if (value.offset >= digest_.covered.end) return;
            last = committed_.try_emplace(key).first;
        }
        if (one.value)
            value.hash = digest_hash(one.header_bytes, digest_hash(*one.value, key)) | 1U;
        if (!batch.is_transactional()) {
            last->second = value;
            return;
        }
        open_[batch.producer_id()].emplace_back(&last->second, value);
        ++undecided_;
    }

    void end_transaction(const record::BatchView& batch) {
        if (!record::read_end_txn_batch(batch)) return;
        const auto ended = open_.extract(batch.producer_id());
        if (ended.empty()) return;
        undecided_ -= ended.mapped().size();
        for (const auto& [last, value] : ended.mapped()) {
            if (value.offset > last->offset) *last = value;
        }
    }

    LogDigest& digest_;
    size_t keys_max_;
    record::RecordReader reader_;
    std::unordered_map<uint64_t, Value> committed_;  // by the key's hash
    std::map<ProducerId, std::vector<std::pair<Value*, Value>>> open_;
    size_t undecided_ = 0;  // records in `open_`
};

LogDigester::LogDigester(const DigestGoal& goal, size_t keys_max)
    : digest_{goal, goal.offsets}, bucket_bits_(goal.bucket_bits()), next_(goal.offsets.begin) {
    MILLRACE_ASSERT(goal.is_valid() && keys_max > 0, "a digest has buckets");
    digest_.sums.resize(goal.buckets());
    if (goal.by_key) values_ = std::make_unique<LastValues>(digest_, keys_max);
}

LogDigester::~LogDigester() = default;

bool LogDigester::wants(const record::BatchView& header) const {
    return !is_spoiled_ && header.next_offset() > next_ && header.base_offset() < goal().read_end();
}

void LogDigester::count(Offset offset, uint64_t hash) {
    digest_.sums.at(static_cast<size_t>(
        buckets_over({goal().offsets.begin, offset + 1}, bucket_bits_) - 1)) += hash;
}

void LogDigester::add(const record::BatchView& header, ByteView stored, bool is_aborted) {
    MILLRACE_ASSERT(wants(header), "each batch counts once");
    next_ = header.next_offset();
    const bool is_legacy = record::is_legacy(header);
    if (!is_legacy &&
        (header.has_delete_horizon() || header.record_count() <= header.last_offset_delta()))
        note_cleaned();
    // Each replica closes a gap with a batch of its own.
    if (!is_legacy && header.record_count() == 0) return;
    if (!goal().by_key) {
        const Offset base = header.base_offset();
        return count(std::max(base, goal().offsets.begin),
                     digest_hash(base.value, header.leader_epoch().value,
                                 uint64_t{header.crc()} * 2 + (is_aborted ? 1 : 0)));
    }
    if (is_aborted) return;
    const Result<Buffer> converted =
        is_legacy ? record::as_batch(stored, kDigestedLegacyBytesMax) : Buffer();
    is_spoiled_ =
        !converted.ok() || !values_->add(record::BatchView(is_legacy ? converted->view() : stored));
}

std::optional<LogDigest> LogDigester::finish(Offset local_start) {
    const std::unique_ptr<LastValues> values = std::move(values_);
    if (std::exchange(is_spoiled_, true)) return std::nullopt;
    digest_.covered.begin = std::max(digest_.covered.begin, local_start);
    if (!values) return digest_;
    for (const auto& [key, last] : values->committed()) {
        if (last.hash != 0 && last.offset < digest_.covered.end)
            count(last.offset, digest_hash(last.offset.value, 0, last.hash));
    }
    return digest_;
}

}  // namespace millrace::storage
