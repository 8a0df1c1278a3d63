// src/transport/store/plugin_cipher.cc: RSA-OAEP with SHA3-512 for keys, AES-256-GCM for segments.
#include "millrace/transport/plugin_cipher.h"

#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/rsa.h>

#include <climits>
#include <cstring>
#include <map>
#include <optional>

#include "transport/openssl_owned.h"

namespace millrace::transport {
namespace {

constexpr size_t kSegmentKeyBytes = 32;
constexpr size_t kSegmentAadBytes = 32;
constexpr size_t kGcmIvBytes = 12;
constexpr size_t kGcmTagBytes = 16;
static_assert(kGcmIvBytes + kGcmTagBytes == env::kSealedExtraBytes);

/// OpenSSL's error queue belongs to the thread, and must be empty for its next user.
Status cipher_failure(Errc errc, std::string message) {
    ERR_clear_error();
    return {errc, std::move(message)};
}

uint8_t* writable(std::string& text) { return reinterpret_cast<uint8_t*>(text.data()); }

std::optional<std::string> rsa_oaep(EVP_PKEY* key, bool encrypt, const std::string& input) {
    const std::unique_ptr<EVP_PKEY_CTX, Freed<EVP_PKEY_CTX_free>> owner(
        EVP_PKEY_CTX_new(key, nullptr));
    EVP_PKEY_CTX* context = owner.get();
    std::string output(static_cast<size_t>(EVP_PKEY_get_size(key)), '\0');
    size_t size = output.size();
    const bool done = context != nullptr &&
                      (encrypt ? EVP_PKEY_encrypt_init : EVP_PKEY_decrypt_init)(context) > 0 &&
                      EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_OAEP_PADDING) > 0 &&
                      EVP_PKEY_CTX_set_rsa_oaep_md(context, EVP_sha3_512()) > 0 &&
                      EVP_PKEY_CTX_set_rsa_mgf1_md(context, EVP_sha3_512()) > 0 &&
                      (encrypt ? EVP_PKEY_encrypt : EVP_PKEY_decrypt)(
                          context, writable(output), &size, ByteView(input).data, input.size()) > 0;
    if (!done) return std::nullopt;
    output.resize(size);
    return output;
}

/// Writes `tag` when it encrypts, and checks it otherwise.
bool aes_gcm(bool encrypt, const env::SegmentKey& key, const uint8_t* iv, ByteView input,
             uint8_t* output, uint8_t* tag) {
    if (key.secret.size() != kSegmentKeyBytes || input.size > INT_MAX) return false;
    const std::unique_ptr<EVP_CIPHER_CTX, Freed<EVP_CIPHER_CTX_free>> owner(EVP_CIPHER_CTX_new());
    EVP_CIPHER_CTX* context = owner.get();
    int size = 0;
    const auto update = [&](uint8_t* to, ByteView from) {
        return from.empty() ||
               EVP_CipherUpdate(context, to, &size, from.data, static_cast<int>(from.size)) > 0;
    };
    uint8_t rest[EVP_MAX_BLOCK_LENGTH];  // stays empty with GCM
    return context != nullptr &&
           EVP_CipherInit_ex(context, EVP_aes_256_gcm(), nullptr, ByteView(key.secret).data, iv,
                             encrypt ? 1 : 0) > 0 &&
           update(nullptr, ByteView(key.aad)) && update(output, input) &&
           (encrypt || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, kGcmTagBytes, tag) > 0) &&
           EVP_CipherFinal_ex(context, rest, &size) > 0 &&
           (!encrypt || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, kGcmTagBytes, tag) > 0);
}

class PluginCipher final : public env::SegmentCipher {
  public:
    explicit PluginCipher(std::string active) : active_(std::move(active)) {}

    Status add(const objects::KeyPairFiles& files) {
        Pair pair{read_key(files.public_key, false), read_key(files.private_key, true)};
        if (!pair.public_key || !pair.private_key) {
            return cipher_failure(
                Errc::InvalidInput,
                fmt::format("key pair {}: {} cannot be read as a {} key in PEM without a password",
                            files.id, pair.public_key ? files.private_key : files.public_key,
                            pair.public_key ? "private" : "public"));
        }
        const std::string sample(kSegmentKeyBytes, 'k');
        const auto wrapped = rsa_oaep(pair.public_key.get(), true, sample);
        if (!wrapped || rsa_oaep(pair.private_key.get(), false, *wrapped) != sample) {
            return cipher_failure(
                Errc::InvalidInput,
                fmt::format("key pair {}: {} and {} are not the halves of one RSA key of 2048 "
                            "bits or more",
                            files.id, files.public_key, files.private_key));
        }
        pairs_[files.id] = std::move(pair);
        return {};
    }

