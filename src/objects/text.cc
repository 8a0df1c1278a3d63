// src/objects/text.cc: the parts of URLs, keys and headers.
#include "objects/text.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "millrace/base/utf8.h"
#include "millrace/objects/http.h"

namespace millrace::objects {
namespace {

constexpr size_t kHostBytesMax = 253;
constexpr size_t kWebPathBytesMax = 2048;
constexpr size_t kQuotedBytesMax = 600;
/// A word that shares this many bytes with a secret is hidden. Escapes may break a longer run.
constexpr size_t kSharedBytesMin = 12;

bool repeats_secret(std::string_view word, std::string_view secret) {
    const size_t run = std::min(secret.size(), kSharedBytesMin);
    for (size_t at = 0; run > 0 && at + run <= word.size(); ++at) {
        if (secret.find(word.substr(at, run)) != std::string_view::npos) return true;
    }
    return false;
}

}  // namespace

std::string query_text(const Query& query) {
    std::string out;
    for (const auto& [name, value] : query)
        out += fmt::format("{}{}={}", out.empty() ? "" : "&", name, percent_encoded(value));
    return out;
}

bool is_word(std::string_view text, std::string_view others, size_t size_max) {
    return !text.empty() && text.size() <= size_max &&
           std::all_of(text.begin(), text.end(), [others](char c) {
               return is_alphanumeric(c) || others.find(c) != std::string_view::npos;
           });
}

bool is_printable(std::string_view text) {
    return std::all_of(text.begin(), text.end(), [](char c) { return c >= ' ' && c <= '~'; });
}

bool is_key(std::string_view text) {
    const auto forbidden = [](char c) { return (c >= 0 && c < ' ') || c == 0x7f || c == '\\'; };
    if (text.empty() || text.back() == '/' || !is_utf8(text) ||
        std::any_of(text.begin(), text.end(), forbidden)) {
        return false;
    }
    while (!text.empty()) {
        const std::string_view part = take_until(text, '/');
        if (part.empty() || part == "." || part == "..") return false;
    }
    return true;
}

std::optional<uint64_t> whole_number(std::string_view text) {
    uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
    return number;
}

std::string quoted_message(std::string_view message, const std::vector<std::string>& secrets) {
    message = trimmed(message);
    message = message.substr(0, message.find_first_of("\r\n"));
    std::string quoted;
    for (const std::string_view word : split_nonempty(message, ' ')) {
        if (!quoted.empty()) quoted += ' ';
        if (quoted.size() + word.size() > kQuotedBytesMax) return quoted + "...";
        const std::string decoded = percent_decoded(word);
        const bool hidden = std::ranges::any_of(secrets, [&](const std::string& secret) {
            return repeats_secret(word, secret) || repeats_secret(decoded, secret);
        });
        for (const char c : hidden ? std::string_view("[hidden]") : word)
            quoted += c >= ' ' && c <= '~' ? c : '?';
    }
    return std::string(trimmed_end(quoted, "."));
}

bool WebAddress::loopback() const {
    if (host == "localhost" || host == "[::1]") return true;
    if (!host.starts_with("127.") || host.ends_with('.')) return false;
    // A resolver would take anything but an address as a name, such as 127.0.0.256 or 127.0.0.09.
    std::string_view rest = host;
    for (int part = 0; part < 4; ++part) {
        const std::string_view digits = take_until(rest, '.');
        if (whole_number(digits).value_or(256) > 255) return false;
        if (digits.size() > 1 && digits.front() == '0') return false;
    }
    return rest.empty();
}

std::optional<WebAddress> parse_web_address(std::string_view text) {
    WebAddress address;
    address.tls = text.starts_with("https://");
    if (!address.tls && !text.starts_with("http://")) return std::nullopt;
    text.remove_prefix(address.tls ? 8 : 7);
    const std::string_view authority = text.substr(0, text.find('/'));
    const std::string_view path = text.substr(authority.size());
    const bool bracketed = authority.starts_with('[');
    const std::string_view host =
        authority.substr(0, bracketed ? authority.find(']') + 1 : authority.find(':'));
    const bool good_host =
        bracketed ? host.size() > 2 && is_word(host.substr(1, host.size() - 2), ":.", kHostBytesMax)
                  : is_word(host, "-._", kHostBytesMax);
    if (!good_host || (!path.empty() && !is_word(path, "/-._~%", kWebPathBytesMax))) {
        return std::nullopt;
    }
    if (const std::string_view port = authority.substr(host.size()); !port.empty()) {
        const uint64_t number = whole_number(port.substr(1)).value_or(0);
        if (port.front() != ':' || number < 1 || number > UINT16_MAX) return std::nullopt;
    }
    address.authority = authority;
    address.host = host;
    address.path = path;
    return address;
}

bool is_loopback_url(std::string_view url) {
    const size_t scheme_end = url.find("://");
    if (scheme_end == std::string_view::npos) return false;
    std::string_view authority = url.substr(scheme_end + 3);
    authority = authority.substr(0, authority.find_first_of("/?#"));
    authority.remove_prefix(authority.rfind('@') + 1);
    const auto address = parse_web_address("http://" + std::string(authority));
    return address && address->loopback();
}

}  // namespace millrace::objects
