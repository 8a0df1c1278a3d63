// include/millrace/tiering/verify.h: compares a partition's objects with its records in the
// metadata topic, while the cluster goes on uploading and deleting.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "millrace/tiering/bucket.h"
#include "millrace/tiering/catalog.h"

namespace millrace::tiering {

/// As the partition's leader reports it.
struct LiveLog {
    Offset log_start;    // asked after the second reading of the records
    Offset local_start;  // asked before it
    /// May be empty unless has_unrecorded_segments().
    std::vector<EpochEntry> epochs;
    Offset log_end;
};

struct VerifyInput {
    /// The records before and after the store was read. What changed in between is not judged.
    const Catalog& before;
    const Catalog& after;
    const std::vector<StoredSegment>& stored;
    std::optional<LiveLog> log;  // nothing: the partition does not exist
};

struct Finding {
    enum class Kind : uint8_t {
        Damaged,     // a finished segment whose objects are missing or do not fit
        Gap,         // offsets below the local log that no segment has
        Unrecorded,  // a whole segment without a record that the log needs
        Orphan,      // objects without a record that nothing needs
    };
    Kind kind = Kind::Damaged;
    Offset first;
    Offset last = kNoOffset;                // inclusive; kNoOffset: not known
    const StoredSegment* stored = nullptr;  // set for Unrecorded and Orphan
    std::string problem;
};

bool has_unrecorded_segments(const Catalog& catalog, const std::vector<StoredSegment>& stored);

/// `location` is the store's URL. A segment whose record names another prefix is not looked for.
std::vector<Finding> verify_partition(const VerifyInput& input, std::string_view location);

}  // namespace millrace::tiering
