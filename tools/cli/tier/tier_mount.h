// tools/cli/tier/tier_mount.h: `millrace tier mount`.
#pragma once

#include "cli/cli.h"

namespace millrace::cli {

void add_tier_mount(Command tier, Context& context);

}  // namespace millrace::cli
