// src/storage/journal_format.h: the bytes of a journal's heads, groups and entries (JOURNAL.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/base/uuid.h"

namespace millrace::storage {

inline constexpr int16_t kJournalVersion = 1;
/// Heads and groups begin at multiples of it.
inline constexpr size_t kJournalBlockBytes = 4096;
inline constexpr size_t kJournalHeads = 2;
inline constexpr size_t kGroupBytesMax = size_t{1} << 20U;
inline constexpr size_t kGroupHeaderBytes = 40;
inline constexpr size_t kReleaseBytes = 9;

/// Names the entries of one log in one segment, up to their release. Unique within a journal.
using ChainId = int64_t;

struct JournalHead {
    Uuid run_id;  // secret, so that the contents of a record cannot imitate a group
    Uuid directory_id;
    uint64_t file_bytes = 0;
    int64_t tail_sequence = 0;  // earlier groups are void
};

struct GroupHeader {
    int64_t sequence = 0;
    size_t entries_bytes = 0;
    uint32_t entries_crc = 0;
};

struct AppendEntry {
    ChainId chain = 0;
    Uuid topic_id;
    PartitionIndex partition;
    std::string_view topic;
    Offset segment_base;
    uint64_t position = 0;
    Offset next_offset;
    ByteView batches;
};

struct GroupEntries {
    std::vector<AppendEntry> appends;
    std::vector<ChainId> releases;
};

constexpr uint64_t whole_journal_blocks(uint64_t bytes) {
    return (bytes + kJournalBlockBytes - 1) / kJournalBlockBytes * kJournalBlockBytes;
}
/// The first and the last block, so that one damaged stretch does not take both.
constexpr uint64_t journal_head_position(size_t head, uint64_t file_bytes) {
    return head == 0 ? 0 : file_bytes - kJournalBlockBytes;
}
/// Of an append entry, before its batches.
size_t append_header_bytes(std::string_view topic);

/// Fills one block.
void write_journal_head(uint8_t* block, const JournalHead& head);
/// Leaves out the batches, of which it takes only the size.
void write_append_header(uint8_t* to, const AppendEntry& entry);
void write_release(uint8_t* to, ChainId chain);
/// Puts the header before the entries and zeros after them. Returns the size of the group.
size_t seal_group(uint8_t* group, const Uuid& run_id, int64_t sequence, size_t entries_bytes);

/// Also of a head that is damaged elsewhere, or has another layout.
std::optional<int16_t> read_journal_version(ByteView block);
/// Nothing for damaged or foreign bytes.
std::optional<JournalHead> read_journal_head(ByteView block);
std::optional<GroupHeader> read_group_header(ByteView block, const Uuid& run_id);
/// The result points into `bytes`.
std::optional<GroupEntries> read_group_entries(ByteView bytes);

}  // namespace millrace::storage
