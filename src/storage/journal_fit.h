// src/storage/journal_fit.h: whether a segment is still the one that journal entries belong to.
//
// A journal may be older or newer than its folders, for example in a copy that was made in two
// passes. Nothing here changes a file. All of it is blocking.
#pragma once

#include <string>
#include <vector>

#include "storage/journal_reader.h"

namespace millrace::storage {

/// Reads the batches of chains from their journal.
class ChainReader {
  public:
    explicit ChainReader(env::File& journal) : journal_(journal) {}
    /// Visits them with their position in the segment. Joins entries that are neighbours there.
    Status for_each_run(const LiveChain& chain, MoveFunction<Status(uint64_t, ByteView)> visit);

  private:
    env::File& journal_;
    std::vector<uint8_t> run_;
};

/// Why the entries must not be written to `segment`, which is in `folder`. Null if they only
/// replace the same, lost or damaged bytes.
Result<const char*> find_misfit(env::FileSystem& files, const std::string& folder,
                                env::File& segment, ChainReader& reader, const LiveChain& chain);

/// For a segment that is gone: whether the folder shows that its log has deleted it.
Result<bool> was_deleted(env::FileSystem& files, const std::string& folder, const LiveChain& chain);

}  // namespace millrace::storage
