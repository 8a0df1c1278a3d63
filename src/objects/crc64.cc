// src/objects/crc64.cc: CRC-64/NVME, eight bytes at a step.
#include "objects/crc64.h"

#include <bit>
#include <cstring>

namespace millrace::objects {
namespace {

struct Crc64Tables {
    /// of[n][b]: what the byte b adds when n bytes follow it.
    uint64_t of[8][256] = {};

    constexpr Crc64Tables() {
        constexpr uint64_t kPolynomial = 0x9A6C9329AC4BC9B5;  // reflected
        for (uint64_t byte = 0; byte < 256; ++byte) {
            uint64_t crc = byte;
            for (auto& table : of) {
                for (int bit = 0; bit < 8; ++bit)
                    crc = (crc >> 1) ^ ((crc & 1) != 0 ? kPolynomial : 0);
                table[byte] = crc;
            }
        }
    }
};

constexpr Crc64Tables kCrc64;
static_assert(std::endian::native == std::endian::little);

}  // namespace

uint64_t crc64_extend(uint64_t crc, ByteView bytes) {
    const auto& of = kCrc64.of;
    crc = ~crc;
    size_t at = 0;
    for (; at + 8 <= bytes.size; at += 8) {
        uint64_t word = 0;
        std::memcpy(&word, bytes.data + at, 8);
        word ^= crc;
        crc = of[7][word & 255] ^ of[6][(word >> 8) & 255] ^ of[5][(word >> 16) & 255] ^
              of[4][(word >> 24) & 255] ^ of[3][(word >> 32) & 255] ^ of[2][(word >> 40) & 255] ^
              of[1][(word >> 48) & 255] ^ of[0][word >> 56];
    }
    for (; at < bytes.size; ++at)
        crc = of[0][(crc ^ bytes[at]) & 255] ^ (crc >> 8);
    return ~crc;
}

}  // namespace millrace::objects
