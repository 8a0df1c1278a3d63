// src/objects/crc64.h: CRC-64/NVME, the checksum that Azure Storage verifies.
#pragma once

#include <cstdint>

#include "millrace/base/bytes.h"

namespace millrace::objects {

/// The checksum of a text whose beginning has the checksum `crc` (0 if empty), followed by `bytes`.
uint64_t crc64_extend(uint64_t crc, ByteView bytes);

}  // namespace millrace::objects
