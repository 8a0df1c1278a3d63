// include/millrace/broker/online_directories.h: where a service can keep temporary files.
#pragma once

#include <string>
#include <vector>

namespace millrace::broker {

class Shard;

/// The paths of the log directories that have not failed.
std::vector<std::string> online_directories(Shard& shard);

}  // namespace millrace::broker
