// src/security/certificate_status.cc: validity periods in words, and as the value of a config
// entry.
#include "millrace/security/certificate_status.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <optional>

#include "millrace/base/dates.h"
#include "millrace/base/escaped_text.h"

namespace millrace::security {
namespace {

constexpr int64_t kExpiryNoticeSeconds = int64_t{14} * 86'400;
constexpr int64_t kExpiryNoticePart = 4;
/// Beyond the year 9999, with which X.509 ends.
constexpr int64_t kCertificateSecondsMax = 300'000'000'000;
constexpr std::string_view kProblemLine = "problem";

std::string_view take_field(std::string_view& rest, char separator) {
    const std::string_view field = rest.substr(0, rest.find(separator));
    rest.remove_prefix(std::min(field.size() + 1, rest.size()));
    return field;
}

std::optional<int64_t> seconds_in(std::string_view field) {
    int64_t value = 0;
    const auto [end, error] = std::from_chars(field.data(), field.data() + field.size(), value);
    const bool good = error == std::errc() && end == field.data() + field.size() &&
                      value > -kCertificateSecondsMax && value < kCertificateSecondsMax;
    return good ? std::optional(value) : std::nullopt;
}

}  // namespace

bool CertificateDates::expires_soon_at(int64_t now) const {
    return not_after - now <
           std::min(kExpiryNoticeSeconds, (not_after - not_before) / kExpiryNoticePart);
}

std::string CertificateDates::describe_at(int64_t now) const {
    const bool is_early = now < not_before;
    const char* verb = is_early          ? "is not valid before"
                       : now > not_after ? "expired at"
                                         : "expires at";
    return fmt::format(
        "the {} certificate {} {} {}", role, subject, verb,
        iso_time(WallMs{
            std::clamp<int64_t>(is_early ? not_before : not_after, 0, INT64_MAX / 1000) * 1000}));
}

std::string encode_certificate_status(const std::vector<ListenerCertificates>& listeners) {
    std::string text;
    for (const ListenerCertificates& one : listeners) {
        const std::string name = with_controls_escaped(one.listener);
        for (const CertificateDates& dates : one.certificates) {
            text += fmt::format("{}\t{}\t{}\t{}\t{}\n", name, dates.role, dates.not_before,
                                dates.not_after, with_controls_escaped(dates.subject));
        }
        if (one.reload_problem.empty()) continue;
        text += fmt::format("{}\t{}\t{}\n", name, kProblemLine,
                            with_controls_escaped(one.reload_problem));
    }
    return text;
}

std::vector<ListenerCertificates> decode_certificate_status(std::string_view text) {
    std::vector<ListenerCertificates> listeners;
    const auto entry_of = [&listeners](std::string_view name) -> ListenerCertificates& {
        if (listeners.empty() || listeners.back().listener != name)
            listeners.emplace_back().listener = name;
        return listeners.back();
    };
    while (!text.empty()) {
        std::string_view line = take_field(text, '\n');
        const std::string_view name = take_field(line, '\t');
        const std::string_view role = take_field(line, '\t');
        if (role == kProblemLine) {
            entry_of(name).reload_problem = line;
            continue;
        }
        const auto not_before = seconds_in(take_field(line, '\t'));
        const auto not_after = seconds_in(take_field(line, '\t'));
        if (!not_before || !not_after) continue;
        entry_of(name).certificates.push_back(
            {std::string(role), std::string(line), *not_before, *not_after});
    }
    return listeners;
}

}  // namespace millrace::security
