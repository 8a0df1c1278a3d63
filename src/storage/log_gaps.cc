// src/storage/log_gaps.cc: telling the gaps that the cleaner left between segments from lost bytes.
//
// A roll leaves no gap. A swap of the cleaner does, and so does a crash of the machine that takes
// the end of a segment, but not the name of the next one. Here is written down below which offset
// all was synced before the cleaner came: a gap that begins above it means lost bytes.
//
// Kafka's cleaner knows nothing of this. Where it had the log, the file is gone (kGapsBelowFile),
// and every gap passes for the cleaner's until ours has been there again.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/log.h"
#include "storage/checkpoint_file.h"
#include "storage/log_state.h"

namespace millrace::storage {
namespace {

const LogChannel kChannel{"storage"};

/// The offset stands there twice: with a flipped bit in it, good segments would be cut off.
std::string text_of(Offset below, const std::vector<CleanedSegment>& cleaned) {
    std::string text = fmt::format("0\n{0}\n{0}\n", below.value);
    for (const CleanedSegment& segment : cleaned) {
        text += fmt::format("{} {} {}\n", segment.base.value, segment.size_bytes, segment.next_base.value);
    }
    return text;
}

/// Lines of "base size next-base" follow the offset. Earlier releases ignore them.
std::vector<CleanedSegment> parse_cleaned(std::string_view text) {
    std::vector<CleanedSegment> segments;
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
        segments.push_back(segment);
    }
    return segments;
}

std::optional<Offset> parse(std::string_view text) {
    if (text.empty()) return Offset(0);
    std::string_view line;
    int64_t version = 0;
    int64_t below = 0;
    int64_t again = 0;
    const bool good = next_line(text, line) && parse_number(line, version) && version == 0 &&
                      next_line(text, line) && parse_number(line, below) && below >= 0 &&
                      next_line(text, line) && parse_number(line, again) && again == below;
    return good ? std::optional(Offset(below)) : std::nullopt;
}

}  // namespace

Status Log::State::read_gaps_below() {
    const std::string path = join_path(home.directory, kGapsBelowFile);
    MILLRACE_TRY_ASSIGN(const auto text, read_small_file(*home.files, path));
    if (!text) return {};
    gaps_below = parse(*text);
    cleaned_segments = parse_cleaned(*text);
    if (gaps_below) return {};
    log_warn(kChannel, "{} is unreadable; assuming that all offset gaps between segments result from compaction",
             path);
    return home.files->remove(path);
}

Status Log::State::begin_gaps() {
    if (gaps_below || gaps_unknown_below > Offset(0)) return {};
    // Empty, so there is nothing to sync; and no crash keeps the next segment's name without it.
    MILLRACE_TRY(
        home.files->open(join_path(home.directory, kGapsBelowFile), env::OpenMode::CreateOrOpen)
            .status());
    gaps_below = Offset(0);
    return {};
}

Status Log::State::give_up_gaps(Offset below) {
    gaps_unknown_below = below;
    if (!gaps_below) return {};
    gaps_below.reset();
    return home.files->remove(join_path(home.directory, kGapsBelowFile));
}

Status Log::State::lower_gaps_below(Offset end) {
    if (!gaps_below || end >= *gaps_below) return {};
    gaps_below = end;
    // Without the sizes of the cleaned segments, a load could not tell that one has lost its end.
    MILLRACE_TRY_ASSIGN(const auto before, read_small_file(*home.files, join_path(home.directory, kGapsBelowFile)));
    const std::string text = text_of(end, parse_cleaned(before.value_or("")));
    return replace_file(*home.files, home.directory, kGapsBelowFile, ByteView(text), Durability::Synced);
}

std::optional<Offset> Log::State::gaps_below_for(Offset end) const {
    if (gaps_below && end <= *gaps_below) return gaps_below;
    if (!gaps_below && sync.recovery_point() < gaps_unknown_below) return std::nullopt;
    MILLRACE_ASSERT(end <= sync.recovery_point(), "only what is synced is cleaned");
    return sync.recovery_point();
}

Status Log::State::prepare_gaps_below(env::FileSystem& files, const std::string& directory,
                                      Offset below, const std::vector<CleanedSegment>& cleaned) {
    const std::string text = text_of(below, cleaned);
    MILLRACE_TRY_ASSIGN(auto file, files.open(join_path(directory, kNextGapsBelowFile),
                                              env::OpenMode::CreateOrOpen));
    MILLRACE_TRY(file->truncate(0));
    MILLRACE_TRY(file->write_at(0, ByteView(text)));
    return file->sync();
}

Status Log::State::take_prepared_gaps_below(Offset below) {
    // Not synced: a directory's renames reach the disk in their order, and the swap's come later.
    gaps_below = below;
    return home.files->rename(join_path(home.directory, kNextGapsBelowFile),
                              join_path(home.directory, kGapsBelowFile));
}

}  // namespace millrace::storage
