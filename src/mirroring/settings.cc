// src/mirroring/settings.cc: parsing and checking a mirror's settings.
#include "millrace/mirroring/settings.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <optional>

#include "millrace/base/internal_topics.h"
#include "millrace/base/text.h"

namespace millrace::mirroring {
namespace {

constexpr size_t kSettingBytesMax = 30'000;
constexpr int64_t kIntervalMsMin = 100;

std::optional<int64_t> whole_number(std::string_view text) {
    int64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
    return number;
}

Status read_setting(std::string_view text, NamePatterns& into) {
    MILLRACE_TRY_ASSIGN(into, NamePatterns::parse(text));
    return {};
}

Status read_setting(std::string_view text, bool& into) {
    into = says_true(text);
    if (into || same_but_case(text, "false")) return {};
    return {Errc::InvalidInput, "it must be true or false"};
}

Status read_setting(std::string_view text, Duration& into) {
    const int64_t ms = whole_number(text).value_or(0);
    into = milliseconds(ms);
    if (ms >= kIntervalMsMin) return {};
    return {Errc::InvalidInput, fmt::format("it must be a number of at least {}", kIntervalMsMin)};
}

Status read_setting(std::string_view text, int64_t& into) {
    into = whole_number(text).value_or(0);
    if (into > 0 || into == -1) return {};
    return {Errc::InvalidInput, "it must be a positive number, or -1 for no limit"};
}

Status apply_setting(Settings& settings, const std::string& key, std::string_view text) {
    if (text.size() > kSettingBytesMax) {
        return {Errc::InvalidInput, fmt::format("it exceeds {} bytes", kSettingBytesMax)};
    }
    if (key == "topics") return read_setting(text, settings.topics);
    if (key == "topics.exclude") return read_setting(text, settings.excluded_topics);
    if (key == "groups") return read_setting(text, settings.groups);
    if (key == "groups.exclude") return read_setting(text, settings.excluded_groups);
    if (key == "configs.exclude") return read_setting(text, settings.excluded_configs);
    if (key == "acls") return read_setting(text, settings.acls);
    if (key == "schemas") return read_setting(text, settings.schemas);
    if (key == "refresh.interval.ms") return read_setting(text, settings.refresh_interval);
    if (key == "groups.interval.ms") return read_setting(text, settings.groups_interval);
    if (key == "throttle.bytes") return read_setting(text, settings.throttle_bytes);
    return {Errc::InvalidInput,
            "the keys are topics, topics.exclude, groups, groups.exclude, configs.exclude, acls, "
            "schemas, refresh.interval.ms, groups.interval.ms and throttle.bytes"};
}

}  // namespace

/// A comma inside brackets, braces or parentheses, or after a backslash, belongs to its pattern.
Result<NamePatterns> NamePatterns::parse(std::string_view text) {
    NamePatterns result;
    size_t begin = 0;
    int depth = 0;
    bool is_escaped = false;
    for (size_t at = 0; at <= text.size(); ++at) {
        if (at < text.size()) {
            const char c = text[at];
            if (std::exchange(is_escaped, !is_escaped && c == '\\')) continue;
            if (c == '(' || c == '[' || c == '{') ++depth;
            if (c == ')' || c == ']' || c == '}') --depth;
            if (c != ',' || depth > 0) continue;
        }
        const std::string_view pattern = trimmed(text.substr(begin, at - begin));
        begin = at + 1;
        if (pattern.empty()) continue;
        MILLRACE_TRY_ASSIGN(auto compiled, security::JavaRegex::compile(pattern));
        result.patterns_.push_back(std::move(compiled));
    }
    return result;
}

bool NamePatterns::matches(std::string_view name) const {
    return std::ranges::any_of(patterns_, [name](const security::JavaRegex& pattern) {
        const Result<bool> matched = pattern.matches(name);
        return matched.ok() && *matched;
    });
}

Result<Settings> Settings::parse(const metadata::ConfigMap& values) {
    metadata::ConfigMap all = values;
    all.insert({{"topics", ".*"}, {"topics.exclude", "_.*"}, {"groups", ".*"}});
    Settings settings;
    for (const auto& [key, value] : all) {
        const Status status = apply_setting(settings, key, trimmed(value));
        if (status.ok()) continue;
        return {Errc::InvalidInput, fmt::format("cannot set {}: {}", key, status.message())};
    }
    return settings;
}

std::string_view Settings::why_not_copied(std::string_view topic, bool is_internal) const {
    if (topic == internal_topics::kSchemas) return schemas ? "" : "needs schemas=true";
    if (is_internal || internal_topics::is_reserved_name(topic)) return "internal topic";
    if (!topics.matches(topic)) return "does not match topics";
    return excluded_topics.matches(topic) ? "matches topics.exclude" : "";
}

Result<std::vector<HostPort>> parse_source(std::string_view text) {
    const Status malformed(Errc::InvalidInput, "the source must be HOST:PORT[,HOST:PORT...]");
    std::vector<HostPort> addresses;
    for (std::string_view item : split_nonempty(text, ',')) {
        item = trimmed(item);
        if (const size_t scheme = item.find("://"); scheme != std::string_view::npos) {
            item.remove_prefix(scheme + 3);
        }
        const size_t colon = item.rfind(':');
        if (colon == std::string_view::npos) return malformed;
        const int64_t port = whole_number(item.substr(colon + 1)).value_or(0);
        const std::string_view host = trimmed(item.substr(0, colon), "[]");
        const auto is_allowed = [](char c) {
            return is_alphanumeric(c) ||
                   std::string_view(".-_:%").find(c) != std::string_view::npos;
        };
        if (port < 1 || port > UINT16_MAX || host.empty() ||
            !std::ranges::all_of(host, is_allowed)) {
            return malformed;
        }
        addresses.push_back({std::string(host), static_cast<uint16_t>(port)});
    }
    if (addresses.empty() || text.size() > kSettingBytesMax) return malformed;
    return addresses;
}

}  // namespace millrace::mirroring
