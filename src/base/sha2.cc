// src/base/sha2.cc: SHA-256, SHA-512 and HMAC over them, computed by libcrypto.
#include "millrace/base/sha2.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/params.h>

#include <memory>
#include <string>

#include "millrace/base/assert.h"
#include "millrace/base/sha256_stream.h"

namespace millrace {
namespace {

const EVP_MD* digest_of(ShaKind kind) {
    return kind == ShaKind::Sha256 ? EVP_sha256() : EVP_sha512();
}

struct FreeMac {
    void operator()(EVP_MAC_CTX* context) const { EVP_MAC_CTX_free(context); }
};
using MacOwner = std::unique_ptr<EVP_MAC_CTX, FreeMac>;

constexpr uint8_t kNothing = 0;  // a null key would mean "the one of the last call"

MacOwner make_mac(ShaKind kind) {
    EVP_MAC* const algorithm = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
    MacOwner context(EVP_MAC_CTX_new(algorithm));
    EVP_MAC_free(algorithm);
    std::string name = kind == ShaKind::Sha256 ? "SHA256" : "SHA512";
    const OSSL_PARAM settings[] = {OSSL_PARAM_construct_utf8_string("digest", name.data(), 0),
                                   OSSL_PARAM_construct_end()};
    // Only what has a key can be copied.
    const bool ready = context != nullptr && EVP_MAC_init(context.get(), &kNothing, 1, settings) == 1;
    MILLRACE_ASSERT(ready, "libcrypto authenticates");
    return context;
}

/// To be copied and keyed: to look an algorithm up takes libcrypto ten times as long as to authenticate a short text.
const EVP_MAC_CTX* mac_of(ShaKind kind) {
    static const MacOwner of_256 = make_mac(ShaKind::Sha256);
    static const MacOwner of_512 = make_mac(ShaKind::Sha512);
    return (kind == ShaKind::Sha256 ? of_256 : of_512).get();
}

}  // namespace

std::vector<uint8_t> sha2(ShaKind kind, ByteView data) {
    std::vector<uint8_t> digest(digest_size(kind));
    const int done = EVP_Digest(data.data, data.size, digest.data(), nullptr, digest_of(kind), nullptr);
    MILLRACE_ASSERT(done == 1, "libcrypto hashes");
    return digest;
}

Sha256Stream::Sha256Stream()
    : context_(EVP_MD_CTX_new(), [](void* context) { EVP_MD_CTX_free(static_cast<EVP_MD_CTX*>(context)); }) {
    const bool ready =
        context_ != nullptr && EVP_DigestInit_ex(static_cast<EVP_MD_CTX*>(context_.get()), EVP_sha256(), nullptr) == 1;
    MILLRACE_ASSERT(ready, "libcrypto hashes");
}

void Sha256Stream::add(ByteView bytes) {
    const int done = EVP_DigestUpdate(static_cast<EVP_MD_CTX*>(context_.get()), bytes.data, bytes.size);
    MILLRACE_ASSERT(done == 1, "libcrypto hashes");
}

std::vector<uint8_t> Sha256Stream::finish() {
    std::vector<uint8_t> digest(digest_size(ShaKind::Sha256));
    const int done = EVP_DigestFinal_ex(static_cast<EVP_MD_CTX*>(context_.get()), digest.data(), nullptr);
    MILLRACE_ASSERT(done == 1, "libcrypto hashes");
    return digest;
}

std::vector<uint8_t> hmac_sha2(ShaKind kind, ByteView key, ByteView data) {
    std::vector<uint8_t> mac(digest_size(kind));
    const MacOwner context(EVP_MAC_CTX_dup(mac_of(kind)));
    size_t size = 0;
    const bool done = context != nullptr &&
                      EVP_MAC_init(context.get(), key.data != nullptr ? key.data : &kNothing, key.size, nullptr) == 1 &&
                      EVP_MAC_update(context.get(), data.data, data.size) == 1 &&
                      EVP_MAC_final(context.get(), mac.data(), &size, mac.size()) == 1;
    MILLRACE_ASSERT(done && size == mac.size(), "libcrypto authenticates");
    return mac;
}

std::vector<uint8_t> pbkdf2_sha2(ShaKind kind, ByteView password, ByteView salt,
                                 int32_t iterations) {
    MILLRACE_ASSERT(iterations > 0, "PBKDF2 iterates");
    std::vector<uint8_t> key(digest_size(kind));
    const int done = PKCS5_PBKDF2_HMAC(
        reinterpret_cast<const char*>(password.data), static_cast<int>(password.size), salt.data,
        static_cast<int>(salt.size), iterations, digest_of(kind), static_cast<int>(key.size()),
        key.data());
    MILLRACE_ASSERT(done == 1, "libcrypto derives keys");
    return key;
}

bool equal_in_constant_time(ByteView a, ByteView b) {
    return a.size == b.size && (a.size == 0 || CRYPTO_memcmp(a.data, b.data, a.size) == 0);
}

}  // namespace millrace
