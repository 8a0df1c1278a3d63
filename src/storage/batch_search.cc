// src/storage/batch_search.cc: follows lengths, and judges the batches that a search finds.
#include "storage/batch_search.h"

#include <algorithm>
#include <array>

#include "millrace/base/crc32.h"
#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "millrace/record/legacy_message.h"
#include "millrace/record/record_reader.h"
#include "storage/batch_scanner.h"
#include "storage/checkpoint_file.h"
#include "storage/read_errors.h"

namespace millrace::storage {
namespace {

constexpr size_t kSearchChunkBytes = BatchScanner::kRecoveryChunkBytes;
/// A larger batch is not read to correct its length.
constexpr uint64_t kCorrectedBytesMax = 128U << 20U;
/// Positions within one batch that are tried as its end.
constexpr int kTriedEndsMax = 64;

/// The first bytes of a batch or an old message, any of which may be damaged.
struct StoredHead {
    uint64_t position = 0;
    std::array<uint8_t, record::kAttributesAt> bytes{};

    Offset base() const { return Offset(load_big<int64_t>(bytes.data())); }
    uint32_t length() const { return load_big<uint32_t>(&bytes[record::kLengthAt]); }
    bool is_legacy() const { return bytes[record::kMagicAt] < record::kMagicV2; }
    uint32_t crc() const {
        return load_big<uint32_t>(&bytes[is_legacy() ? record::kLegacyCrcAt : record::kCrcAt]);
    }
    uint64_t end_with(uint32_t size) const { return position + record::kLogOverheadBytes + size; }
    uint64_t end() const { return end_with(length()); }
    /// A lost sector that begins within the length has also taken the bytes after it.
    bool has_length() const {
        const ByteView rest = ByteView(bytes.data(), bytes.size()).from(record::kLeaderEpochAt);
        return length() > 0 &&
               std::ranges::any_of(rest, [&](uint8_t byte) { return byte != rest.data[0]; });
    }
};

class BatchSearch {
  public:
    BatchSearch(FileSource& file, const DamagedBatch& damaged, const BatchEvidence& evidence)
        : file_(file), damaged_(damaged), evidence_(evidence), size_(damaged.segment_bytes) {}

    Result<NextBatch> run();

  private:
    /// How far the lengths lead from a batch that the search has found.
    struct Chain {
        uint64_t end = 0;
        bool is_anchored = false;
    };

    Result<StoredHead> head_at(uint64_t position) {
        StoredHead head{position};
        MILLRACE_TRY(read_stored(file_, position, {head.bytes.data(), head.bytes.size()}).status());
        return head;
    }
    bool may_begin_batch(const uint8_t* bytes) const {
        const Offset base(load_big<int64_t>(bytes));
        return bytes[record::kMagicAt] <= record::kMagicV2 && base >= damaged_.offsets.begin &&
               base <= damaged_.offsets.end;
    }
    bool is_indexed(uint64_t position) const {
        return std::ranges::binary_search(evidence_.indexed, position);
    }
    Result<bool> is_intact_at(uint64_t position);
    Result<bool> ends_at(const StoredHead& head, uint64_t end);
    Result<uint64_t> end_of(const StoredHead& head);
    Result<std::optional<uint64_t>> follow_lengths(uint64_t position, bool skips_one);
    Result<Chain> follow_chain(uint64_t from);
    Result<uint64_t> next_intact(uint64_t from);

