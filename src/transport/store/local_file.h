// src/transport/store/local_file.h: an open file that blocks, for the directory store and for
// spooling.
#pragma once

#include <cstdint>

#include "millrace/transport/object_client.h"

namespace millrace::transport {

/// The system's text for `error`, with the Errc that fits.
Status system_failure(int error);

/// Owns the descriptor, which may be -1 or that of a directory.
class LocalFile final : public SpoolFile {
  public:
    explicit LocalFile(int descriptor) : descriptor_(descriptor) {}
    ~LocalFile() override { reset(-1); }
    LocalFile(const LocalFile&) = delete;
    LocalFile& operator=(const LocalFile&) = delete;

    /// Closes the file and takes another. It keeps errno.
    void reset(int descriptor);
    bool is_open() const { return descriptor_ >= 0; }

    int descriptor() const override { return descriptor_; }
    uint64_t size() const override { return size_; }
    Result<size_t> read_at(uint64_t offset, MutableByteView out) override;
    Status write_at(uint64_t offset, ByteView bytes) override;

  private:
    int descriptor_;
    uint64_t size_ = 0;
};

}  // namespace millrace::transport
