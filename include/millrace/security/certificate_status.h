// include/millrace/security/certificate_status.h: validity periods of the certificates that a node
// uses.
//
// For metrics, and for `doctor`, which reads them with DescribeConfigs.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace millrace::security {

/// The position of a certificate in the chain of a node's key.
inline constexpr std::string_view kLeafRole = "leaf";
inline constexpr std::string_view kIntermediateRole = "intermediate";
inline constexpr std::string_view kRootRole = "root";

struct CertificateDates {
    std::string role;
    std::string subject;
    int64_t not_before = 0;  // seconds since 1970
    int64_t not_after = 0;

    bool is_valid_at(int64_t now) const { return not_before <= now && now <= not_after; }
    /// In the last quarter of its life, and at most 14 days before its end. The alert uses the same
    /// rule.
    bool expires_soon_at(int64_t now) const;
    /// "the leaf certificate CN=node expired at 2026-01-31T12:00:00Z", in the tense that fits.
    std::string describe_at(int64_t now) const;
    friend bool operator==(const CertificateDates&, const CertificateDates&) = default;
};

struct ListenerCertificates {
    std::string listener;
    /// For each role, the certificate that expires first.
    std::vector<CertificateDates> certificates;
    /// Why the stores that the config now names are not in use; empty if they are.
    std::string reload_problem;
    friend bool operator==(const ListenerCertificates&, const ListenerCertificates&) = default;
};

/// A broker returns this entry only to a DescribeConfigs request that names it. The value is the
/// text below; a change of that format needs a new name.
inline constexpr std::string_view kCertificateStatusKey = "millrace.tls.status.v1";

/// One line for each certificate and each problem, with fields separated by tabs.
std::string encode_certificate_status(const std::vector<ListenerCertificates>& listeners);
/// Skips lines that it does not understand.
std::vector<ListenerCertificates> decode_certificate_status(std::string_view text);

}  // namespace millrace::security
