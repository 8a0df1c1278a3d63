// src/storage/set_aside.cc: names, creation and expiry of the files that are set aside.
#include "millrace/storage/set_aside.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/log.h"
#include "storage/checkpoint_file.h"
#include "storage/log_state.h"
#include "storage/segment_removal.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kAsideLog{"storage"};
constexpr std::string_view kAsideSuffix = ".aside.log";
constexpr size_t kAsideTopicBytesMax = 190;
constexpr size_t kReturnableTopicBytesMax = 170;
constexpr std::string_view kTopicIdField = "v1+";  // no topic name has a plus sign
constexpr size_t kAsideTimeAt = 21;

std::string parent_of(const std::string& folder) { return folder.substr(0, folder.rfind('/')); }

std::optional<SetAsideFile> parse_aside_name(std::string_view name) {
    const size_t dot = name.find('.', kAsideTimeAt);
    const size_t dash = name.rfind('-');
    SetAsideFile file;
    if (!name.ends_with(kAsideSuffix) || dash == std::string_view::npos || dash <= dot ||
        !parse_number(name.substr(kAsideTimeAt, dot - kAsideTimeAt), file.time.value)) {
        return std::nullopt;
    }
    file.topic = name.substr(dot + 1, dash - dot - 1);
    if (file.topic.starts_with(kTopicIdField)) file.topic.erase(0, file.topic.find('.') + 1);
    return file;
}

/// Gives bytes that are no batch for what the device refuses to read, and ends if it keeps failing.
class ReadablePart final : public FileSource {
  public:
    explicit ReadablePart(FileSource& file) : file_(file) {}

    Result<size_t> read_at(uint64_t offset, MutableByteView out) override {
        Result<size_t> got = file_.read_at(offset, out);
        if (got.status().errc() != Errc::IoError) return got;
        log_error(kAsideLog, "{} bytes are not set aside: {}", out.size, got.status().message());
        std::fill_n(out.data, out.size, uint8_t{0xFF});
        return ++failures_ < kFailuresMax ? out.size : 0;
    }
    int descriptor() const override { return -1; }

  private:
    static constexpr int kFailuresMax = 8;

    FileSource& file_;
    int failures_ = 0;
};

}  // namespace

Status copy_aside(Log::State& log, OffsetRange offsets, uint64_t bytes_max, WallMs now,
                  bool may_wait) {
    if (offsets.empty()) return {};
    const Offset offset = offsets.begin;
    const size_t index = log.segment_index(offset);
    Segment& segment = *log.segments[index];
    // With damaged bytes in the way, the copy begins earlier or ends later.
    const auto first = segment.find(offset);
    const auto last = segment.find(std::min(offsets.end, log.end_of_segment(index)) - 1);
    if (first.ok() && !*first) return {};
    const uint64_t from = first.ok() ? (*first)->position : 0;
    const uint64_t to =
        std::min(log.written_bytes(index),
                 last.ok() && *last ? (*last)->position + (*last)->size_bytes : UINT64_MAX);
    if (to <= from) return {};
    const std::string path =
        returnable_path(log, first.ok() ? (*first)->base_offset : segment.base(), now);
    const auto copy = [&]() -> Status {
        if (to - from > bytes_max) return {Errc::NoSpace, path};
        MILLRACE_TRY_ASSIGN(const auto source, segment.log_file());
        MILLRACE_TRY_ASSIGN(const auto target,
                            log.home.files->open(path, env::OpenMode::CreateOrOpen));
        ReadablePart readable(*source);
        MILLRACE_TRY(append_file_part(readable, from, to, *target));
        MILLRACE_TRY(target->sync());
        return log.home.files->sync_directory(parent_of(log.home.directory));
    };
    Status copied = copy();
    if (copied.errc() != Errc::NoSpace) return copied;
    if (Status removed = log.home.files->remove(path); removed.errc() != Errc::NotFound)
        MILLRACE_TRY(removed);
    if (may_wait) return {Errc::Busy, "there is no space to set the records aside"};
    log_error(kAsideLog, "{}: there is no space to set aside the batches from offset {} of {}",
              log.partition.to_string(), offset.value, segment.log_path());
    // Batches below a new log start stay in their segment, but those of a truncation are gone.
    if (offsets.end != kOffsetMax) return {};
    UnconfirmedOffsets report = log.markers.unconfirmed();
    report.uncompared.add({offset, log.end_of_segment(index)});
    return log.store_unconfirmed(std::move(report));
}

