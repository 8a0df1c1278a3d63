// src/app/journal_command.h: `journal replay`, after which any broker can open a crashed node's
// directories.
#pragma once

#include <optional>
#include <string>

#include "cli/cli.h"
#include "millrace/base/result.h"

namespace millrace::app {

/// The remedy for a journal that must not be replayed; nothing for other failures.
std::optional<std::string> fix_for_journal(const Status& status, const std::string& config);

void add_journal_commands(cli::Command root, cli::Context& context);

}  // namespace millrace::app
