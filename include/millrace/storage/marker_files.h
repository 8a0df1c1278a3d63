// include/millrace/storage/marker_files.h: the small files that Millrace adds to a partition's
// directory. FORMATS.md has their layouts.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/ids.h"

namespace millrace::storage {

enum class Marker : uint8_t {
    LoweredPoint,
    GapsBelow,
    RemoteEpochs,
    UnsureEpochs,
    Damage,  // its value is LogDamage
    Digests,
    RemoteProducers,
    Unconfirmed,  // its value is UnconfirmedOffsets
    Uncompared,   // has no value
    Synced,       // has no value
    Tier,
    Start,
    LostProducers,
};

/// For a marker whose value is in its name, the part before the value.
std::string_view marker_name(Marker marker);
/// That marker has two forms.
bool is_start_mark(std::string_view file_name);

/// A sealed segment before or after a swap of the cleaner.
struct CleanedSegment {
    Offset base;
    uint64_t size_bytes = 0;
    Offset next_base;
    friend bool operator==(const CleanedSegment&, const CleanedSegment&) = default;
};

/// Tells the gaps that the cleaner left between segments from lost bytes. A roll leaves no gap. A
/// swap does, and so does a crash that takes the end of a segment but not the name of the next one.
struct GapsBelow {
    /// All below it was synced before the cleaner came, so a gap above it means lost bytes.
    Offset offset{0};
    std::vector<CleanedSegment> segments{};

    /// Whether the cleaner may have left the gap that begins at `begin`, after this segment.
    bool explains(const CleanedSegment& before_gap, Offset begin) const;
    std::string to_text() const;
    static std::optional<GapsBelow> from_text(std::string_view text);
};

}  // namespace millrace::storage
