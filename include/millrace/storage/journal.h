// include/millrace/storage/journal.h: the journals of a log directory, as a start and a stop see
// them.
//
// A journal copies small appends of many logs into one synced write (Log::make_durable). Each shard
// has its own in each log directory. Only a replay reads it. See src/storage/JOURNAL.md.
// All functions are blocking, and need the directory's lock unless they only read.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/move_function.h"
#include "millrace/base/time_histogram.h"
#include "millrace/base/uuid.h"
#include "millrace/env/disk.h"
#include "millrace/storage/log_types.h"

namespace millrace::storage {

/// An empty directory beside the journals. Programs that do not know them refuse to start on it.
inline constexpr std::string_view kJournalGuard = "run_millrace_journal_replay_first";

struct JournalOptions {
    uint32_t shard = 0;
    Uuid directory_id;
    uint64_t file_bytes = 0;
    uint64_t bypass_bytes = 0;  // a log with more to sync uses its own file
    Duration checkpoint_interval;
    /// Asked before the file is created.
    MoveFunction<bool()> has_space = [] { return true; };
};

struct JournalFigures {
    uint64_t commits = 0;
    uint64_t bytes = 0;
    uint64_t bypasses = 0;
    uint64_t checkpoints = 0;
    uint64_t used_bytes = 0;
    TimeHistogram commit_times;
};

/// The size of one shard's journal, when all shards have `directory_bytes` together.
uint64_t journal_file_bytes(uint64_t directory_bytes, uint32_t shards);

struct JournalReplay {
    size_t journals = 0;  // that were replayed
    size_t discarded = 0;
    uint64_t bytes = 0;  // written to segments
    /// Everything below was durable before the crash.
    std::map<TopicPartition, Offset> durable_ends;
    /// One line for each damaged or missing journal.
    std::vector<std::string> damage;
};

/// InvalidInput: there is a journal without the guard, so another program may have changed the
/// logs. Only reads.
Status check_journal_guard(env::FileSystem& files, const std::string& directory);

/// For a journal that is of another directory or a newer version, or has no guard.
enum class ForeignJournal : uint8_t {
    Refuse,   // with InvalidInput, before anything is changed
    Discard,  // as damage
};

/// Writes the journals' entries to their segments, syncs those, and removes journals and guard.
/// After a failure or a crash, the next call does it again. Of a damaged journal the intact entries
/// are used, and every log of the directory gets LogDamage::lost_end. Entries that do not fit their
/// segment are set aside.
Result<JournalReplay> replay_journals(env::FileSystem& files, const std::string& directory,
                                      const Uuid& directory_id, WallMs now,
                                      ForeignJournal foreign = ForeignJournal::Refuse);

/// Removes journals and guard. REQUIRES: the segments have everything, durably.
Status remove_journals(env::FileSystem& files, const std::string& directory);

}  // namespace millrace::storage
