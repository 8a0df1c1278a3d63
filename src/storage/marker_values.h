// src/storage/marker_values.h: the values of the marker files that only this library reads.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/ids.h"

namespace millrace::storage {

/// The recovery point that a truncation left, while the directory's checkpoint may still name a
/// higher one.
struct LoweredPoint {
    Offset offset{0};
    std::string to_text() const;
    static std::optional<LoweredPoint> from_text(std::string_view text);
};

/// The log was copied with gaps, so leader epochs up to this offset may have begun earlier.
struct UnsureEpochs {
    Offset to = kNoOffset;
    std::string to_text() const;
    static std::optional<UnsureEpochs> from_text(std::string_view text);
};

}  // namespace millrace::storage
