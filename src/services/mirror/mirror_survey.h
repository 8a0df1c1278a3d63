// src/services/mirror/mirror_survey.h: collects the reports of a mirror's leaders.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "millrace/mirroring/progress.h"
#include "services/mirror/mirror_context.h"

namespace millrace::services {

/// `done` may run inside the call, or after the service has stopped.
void survey_mirror_topics(const MirrorContext& context, const std::vector<Uuid>& topics,
                          MoveFunction<void(mirroring::Reports)> done);

/// The response of mirror.report, in version 1 or 2.
std::string encode_reports(const std::vector<mirroring::PartitionReport>& reports, int8_t version);
/// Adds the whole reports in front of a fault, and none of an unknown version.
void decode_reports(const std::string& body, mirroring::Reports& reports);

/// The call mirror.report.
void serve_mirror_report(const MirrorContext& context, const MirrorJson& body, Respond respond);

}  // namespace millrace::services
