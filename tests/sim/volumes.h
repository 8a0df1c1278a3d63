// tests/sim/volumes.h: log directories as file systems of their own, on one simulated disk.
//
// Only the reported space differs. A small capacity lets a few kilobytes of records fill a
// directory. Every other call goes to the disk unchanged.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "support/sim_disk.h"

namespace millrace::sim {

class Volumes final : public env::FileSystem {
  public:
    struct Size {
        uint64_t capacity = 0;
        uint64_t foreign = 0;  // bytes of other processes
    };

    explicit Volumes(support::SimDisk& disk) : disk_(disk) {}

    /// Nothing: the directory reports the space of the disk again.
    void resize(const std::string& directory, std::optional<Size> size);
    /// Of the segments in a partition's folder.
    uint64_t log_bytes(const std::string& folder);
    /// Of all partitions. Without `deleted`, folders that wait for their removal are left out.
    uint64_t logs_bytes(const std::string& directory, bool deleted);
    /// 0 for a directory without a size.
    double used_percent(const std::string& directory, bool deleted);

    Result<env::SpaceInfo> space(const std::string& path) override;

    Result<std::shared_ptr<env::File>> open(const std::string& path, env::OpenMode mode) override {
        return disk_.open(path, mode);
    }
    Status rename(const std::string& from, const std::string& to) override {
        return disk_.rename(from, to);
    }
    Status remove(const std::string& path) override { return disk_.remove(path); }
    Status make_directories(const std::string& path) override {
        return disk_.make_directories(path);
    }
    Result<std::vector<env::DirectoryEntry>> list(const std::string& directory) override {
        return disk_.list(directory);
    }
    Result<std::optional<env::FileInfo>> stat(const std::string& path) override {
        return disk_.stat(path);
    }
    Status set_modified(const std::string& path, WallMs modified) override {
        return disk_.set_modified(path, modified);
    }
    Status sync_directory(const std::string& directory) override {
        return disk_.sync_directory(directory);
    }
    std::unique_ptr<env::SpaceReserve> reserve(const std::string& directory) override {
        return disk_.reserve(directory);
    }
    Result<std::unique_ptr<env::FileLock>> lock(const std::string& path) override {
        return disk_.lock(path);
    }

  private:
    uint64_t used_bytes(const std::string& directory, const Size& size, bool deleted);

    support::SimDisk& disk_;
    std::map<std::string, Size> sizes_;
};

}  // namespace millrace::sim
