// include/millrace/broker/mirror_reports.h: what this broker's leaders know of a mirror's
// partitions.
#pragma once

#include <string>
#include <vector>

#include "millrace/base/move_function.h"
#include "millrace/mirroring/progress.h"

namespace millrace::broker {

class Shard;

/// Of the partitions of these topics that the broker leads. They need not be mirror topics. `done`
/// runs on the calling shard, maybe inside the call.
void collect_mirror_reports(Shard& here, std::vector<Uuid> topics,
                            MoveFunction<void(std::vector<mirroring::PartitionReport>)> done);

}  // namespace millrace::broker
