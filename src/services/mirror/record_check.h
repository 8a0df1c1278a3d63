// src/services/mirror/record_check.h: the call mirror.compare, which compares records at the
// brokers that lead their partitions here. So the copy's bytes do not cross the network.
#pragma once

#include <memory>
#include <optional>

#include "millrace/mirroring/record_comparison.h"
#include "millrace/mirroring/settings.h"
#include "services/mirror/polled_jobs.h"

namespace millrace::services {

struct CheckTask {
    Uuid topic_id;  // the target's
    int32_t partition = 0;
    int32_t epoch = 0;
    mirroring::HostPort source;  // its leader there
    mirroring::ComparisonGoal goal;
    bool is_source_compacted = false;
    /// Also read the source's batches after the end, which a topic has failed on.
    bool reads_on = false;
};

/// So many fit into the body of one call.
inline constexpr size_t kCheckTasksMax = 2'000;

MirrorJson check_task_json(const CheckTask& task);
/// An element of "results" in the state of the job.
mirroring::ComparisonResult check_result_in(const MirrorJson& result);

/// `body` has "tasks" and "throttle", in bytes per second.
std::unique_ptr<PolledJob> make_record_check(const MirrorContext& context,
                                             const metadata::MirrorLink& link,
                                             const MirrorJson& body);

}  // namespace millrace::services
