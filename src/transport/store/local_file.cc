// src/transport/store/local_file.cc: an open file that blocks.
#include "transport/store/local_file.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <system_error>

namespace millrace::transport {

Status system_failure(int error) {
    Errc errc = Errc::IoError;
    if (error == ENOSPC || error == EDQUOT) errc = Errc::NoSpace;
    if (error == EACCES || error == EPERM || error == EROFS) errc = Errc::Permission;
    if (error == ENOENT) errc = Errc::NotFound;
    if (error == ENOTDIR || error == EISDIR || error == ENAMETOOLONG) errc = Errc::InvalidInput;
    return {errc, std::generic_category().message(error)};
}

void LocalFile::reset(int descriptor) {
    const int error = errno;
    if (is_open()) ::close(descriptor_);
    descriptor_ = descriptor;
    size_ = 0;
    errno = error;
}

Result<size_t> LocalFile::read_at(uint64_t offset, MutableByteView out) {
    size_t done = 0;
    while (done < out.size) {
        const ssize_t count = ::pread(descriptor_, out.data + done, out.size - done,
                                      static_cast<off_t>(offset + done));
        if (count == 0) break;
        if (count < 0 && errno != EINTR) return system_failure(errno);
        done += static_cast<size_t>(std::max<ssize_t>(count, 0));
    }
    return done;
}

Status LocalFile::write_at(uint64_t offset, ByteView bytes) {
    for (size_t done = 0; done < bytes.size;) {
        const ssize_t count = ::pwrite(descriptor_, bytes.data + done, bytes.size - done,
                                       static_cast<off_t>(offset + done));
        if (count < 0 && errno != EINTR) return system_failure(errno);
        done += static_cast<size_t>(std::max<ssize_t>(count, 0));
    }
    size_ = std::max(size_, offset + bytes.size);
    return {};
}

Result<std::shared_ptr<SpoolFile>> make_spool_file(const std::string& directory) {
    int descriptor = ::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (descriptor < 0 && (errno == EOPNOTSUPP || errno == EISDIR)) {
        std::string path = directory + "/.millrace-spool-XXXXXX";
        descriptor = ::mkostemp(path.data(), O_CLOEXEC);
        if (descriptor >= 0) ::unlink(path.c_str());
    }
    if (descriptor < 0) {
        const Status why = system_failure(errno);
        return Status(why.errc(), fmt::format("cannot create a temporary file in {}: {}", directory,
                                              why.message()));
    }
    return std::shared_ptr<SpoolFile>(std::make_shared<LocalFile>(descriptor));
}

}  // namespace millrace::transport
