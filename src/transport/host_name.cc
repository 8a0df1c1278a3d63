// src/transport/host_name.cc: host names and the wildcards of certificates.
#include "transport/host_name.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>

#include "millrace/base/text.h"
#include "transport/openssl_owned.h"

namespace millrace::transport {
namespace {

bool label_matches(std::string_view label, std::string_view pattern) {
    size_t star = pattern.find('*');
    if (star == std::string_view::npos) return same_but_case(label, pattern);
    if (!same_but_case(label.substr(0, star), pattern.substr(0, star))) return false;
    label.remove_prefix(star);
    pattern.remove_prefix(star + 1);
    while ((star = pattern.find('*')) != std::string_view::npos) {
        while (!same_but_case(label.substr(0, star), pattern.substr(0, star))) {
            if (label.empty()) return false;
            label.remove_prefix(1);
        }
        label.remove_prefix(star);
        pattern.remove_prefix(star + 1);
    }
    return label.size() >= pattern.size() &&
           same_but_case(label.substr(label.size() - pattern.size()), pattern);
}

bool common_name_matches(const X509* certificate, std::string_view host) {
    const X509_NAME* subject = X509_get_subject_name(certificate);
    int last = -1;
    for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;)
        last = at;
    if (last < 0) return false;
    unsigned char* text = nullptr;
    const int size =
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
    const bool matches = size > 0 && host_matches(host, {reinterpret_cast<const char*>(text),
                                                         static_cast<size_t>(size)});
    OPENSSL_free(text);
    return matches;
}

}  // namespace

std::string certificate_form_of(std::string_view host) {
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    if (host.find(':') != std::string_view::npos) host = host.substr(0, host.find('%'));
    if (host.ends_with('.')) host.remove_suffix(1);
    return std::string(host);
}

bool host_matches(std::string_view host, std::string_view pattern) {
    const size_t host_dot = std::min(host.find('.'), host.size());
    const size_t pattern_dot = std::min(pattern.find('.'), pattern.size());
    const std::string_view domain = pattern.substr(pattern_dot);
    if (host_dot == 0 || (pattern.find('*') != std::string_view::npos && domain.size() <= 1))
        return false;
    return same_but_case(host.substr(host_dot), domain) &&
           label_matches(host.substr(0, host_dot), pattern.substr(0, pattern_dot));
}

bool is_valid_for_host(const X509* certificate, std::string_view host) {
    const std::unique_ptr<GENERAL_NAMES, Freed<GENERAL_NAMES_free>> names(
        static_cast<GENERAL_NAMES*>(
            X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
    bool has_dns_name = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
        if (name->type != GEN_DNS) continue;
        has_dns_name = true;
        const std::string_view pattern(
            reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName)),
            static_cast<size_t>(ASN1_STRING_length(name->d.dNSName)));
        if (host_matches(host, pattern)) return true;
    }
    return !has_dns_name && common_name_matches(certificate, host);
}

}  // namespace millrace::transport
