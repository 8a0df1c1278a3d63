// tools/cli/security/quota_rules.cc: quotas as people write and read them, and which one applies.
//
// Sources: KIP-55, KIP-546, KIP-612; ClientQuotaManager.
#include "cli/security/quota_rules.h"

#include <fmt/core.h>

#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <set>

#include "cli/did_you_mean.h"
#include "cli/plans/plan_state.h"
#include "cli/text/shown_text.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

enum class Unit : uint8_t { BytesPerSecond, Percent, PartitionsPerSecond, ConnectionsPerSecond };

struct KeyRow {
    const char* key;
    Unit unit;
    bool for_ip;
    const char* example;
};
constexpr KeyRow kKeys[] = {
    {"producer_byte_rate", Unit::BytesPerSecond, false, "10MB/s"},
    {"consumer_byte_rate", Unit::BytesPerSecond, false, "10MB/s"},
    {"request_percentage", Unit::Percent, false, "200%"},
    {"controller_mutation_rate", Unit::PartitionsPerSecond, false, "5"},
    {"connection_creation_rate", Unit::ConnectionsPerSecond, true, "10"},
};

const KeyRow* find_key(const std::string& key) {
    for (const KeyRow& row : kKeys) {
        if (key == row.key) return &row;
    }
    return nullptr;
}

/// A plain number, with the unit behind it where one is usual.
std::optional<double> number_in(const std::string& text, Unit unit) {
    if (unit == Unit::BytesPerSecond) {
        const auto rate = parse_rate(text);
        return rate ? std::optional(static_cast<double>(*rate)) : std::nullopt;
    }
    char* rest = nullptr;
    const double number = std::strtod(text.c_str(), &rest);
    const std::string tail = rest;
    const bool fits = tail.empty() || tail == (unit == Unit::Percent ? "%" : "/s");
    const bool whole = unit != Unit::ConnectionsPerSecond || std::floor(number) == number;
    if (rest == text.c_str() || !fits || !std::isfinite(number) || !whole) return std::nullopt;
    return number;
}

/// In the unit in which the figure is a round one: somebody typed it so.
std::string exact_rate(double value) {
    struct Scale {
        const char* unit;
        double bytes;
    };
    constexpr Scale kScales[] = {{"GB", 1e9},        {"GiB", 1073741824.0}, {"MB", 1e6},
                                 {"MiB", 1048576.0}, {"kB", 1e3},           {"KiB", 1024.0}};
    constexpr double kTenths = 10;
    constexpr double kRoundingMax = 1e-6;
    for (const Scale& scale : kScales) {
        const double tenths = value / scale.bytes * kTenths;
        if (tenths >= kTenths && std::fabs(tenths - std::round(tenths)) < kRoundingMax)
            return fmt::format("{} {}/s", std::round(tenths) / kTenths, scale.unit);
    }
    return rate_text(std::llround(value));
}

const QuotaEntry* find_entry(const std::vector<QuotaEntry>& entries, const std::string& key,
                             const QuotaEntity& entity) {
    for (const QuotaEntry& entry : entries) {
        if (entry.entity == entity && entry.limits.contains(key)) return &entry;
    }
    return nullptr;
}

}  // namespace

std::vector<std::string> quota_keys(bool for_ip) {
    std::vector<std::string> keys;
    for (const KeyRow& row : kKeys) {
        if (row.for_ip == for_ip) keys.emplace_back(row.key);
    }
    return keys;
}

void check_quota_key(const std::string& key, bool for_ip) {
    const KeyRow* row = find_key(key);
    if (row != nullptr && row->for_ip == for_ip) return;
    const std::vector<std::string> known = quota_keys(for_ip);
    const std::string list = joined(known, ", ");
    if (row != nullptr) {
        throw Failure{kUsage,
                      fmt::format("{} applies only to {}", key, row->for_ip ? "IP addresses" : "users and client ids"),
                      row->for_ip ? "Use --ip ADDRESS or --default-ip." : "For an IP address, use " + list + "."};
    }
    throw Failure{kUsage, fmt::format("unknown quota '{}'", key),
                  did_you_mean(key, known, "Use one of: " + list + ".")};
}

QuotaLimit parse_limit(const std::string& text, bool for_ip) {
    const auto [key, value] = key_value(text);
    check_quota_key(key, for_ip);
    const KeyRow& row = *find_key(key);
    const auto number = number_in(value, row.unit);
    if (number && *number > 0) return {key, *number};
    throw Failure{kUsage,
                  number ? fmt::format("{} must be greater than 0", key)
                         : fmt::format("'{}' is not a valid value for {}", value, key),
                  number ? "To remove a quota, use: millrace quota remove"
                         : fmt::format("Write a value such as {}={}.", key, row.example)};
}

