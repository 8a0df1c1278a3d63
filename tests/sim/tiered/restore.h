// tests/sim/tiered/restore.h: all disks are lost, and a new cluster is made of the bucket.
#pragma once

#include "millrace/tiering/restore.h"
#include "sim/tiered/stage.h"

namespace millrace::sim::tiered {

/// Makes the nodes of `stage` format themselves from the bucket.
void format_from_bucket(Stage& stage);
/// Checks T10 for the plan, and cuts the history back to it. REQUIRES: the nodes are down.
void restore_history(Stage& lost);

}  // namespace millrace::sim::tiered
