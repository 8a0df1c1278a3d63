// include/millrace/format/survivor.h: what one stopped node contributes to a recovery of the
// quorum.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "millrace/quorum/stopped_log.h"

namespace millrace::config {
struct BrokerConfig;
}

namespace millrace::format {

struct Survivor {
    std::string cluster_id;
    NodeId id = kNoNode;
    bool is_broker = false;
    raft::VoterSet as_voter;  // this node, if it has the controller role
    /// In a static quorum its voters are those of the config.
    quorum::StoppedLog log;
    /// Such as orders-0, with its topic id. Zero: the id cannot be read.
    std::map<std::string, Uuid> folders;
    /// The metadata at the log's end, as the records of a snapshot.
    std::vector<Buffer> records;
};

inline constexpr size_t kSurvivorBytesMax = size_t{1} << 30;

/// The caller holds the lock of the metadata log's directory. Waits for the device.
Result<Survivor> read_survivor(env::FileSystem& files, const config::BrokerConfig& config);

/// The same files always give the same bytes.
Buffer encode_survivor(const Survivor& survivor);
Result<Survivor> decode_survivor(const Buffer& file);

}  // namespace millrace::format
