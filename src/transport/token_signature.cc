// src/transport/token_signature.cc: RS256, PS256 and ES256 by OpenSSL.
#include "transport/token_signature.h"

#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>

#include <memory>
#include <vector>

#include "millrace/base/encoding.h"
#include "millrace/security/bearer_tokens.h"
#include "transport/key_store.h"
#include "transport/tls_problem.h"

namespace millrace::transport {
namespace {

/// Tokens hold the two numbers of an ECDSA signature one after the other, OpenSSL makes DER of them.
std::vector<uint8_t> without_der(const std::vector<uint8_t>& der) {
    constexpr int kNumberBytes = 32;  // of P-256
    const unsigned char* at = der.data();
    const std::unique_ptr<ECDSA_SIG, Freed<ECDSA_SIG_free>> pair(
        d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size())));
    std::vector<uint8_t> plain(static_cast<size_t>(2 * kNumberBytes));
    if (pair == nullptr || BN_bn2binpad(ECDSA_SIG_get0_r(pair.get()), plain.data(), kNumberBytes) < 0 ||
        BN_bn2binpad(ECDSA_SIG_get0_s(pair.get()), plain.data() + kNumberBytes, kNumberBytes) < 0) {
        return {};
    }
    return plain;
}

}  // namespace

Result<std::string> sign_token(std::string_view text, const std::string& algorithm, ByteView key,
                               const std::optional<std::string>& password) {
    MILLRACE_TRY_ASSIGN(const KeyStore store, parse_key_store(key, {password, password}));
    if (store.keys.empty()) return Status(Errc::Corrupt, "it contains no private key");
    EVP_PKEY* signer = store.keys.front().key.get();
    const bool is_elliptic = algorithm == "ES256";
    if (EVP_PKEY_get_base_id(signer) != (is_elliptic ? EVP_PKEY_EC : EVP_PKEY_RSA)) {
        return Status(Errc::InvalidInput, "its key is not of the type that " + algorithm + " needs");
    }
    const std::unique_ptr<EVP_MD_CTX, Freed<EVP_MD_CTX_free>> context(EVP_MD_CTX_new());
    const auto* bytes = reinterpret_cast<const unsigned char*>(text.data());
    size_t size = 0;
    EVP_PKEY_CTX* method = nullptr;
    if (context == nullptr || EVP_DigestSignInit(context.get(), &method, EVP_sha256(), nullptr, signer) != 1 ||
        (algorithm == "PS256" && (EVP_PKEY_CTX_set_rsa_padding(method, RSA_PKCS1_PSS_PADDING) != 1 ||
                                  EVP_PKEY_CTX_set_rsa_pss_saltlen(method, RSA_PSS_SALTLEN_DIGEST) != 1)) ||
        EVP_DigestSign(context.get(), nullptr, &size, bytes, text.size()) != 1) {
        return Status(Errc::Corrupt, tls_problem());
    }
    std::vector<uint8_t> signature(size);
    if (EVP_DigestSign(context.get(), signature.data(), &size, bytes, text.size()) != 1) {
        return Status(Errc::Corrupt, tls_problem());
    }
    signature.resize(size);
    if (is_elliptic) signature = without_der(signature);
    if (signature.empty()) return Status(Errc::InvalidInput, "its key does not use the curve P-256");
    return encode_url_base64({signature.data(), signature.size()});
}

}  // namespace millrace::transport
