// src/transport/host_name.h: whether a certificate is valid for a host name, by Java's rules for
// HTTPS.
#pragma once

#include <openssl/x509.h>

#include <string>
#include <string_view>

namespace millrace::transport {

/// The form in which a host is compared and sent by SNI: without a final dot, and without the
/// brackets and the zone of an IPv6 address.
std::string certificate_form_of(std::string_view host);

/// Ignores letter case. Each '*' in the first label of `pattern` stands for any characters but a
/// dot, and at least one more label must follow.
bool host_matches(std::string_view host, std::string_view pattern);

/// Compares with the DNS names of the certificate; if it has none, with its most specific common
/// name.
bool is_valid_for_host(const X509* certificate, std::string_view host);

}  // namespace millrace::transport
