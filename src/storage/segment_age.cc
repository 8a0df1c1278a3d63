// src/storage/segment_age.cc: the modification time of a segment's file.
#include "millrace/storage/segment_age.h"

#include <algorithm>

#include "storage/log_state.h"

namespace millrace::storage {

namespace {
/// File systems use a coarse clock, and some store whole seconds.
constexpr int64_t kFileTimeSlackMs = 1000;
}  // namespace

SegmentPath segment_holding(const Log& log, Offset offset) {
    const Log::State& state = log.state();
    const Segment& segment = *state.segments[state.segment_index(offset)];
    return {segment.base(), segment.log_path()};
}

Result<WallMs> last_append_time(env::FileSystem& files, const std::string& path, WallMs now) {
    MILLRACE_TRY_ASSIGN(const auto info, files.stat(path));
    return info ? std::min(now, WallMs{info->modified.value + kFileTimeSlackMs}) : now;
}

}  // namespace millrace::storage
