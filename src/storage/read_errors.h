// src/storage/read_errors.h: a read that the device refuses is damage of one file.
//
// A bad sector fails one read, and so does a flipped bit on Btrfs or ZFS. The rest of the disk
// works, so the failure becomes Errc::Corrupt, and the file is repaired like any other.
#pragma once

#include <optional>
#include <string_view>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"
#include "storage/file_names.h"

namespace millrace::storage {

/// For the failure of a read. Other errors than IoError stay as they are.
Status as_damage(Status failed_read);
/// Whether this is the message of such a failure.
bool tells_of_unreadable(std::string_view message);
inline bool is_unreadable(const Status& status) {
    return status.errc() == Errc::Corrupt && tells_of_unreadable(status.message());
}

inline Result<size_t> read_stored(FileSource& file, uint64_t position, MutableByteView out) {
    Result<size_t> got = file.read_at(position, out);
    // One return statement, so that the result is not copied on the path of a fetch.
    if (!got.ok()) [[unlikely]]
        got = as_damage(got.status());
    return got;
}

/// The live file of a segment whose path is in a failure's message, as env/disk.h promises.
std::optional<SegmentFileName> segment_file_in(const Status& status);

}  // namespace millrace::storage
