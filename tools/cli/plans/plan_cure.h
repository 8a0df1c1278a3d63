// tools/cli/plans/plan_cure.h: what a user can do about a move that is stalled or skipped.
#pragma once

#include <string>

#include "cli/plans/plan_state.h"

namespace millrace::cli {

/// Advice for the first named partition. It has no full stop behind a command. `plan` is the id of
/// the unfinished plan that has the move, or empty.
std::string cure_of(const plans::Reasons& reasons, const std::string& plan);
/// Joins a cure and the next step, which begins in lower case.
std::string cure_and_then(const std::string& cure, const std::string& next);
/// Leaves out the moves that only wait for their plan's own throttle.
plans::Reasons without_pace(const plans::Reasons& stalled);

}  // namespace millrace::cli
