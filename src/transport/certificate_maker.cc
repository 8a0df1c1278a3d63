// src/transport/certificate_maker.cc: keys on P-256 and X.509 certificates over them.
#include "millrace/transport/certificate_maker.h"

#include <arpa/inet.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <array>
#include <cstring>
#include <utility>

#include "millrace/base/text.h"
#include "transport/openssl_owned.h"
#include "transport/tls_problem.h"

namespace millrace::transport {
namespace {

constexpr int64_t kDaySeconds = 86'400;

Status failed() { return {Errc::LimitExceeded, "cannot create a certificate: " + tls_problem()}; }

bool extend(X509* certificate, X509* issuer, int nid, const std::string& value) {
    X509V3_CTX context;
    X509V3_set_ctx_nodb(&context);
    X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
    X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str());
    const bool added = extension != nullptr && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return added;
}

std::string text_of(const BioOwner& bio) {
    char* data = nullptr;
    const long size = BIO_get_mem_data(bio.get(), &data);
    return {data, static_cast<size_t>(size)};
}

Result<Credential> in_pem(EVP_PKEY* key, X509* certificate) {
    const BioOwner key_text(BIO_new(BIO_s_mem()));
    const BioOwner certificate_text(BIO_new(BIO_s_mem()));
    if (PEM_write_bio_PKCS8PrivateKey(key_text.get(), key, nullptr, nullptr, 0, nullptr, nullptr) != 1 ||
        PEM_write_bio_X509(certificate_text.get(), certificate) != 1) {
        return failed();
    }
    return Credential{text_of(key_text), text_of(certificate_text)};
}

/// A certificate over a new key, with everything but its extensions and signature.
struct Draft {
    KeyOwner key;
    CertificateOwner certificate;
};

Result<Draft> draft(const std::string& common_name, const Validity& validity) {
    Draft made{KeyOwner(EVP_EC_gen("P-256")), CertificateOwner(X509_new())};
    if (made.key == nullptr || made.certificate == nullptr) return failed();
    X509* certificate = made.certificate.get();
    X509_set_version(certificate, X509_VERSION_3);
    std::array<uint8_t, 16> serial{};
    if (RAND_bytes(serial.data(), static_cast<int>(serial.size())) != 1) return failed();
    serial[0] &= 0x7F;
    BIGNUM* number = BN_bin2bn(serial.data(), static_cast<int>(serial.size()), nullptr);
    BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate));
    BN_free(number);
    ASN1_TIME_set(X509_getm_notBefore(certificate), validity.now_seconds - kDaySeconds);
    ASN1_TIME_set(X509_getm_notAfter(certificate), validity.now_seconds + validity.days * kDaySeconds);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8,
                               reinterpret_cast<const unsigned char*>(common_name.c_str()), -1, -1, 0);
    X509_set_pubkey(certificate, made.key.get());
    return made;
}

std::string host_entry(const std::string& host) {
    std::array<uint8_t, sizeof(in6_addr)> address{};
    const bool is_address = ::inet_pton(AF_INET, host.c_str(), address.data()) == 1 ||
                            ::inet_pton(AF_INET6, host.c_str(), address.data()) == 1;
    return (is_address ? "IP:" : "DNS:") + host;
}

}  // namespace

Result<Credential> make_authority(const std::string& common_name, const Validity& validity) {
    MILLRACE_TRY_ASSIGN(const Draft made, draft(common_name, validity));
    X509* certificate = made.certificate.get();
    X509_set_issuer_name(certificate, X509_get_subject_name(certificate));
    if (!extend(certificate, certificate, NID_basic_constraints, "critical,CA:TRUE") ||
        !extend(certificate, certificate, NID_key_usage, "critical,keyCertSign,cRLSign") ||
        !extend(certificate, certificate, NID_subject_key_identifier, "hash") ||
        X509_sign(certificate, made.key.get(), EVP_sha256()) == 0) {
        return failed();
    }
    return in_pem(made.key.get(), certificate);
}

Result<Credential> make_certificate(const Credential& authority, const std::string& common_name,
                                    const std::vector<std::string>& hosts, const Validity& validity) {
    const BioOwner key_text(BIO_new_mem_buf(authority.key.data(), static_cast<int>(authority.key.size())));
    const KeyOwner issuer_key(PEM_read_bio_PrivateKey(key_text.get(), nullptr, nullptr, nullptr));
    const BioOwner certificate_text(
        BIO_new_mem_buf(authority.certificate.data(), static_cast<int>(authority.certificate.size())));
    const CertificateOwner issuer(PEM_read_bio_X509(certificate_text.get(), nullptr, nullptr, nullptr));
    if (issuer_key == nullptr || issuer == nullptr) return failed();
    MILLRACE_TRY_ASSIGN(const Draft made, draft(common_name, validity));
    X509* certificate = made.certificate.get();
    X509_set_issuer_name(certificate, X509_get_subject_name(issuer.get()));
    const std::string names = joined(hosts, ",", host_entry);
    if (!extend(certificate, issuer.get(), NID_basic_constraints, "critical,CA:FALSE") ||
        !extend(certificate, issuer.get(), NID_ext_key_usage, "serverAuth,clientAuth") ||
        !extend(certificate, issuer.get(), NID_authority_key_identifier, "keyid") ||
        (!names.empty() && !extend(certificate, issuer.get(), NID_subject_alt_name, names)) ||
        X509_sign(certificate, issuer_key.get(), EVP_sha256()) == 0) {
        return failed();
    }
    return in_pem(made.key.get(), certificate);
}

}  // namespace millrace::transport
