// src/transport/store/process_identity.cc: reads small files, and signs with OpenSSL.
#include "transport/store/process_identity.h"

#include <fcntl.h>

#include <cerrno>
#include <cstdlib>

#include "transport/key_store.h"
#include "transport/store/local_file.h"
#include "transport/token_signature.h"

namespace millrace::transport {
namespace {

/// A company's file of AWS profiles is the largest of these.
constexpr size_t kIdentityFileBytesMax = size_t{1} << 20;

std::optional<std::string> password_of(const objects::SigningKey& key) {
    return key.password.empty() ? std::nullopt : std::optional(key.password);
}

}  // namespace

objects::Variables variables_of(const objects::StoreSettings& settings) {
    return [own = settings.variables](const char* name) -> std::string {
        if (const auto found = own.find(name); found != own.end()) return found->second;
        const char* value = std::getenv(name);
        return value == nullptr ? "" : value;
    };
}

Result<std::string> ProcessIdentity::read_file(const std::string& path) {
    LocalFile file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    if (!file.is_open()) return system_failure(errno);
    std::string text(kIdentityFileBytesMax + 1, '\0');
    MILLRACE_TRY_ASSIGN(const size_t size,
                        file.read_at(0, {reinterpret_cast<uint8_t*>(text.data()), text.size()}));
    if (size == text.size()) return Status(Errc::LimitExceeded, "it is larger than 1 MiB");
    return text.substr(0, size);
}

Result<std::string> ProcessIdentity::sign(std::string_view text, const std::string& algorithm,
                                          const objects::SigningKey& key) {
    return sign_token(text, algorithm, ByteView(key.bytes), password_of(key));
}

Result<std::vector<std::string>> ProcessIdentity::certificates(const objects::SigningKey& key) {
    MILLRACE_TRY_ASSIGN(const KeyStore store,
                        parse_key_store(ByteView(key.bytes), {password_of(key), password_of(key)}));
    if (store.keys.empty() || store.keys.front().chain.empty()) {
        return Status(Errc::Corrupt, "it lacks a private key or its certificate");
    }
    std::vector<std::string> chain;
    for (const CertificateOwner& certificate : store.keys.front().chain) {
        const int size = i2d_X509(certificate.get(), nullptr);
        if (size <= 0) return Status(Errc::Corrupt, "a certificate cannot be encoded");
        auto* out = reinterpret_cast<unsigned char*>(
            chain.emplace_back(static_cast<size_t>(size), '\0').data());
        i2d_X509(certificate.get(), &out);
    }
    return chain;
}

}  // namespace millrace::transport
