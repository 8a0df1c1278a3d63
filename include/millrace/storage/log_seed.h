// include/millrace/storage/log_seed.h: logs that are written before a node starts for the first
// time, for a cluster that is restored.
#pragma once

#include <string>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/base/result.h"
#include "millrace/base/uuid.h"
#include "millrace/storage/leader_epochs.h"

namespace millrace::env {
class FileSystem;
}

namespace millrace::storage {

/// A log with one segment. All its records are committed.
struct LogSeed {
    TopicPartition partition;
    Uuid topic_id;
    Offset log_start{0};  // below `base` if the log is tiered
    Offset base{0};       // of the segment
    Offset end{0};
    LeaderEpochs epochs;
    Buffer producer_snapshot;  // at `base`; may be empty
    std::vector<Buffer> batches;
};

/// Writes the partitions' folders, and replaces the checkpoints of log start offsets and high
/// watermarks. The first start builds the indexes. It may be repeated. Blocking.
Status write_log_seeds(env::FileSystem& files, const std::string& log_dir,
                       const std::vector<const LogSeed*>& seeds);

struct SnapshotProducer {
    ProducerId id;
    ProducerEpoch epoch;
    CoordinatorEpoch coordinator_epoch;
    Offset transaction_start = kNoOffset;  // kNoOffset: no transaction is open
};
/// The producers in the contents of a .snapshot file. Corrupt for other bytes.
Result<std::vector<SnapshotProducer>> snapshot_producers(ByteView snapshot);

}  // namespace millrace::storage
