// tools/cli/cluster/full_disks.h: log directories that take no records because their disk is full.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/client/client.h"

namespace millrace::cli {

struct FullDisk {
    int32_t broker = 0;
    std::string path;
    int64_t total_bytes = -1;
    int64_t usable_bytes = -1;
    /// Largest first, without internal ones; at most kTopicsNamedMax.
    std::vector<std::pair<int64_t, std::string>> topics;
    int64_t log_bytes = 0;  // of all topics

    std::string text() const;  // "1 /data has 40 MiB free and takes no records; largest: ..."
    std::string cure() const;
};

struct FullDisks {
    std::vector<FullDisk> found;
    /// Brokers that do not show this user their directories, or whether a cordoned one is in cordoned.log.dirs.
    std::vector<int32_t> unknown;
    std::vector<int32_t> silent{};  // brokers that did not answer
    bool any_cordoned = false;      // a directory is cordoned or full
};

/// Asks each of these brokers; one that does not answer is left out. A full directory is cordoned
/// without being named in cordoned.log.dirs.
FullDisks full_disks(Client& client, const std::vector<int32_t>& brokers);

}  // namespace millrace::cli
