// tests/support/fake_cipher.h: a SegmentCipher with the plugin's sizes and no secrecy.
//
// It needs no OpenSSL, and gives the same bytes in every run. A piece that was changed, or that has
// another key, does not open.
#pragma once

#include <cstdint>
#include <cstring>
#include <string>

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "millrace/env/segment_cipher.h"

namespace millrace::support {

class FakeCipher final : public env::SegmentCipher {
  public:
    bool encrypts() const override { return true; }

    Result<env::SegmentKey> make_key() const override {
        const std::string secret = "secret " + std::to_string(++keys_);
        return env::SegmentKey{"pair", secret, "aad", secret};
    }

    Status unwrap(env::SegmentKey& key) const override {
        if (key.key_pair_id != "pair") return {Errc::NotFound, "no such key pair"};
        key.secret = key.wrapped;
        return {};
    }

    Result<Buffer> seal(const env::SegmentKey& key, uint64_t number, ByteView text) const override {
        Buffer sealed = Buffer::allocate(text.size + env::kSealedExtraBytes);
        uint8_t* out = sealed.mutable_data();
        std::memset(out, 0, sealed.size());
        store_big(out, number);
        invert(text, out + kIvBytes);
        store_big(out + sealed.size() - kCheckBytes, check_of(key, sealed));
        return sealed;
    }

    Result<Buffer> open(const env::SegmentKey& key, ByteView sealed) const override {
        if (sealed.size < env::kSealedExtraBytes ||
            load_big<uint32_t>(sealed.end() - kCheckBytes) != check_of(key, sealed)) {
            return Status(Errc::Corrupt, "the tag does not match");
        }
        Buffer text = Buffer::allocate(sealed.size - env::kSealedExtraBytes);
        invert(sealed.sub(kIvBytes, text.size()), text.mutable_data());
        return text;
    }

  private:
    static constexpr size_t kIvBytes = 12;
    static constexpr size_t kCheckBytes = 4;

    static void invert(ByteView from, uint8_t* to) {
        for (const uint8_t byte : from) {
            *to++ = static_cast<uint8_t>(~byte);
        }
    }
    static uint32_t check_of(const env::SegmentKey& key, ByteView sealed) {
        return crc32c_extend(crc32c(ByteView(key.secret + key.aad)),
                             sealed.sub(0, sealed.size - kCheckBytes));
    }

    mutable uint64_t keys_ = 0;
};

}  // namespace millrace::support
