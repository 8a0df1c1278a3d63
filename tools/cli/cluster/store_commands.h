// tools/cli/cluster/store_commands.h: `millrace store`.
#pragma once

#include <string>

#include "cli/cli.h"
#include "millrace/objects/store_check.h"
#include "millrace/objects/store_settings.h"

namespace millrace::cli {

void add_store_commands(Command root, Context& context);

/// Prints the steps of the check, and throws a Failure if one of them failed.
void check_and_report(const Context& context, const objects::StoreSettings& settings,
                      Duration timeout, objects::StoreUse use);

}  // namespace millrace::cli
