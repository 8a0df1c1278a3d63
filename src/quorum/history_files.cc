// src/quorum/history_files.cc: reads and writes the three files.
#include "quorum/history_files.h"

#include "millrace/quorum/history_codec.h"

namespace millrace::quorum {
namespace {

constexpr const char* kOriginFile = "origin-v1.deleted";
constexpr const char* kProgressFile = "committed-v1.deleted";
constexpr size_t kHistoryFileBytesMax = size_t{64} << 10;

/// Nothing without the file, and no bytes if the device refuses them.
Result<std::optional<Buffer>> read_short_file(env::FileSystem& files, const std::string& directory,
                                              const char* name) {
    const auto file = files.open(directory + "/" + name, env::OpenMode::ReadOnly);
    if (file.status().errc() == Errc::NotFound) return std::optional<Buffer>();
    MILLRACE_TRY(file.status());
    Buffer bytes = Buffer::allocate(kHistoryFileBytesMax);
    const Result<size_t> got = (*file)->read_at(0, {bytes.mutable_data(), bytes.size()});
    if (got.status().errc() != Errc::IoError) MILLRACE_TRY(got.status());
    return std::optional(bytes.slice(0, got.ok() ? *got : 0));
}

/// Removes a damaged file, because a write to a part of an unreadable block fails.
Result<std::optional<Buffer>> read_checked_file(env::FileSystem& files,
                                                const std::string& directory, const char* name) {
    MILLRACE_TRY_ASSIGN(const auto file, read_short_file(files, directory, name));
    std::optional<Buffer> body = file ? checked_body(*file) : std::nullopt;
    if (file && !body) MILLRACE_TRY(files.remove(directory + "/" + name));
    return body;
}

Status replace_synced(env::FileSystem& files, const std::string& directory, const char* name,
                      ByteView bytes) {
    const std::string next = directory + "/next-history.deleted";
    MILLRACE_TRY_ASSIGN(const auto file, files.open(next, env::OpenMode::CreateOrOpen));
    MILLRACE_TRY(file->truncate(0));
    MILLRACE_TRY(file->write_at(0, bytes));
    MILLRACE_TRY(file->sync());
    MILLRACE_TRY(files.rename(next, directory + "/" + name));
    return files.sync_directory(directory);
}

}  // namespace

Result<StoredHistory> load_history(env::FileSystem& files, const std::string& directory) {
    StoredHistory stored;
    MILLRACE_TRY_ASSIGN(const auto progress, read_checked_file(files, directory, kProgressFile));
    if (progress) {
        wire::Reader reader(*progress);
        stored.history = read_history(reader);
        stored.committed = {LeaderEpoch(reader.i32()), Offset(reader.i64())};
        stored.last_contact = WallMs{reader.i64()};
        read_epoch_starts(reader, stored.history);
    }
    MILLRACE_TRY_ASSIGN(const auto origin, read_checked_file(files, directory, kOriginFile));
    if (origin) {
        wire::Reader reader(*origin);
        stored.history.origin = read_history(reader).origin;
        stored.has_origin_file = true;
        stored.lost_voters = read_voters(reader);
        stored.tell_until = WallMs{reader.i64()};
    }
    return stored;
}

Status store_origin(env::FileSystem& files, const std::string& directory,
                    const StoredHistory& stored) {
    wire::Writer writer;
    write_history(writer, {stored.history.origin});
    write_voters(writer, stored.lost_voters);
    writer.i64(stored.tell_until.value);
    return replace_synced(files, directory, kOriginFile,
                          with_checksum(writer.finish_flat()).view());
}

Result<std::shared_ptr<env::File>> store_progress(env::FileSystem& files,
                                                  const std::string& directory,
                                                  const StoredHistory& stored) {
    wire::Writer writer;
    write_history(writer, stored.history);
    writer.i32(stored.committed.epoch.value);
    writer.i64(stored.committed.end_offset.value);
    writer.i64(stored.last_contact.value);
    write_epoch_starts(writer, stored.history);
    MILLRACE_TRY_ASSIGN(auto file,
                        files.open(directory + "/" + kProgressFile, env::OpenMode::CreateOrOpen));
    MILLRACE_TRY_ASSIGN(const auto size, file->size());
    MILLRACE_TRY(file->write_at(0, with_checksum(writer.finish_flat()).view()));
    if (size == 0) MILLRACE_TRY(files.sync_directory(directory));
    return file;
}

Result<std::optional<std::string>> read_refusal(env::FileSystem& files,
                                                const std::string& directory) {
    MILLRACE_TRY_ASSIGN(const auto file, read_short_file(files, directory, kRefusalFile));
    return file ? std::optional(std::string(file->text())) : std::nullopt;
}

Status store_refusal(env::FileSystem& files, const std::string& directory,
                     const std::string& reason) {
    return replace_synced(files, directory, kRefusalFile, ByteView(reason));
}

}  // namespace millrace::quorum
