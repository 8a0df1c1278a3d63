// src/app/tier_check.h: `tier check`: can this machine use the store of tiered storage?
#pragma once

#include "cli/cli.h"

namespace millrace::app {

void add_tier_check(cli::Command tier, cli::Context& context);

}  // namespace millrace::app
