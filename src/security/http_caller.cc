// src/security/http_caller.cc: the proof is a digest of the node's secret and the address.
#include "millrace/security/http_caller.h"

#include "millrace/base/encoding.h"
#include "millrace/base/sha2.h"

namespace millrace::security {
namespace {

std::string& http_caller_secret() {
    static std::string secret;
    return secret;
}

}  // namespace

void set_http_caller_secret(std::string secret) { http_caller_secret() = std::move(secret); }

std::string http_caller_claim(std::string_view address) {
    constexpr size_t kProofBytes = 18;  // a part of a digest cannot be extended
    const std::string text = http_caller_secret() + std::string(address);
    const std::vector<uint8_t> digest = sha2(ShaKind::Sha512, ByteView(text));
    return std::string(address) + " " + encode_url_base64({digest.data(), kProofBytes});
}

bool is_own_http_caller_claim(std::string_view claim) {
    const std::string own = http_caller_claim(claim.substr(0, claim.find(' ')));
    return !http_caller_secret().empty() && equal_in_constant_time(ByteView(claim), ByteView(own));
}

}  // namespace millrace::security