std::string set_aside_path(const std::string& folder, const TopicPartition& partition, Offset base,
                           WallMs now) {
    return fmt::format("{}/{:020d}.{}.{}-{}{}", parent_of(folder), base.value, now.value,
                       partition.topic.substr(0, kAsideTopicBytesMax), partition.partition.value,
                       kAsideSuffix);
}

std::string returnable_ending(const TopicPartition& partition, const Uuid& topic_id) {
    return fmt::format(".{}{}.{}-{}{}", kTopicIdField, topic_id.to_string(),
                       partition.topic.substr(0, kReturnableTopicBytesMax),
                       partition.partition.value, kAsideSuffix);
}

std::string returnable_path(const Log::State& log, Offset base, WallMs now) {
    if (log.topic_id.is_zero()) return set_aside_path(log.home.directory, log.partition, base, now);
    // A part of this segment may have been set aside in the same millisecond.
    for (;; ++now.value) {
        std::string path = fmt::format("{}/{:020d}.{}{}", parent_of(log.home.directory), base.value,
                                       now.value, returnable_ending(log.partition, log.topic_id));
        if (const auto taken = log.home.files->stat(path); !taken.ok() || !*taken) return path;
    }
}

Status append_file_part(FileSource& source, uint64_t from, uint64_t to, env::File& target) {
    MILLRACE_TRY_ASSIGN(uint64_t end, target.size());
    std::vector<uint8_t> chunk(std::min<uint64_t>(to - from, BatchScanner::kRecoveryChunkBytes));
    while (from < to) {
        const size_t wanted = std::min<uint64_t>(to - from, chunk.size());
        MILLRACE_TRY_ASSIGN(const size_t got, source.read_at(from, {chunk.data(), wanted}));
        if (got == 0) break;
        MILLRACE_TRY(target.write_at(end, {chunk.data(), got}));
        from += got;
        end += got;
    }
    return {};
}

Status truncate_and_set_aside(Log& log, Offset offset, uint64_t copy_bytes_max, WallMs now,
                              bool may_wait) {
    const CheckedChange checked(log.state());
    Log::State& s = log.state();
    const auto run = [&]() -> Status {
        MILLRACE_TRY(s.write_or_drop(now));
        if (offset > s.segments[s.segment_index(offset)]->base())
            MILLRACE_TRY(copy_aside(s, {offset, kOffsetMax}, copy_bytes_max, now, may_wait));
        MILLRACE_TRY(s.segments.set_aside_from(s, offset, now));
        return s.truncate(offset, now).status();
    };
    Status status = run();
    return status.ok() || status.errc() == Errc::Busy ? status : s.fail(std::move(status));
}

Result<std::vector<SetAsideFile>> expire_set_aside(env::FileSystem& files,
                                                   const std::string& log_dir, WallMs oldest,
                                                   uint64_t bytes_max) {
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(log_dir));
    std::vector<SetAsideFile> found;
    uint64_t total = 0;
    for (const env::DirectoryEntry& entry : entries) {
        std::optional<SetAsideFile> file =
            entry.is_directory ? std::nullopt : parse_aside_name(entry.name);
        if (!file) continue;
        file->path = join_path(log_dir, entry.name);
        MILLRACE_TRY_ASSIGN(const auto info, files.stat(file->path));
        if (!info) continue;
        file->bytes = info->size_bytes;
        total += file->bytes;
        found.push_back(*std::move(file));
    }
    std::ranges::sort(found, [](const auto& a, const auto& b) {
        return std::tie(a.time, a.path) < std::tie(b.time, b.path);
    });
    auto kept = found.begin();
    for (; kept != found.end() && (kept->time < oldest || total > bytes_max); ++kept) {
        log_info(kAsideLog, "deleting {}", kept->path);
        if (Status removed = files.remove(kept->path); removed.errc() != Errc::NotFound)
            MILLRACE_TRY(removed);
        total -= kept->bytes;
    }
    found.erase(found.begin(), kept);
    return found;
}

}  // namespace millrace::storage
