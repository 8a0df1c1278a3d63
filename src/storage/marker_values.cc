// src/storage/marker_values.cc: the texts of marker files, each parsed and printed whole.
#include "storage/marker_values.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/storage/marker_files.h"
#include "storage/checkpoint_file.h"

namespace millrace::storage {
namespace {

bool take_number_line(std::string_view& text, int64_t& out) {
    std::string_view line;
    return next_line(text, line) && parse_number(line, out);
}

bool take_version(std::string_view& text, int64_t version) {
    int64_t found = 0;
    return take_number_line(text, found) && found == version;
}

}  // namespace

std::string LoweredPoint::to_text() const { return fmt::format("0\n{}\n", offset.value); }

std::optional<LoweredPoint> LoweredPoint::from_text(std::string_view text) {
    LoweredPoint point;
    const bool good = take_version(text, 0) && take_number_line(text, point.offset.value);
    return good && point.offset.value >= 0 ? std::optional(point) : std::nullopt;
}

std::string UnsureEpochs::to_text() const { return fmt::format("1\n{}\n", to.value); }

std::optional<UnsureEpochs> UnsureEpochs::from_text(std::string_view text) {
    UnsureEpochs unsure;
    const bool good = take_version(text, 1) && take_number_line(text, unsure.to.value);
    return good ? std::optional(unsure) : std::nullopt;
}

bool GapsBelow::explains(const CleanedSegment& before_gap, Offset begin) const {
    // After a crash in a swap, the last segments of its group may still be there.
    const auto is_listed = [&](const CleanedSegment& one) {
        return one.base == before_gap.base && one.size_bytes == before_gap.size_bytes &&
               one.next_base >= before_gap.next_base;
    };
    return begin < offset && (segments.empty() || std::ranges::any_of(segments, is_listed));
}

/// The offset stands there twice: with a flipped bit in it, good segments would be cut off.
std::string GapsBelow::to_text() const {
    std::string text = fmt::format("0\n{0}\n{0}\n", offset.value);
    for (const CleanedSegment& segment : segments) {
        text += fmt::format("{} {} {}\n", segment.base.value, segment.size_bytes,
                            segment.next_base.value);
    }
    return text;
}

std::optional<GapsBelow> GapsBelow::from_text(std::string_view text) {
    GapsBelow gaps;
    if (text.empty()) return gaps;
    int64_t again = 0;
    if (!take_version(text, 0) || !take_number_line(text, gaps.offset.value) ||
        !take_number_line(text, again) || again != gaps.offset.value || again < 0) {
        return std::nullopt;
    }
    for (std::string_view line; next_line(text, line);) {
        const size_t first = line.find(' ');
        const size_t second = line.rfind(' ');
        CleanedSegment segment;
        int64_t size = 0;
        if (first == second || !parse_number(line.substr(0, first), segment.base.value) ||
            !parse_number(line.substr(first + 1, second - first - 1), size) ||
            !parse_number(line.substr(second + 1), segment.next_base.value)) {
            continue;
        }
        segment.size_bytes = static_cast<uint64_t>(size);
        gaps.segments.push_back(segment);
    }
    return gaps;
}

}  // namespace millrace::storage
