// tools/cli/tier/segment_records.h: reads and writes __remote_log_metadata as a client.
#pragma once

#include <map>
#include <vector>

#include "cli/client/client.h"
#include "millrace/tiering/bucket.h"
#include "millrace/tiering/catalog.h"

namespace millrace::cli {

class SegmentRecords {
  public:
    using Catalogs = std::map<tiering::RemotePartition, tiering::Catalog>;

    explicit SegmentRecords(Client& client) : client_(client) {}

    /// Reads on to the end of the topic. Throws if the topic is missing, or a partition is offline.
    const Catalogs& catch_up();
    /// Records whole segments as finished. REQUIRES: catch_up() was called.
    void add(const std::vector<const tiering::StoredSegment*>& segments);

  private:
    Client& client_;
    wire::MetadataResponse::MetadataResponseTopic topic_;
    std::map<int32_t, int64_t> positions_;
    Catalogs catalogs_;
};

/// The leader epochs of a partition from `log_start` on, as its leader has them.
std::vector<tiering::EpochEntry> ask_leader_epochs(
    Client& client, const std::string& topic,
    const wire::MetadataResponse::MetadataResponsePartition& partition, Offset log_start);

}  // namespace millrace::cli
