// src/net/space_reserves.cc: blocks held by fallocate, given back by ftruncate.
#include "net/space_reserves.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "millrace/base/text.h"

namespace millrace::net {

namespace {
/// Beside the bytes of a write the file system needs blocks of its own.
constexpr uint64_t kPieceBytes = 64U << 10;
/// A new segment takes five, and each shard may begin one before it hears of the shortage.
constexpr size_t kSpareFilesMax = 64;
/// A reserve holds one in so many of the process's descriptors at most.
constexpr rlim_t kDescriptorsPerSpareFile = 64;
/// Inodes that one call may take: other threads and processes may be quicker.
constexpr int kSpareFileTriesMax = 4;

bool is_full(int error) { return error == ENOSPC || error == EDQUOT; }

size_t spare_files_allowed() {
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
    return std::min<size_t>(kSpareFilesMax, limit.rlim_cur / kDescriptorsPerSpareFile);
}

Status failure(const std::string& directory, int error) {
    const Errc errc = error == ENOSPC || error == EDQUOT    ? Errc::NoSpace
                      : error == EOPNOTSUPP || error == ENOSYS ? Errc::Unsupported
                                                            : Errc::IoError;
    return {errc, "reserve space in " + directory + ": " + std::strerror(error)};
}
}  // namespace

SpaceReserves::Reserve::~Reserve() {
    if (fd >= 0) ::close(fd);
    for (const int spare : spare_files) ::close(spare);
}

void SpaceReserves::Reserve::open_spare_files() {
    while (spare_files.size() < spare_files_max) {
        const int spare = ::open(directory.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, S_IRUSR | S_IWUSR);
        if (spare < 0) {
            // Without O_TMPFILE, or without descriptors, the reserve is smaller and the disk is not full.
            if (!is_full(errno)) spare_files_max = spare_files.size();
            break;
        }
        spare_files.push_back(spare);
    }
    in_debt = spare_files.size() < spare_files_max || bytes_before_quota > 0;
}

env::ReserveDebt SpaceReserves::Reserve::recover() {
    if (!in_debt.load(std::memory_order_relaxed)) return {};
    const std::lock_guard lock(mutex);
    if (bytes_before_quota > 0 && resize(bytes_before_quota).errc() != Errc::NoSpace) bytes_before_quota = 0;
    open_spare_files();
    return {static_cast<uint32_t>(spare_files_max - spare_files.size()), static_cast<uint32_t>(spare_files_max),
            bytes_before_quota > 0};
}

Status SpaceReserves::Reserve::fill(uint64_t wanted) {
    const std::lock_guard lock(mutex);
    return resize(wanted);
}

Status SpaceReserves::Reserve::resize(uint64_t wanted) {
    const uint64_t have = bytes.load(std::memory_order_relaxed);
    if (have == wanted) return {};
    if (fd < 0) {
        const std::string path = directory + "/" + kSpaceReserveFile;
        fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
        if (fd < 0) return failure(directory, errno);
    }
    int result = 0;
    do {
        result = have > wanted ? ::ftruncate(fd, static_cast<off_t>(wanted))
                               : ::fallocate(fd, 0, 0, static_cast<off_t>(wanted));
    } while (result != 0 && errno == EINTR);
    if (result != 0) {
        const int error = errno;
        // A part may be allocated, and counts for nothing: it would be taken for more than it is.
        static_cast<void>(::ftruncate(fd, static_cast<off_t>(have)));
        return failure(directory, error);
    }
    bytes.store(wanted, std::memory_order_relaxed);
    return {};
}

bool SpaceReserves::Reserve::give(uint64_t wanted, int error) {
    const std::lock_guard lock(mutex);
    const uint64_t have = bytes.load(std::memory_order_relaxed);
    if (have == 0 || wanted > have) return false;
    const uint64_t left = have - std::min(have, wanted + kPieceBytes);
    if (::ftruncate(fd, static_cast<off_t>(left)) != 0) return false;
    bytes.store(left, std::memory_order_relaxed);
    // statvfs does not show the quota of a user, so only the reserve knows that the directory is full.
    if (error == EDQUOT) {
        bytes_before_quota = std::max(bytes_before_quota, have);
        in_debt = true;
    }
    return true;
}

class SpaceReserves::Handle final : public env::SpaceReserve {
  public:
    explicit Handle(std::shared_ptr<Reserve> reserve) : reserve_(std::move(reserve)) {}
    uint64_t bytes() const override {
        return reserve_->in_debt.load(std::memory_order_relaxed) ? 0 : reserve_->bytes.load(std::memory_order_relaxed);
    }
    env::ReserveDebt recover() override { return reserve_->recover(); }
    Status fill(uint64_t bytes) override { return reserve_->fill(bytes); }

  private:
    std::shared_ptr<Reserve> reserve_;
};

std::unique_ptr<env::SpaceReserve> SpaceReserves::open(const std::string& directory) {
    auto reserve = std::make_shared<Reserve>();
    reserve->directory = trimmed_end(directory, "/");
    const std::string path = directory + "/" + kSpaceReserveFile;
    reserve->fd = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
    struct stat info {};
    if (reserve->fd >= 0 && ::fstat(reserve->fd, &info) == 0) {
        constexpr uint64_t kBlockBytes = 512;  // of st_blocks, whatever the file system's are
        // Blocks, not the size: a copied directory may have a hole in their place.
        reserve->bytes = std::min(static_cast<uint64_t>(info.st_size),
                                  static_cast<uint64_t>(info.st_blocks) * kBlockBytes);
    }
    reserve->spare_files_max = spare_files_allowed();
    reserve->open_spare_files();
    const std::lock_guard lock(mutex_);
    std::erase_if(reserves_, [](const auto& other) { return other.expired(); });
    reserves_.push_back(reserve);
    return std::make_unique<Handle>(std::move(reserve));
}

std::shared_ptr<SpaceReserves::Reserve> SpaceReserves::find(const std::string& path) {
    std::shared_ptr<Reserve> best;
    const std::lock_guard lock(mutex_);
    for (const auto& weak : reserves_) {
        std::shared_ptr<Reserve> reserve = weak.lock();
        if (!reserve || !path.starts_with(reserve->directory + "/")) continue;
        // The innermost one: a log directory may lie within another.
        if (!best || reserve->directory.size() > best->directory.size()) best = reserve;
    }
    return best;
}

bool SpaceReserves::give(const std::string& path, uint64_t bytes, int error) {
    const std::shared_ptr<Reserve> reserve = find(path);
    return reserve && reserve->give(bytes, error);
}

int SpaceReserves::with_inode(const std::string& path, const std::function<int()>& call) {
    int result = call();
    if (result >= 0 || !is_full(errno)) return result;
    // The error does not say whether an inode or a block is missing.
    if (const std::shared_ptr<Reserve> reserve = find(path)) {
        const std::lock_guard lock(reserve->mutex);
        for (int i = 0; i < kSpareFileTriesMax && !reserve->spare_files.empty(); ++i) {
            ::close(reserve->spare_files.back());
            reserve->spare_files.pop_back();
            reserve->in_debt = true;
            result = call();
            if (result >= 0 || !is_full(errno)) return result;
        }
        reserve->open_spare_files();
    }
    return with_room(path, call);
}

}  // namespace millrace::net
