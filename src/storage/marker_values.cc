// src/storage/marker_values.cc: the texts of marker files, each parsed and printed whole.
#include "storage/marker_values.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/crc32c.h"
#include "storage/checkpoint_file.h"
#include "storage/file_names.h"
#include "storage/producer_snapshot.h"

namespace millrace::storage {
namespace {

constexpr std::string_view kUncomparedWord = " uncompared";
constexpr std::string_view kOrderedWord = ".ordered";
constexpr std::string_view kOutdatedWord = "outdated ";

/// Every release removes a deleted snapshot at a start, and no log reaches these offsets.
constexpr int64_t kExclusiveMarkBase = 9'100'000'000'000'000'000;
constexpr int64_t kExclusiveMarkOffsets = 100'000'000'000'000'000;

bool take_number_line(std::string_view& text, int64_t& out) {
    std::string_view line;
    return next_line(text, line) && parse_number(line, out);
}

bool take_version(std::string_view& text, int64_t version) {
    int64_t found = 0;
    return take_number_line(text, found) && found == version;
}

/// False unless the text has exactly these numbers.
bool parse_numbers(std::string_view text, char separator, std::initializer_list<int64_t*> numbers) {
    size_t left = numbers.size();
    for (int64_t* number : numbers) {
        const size_t end = --left == 0 ? text.size() : text.find(separator);
        if (end == std::string_view::npos || !parse_number(text.substr(0, end), *number))
            return false;
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return true;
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
        CleanedSegment segment;
        int64_t size = 0;
        if (!parse_numbers(line, ' ', {&segment.base.value, &size, &segment.next_base.value}))
            continue;
        segment.size_bytes = static_cast<uint64_t>(size);
        gaps.segments.push_back(segment);
    }
    return gaps;
}

const SegmentDigest* SegmentDigests::find(Offset base) const {
    const auto found = std::ranges::lower_bound(segments, base, {}, &SegmentDigest::base);
    return found != segments.end() && found->base == base ? &*found : nullptr;
}

bool SegmentDigests::had_gap_after(const CleanedSegment& segment) const {
    const SegmentDigest* known = find(segment.base);
    return known != nullptr && known != &segments.back() &&
           std::cmp_equal(known->size_bytes, segment.size_bytes) &&
           std::next(known)->base >= segment.next_base;
}

std::string SegmentDigests::to_text() const {
    std::string text = fmt::format("1\n{} {} {}{}\n", cleaned_to.value, int{has_transactions},
                                   int{is_damaged}, awaits_comparison ? kUncomparedWord : "");
    for (const OffsetRange& range : outdated.all())
        text += fmt::format("{}{} {}\n", kOutdatedWord, range.begin.value, range.end.value);
    for (const SegmentDigest& one : segments) {
        text += fmt::format("{} {} {} {} {}\n", one.base.value, one.size_bytes,
                            one.next_offset.value, one.aborts, one.aborts_crc);
    }
    return text + fmt::format("{}\n", crc32c(ByteView(text)));
}

std::optional<SegmentDigests> SegmentDigests::from_text(std::string_view text) {
    SegmentDigests digests;
    std::string_view rest = text;
    std::string_view line;
    int64_t transactions = 0;
    int64_t damaged = 0;
    if (!take_version(rest, 1) || !next_line(rest, line)) return std::nullopt;
    digests.awaits_comparison = line.ends_with(kUncomparedWord);
    if (digests.awaits_comparison) line.remove_suffix(kUncomparedWord.size());
    if (!parse_numbers(line, ' ', {&digests.cleaned_to.value, &transactions, &damaged}))
        return std::nullopt;
    digests.has_transactions = transactions != 0;
    digests.is_damaged = damaged != 0;
    while (rest.starts_with(kOutdatedWord) && next_line(rest, line)) {
        OffsetRange range;
        line.remove_prefix(kOutdatedWord.size());
        if (!parse_numbers(line, ' ', {&range.begin.value, &range.end.value})) return std::nullopt;
        digests.outdated.add(range);
    }
    for (SegmentDigest one; next_line(rest, line) && !rest.empty();
         digests.segments.push_back(one)) {
        if (!parse_numbers(line, ' ',
                           {&one.base.value, &one.size_bytes, &one.next_offset.value, &one.aborts,
                            &one.aborts_crc}) ||
            (!digests.segments.empty() && digests.segments.back().base >= one.base)) {
            return std::nullopt;
        }
    }
    const std::string_view checked = text.substr(0, static_cast<size_t>(line.data() - text.data()));
    int64_t crc = 0;
    const bool good = parse_number(line, crc) && crc == crc32c(ByteView(checked));
    return good ? std::optional(std::move(digests)) : std::nullopt;
}

/// The snapshot has a checksum of its own.
std::string RemoteProducers::to_text() const {
    return fmt::format("1\n{0}\n{0}\n", base.value) + snapshot;
}

std::optional<RemoteProducers> RemoteProducers::from_text(std::string_view text) {
    RemoteProducers copy;
    int64_t again = 0;
    if (!take_version(text, 1) || !take_number_line(text, copy.base.value) ||
        !take_number_line(text, again) || again != copy.base.value ||
        !decode_producer_snapshot(ByteView(text)).ok()) {
        return std::nullopt;
    }
    copy.snapshot = text;
    return copy;
}

std::string StartMark::file_name() const {
    if (is_exclusive && log_start.value < kExclusiveMarkOffsets) {
        return segment_file_name(log_start + kExclusiveMarkBase, SegmentFile::Snapshot,
                                 FileStage::Deleted);
    }
    return fmt::format("{}{}.{}{}.deleted", marker_name(Marker::Start), log_start.value,
                       epoch.value, is_ordered ? kOrderedWord : "");
}

std::optional<StartMark> StartMark::parse(std::string_view file_name) {
    if (file_name.ends_with(".snapshot.deleted")) {
        const auto name = parse_segment_file_name(file_name);
        const int64_t start = name ? name->base.value - kExclusiveMarkBase : -1;
        if (start < 0 || start >= kExclusiveMarkOffsets) return std::nullopt;
        return StartMark{Offset(start), kNoLeaderEpoch, true};
    }
    const size_t prefix = marker_name(Marker::Start).size();
    if (!file_name.starts_with(marker_name(Marker::Start))) return std::nullopt;
    StartMark mark;
    int64_t epoch = 0;
    std::string_view numbers = file_name.substr(prefix);
    numbers = numbers.substr(0, numbers.rfind('.'));
    mark.is_ordered = numbers.ends_with(kOrderedWord);
    if (mark.is_ordered) numbers.remove_suffix(kOrderedWord.size());
    if (!parse_numbers(numbers, '.', {&mark.log_start.value, &epoch})) return std::nullopt;
    mark.epoch = LeaderEpoch(static_cast<int32_t>(epoch));
    return mark.log_start.value >= 0 && mark.file_name() == file_name ? std::optional(mark)
                                                                      : std::nullopt;
}

std::string LostProducersMark::file_name() const {
    return fmt::format("{}{}.deleted", marker_name(Marker::LostProducers), from.value);
}

std::optional<LostProducersMark> LostProducersMark::parse(std::string_view file_name) {
    const std::string_view prefix = marker_name(Marker::LostProducers);
    if (!file_name.starts_with(prefix)) return std::nullopt;
    LostProducersMark mark;
    const std::string_view rest = file_name.substr(prefix.size());
    if (!parse_numbers(rest.substr(0, rest.rfind('.')), '.', {&mark.from.value}))
        return std::nullopt;
    return mark.from.value >= 0 && mark.file_name() == file_name ? std::optional(mark)
                                                                 : std::nullopt;
}

bool is_start_mark(std::string_view file_name) { return StartMark::parse(file_name).has_value(); }

}  // namespace millrace::storage
