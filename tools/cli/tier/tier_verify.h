// tools/cli/tier/tier_verify.h: `tier verify`.
#pragma once

#include "cli/cli.h"

namespace millrace::cli {

void add_tier_verify(Command tier, Context& context);

}  // namespace millrace::cli
