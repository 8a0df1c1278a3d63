// src/transport/certificate_dates.cc: walks from each key to its root.
#include "transport/certificate_dates.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>

#include "transport/distinguished_name.h"

namespace millrace::transport {
namespace {

void keep_earliest(std::vector<security::CertificateDates>& all, std::string_view role,
                   const X509* certificate) {
    security::CertificateDates dates{
        std::string(role), java_name(X509_get_subject_name(certificate)),
        seconds_of(X509_get0_notBefore(certificate)), seconds_of(X509_get0_notAfter(certificate))};
    const auto known =
        std::find_if(all.begin(), all.end(), [&](const auto& one) { return one.role == role; });
    if (known == all.end()) {
        all.push_back(std::move(dates));
    } else if (dates.not_after < known->not_after) {
        *known = std::move(dates);
    }
}

/// Of `latest` and those candidates that issued `certificate`, the one that expires last.
X509* latest_issuer(X509* certificate, const std::vector<CertificateOwner>& candidates,
                    X509* latest) {
    for (const CertificateOwner& one : candidates) {
        if (X509_check_issued(one.get(), certificate) != X509_V_OK) continue;
        if (latest == nullptr ||
            ASN1_TIME_compare(X509_get0_notAfter(one.get()), X509_get0_notAfter(latest)) > 0) {
            latest = one.get();
        }
    }
    return latest;
}

}  // namespace

int64_t seconds_of(const ASN1_TIME* time) {
    std::tm parts{};
    return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

std::vector<security::CertificateDates> dates_of(const std::vector<StoredKey>& keys,
                                                 const std::vector<CertificateOwner>& anchors) {
    std::vector<security::CertificateDates> all;
    for (const StoredKey& entry : keys) {
        X509* last = entry.chain.front().get();
        keep_earliest(all, security::kLeafRole, last);
        if (X509_self_signed(last, 0) == 1) continue;
        X509* root = nullptr;
        for (size_t i = 1; i < entry.chain.size() && root == nullptr; ++i) {
            X509* next = entry.chain[i].get();
            if (X509_self_signed(next, 0) == 1) {
                root = next;
            } else {
                keep_earliest(all, security::kIntermediateRole, next);
                last = next;
            }
        }
        root = latest_issuer(last, anchors, root);
        if (root != nullptr) keep_earliest(all, security::kRootRole, root);
    }
    return all;
}

}  // namespace millrace::transport
