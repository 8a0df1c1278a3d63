// src/worker/spool.cc: measures the free space while a file grows.
#include "worker/spool.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <utility>

#include "millrace/table/delta_log.h"

namespace millrace::worker {
namespace {

constexpr uint64_t kUnmeasuredBytesMax = uint64_t{1} << 20;

/// As the broker understands log.dir.min.free.bytes.
uint64_t rejection_bytes(uint64_t total_bytes, int64_t min_free_bytes) {
    constexpr uint64_t kAutomaticBytesMax = uint64_t{512} << 20;
    return min_free_bytes >= 0 ? static_cast<uint64_t>(min_free_bytes)
                               : std::min(total_bytes / 10, kAutomaticBytesMax);
}

class MeasuredSpoolFile final : public transport::SpoolFile {
  public:
    MeasuredSpoolFile(std::shared_ptr<transport::SpoolFile> file, int64_t min_free_bytes)
        : file_(std::move(file)), min_free_bytes_(min_free_bytes) {}

    int descriptor() const override { return file_->descriptor(); }
    uint64_t size() const override { return file_->size(); }
    Result<size_t> read_at(uint64_t offset, MutableByteView out) override {
        return file_->read_at(offset, out);
    }
    Status write_at(uint64_t offset, ByteView bytes) override {
        if (offset + bytes.size > measured_until_) {
            if (!has_room(bytes.size))
                return {Errc::NoSpace,
                        "temporary files would leave less than twice log.dir.min.free.bytes"};
            measured_until_ = offset + bytes.size + kUnmeasuredBytesMax;
        }
        return file_->write_at(offset, bytes);
    }

  private:
    /// Some network file systems do not tell.
    bool has_room(uint64_t bytes) const {
        struct statvfs space {};
        if (::fstatvfs(descriptor(), &space) != 0 || space.f_blocks == 0) return true;
        const uint64_t free = space.f_bavail * space.f_frsize;
        return free >= bytes &&
               (free - bytes) / 2 >=
                   rejection_bytes(space.f_blocks * space.f_frsize, min_free_bytes_);
    }

    std::shared_ptr<transport::SpoolFile> file_;
    int64_t min_free_bytes_;
    uint64_t measured_until_ = 0;
};

}  // namespace

Result<std::shared_ptr<transport::SpoolFile>> Spool::make_file() const {
    auto file = transport::make_spool_file(directory);
    if (!file.ok()) return file;
    return std::shared_ptr<transport::SpoolFile>(
        std::make_shared<MeasuredSpoolFile>(*std::move(file), min_free_bytes));
}

Spool Spool::among(const std::vector<std::string>& directories, int64_t min_free_bytes) {
    for (size_t i = 0; i < directories.size() && directories.size() > 1; ++i) {
        Spool spool{directories[i], min_free_bytes};
        const auto file = spool.make_file();
        if (file.ok() && (*file)->write_at(0, ByteView(std::string_view("x"))).ok()) return spool;
    }
    return {directories.front(), min_free_bytes};
}

Status Spool::explained(const Status& cause) const {
    return table::failure(cause.errc(), cause.message(),
                          "Check the free space and the permissions of " + directory +
                              ", where Parquet files are written before their upload.");
}

}  // namespace millrace::worker
