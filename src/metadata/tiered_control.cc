// src/metadata/tiered_control.cc: the rules between the configs of a tiered topic.
#include "metadata/tiered_control.h"

#include <fmt/core.h>

#include <algorithm>

namespace millrace::metadata {
namespace {

constexpr int64_t kAsRetention = -2;

class TieredRules {
  public:
    TieredRules(const ConfigMap& own, const BrokerConfigLayers& layers)
        : own_(own), layers_(layers) {}

    bool flag(const char* name) const { return value_or(name, false); }

    /// Empty if all rules hold.
    std::string fault() const {
        const auto policies = value_or("cleanup.policy", std::vector<std::string>());
        if (std::find(policies.begin(), policies.end(), "compact") != policies.end()) {
            return "Remote log storage only supports topics with cleanup.policy=delete or "
                   "cleanup.policy being an empty list.";
        }
        for (const auto rule :
             {&TieredRules::local_retention, &TieredRules::copy_lag, &TieredRules::copy_disabled}) {
            for (const char* unit : {"bytes", "ms"}) {
                if (std::string text = (this->*rule)(unit); !text.empty()) return text;
            }
        }
        return {};
    }

  private:
    template <class T>
    T value_or(std::string_view name, const T& otherwise) const {
        const ConfigKey& key = *find_config_key(ConfigResource::Topic, name);
        const auto value =
            parse_config_value(key, effective_value(own_, layers_, key).value_or(""));
        const T* typed = value.ok() ? std::get_if<T>(&*value) : nullptr;
        return typed != nullptr ? *typed : otherwise;
    }
    int64_t number(const char* stem, const char* unit) const {
        return value_or(fmt::format("{}.{}", stem, unit), int64_t{-1});
    }

    std::string local_retention(const char* unit) const {
        const int64_t whole = number("retention", unit);
        const int64_t local = number("local.retention", unit);
        if (whole < 0 || local == kAsRetention || (local >= 0 && local <= whole)) return {};
        const std::string why =
            local == -1 ? fmt::format("-1 as retention.{} value is set as {}.", unit, whole)
                        : fmt::format("more than retention.{} property value: {}", unit, whole);
        return fmt::format(
            "Invalid value {} for configuration local.retention.{}: Value must not be {}", local,
            unit, why);
    }

    std::string copy_lag(const char* unit) const {
        int64_t local = number("local.retention", unit);
        if (local == kAsRetention) local = number("retention", unit);
        const int64_t lag = number("remote.copy.lag", unit);
        if (local < 0 || lag <= local) return {};
        return fmt::format(
            "Invalid value {0} for configuration remote.copy.lag.{1}: Value must not exceed "
            "local.retention.{1} (effective value: {2})",
            lag, unit, local);
    }

    std::string copy_disabled(const char* unit) const {
        const int64_t local = number("local.retention", unit);
        if (!flag("remote.log.copy.disable") || local == kAsRetention ||
            local == number("retention", unit)) {
            return {};
        }
        return fmt::format(
            "When `remote.log.copy.disable` is set to true, the `local.retention.{0}` and "
            "`retention.{0}` must be set to the identical value because there will be no more logs "
            "copied to the remote storage.",
            unit);
    }

    const ConfigMap& own_;
    const BrokerConfigLayers& layers_;
};

}  // namespace

ConfigCheck check_tiered_configs(const ConfigMap& stored, const ConfigMap& wanted,
                                 const BrokerConfigLayers& layers) {
    constexpr const char* kSwitch = "remote.storage.enable";
    if (!stored.contains(kSwitch) && !wanted.contains(kSwitch)) return std::nullopt;
    const TieredRules rules(wanted, layers);
    std::string fault;
    if (rules.flag(kSwitch)) {
        fault = rules.fault();
    } else if (TieredRules(stored, layers).flag(kSwitch) &&
               !rules.flag("remote.log.delete.on.disable")) {
        fault =
            "It is invalid to disable remote storage without deleting remote data. If you want to "
            "keep the remote data and turn to read only, please set "
            "`remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable "
            "remote storage and delete all remote data, please set "
            "`remote.storage.enable=false,remote.log.delete.on.disable=true`.";
    }
    if (fault.empty()) return std::nullopt;
    return ConfigRefusal{ErrorCode::InvalidConfig, std::move(fault)};
}

}  // namespace millrace::metadata
