// include/millrace/placement/selected_topics.h: a plan for the topics that an operator names.
#pragma once

#include "millrace/placement/planner.h"

namespace millrace::placement {

/// As make_plan(), but the selected topics do not make up for the imbalance of the others. With
/// `balance`, the others count only for disk space. Without it, they count unless that leaves the
/// selected topics less even. The summary's spreads still count all topics.
Outcome plan_selected_topics(const Snapshot& snapshot, const Request& request);

}  // namespace millrace::placement
