// src/app/config_reference.cc: prints docs/configuration.md from the table of config keys.
#include <fmt/core.h>

#include <string_view>
#include <vector>

#include "app/config_file.h"

namespace millrace::app {
namespace {

using metadata::ConfigEffect;
using metadata::ConfigKey;
using metadata::ConfigResource;
using metadata::DynamicMode;

std::string cell(std::string_view text) {
    std::string out;
    for (char c : text) {
        if (c == '|' || c == '<') out += '\\';
        out += c;
    }
    return out;
}

const char* effect_word(ConfigEffect effect) {
    switch (effect) {
        case ConfigEffect::Works: return "works";
        case ConfigEffect::NoEffect: return "no effect";
        case ConfigEffect::Refused: return "refused";
    }
    MILLRACE_UNREACHABLE("config effect");
}

const char* mode_word(const ConfigKey& key) {
    if (config::is_fixed_by_file(key.name)) return "";
    switch (key.mode) {
        case DynamicMode::ReadOnly: return "";
        case DynamicMode::PerBroker: return "per broker";
        case DynamicMode::ClusterWide: return "yes";
    }
    MILLRACE_UNREACHABLE("dynamic mode");
}

/// DescribeConfigs reports Kafka's default of these keys, but Millrace acts on another.
const char* default_in_effect(std::string_view name) {
    if (name == "follower.fetch.last.tiered.offset.enable") return "true";
    return name.ends_with("streams.num.warmup.replicas") ? "0" : nullptr;
}

std::string default_word(const ConfigKey& key) {
    if (const char* own = default_in_effect(key.name)) return fmt::format("`{}` (reported as `{}`)", own, key.default_text);
    if (key.required) return "required";
    if (key.default_text == nullptr) return "";
    return *key.default_text == '\0' ? "(empty)" : fmt::format("`{}`", key.default_text);
}

/// The descriptions of keys that Kafka lacks begin with these words; a unit test checks that.
constexpr std::string_view kOwnKeyPrefix = "Millrace only. ";

bool is_own_key(const ConfigKey& key) { return std::string_view(key.doc).starts_with(kOwnKeyPrefix); }

/// Kafka declares [0,...] for log.cleaner.threads, but neither broker starts with 0.
std::string valid_values(const ConfigKey& key) {
    return std::string_view(key.name) == "log.cleaner.threads" ? "[1,...]" : metadata::valid_values_text(key);
}

/// Prints Millrace's own keys of a resource if `own` is set, else Kafka's; nothing without any.
void print_table(std::string& out, ConfigResource resource, const char* title, bool own) {
    std::vector<const ConfigKey*> keys = metadata::config_keys(resource);
    std::erase_if(keys, [own](const ConfigKey* key) { return is_own_key(*key) != own; });
    if (keys.empty()) return;
    const bool broker = resource == ConfigResource::Broker;
    const bool inherits = resource == ConfigResource::Topic || resource == ConfigResource::Group;
    out += fmt::format("\n## {} {}\n\n", own ? "Millrace's own" : "Kafka's", title);
    out += fmt::format("| key | effect | type | default | valid values |{} description |\n",
                       broker     ? " dynamic |"
                       : inherits ? " broker key |"
                                  : "");
    out += fmt::format("|---|---|---|---|---|{}---|\n", broker || inherits ? "---|" : "");
    for (const ConfigKey* key : keys) {
        std::string extra;
        if (broker) extra = fmt::format(" {} |", mode_word(*key));
        if (inherits) extra = fmt::format(" {} |", key->broker_synonyms);
        out += fmt::format("| `{}` | {} | {} | {} | {} |{} {} |\n", key->name,
                           effect_word(key->effect), metadata::config_type_name(key->type),
                           default_word(*key), cell(valid_values(*key)), extra,
                           cell(std::string_view(key->doc).substr(own ? kOwnKeyPrefix.size() : 0)));
    }
}

struct Section {
    ConfigResource resource;
    const char* name;
    const char* title;
};
constexpr Section kSections[] = {{ConfigResource::Broker, "broker", "node keys"},
                                 {ConfigResource::Topic, "topic", "topic keys"},
                                 {ConfigResource::Group, "group", "group keys"},
                                 {ConfigResource::ClientMetrics, "client-metrics",
                                  "client metrics keys"}};

}  // namespace

std::vector<ConfigReferenceRow> config_reference_rows() {
    std::vector<ConfigReferenceRow> rows;
    for (const Section& section : kSections) {
        for (const ConfigKey* key : metadata::config_keys(section.resource)) {
            ConfigReferenceRow row;
            row.resource = section.name;
            row.key = key->name;
            row.effect = effect_word(key->effect);
            row.type = metadata::config_type_name(key->type);
            if (key->default_text != nullptr) row.standard = key->default_text;
            if (const char* own = default_in_effect(key->name)) row.standard = own;
            row.required = key->required;
            row.valid = valid_values(*key);
            row.dynamic = section.resource == ConfigResource::Broker ? mode_word(*key) : "";
            row.broker_key = key->broker_synonyms;
            row.text = key->doc;
            rows.push_back(std::move(row));
        }
    }
    return rows;
}

std::string config_reference() {
    std::string out = R"(# Configuration reference

`millrace config reference` generates this page; do not edit it. `millrace config reference KEY`
shows one key. Millrace's own keys come first. All other keys have the names, types, defaults and
limits of Apache Kafka 4.4.0.

| column | value | meaning |
|---|---|---|
| effect | works | Millrace applies the key. |
| effect | no effect | Millrace stores and shows the key, but does not apply it. The description says why. |
| effect | refused | Millrace does not support the feature. Any value other than the default is an error. |
| dynamic | yes | The key can be changed at run time, for one node or for the whole cluster. |
| dynamic | per broker | The key can be changed at run time, for one node at a time. |
| dynamic | (blank) | A change needs a restart. |
| broker key | key names | These node keys supply the default, in order of precedence. |
)";
    for (const bool own : {true, false}) {
        for (const Section& section : kSections) print_table(out, section.resource, section.title, own);
    }
    return out;
}

}  // namespace millrace::app
