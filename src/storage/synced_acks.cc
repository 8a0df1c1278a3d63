// src/storage/synced_acks.cc: sets and reads the marker.
#include "millrace/storage/synced_acks.h"

#include "storage/log_state.h"

namespace millrace::storage {

Status note_synced_acks(Log& log) {
    Log::State& s = log.state();
    if (s.config->flush_messages != 1 || s.sync.durable_end() < s.high_watermark ||
        s.known_damage().lost_end)
        return {};
    MILLRACE_TRY(s.alive());
    Status begun = s.markers.begin_synced_acks(s.home, s.sync);
    return begun.ok() ? begun : s.fail(std::move(begun));
}

bool has_synced_acks(const Log& log) { return log.state().markers.has_synced_acks(); }

}  // namespace millrace::storage
