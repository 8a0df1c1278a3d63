// src/services/mirror/mirror_survey.h: collects the reports of a mirror's leaders.
#pragma once

#include <vector>

#include "millrace/mirroring/progress.h"
#include "services/mirror/mirror_context.h"

namespace millrace::services {

/// `done` may run inside the call, or after the service has stopped.
void survey_mirror_topics(const MirrorContext& context, const std::vector<Uuid>& topics,
                          MoveFunction<void(mirroring::Reports)> done);

/// The call mirror.report.
void serve_mirror_report(const MirrorContext& context, const MirrorJson& body, Respond respond);

}  // namespace millrace::services
