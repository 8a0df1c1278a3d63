// src/transport/pem_text.cc: writes PEM into memory.
#include "transport/pem_text.h"

#include <openssl/pem.h>

#include "millrace/base/assert.h"

namespace millrace::transport {
namespace {

template <class Write>
std::string written_pem(const Write& write) {
    const BioOwner text(BIO_new(BIO_s_mem()));
    const bool written = text != nullptr && write(text.get()) == 1;
    MILLRACE_ASSERT(written, "libcrypto writes what it has read");
    char* data = nullptr;
    const long size = BIO_get_mem_data(text.get(), &data);
    return {data, static_cast<size_t>(size)};
}

}  // namespace

std::string certificates_in_pem(const std::vector<CertificateOwner>& certificates) {
    std::string text;
    for (const CertificateOwner& one : certificates)
        text += written_pem([&](BIO* out) { return PEM_write_bio_X509(out, one.get()); });
    return text;
}

std::string key_in_pem(const StoredKey& entry) {
    return certificates_in_pem(entry.chain) + written_pem([&](BIO* out) {
               return PEM_write_bio_PrivateKey(out, entry.key.get(), nullptr, nullptr, 0, nullptr,
                                               nullptr);
           });
}

}  // namespace millrace::transport
