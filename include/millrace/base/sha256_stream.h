// include/millrace/base/sha256_stream.h: SHA-256 of bytes that arrive in pieces.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "millrace/base/bytes.h"

namespace millrace {

class Sha256Stream {
  public:
    Sha256Stream();
    void add(ByteView bytes);
    /// Once, after the last add().
    std::vector<uint8_t> finish();

  private:
    std::unique_ptr<void, void (*)(void*)> context_;  // libcrypto's
};

}  // namespace millrace
