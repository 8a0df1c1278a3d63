// tools/cli/mirrors/mirror_verify.h: runs a verification at the broker, and waits for it.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "cli/mirrors/mirror_client.h"
#include "cli/text/progress.h"

namespace millrace::cli {

/// The last state of the call mirror.verify. Nothing if the broker is release 1.0.0. `on_progress`
/// gets the earlier states. Throws Failure.
std::optional<Json> run_verification(MirrorClient& client, const Json& request,
                                     const std::function<void(const Json&)>& on_progress = {});
void show_verification(ProgressLine& line, const Json& state);

/// What was compared, in a few lines.
std::string compared_text(const Json& report);

void add_mirror_verify(Command mirror, Context& context);

}  // namespace millrace::cli
