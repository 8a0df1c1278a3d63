// src/storage/journal_format.cc: writing and reading heads, groups and entries.
#include "storage/journal_format.h"

#include <cstring>
#include <limits>

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"

namespace millrace::storage {
namespace {

constexpr std::string_view kHeadMagic = "MRJH";
constexpr std::string_view kGroupMagic = "MRJG";
constexpr size_t kIdBytes = 16;
constexpr size_t kAppendFixedBytes = 59;
constexpr int8_t kAppendType = 1;
constexpr int8_t kReleaseType = 2;
/// A segment has at most 2 GiB, and one batch more.
constexpr uint64_t kSegmentPositionMax = std::numeric_limits<uint32_t>::max();

class FieldWriter {
  public:
    explicit FieldWriter(uint8_t* to) : begin_(to), at_(to) {}
    template <class Number>
    void number(Number value) {
        store_big(at_, value);
        at_ += sizeof value;
    }
    void text(std::string_view value) {
        std::memcpy(at_, value.data(), value.size());
        at_ += value.size();
    }
    void id(const Uuid& value) {
        number(value.high);
        number(value.low);
    }
    /// Of all fields so far.
    void checksum() { number(crc32c({begin_, static_cast<size_t>(at_ - begin_)})); }

  private:
    uint8_t* begin_;
    uint8_t* at_;
};

/// Past the end it gives zeros, and ok() turns false.
class FieldReader {
  public:
    explicit FieldReader(ByteView from) : from_(from) {}
    ByteView bytes(size_t count) {
        ok_ = ok_ && count <= from_.size - at_;
        return ok_ ? from_.sub(std::exchange(at_, at_ + count), count) : ByteView{};
    }
    template <class Number>
    Number number() {
        const ByteView field = bytes(sizeof(Number));
        return ok_ ? load_big<Number>(field.data) : Number{};
    }
    Uuid id() {
        const ByteView field = bytes(kIdBytes);
        return ok_ ? Uuid::from_bytes(field.data) : Uuid{};
    }
    bool has_right_checksum() {
        const uint32_t expected = crc32c(from_.sub(0, at_));
        return number<uint32_t>() == expected && ok_;
    }
    bool ok() const { return ok_; }
    bool at_end() const { return at_ == from_.size; }

  private:
    ByteView from_;
    size_t at_ = 0;
    bool ok_ = true;
};

std::optional<AppendEntry> read_append(FieldReader& in, ChainId chain) {
    AppendEntry entry;
    entry.chain = chain;
    entry.topic_id = in.id();
    entry.partition = PartitionIndex(in.number<int32_t>());
    entry.topic = in.bytes(in.number<uint16_t>()).text();
    entry.segment_base = Offset(in.number<int64_t>());
    entry.position = in.number<uint64_t>();
    entry.next_offset = Offset(in.number<int64_t>());
    entry.batches = in.bytes(in.number<uint32_t>());
    if (!in.ok() || entry.segment_base < Offset(0) || entry.next_offset <= entry.segment_base ||
        entry.position > kSegmentPositionMax) {
        return std::nullopt;
    }
    return entry;
}

}  // namespace

size_t append_header_bytes(std::string_view topic) { return kAppendFixedBytes + topic.size(); }

void write_journal_head(uint8_t* block, const JournalHead& head) {
    std::memset(block, 0, kJournalBlockBytes);
    FieldWriter out(block);
    out.text(kHeadMagic);
    out.number(kJournalVersion);
    out.id(head.run_id);
    out.id(head.directory_id);
    out.number(head.file_bytes);
    out.number(head.tail_sequence);
    out.checksum();
}

void write_append_header(uint8_t* to, const AppendEntry& entry) {
    FieldWriter out(to);
    out.number(kAppendType);
    out.number(entry.chain);
    out.id(entry.topic_id);
    out.number(entry.partition.value);
    out.number(static_cast<uint16_t>(entry.topic.size()));
    out.text(entry.topic);
    out.number(entry.segment_base.value);
    out.number(entry.position);
    out.number(entry.next_offset.value);
    out.number(static_cast<uint32_t>(entry.batches.size));
}

void write_release(uint8_t* to, ChainId chain) {
    FieldWriter out(to);
    out.number(kReleaseType);
    out.number(chain);
}

size_t seal_group(uint8_t* group, const Uuid& run_id, int64_t sequence, size_t entries_bytes) {
    FieldWriter out(group);
    out.text(kGroupMagic);
    out.id(run_id);
    out.number(sequence);
    out.number(static_cast<uint32_t>(entries_bytes));
    out.number(crc32c({group + kGroupHeaderBytes, entries_bytes}));
    out.checksum();
    const size_t used = kGroupHeaderBytes + entries_bytes;
    const size_t size = whole_journal_blocks(used);
    std::memset(group + used, 0, size - used);
    return size;
}

std::optional<int16_t> read_journal_version(ByteView block) {
    FieldReader in(block);
    if (in.bytes(kHeadMagic.size()).text() != kHeadMagic) return std::nullopt;
    const auto version = in.number<int16_t>();
    return in.ok() ? std::optional(version) : std::nullopt;
}

std::optional<JournalHead> read_journal_head(ByteView block) {
    if (read_journal_version(block) != kJournalVersion) return std::nullopt;
    FieldReader in(block);
    in.bytes(kHeadMagic.size() + sizeof kJournalVersion);
    JournalHead head;
    head.run_id = in.id();
    head.directory_id = in.id();
    head.file_bytes = in.number<uint64_t>();
    head.tail_sequence = in.number<int64_t>();
    if (!in.has_right_checksum() || head.tail_sequence < 0) return std::nullopt;
    return head;
}

std::optional<GroupHeader> read_group_header(ByteView block, const Uuid& run_id) {
    FieldReader in(block);
    if (in.bytes(kGroupMagic.size()).text() != kGroupMagic || in.id() != run_id)
        return std::nullopt;
    GroupHeader header;
    header.sequence = in.number<int64_t>();
    header.entries_bytes = in.number<uint32_t>();
    header.entries_crc = in.number<uint32_t>();
    if (!in.has_right_checksum() || header.entries_bytes > kGroupBytesMax - kGroupHeaderBytes) {
        return std::nullopt;
    }
    return header;
}

std::optional<GroupEntries> read_group_entries(ByteView bytes) {
    GroupEntries entries;
    for (FieldReader in(bytes); !in.at_end();) {
        const auto type = in.number<int8_t>();
        const auto chain = in.number<ChainId>();
        if (type == kReleaseType && in.ok()) {
            entries.releases.push_back(chain);
            continue;
        }
        const auto append = type == kAppendType ? read_append(in, chain) : std::nullopt;
        if (!append) return std::nullopt;
        entries.appends.push_back(*append);
    }
    return entries;
}

}  // namespace millrace::storage
