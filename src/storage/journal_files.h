// src/storage/journal_files.h: names, creation and removal of the journals in a log directory.
//
// The guard is durable before the first journal, and goes after the last. All of it is blocking.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "millrace/env/disk.h"
#include "storage/journal_format.h"

namespace millrace::storage {

/// A damaged journal keeps its bytes under its name with this suffix, until the next one.
inline constexpr std::string_view kDamagedJournalSuffix = ".damaged";

struct JournalFiles {
    std::vector<std::string> journals;    // paths
    std::vector<std::string> unfinished;  // their creation was interrupted
    /// An empty file beside each journal that may have entries. It shows the loss of that journal.
    std::vector<std::string> marks;
    std::vector<std::string> lost;  // the journals of which only the mark and the guard are left
    bool has_guard = false;
};
Result<JournalFiles> find_journals(env::FileSystem& files, const std::string& directory);

/// Memory for env::File::write_durably.
Buffer allocate_journal_blocks(size_t bytes);

/// Writes every block, so that no later write has to change the file's metadata. It takes steps, so
/// that the flushes of logs need not wait for a background thread meanwhile.
class JournalCreation {
  public:
    JournalCreation(env::FileSystem& files, std::string directory, uint32_t shard,
                    const JournalHead& head);
    /// Null: more steps are needed. NoSpace is no failure of the directory: no journal was left.
    Result<std::shared_ptr<env::File>> step();

  private:
    Status fill_more();
    Status publish();

    env::FileSystem& files_;
    std::string directory_;
    std::string path_;
    std::string unfinished_path_;
    JournalHead head_;
    std::shared_ptr<env::File> file_;
    Buffer chunk_;
    uint64_t filled_ = 0;
};

}  // namespace millrace::storage
