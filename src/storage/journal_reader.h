// src/storage/journal_reader.h: which entries of a journal are live, and whether it is damaged.
//
// Any bytes are allowed. Memory is one group, and 24 bytes for each live entry.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "millrace/env/disk.h"
#include "millrace/storage/log_types.h"
#include "storage/journal_format.h"

namespace millrace::storage {

/// The live entries of one log in one segment.
struct LiveChain {
    struct Entry {
        uint64_t journal_position = 0;  // of its batches
        uint64_t segment_position = 0;
        size_t size = 0;
    };
    TopicPartition partition;
    Uuid topic_id;
    Offset segment_base;
    Offset next_offset;
    std::vector<Entry> entries;
    /// Its release may be in groups that were lost.
    bool is_doubtful = false;
};

struct JournalContents {
    std::optional<JournalHead> head;
    std::map<ChainId, LiveChain> chains;
    /// What is wrong with groups that had been completed; empty: nothing. A crash leaves it empty.
    std::string damage;
};

/// Unsupported: a newer version wrote it. Other failures are the device's.
Result<JournalContents> read_journal(env::File& file);

}  // namespace millrace::storage
