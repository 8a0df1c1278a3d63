// src/worker/spool.h: temporary files in a log directory that leave its free space to the logs.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "millrace/transport/object_client.h"

namespace millrace::worker {

struct Spool {
    /// The first directory that takes a file, or else the first one. REQUIRES: there is one.
    static Spool among(const std::vector<std::string>& directories, int64_t min_free_bytes);

    std::string directory;
    int64_t min_free_bytes = 0;  // log.dir.min.free.bytes

    /// A write fails before the directory has less than twice the space at which the broker
    /// rejects records.
    Result<std::shared_ptr<transport::SpoolFile>> make_file() const;
    /// With the cure for a failure of such a file.
    Status explained(const Status& cause) const;
};

}  // namespace millrace::worker
