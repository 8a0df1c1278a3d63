// src/broker/online_directories.cc: services may not include the log directories themselves.
#include "millrace/broker/online_directories.h"

#include "millrace/broker/log_dirs.h"
#include "millrace/broker/shard.h"

namespace millrace::broker {

std::vector<std::string> online_directories(Shard& shard) {
    std::vector<std::string> paths;
    for (const auto& directory : shard.log_dirs().dirs())
        if (directory->online) paths.push_back(directory->path);
    return paths;
}

}  // namespace millrace::broker
