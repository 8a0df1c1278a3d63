// src/transport/pem_text.h: keys and certificates as PEM, for libcurl and for commands.
#pragma once

#include <string>
#include <vector>

#include "transport/key_store.h"

namespace millrace::transport {

std::string certificates_in_pem(const std::vector<CertificateOwner>& certificates);
/// The private key without encryption, and its chain.
std::string key_in_pem(const StoredKey& entry);

}  // namespace millrace::transport
