// src/storage/set_aside.cc: names, creation and expiry of the files that are set aside.
#include "millrace/storage/set_aside.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/log.h"
#include "storage/checkpoint_file.h"
#include "storage/log_state.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kAsideLog{"storage"};
constexpr std::string_view kAsideSuffix = ".aside.log";
constexpr size_t kAsideTopicBytesMax = 190;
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
    return file;
}

Status copy_tail_aside(Log::State& log, Offset offset, uint64_t bytes_max, WallMs now) {
    Segment& segment = *log.segments[log.segment_index(offset)];
    MILLRACE_TRY_ASSIGN(const auto place, segment.find(offset));
    if (!place || offset <= segment.base()) return {};
    const std::string path =
        set_aside_path(log.home.directory, log.partition, place->base_offset, now);
    const auto copy = [&]() -> Status {
        if (segment.size_bytes() - place->position > bytes_max) return {Errc::NoSpace, path};
        MILLRACE_TRY_ASSIGN(const auto source, segment.log_file());
        MILLRACE_TRY_ASSIGN(const auto target,
                            log.home.files->open(path, env::OpenMode::CreateOrOpen));
        MILLRACE_TRY(append_file_part(*source, place->position, segment.size_bytes(), *target));
        return target->sync();
    };
    Status copied = copy();
    if (copied.errc() != Errc::NoSpace) return copied;
    log_error(kAsideLog, "{}: there is no space to set aside the batches from offset {} of {}",
              log.partition.to_string(), offset.value, segment.log_path());
    Status removed = log.home.files->remove(path);
    return removed.errc() == Errc::NotFound ? Status{} : removed;
}

}  // namespace

std::string set_aside_path(const std::string& folder, const TopicPartition& partition, Offset base,
                           WallMs now) {
    return fmt::format("{}/{:020d}.{}.{}-{}{}", parent_of(folder), base.value, now.value,
                       partition.topic.substr(0, kAsideTopicBytesMax), partition.partition.value,
                       kAsideSuffix);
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

Status truncate_and_set_aside(Log& log, Offset offset, uint64_t copy_bytes_max, WallMs now) {
    const CheckedChange checked(log.state());
    Log::State& s = log.state();
    const auto run = [&]() -> Status {
        MILLRACE_TRY(s.write_or_drop(now));
        MILLRACE_TRY(copy_tail_aside(s, offset, copy_bytes_max, now));
        MILLRACE_TRY(s.segments.set_aside_from(s, offset, now));
        return s.truncate(offset, now).status();
    };
    Status status = run();
    return status.ok() ? status : s.fail(std::move(status));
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
