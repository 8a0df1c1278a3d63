// src/storage/journal_reader.cc: finds a journal's groups, and tells a torn write from damage.
//
// A group is written only after the one before it is durable. So only the last may be incomplete.
#include "storage/journal_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "millrace/base/crc32c.h"

namespace millrace::storage {
namespace {

/// With more, the device counts as failed.
constexpr size_t kUnreadableBlocksMax = 64;

struct FoundGroup {
    GroupHeader header;
    uint64_t position = 0;
};

class JournalReader {
  public:
    explicit JournalReader(env::File& file) : file_(file), chunk_(kGroupBytesMax) {}

    Result<JournalContents> run() {
        MILLRACE_TRY_ASSIGN(const uint64_t size, file_.size());
        MILLRACE_TRY(read_heads(size));
        if (!contents_.head && !unreadable_.empty()) return refused_;  // the disk may return
        if (!contents_.head) {
            contents_.damage = "both heads are unreadable, so none of its entries can be used";
            return std::move(contents_);
        }
        const JournalHead head = *contents_.head;
        MILLRACE_TRY_ASSIGN(const auto groups, find_groups(head, size));
        int64_t intact = head.tail_sequence - 1;  // the last group that was read
        uint64_t end = kJournalBlockBytes;        // and where it ends
        for (const FoundGroup& group : groups) {
            const int64_t sequence = group.header.sequence;
            if (sequence <= intact) continue;
            if (sequence - 1 > intact) note_lost(intact + 1, sequence - 1, group.position);
            MILLRACE_TRY_ASSIGN(const bool is_whole, read_group(group));
            if (!is_whole) continue;
            intact = sequence;
            end = group.position +
                  whole_journal_blocks(kGroupHeaderBytes + group.header.entries_bytes);
        }
        if (!unreadable_.empty()) {
            note_damage(
                fmt::format("the disk cannot read the block at position {}", *unreadable_.begin()));
            // The last groups may have been there.
            if (unreadable_.contains(end) || unreadable_.contains(kJournalBlockBytes)) doubt_all();
        }
        if (size < head.file_bytes) {
            note_damage(fmt::format("the file has {} of its {} bytes", size, head.file_bytes));
            doubt_all();
        }
        return std::move(contents_);
    }

  private:
    /// From the beginning of a block. Blocks that the device refuses read as zeros.
    Result<ByteView> read(uint64_t position, size_t size) {
        const Result<size_t> whole = file_.read_at(position, {chunk_.data(), size});
        if (whole.ok()) return ByteView(chunk_.data(), *whole);
        std::fill_n(chunk_.begin(), size, uint8_t{0});
        for (size_t at = 0; at < size; at += kJournalBlockBytes) {
            if (unreadable_.contains(position + at)) continue;
            const size_t piece = std::min(kJournalBlockBytes, size - at);
            Status status = file_.read_at(position + at, {chunk_.data() + at, piece}).status();
            if (status.ok()) continue;
            unreadable_.insert(position + at);
            refused_ = std::move(status);
            if (unreadable_.size() > kUnreadableBlocksMax) return refused_;
        }
        return ByteView(chunk_.data(), size);
    }

    Status read_heads(uint64_t size) {
        const uint64_t file_bytes =
            std::max<uint64_t>(whole_journal_blocks(size), kJournalBlockBytes);
        std::vector<int16_t> versions;
        for (size_t i = 0; i < kJournalHeads; ++i) {
            MILLRACE_TRY_ASSIGN(const ByteView block,
                                read(journal_head_position(i, file_bytes), kJournalBlockBytes));
            versions.push_back(read_journal_version(block).value_or(0));
            const std::optional<JournalHead> head = read_journal_head(block);
            if (head && (!contents_.head || head->tail_sequence > contents_.head->tail_sequence)) {
                contents_.head = head;
            }
        }
        if (versions.front() != versions.back() || versions.front() <= kJournalVersion) return {};
        return {Errc::Unsupported,
                fmt::format("it has format version {}, and this program reads version {}",
                            versions.front(), kJournalVersion)};
    }

    /// Looks at every block, so that a damaged group hides no other. Sorted by sequence.
    Result<std::vector<FoundGroup>> find_groups(const JournalHead& head, uint64_t size) {
        std::vector<FoundGroup> groups;
        for (uint64_t from = kJournalBlockBytes; from < size; from += chunk_.size()) {
            MILLRACE_TRY_ASSIGN(const ByteView blocks, read(from, chunk_.size()));
            for (size_t at = 0; at < blocks.size; at += kJournalBlockBytes) {
                const auto header = read_group_header(blocks.from(at), head.run_id);
                if (header && header->sequence >= head.tail_sequence)
                    groups.push_back({*header, from + at});
            }
        }
        std::ranges::stable_sort(groups, {},
                                 [](const FoundGroup& group) { return group.header.sequence; });
        return groups;
    }

    /// False: its entries fail their checksum.
    Result<bool> read_group(const FoundGroup& group) {
        const uint64_t from = group.position + kGroupHeaderBytes;
        const size_t size = kGroupHeaderBytes + group.header.entries_bytes;
        MILLRACE_TRY_ASSIGN(const ByteView stored, read(group.position, size));
        if (stored.size != size) return false;
        const ByteView bytes = stored.from(kGroupHeaderBytes);
        if (crc32c(bytes) != group.header.entries_crc) return false;
        const std::optional<GroupEntries> entries = read_group_entries(bytes);
        if (!entries) {
            return Status(
                Errc::Unsupported,
                fmt::format("the group at position {} has an unknown entry", group.position));
        }
        for (const AppendEntry& append : entries->appends) {
            LiveChain& chain = contents_.chains[append.chain];
            if (chain.entries.empty()) {
                chain.partition = {std::string(append.topic), append.partition};
                chain.topic_id = append.topic_id;
                chain.segment_base = append.segment_base;
            }
            chain.next_offset = append.next_offset;
            chain.is_doubtful = false;  // no entry follows the release of its chain
            const auto skipped = static_cast<uint64_t>(append.batches.data - bytes.data);
            chain.entries.push_back({from + skipped, append.position, append.batches.size});
        }
        for (const ChainId released : entries->releases)
            contents_.chains.erase(released);
        return true;
    }

    void note_lost(int64_t first, int64_t last, uint64_t next_position) {
        note_damage(
            fmt::format("{} before position {} {} unreadable",
                        first == last ? "the group" : fmt::format("{} groups", last - first + 1),
                        next_position, first == last ? "is" : "are"));
        if (last > first) doubt_all();  // a release is in two groups
    }
    void note_damage(std::string what) {
        if (contents_.damage.empty()) contents_.damage = std::move(what);
    }
    void doubt_all() {
        for (auto& [id, chain] : contents_.chains)
            chain.is_doubtful = true;
    }

    env::File& file_;
    std::vector<uint8_t> chunk_;
    std::set<uint64_t> unreadable_;
    Status refused_;  // the last of them
    JournalContents contents_;
};

}  // namespace

Result<JournalContents> read_journal(env::File& file) { return JournalReader(file).run(); }

}  // namespace millrace::storage
