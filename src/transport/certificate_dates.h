// src/transport/certificate_dates.h: validity periods of the certificates in a node's stores.
#pragma once

#include <cstdint>
#include <vector>

#include "millrace/security/certificate_status.h"
#include "transport/key_store.h"

namespace millrace::transport {

/// Seconds since 1970; 0 for a malformed time.
int64_t seconds_of(const ASN1_TIME* time);

/// For each role in the chains of `keys`, the certificate that expires first. A root is also looked
/// for among `anchors`; of several versions of one root, the one that expires last counts.
std::vector<security::CertificateDates> dates_of(const std::vector<StoredKey>& keys,
                                                 const std::vector<CertificateOwner>& anchors);

}  // namespace millrace::transport