    bool encrypts() const override { return !active_.empty(); }

    Result<env::SegmentKey> make_key() const override {
        env::SegmentKey key{active_, "", std::string(kSegmentAadBytes, '\0'),
                            std::string(kSegmentKeyBytes, '\0')};
        const auto pair = pairs_.find(active_);
        std::optional<std::string> wrapped;
        if (pair != pairs_.end() && RAND_bytes(writable(key.aad), kSegmentAadBytes) > 0 &&
            RAND_priv_bytes(writable(key.secret), kSegmentKeyBytes) > 0) {
            wrapped = rsa_oaep(pair->second.public_key.get(), true, key.secret);
        }
        if (!wrapped) return cipher_failure(Errc::IoError, "cannot make a key for the segment");
        key.wrapped = std::move(*wrapped);
        return key;
    }

    Status unwrap(env::SegmentKey& key) const override {
        const auto pair = pairs_.find(key.key_pair_id);
        if (pair == pairs_.end()) {
            return {Errc::NotFound, fmt::format("the segment is encrypted with the key pair {}, "
                                                "which rsm.config.encryption.key.pairs lacks",
                                                key.key_pair_id)};
        }
        auto secret = rsa_oaep(pair->second.private_key.get(), false, key.wrapped);
        if (!secret || secret->size() != kSegmentKeyBytes) {
            return cipher_failure(
                Errc::Corrupt,
                fmt::format("the key pair {} does not open the segment's key", key.key_pair_id));
        }
        key.secret = std::move(*secret);
        return {};
    }

    Result<Buffer> seal(const env::SegmentKey& key, uint64_t number, ByteView text) const override {
        Buffer sealed = Buffer::allocate(text.size + env::kSealedExtraBytes);
        uint8_t* iv = sealed.mutable_data();
        std::memset(iv, 0, kGcmIvBytes);
        std::memcpy(iv, &number, sizeof number);
        if (aes_gcm(true, key, iv, text, iv + kGcmIvBytes, iv + kGcmIvBytes + text.size)) {
            return sealed;
        }
        return cipher_failure(Errc::IoError, "cannot encrypt the segment");
    }

    Result<Buffer> open(const env::SegmentKey& key, ByteView sealed) const override {
        if (sealed.size >= env::kSealedExtraBytes) {
            Buffer text = Buffer::allocate(sealed.size - env::kSealedExtraBytes);
            uint8_t tag[kGcmTagBytes];
            std::memcpy(tag, sealed.end() - kGcmTagBytes, kGcmTagBytes);
            if (aes_gcm(false, key, sealed.data, sealed.sub(kGcmIvBytes, text.size()),
                        text.mutable_data(), tag)) {
                return text;
            }
        }
        return cipher_failure(Errc::Corrupt, "an encrypted chunk fails its authentication");
    }

  private:
    struct Pair {
        KeyOwner public_key;
        KeyOwner private_key;
    };

    static KeyOwner read_key(const std::string& path, bool is_private) {
        const BioOwner file(BIO_new_file(path.c_str(), "re"));
        if (!file) return nullptr;
        const auto no_password = [](char*, int, int, void*) { return -1; };
        return KeyOwner((is_private ? PEM_read_bio_PrivateKey : PEM_read_bio_PUBKEY)(
            file.get(), nullptr, no_password, nullptr));
    }

    std::string active_;
    std::map<std::string, Pair> pairs_;
};

}  // namespace

Result<std::shared_ptr<const env::SegmentCipher>> load_plugin_cipher(
    const objects::StoreSettings& settings) {
    if (settings.key_pairs.empty()) return std::shared_ptr<const env::SegmentCipher>();
    auto cipher = std::make_shared<PluginCipher>(settings.encrypting_key_pair);
    for (const objects::KeyPairFiles& files : settings.key_pairs)
        MILLRACE_TRY(cipher->add(files));
    return std::shared_ptr<const env::SegmentCipher>(std::move(cipher));
}

}  // namespace millrace::transport
