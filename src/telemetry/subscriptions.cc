// src/telemetry/subscriptions.cc: what the cluster wants to know of which client.
#include "telemetry/subscriptions.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string_view>
#include <utility>
#include <variant>

#include "millrace/base/log.h"
#include "millrace/base/text.h"
#include "millrace/base/utf8.h"
#include "millrace/metadata/config_def.h"
#include "millrace/security/java_regex.h"

namespace millrace::telemetry {
namespace {

constexpr LogChannel kLog{"telemetry"};
constexpr const char* kEverything = "*";

std::string attribute_of(const TelemetryClient& client, std::string_view name) {
    if (name == "client_instance_id") return client.instance_id.to_string();
    if (name == "client_id") return client.client_id;
    if (name == "client_software_name") return client.software_name;
    if (name == "client_software_version") return client.software_version;
    if (name == "client_source_address") return client.address;
    return std::to_string(client.port);  // client_source_port, the last there is
}

/// librdkafka 2.5.0 to 2.5.2 end their process when they have none of the metrics that are wanted. Programs that
/// bring it along have its version behind theirs: "2.5.0-librdkafka-2.5.0".
bool would_abort(const TelemetryClient& client) {
    const std::string software = client.software_name + "-" + client.software_version;
    return software.ends_with("librdkafka-2.5.0") || software.ends_with("librdkafka-2.5.1") ||
           software.ends_with("librdkafka-2.5.2");
}

}  // namespace

struct Subscriptions::Subscription {
    std::string name;
    metadata::ConfigMapPtr configs;  // that it was made of
    std::vector<std::string> prefixes;
    int32_t push_interval_ms = kPushIntervalMsDefault;
    std::map<std::string, Result<security::JavaRegex>, std::less<>> match;  // by attribute

    Subscription(std::string named, metadata::ConfigMapPtr stored)
        : name(std::move(named)), configs(std::move(stored)) {
        const auto value = [this](const char* key) {
            const auto found = configs->find(std::string_view(key));
            return found == configs->end() ? std::string() : found->second;
        };
        prefixes = metadata::split_config_list(value("metrics"));
        const metadata::ConfigKey* const interval =
            metadata::find_config_key(metadata::ConfigResource::ClientMetrics, "interval.ms");
        const auto parsed = metadata::parse_config_value(*interval, value("interval.ms"));
        const int64_t* const ms = parsed.ok() ? std::get_if<int64_t>(&*parsed) : nullptr;
        if (ms != nullptr) push_interval_ms = static_cast<int32_t>(*ms);
        for (const std::string& selector : metadata::split_config_list(value("match"))) add_match(selector);
    }

    /// "client_id=order-.*"; the last one counts where an attribute is named twice, as in Kafka.
    void add_match(std::string_view selector) {
        while (selector.ends_with('=')) selector.remove_suffix(1);
        const size_t equals = selector.find('=');
        if (equals == std::string_view::npos) return;
        const std::string_view pattern = trimmed(selector.substr(equals + 1));
        auto regex = security::JavaRegex::compile(pattern);
        if (!regex.ok()) {
            log_warn(kLog,
                     "client metrics subscription '{}' matches no client: invalid pattern '{}': {}", name, pattern,
                     regex.status().message());
        }
        match.insert_or_assign(std::string(trimmed(selector.substr(0, equals))), std::move(regex));
    }

    bool matches(const TelemetryClient& client) const {
        return std::all_of(match.begin(), match.end(), [&](const auto& one) {
            if (!one.second.ok()) return false;
            const Result<bool> found = one.second->matches(utf8_repaired(attribute_of(client, one.first)));
            return found.ok() && *found;
        });
    }
};

Subscriptions::Subscriptions() = default;
Subscriptions::~Subscriptions() = default;

void Subscriptions::follow(const metadata::ConfigsImage& configs) {
    if (followed_.same_version(configs.by_target)) return;
    followed_ = configs.by_target;
    std::vector<std::unique_ptr<const Subscription>> next;
    bool changed = false;
    constexpr auto kType = metadata::ConfigResource::ClientMetrics;
    for (auto at = followed_.lower_bound(metadata::ConfigTarget{kType, ""}); at != followed_.end(); ++at) {
        if (at->first.type != kType) break;
        const auto known = std::find_if(all_.begin(), all_.end(), [&](const auto& one) {
            return one != nullptr && one->name == at->first.name && one->configs == at->second;
        });
        changed |= known == all_.end();
        next.push_back(known != all_.end() ? std::move(*known)
                                           : std::make_unique<const Subscription>(at->first.name, at->second));
    }
    changed |= next.size() != all_.size();
    all_ = std::move(next);
    if (changed) ++version_;
}

WantedMetrics Subscriptions::wanted_of(const TelemetryClient& client) const {
    WantedMetrics wanted;
    if (all_.empty() || would_abort(client)) return wanted;
    std::set<std::string> prefixes;
    for (const auto& subscription : all_) {
        if (!subscription->matches(client)) continue;
        prefixes.insert(subscription->prefixes.begin(), subscription->prefixes.end());
        wanted.push_interval_ms = std::min(wanted.push_interval_ms, subscription->push_interval_ms);
    }
    if (prefixes.contains(kEverything)) prefixes = {kEverything};
    wanted.prefixes.assign(prefixes.begin(), prefixes.end());
    return wanted;
}

}  // namespace millrace::telemetry
