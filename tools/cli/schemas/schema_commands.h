// tools/cli/schemas/schema_commands.h: millrace schema list, show, register and check.
#pragma once

#include "cli/cli.h"

namespace millrace::cli {

void add_schema_commands(Command root, Context& context);

}  // namespace millrace::cli