std::string limit_text(const std::string& key, double value) {
    const KeyRow* row = find_key(key);
    if (row == nullptr) return fmt::format("{}", value);
    switch (row->unit) {
        case Unit::BytesPerSecond: return exact_rate(value);
        case Unit::Percent: return fmt::format("{}%", value);
        case Unit::PartitionsPerSecond: return fmt::format("{} partitions/s", value);
        case Unit::ConnectionsPerSecond: return fmt::format("{} connections/s", value);
    }
    return "";
}

std::string entity_text(const QuotaEntity& entity) {
    std::string text;
    for (const char* kind : {kQuotaUser, kQuotaClientId, kQuotaIp}) {
        const auto part = entity.find(kind);
        if (part == entity.end()) continue;
        text += fmt::format("{}{} {}", text.empty() ? "" : ", ", kind,
                            part->second ? printable(*part->second) : "(default)");
    }
    return text;
}

Json json_of(const QuotaEntity& entity) {
    Json json = Json::object();
    for (const auto& [kind, name] : entity)
        json[kind == kQuotaClientId ? "clientId" : kind] = name ? Json(*name) : Json(nullptr);
    return json;
}

Table table_of(const std::vector<QuotaEntry>& entries) {
    Table table({"ENTITY", "QUOTA", ">LIMIT"});
    for (const QuotaEntry& entry : entries) {
        for (const auto& [key, value] : entry.limits)
            table.add({entity_text(entry.entity), key, limit_text(key, value)});
    }
    return table;
}

QuotaAnswer quota_of(const std::vector<QuotaEntry>& entries, const std::string& key,
                     const std::string& user, const std::string& client_id) {
    struct Row {
        QuotaEntity entity;
        const char* shared_by;
    };
    const std::optional<std::string> any;
    const Row order[] = {
        {{{kQuotaUser, user}, {kQuotaClientId, client_id}}, "this user with this client id"},
        {{{kQuotaUser, user}, {kQuotaClientId, any}}, "this user with this client id"},
        {{{kQuotaUser, user}}, "all clients of the user"},
        {{{kQuotaUser, any}, {kQuotaClientId, client_id}}, "this user with this client id"},
        {{{kQuotaUser, any}, {kQuotaClientId, any}}, "this user with this client id"},
        {{{kQuotaUser, any}}, "all clients of the user"},
        {{{kQuotaClientId, client_id}}, "all users with this client id"},
        {{{kQuotaClientId, any}}, "all users with this client id"},
    };
    for (const Row& row : order) {
        if (const QuotaEntry* entry = find_entry(entries, key, row.entity); entry != nullptr)
            return {entry, entry->limits.at(key), row.shared_by};
    }
    return {};
}

std::vector<QuotaEntry> quotas_of_user(std::vector<QuotaEntry> entries, const std::string& user) {
    std::set<std::string> own;  // keys that the user has for every client id
    for (const QuotaEntry& entry : entries) {
        const auto client_id = entry.entity.find(kQuotaClientId);
        const auto whose = entry.entity.find(kQuotaUser);
        if (whose == entry.entity.end() || whose->second != user) continue;
        if (client_id != entry.entity.end() && client_id->second) continue;
        for (const auto& [key, value] : entry.limits)
            own.insert(key);
    }
    std::vector<QuotaEntry> found;
    for (QuotaEntry& entry : entries) {
        const auto whose = entry.entity.find(kQuotaUser);
        if (whose == entry.entity.end() || (whose->second && *whose->second != user)) continue;
        if (!whose->second)
            std::erase_if(entry.limits, [&](const auto& limit) { return own.contains(limit.first); });
        if (!entry.limits.empty()) found.push_back(std::move(entry));
    }
    return found;
}

QuotaAnswer quota_of_ip(const std::vector<QuotaEntry>& entries, const std::string& key,
                        const std::string& ip) {
    for (const QuotaEntity& entity : {QuotaEntity{{kQuotaIp, ip}}, QuotaEntity{{kQuotaIp, std::nullopt}}}) {
        if (const QuotaEntry* entry = find_entry(entries, key, entity); entry != nullptr)
            return {entry, entry->limits.at(key), "all clients at this address"};
    }
    return {};
}

}  // namespace millrace::cli
