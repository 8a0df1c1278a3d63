// src/app/node_size.h: how many shards a node has, and who gets its descriptors; pure.
//
// Connections must never take the descriptors of logs or shards: a log that cannot open its file would be taken for
// broken.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace::app {

/// Below this limit of open files a node says that it is short of them.
inline constexpr uint64_t kDescriptorsWanted = 8192;

struct NodeMeans {
    uint32_t shards = 0;  // the key; 0: one for each core
    uint32_t cores = 1;
    uint64_t descriptors = 0;
    size_t log_dirs = 1;
    uint32_t connections_per_address = 0x7fffffff;  // that other nodes with this config take
    uint64_t http_connections = 0;                  // wanted, of all HTTP listeners
};

struct NodeSize {
    uint32_t shards = 1;
    const char* fewer_shards_for = nullptr;  // the limit for which they are fewer than wanted
    size_t log_files = 0;
    uint32_t connections = 0;
    uint32_t http_connections = 0;
};

NodeSize size_node(const NodeMeans& means);

}  // namespace millrace::app
