// src/app/node_size.cc: shards first, then logs; the rest is for connections.
#include "app/node_size.h"

#include <algorithm>

namespace millrace::app {
namespace {

constexpr uint32_t kShardsMax = 128;  // as the key allows
constexpr uint64_t kOfNode = 200;     // the first shard, checkpoints, threads at work on files
constexpr uint64_t kOfShard = 48;     // its event loop, and its links to other nodes
constexpr uint64_t kFilesMin = 16;    // of a shard in a directory, however small its share (broker/log_dirs)
constexpr uint64_t kLogFilesUsual = 4'000;
/// Every partition that is written to has an unsynced file, which costs a sync to close.
constexpr uint64_t kLogFilesMax = 65'536;
constexpr uint64_t kConnectionsMin = 16;
constexpr uint64_t kHttpConnectionsOfNode = 64;  // part of kOfNode
constexpr uint64_t kConnectionsMax = 0x7fffffff;
/// Of a shard to one other node: fetches, look-ups and markers, and as many left for clients on that host.
constexpr uint32_t kLinksOfShard = 6;

}  // namespace

NodeSize size_node(const NodeMeans& means) {
    NodeSize size;
    size.shards = means.shards > 0 ? means.shards : std::min(means.cores, kShardsMax);
    const auto at_most = [&size](uint64_t shards, const char* limit) {
        shards = std::max<uint64_t>(shards, 1);
        if (size.shards <= shards) return;
        size.shards = static_cast<uint32_t>(shards);
        size.fewer_shards_for = limit;
    };
    const uint64_t of_shard = kOfShard + kFilesMin * means.log_dirs;
    if (means.shards == 0) at_most(means.connections_per_address / kLinksOfShard, "max.connections.per.ip");
    at_most(means.descriptors / 4 / of_shard, "the open file limit (ulimit -n, LimitNOFILE=)");
    size.log_files = std::clamp(means.descriptors / 4,
                                means.descriptors < kDescriptorsWanted ? kFilesMin : kLogFilesUsual, kLogFilesMax);
    const uint64_t taken = size.log_files + kOfNode + (size.shards - 1) * of_shard;
    size.connections = static_cast<uint32_t>(
        means.descriptors > taken ? std::min(means.descriptors - taken, kConnectionsMax) : kConnectionsMin);
    // HTTP gets at most a third of what Kafka's clients could have, while they do not use it (net/open_sockets.h).
    const uint64_t of_node = std::min(means.http_connections, kHttpConnectionsOfNode);
    const uint64_t more = std::min<uint64_t>(means.http_connections - of_node, size.connections / 3);
    size.http_connections = static_cast<uint32_t>(of_node + more);
    return size;
}

}  // namespace millrace::app
