// src/app/recover_command.h: `quorum recover`, which works on the files of a stopped node.
#pragma once

#include "cli/cli.h"

namespace millrace::app {

void add_quorum_recover(cli::Command quorum, cli::Context& context);

}  // namespace millrace::app
