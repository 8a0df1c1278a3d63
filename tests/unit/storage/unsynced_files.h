// tests/unit/storage/unsynced_files.h: compares what a log takes for synced with the disk.
#pragma once

#include <string>

#include "storage/log_state.h"
#include "support/sim_disk.h"

namespace millrace::storage {

/// Whether a load copes with the loss of this change, so that no flush has to sync it.
inline bool may_stay_unsynced(const Log::State& log, support::SimDisk& disk,
                              const support::SimDisk::Unsynced& change) {
    using Kind = support::SimDisk::Unsynced::Kind;
    const auto file = parse_segment_file_name(change.name);
    // It is waiting for its removal, or was never complete.
    if (change.name.ends_with(kTemporarySuffix) || (file && file->stage != FileStage::Live))
        return true;
    if (change.kind == Kind::Removal) {
        // A load deletes old segments and snapshots again, and an old marker claims less.
        return !file || file->file == SegmentFile::Snapshot ||
               file->base < log.segments.front()->base();
    }
    // A directory's changes reach the disk in their order, and the mark precedes what it describes.
    if (change.kind == Kind::Name) return change.name.starts_with("tier-mark-");
    if (!file || file->file == SegmentFile::Snapshot) return false;
    // Recovery rebuilds the indexes of the active segment, and empty ones that are preallocated.
    const bool is_index = file->file != SegmentFile::Log;
    return is_index && (file->base == log.active().base() ||
                        disk.contents(join_path(log.home.directory, change.name)).empty());
}

/// A file that a crash may change although the next flush would not sync it; empty: none.
inline std::string forgotten_sync(const Log& log, support::SimDisk& disk) {
    const Log::State& s = log.state();
    const bool names_synced = !s.sync.due().directory;
    const bool all_synced = names_synced && s.sync.recovery_point() == s.written_end() &&
                            std::all_of(s.segments.begin(), s.segments.end() - 1,
                                        [](const auto& segment) { return segment->synced; });
    if (!names_synced) return "";
    for (const support::SimDisk::Unsynced& change : disk.unsynced_in(s.home.directory)) {
        const bool is_due = all_synced || change.kind != support::SimDisk::Unsynced::Kind::Contents;
        if (is_due && !may_stay_unsynced(s, disk, change)) return change.name;
    }
    return "";
}

}  // namespace millrace::storage
