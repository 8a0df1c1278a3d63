// include/millrace/mirroring/obstacles.h: the names of what can stand in a promotion's way.
//
// They are part of the command line (`--accept`) and of its JSON output.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace millrace::mirroring {

enum class Obstacle : uint8_t {
    Ends,          // the source's end is unknown or not confirmed
    Lag,           // the source has later records
    Uncommitted,   // the source has records above its high watermark
    Transactions,  // a transaction is open
    Records,       // records differ or are missing
    Unread,        // records could not be compared
    Start,         // the source has earlier records
    Topics,        // a topic or a partition is not copied
    Groups,
    Configs,
    Acls,
};
inline constexpr std::array kObstacleNames = {"ends",    "lag",     "uncommitted", "transactions",
                                              "records", "unread",  "start",       "topics",
                                              "groups",  "configs", "acls"};

constexpr const char* obstacle_name(Obstacle obstacle) {
    return kObstacleNames.at(static_cast<size_t>(obstacle));
}

}  // namespace millrace::mirroring