    FileSource& file_;
    const DamagedBatch& damaged_;
    const BatchEvidence& evidence_;
    uint64_t size_;
    std::vector<uint8_t> chunk_;
    uint64_t chunk_at_ = 0;
};

Result<bool> BatchSearch::is_intact_at(uint64_t position) {
    BatchScanner scanner(file_, position, size_, BatchScanner::kLookupChunkBytes);
    MILLRACE_TRY_ASSIGN(const bool found, scanner.next());
    if (!found || scanner.header().base_offset() <= damaged_.offsets.begin) return false;
    return scanner.verify_crc();
}

/// Whether the batch is intact with another length.
Result<bool> BatchSearch::ends_at(const StoredHead& head, uint64_t end) {
    const uint64_t size = end - head.position;
    const uint64_t least = head.is_legacy() ? head.bytes.size() : record::kBatchHeaderBytes;
    if (size < least || size > kCorrectedBytesMax) return false;
    std::vector<uint8_t> bytes(size);
    MILLRACE_TRY(read_stored(file_, head.position, {bytes.data(), bytes.size()}).status());
    const ByteView whole(bytes.data(), bytes.size());
    if (head.is_legacy()) return crc32(whole.from(record::kMagicAt)) == head.crc();
    if (crc32c(whole.from(record::kAttributesAt)) != head.crc()) return false;
    // A producer can give a part of its batch the checksum of the whole, but not all its records.
    store_big(&bytes[record::kLengthAt], static_cast<int32_t>(size - record::kLogOverheadBytes));
    record::RecordReader records;
    const record::BatchView batch(whole);
    records.start(batch);
    for (record::RecordView one; records.next_key(one);) {}
    return records.status().ok();
}

/// A length with a flipped bit may lead to a batch inside a record, so the checksum decides.
Result<uint64_t> BatchSearch::end_of(const StoredHead& head) {
    for (uint32_t bit = 1U << 31U; bit != 0; bit >>= 1U) {
        const uint64_t end = head.end_with(head.length() ^ bit);
        if (end > size_) continue;
        MILLRACE_TRY_ASSIGN(const StoredHead next, head_at(end));
        if (end < size_ && !(next.has_length() && may_begin_batch(next.bytes.data()))) continue;
        MILLRACE_TRY_ASSIGN(const bool fits, ends_at(head, end));
        if (fits) return end;
    }
    return head.end();
}

/// From a damaged batch to the next intact one, or to the segment's end.
Result<std::optional<uint64_t>> BatchSearch::follow_lengths(uint64_t position, bool skips_one) {
    while (position < size_) {
        MILLRACE_TRY_ASSIGN(const StoredHead head, head_at(position));
        MILLRACE_TRY_ASSIGN(position, end_of(head));
        if (position == head.end() && !head.has_length()) return std::optional<uint64_t>();
        if (std::exchange(skips_one, false) || position >= size_) continue;
        MILLRACE_TRY_ASSIGN(const bool is_intact, is_intact_at(position));
        if (is_intact) break;
    }
    return position <= size_ ? std::optional(position) : std::nullopt;
}

Result<BatchSearch::Chain> BatchSearch::follow_chain(uint64_t from) {
    Offset expected = damaged_.offsets.begin;
    bool has_stored_end = false;
    uint64_t at = from;
    while (at < size_ && !is_indexed(at) && at - from <= evidence_.batch_bytes_max) {
        BatchScanner batch(file_, at, size_, BatchScanner::kLookupChunkBytes);
        MILLRACE_TRY_ASSIGN(bool is_intact, batch.next());
        if (is_intact) {
            MILLRACE_TRY_ASSIGN(is_intact, batch.verify_crc());
        }
        if (!is_intact) {
            MILLRACE_TRY_ASSIGN(const auto next, follow_lengths(at, false));
            // After a crash, the last segment may end in a torn write.
            if (!next) return Chain{at, has_stored_end};
            at = *next;
            continue;
        }
        if (batch.header().base_offset() < expected) return Chain{at};
        expected = batch.header().next_offset();
        has_stored_end = has_stored_end || expected == damaged_.stored_end;
        at = batch.valid_end();
    }
    return Chain{at, true};
}

Result<uint64_t> BatchSearch::next_intact(uint64_t from) {
    for (uint64_t at = from; at + record::kMagicAt < size_; ++at) {
        if (at < chunk_at_ || at + record::kMagicAt >= chunk_at_ + chunk_.size()) {
            chunk_at_ = at;
            chunk_.assign(std::min<uint64_t>(kSearchChunkBytes, size_ - at), 0);
            MILLRACE_TRY(read_stored(file_, at, {chunk_.data(), chunk_.size()}).status());
            if (damaged_.stops_at_zeros && std::ranges::count(chunk_, 0) == std::ssize(chunk_))
                break;
        }
        const uint8_t* const bytes = &chunk_[at - chunk_at_];
        if (!may_begin_batch(bytes) || load_big<int32_t>(bytes + record::kLengthAt) <= 0) continue;
        MILLRACE_TRY_ASSIGN(const bool is_intact, is_intact_at(at));
        if (is_intact) return at;
    }
    return size_;
}

Result<NextBatch> BatchSearch::run() {
    MILLRACE_TRY_ASSIGN(const auto next,
                        follow_lengths(damaged_.position, damaged_.includes_successor));
    if (next) return NextBatch{*next, *next};
    MILLRACE_TRY_ASSIGN(const StoredHead head, head_at(damaged_.position));
    // The header of a batch that is torn or cut off still says which bytes are its records.
    const bool has_header = head.has_length() && may_begin_batch(head.bytes.data()) &&
                            head.length() <= evidence_.batch_bytes_max;
    int tried_ends = 0;
    for (uint64_t at = damaged_.position + 1;;) {
        MILLRACE_TRY_ASSIGN(at, next_intact(at));
        bool is_certain = at == size_ || is_indexed(at);
        if (!is_certain && head.has_length() && tried_ends++ < kTriedEndsMax) {
            MILLRACE_TRY_ASSIGN(is_certain, ends_at(head, at));
        }
        if (is_certain) return NextBatch{at, at};
        MILLRACE_TRY_ASSIGN(const Chain chain, follow_chain(at));
        const bool is_inside = has_header && at < head.end();
        if (chain.is_anchored && !is_inside) return NextBatch{at, chain.end};
        at = is_inside ? std::min(chain.end, head.end()) : chain.end;
    }
}

}  // namespace

Result<BatchEvidence> read_batch_evidence(env::FileSystem& files, const std::string& folder,
                                          Offset base, int64_t max_message_bytes) {
    constexpr size_t kEntryBytes = 8;  // a relative offset and a position
    BatchEvidence evidence;
    evidence.batch_bytes_max =
        std::max(evidence.batch_bytes_max, static_cast<uint64_t>(max_message_bytes));
    const auto file = files.open(join_path(folder, segment_file_name(base, SegmentFile::Index)),
                                 env::OpenMode::ReadOnly);
    if (file.status().errc() == Errc::NotFound) return evidence;
    MILLRACE_TRY(file.status());
    std::array<uint8_t, BatchScanner::kLookupChunkBytes> entries{};
    for (uint64_t from = 0; from < kSmallFileBytesMax; from += entries.size()) {
        const Result<size_t> got = read_stored(**file, from, {entries.data(), entries.size()});
        if (!is_unreadable(got.status())) MILLRACE_TRY(got.status());
        const size_t before = evidence.indexed.size();
        for (size_t at = 0; got.ok() && at + kEntryBytes <= *got; at += kEntryBytes) {
            const auto position = load_big<uint32_t>(&entries[at + sizeof(int32_t)]);
            if (position != 0) evidence.indexed.push_back(position);
        }
        if (evidence.indexed.size() == before) break;  // the rest is preallocated
    }
    std::ranges::sort(evidence.indexed);
    return evidence;
}

Result<NextBatch> find_next_batch(FileSource& file, const DamagedBatch& damaged,
                                  const BatchEvidence& evidence) {
    return BatchSearch(file, damaged, evidence).run();
}

}  // namespace millrace::storage
