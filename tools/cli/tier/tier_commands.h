// tools/cli/tier/tier_commands.h: `millrace tier`. src/app adds the commands that read a config
// file.
#pragma once

#include "cli/cli.h"

namespace millrace::cli {

void add_tier_commands(Command root, Context& context);

}  // namespace millrace::cli
