// include/millrace/broker/captured_offsets.h: tells leaders how far their tables have come.
//
// On a table topic, retention and compaction keep every segment that has an offset at or above the
// captured one. A captured offset counts only in its leader epoch and for its table's name. A
// replica without one keeps all segments.
#pragma once

#include <memory>
#include <string>

#include "millrace/broker/partition_request.h"

namespace millrace::broker {

/// A part is ignored unless this broker leads the partition in the part's epoch.
struct SetCapturedOffsets {
    struct Part : PartitionPart {
        LeaderEpoch leader_epoch = kNoLeaderEpoch;
        std::string table;  // table.name, or the topic's name
        Offset offset;      // the first one that the table lacks
    };
    static void serve(Shard& owner,
                      const std::shared_ptr<PartitionRequest<SetCapturedOffsets>>& request);
};

}  // namespace millrace::broker
