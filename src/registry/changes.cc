// src/registry/changes.cc: deletions, compatibility levels and modes.
#include <fmt/core.h>

#include <algorithm>

#include "registry/decision.h"
#include "registry/json_text.h"

namespace millrace::registry {

namespace {

/// Subjects that have their own level, and those that have their own mode.
constexpr size_t kSettingsMax = 100'000;

std::string own_setting(const Settings& settings, const std::string& subject) {
    const auto found = settings.find(subject);
    return found == settings.end() ? std::string() : found->second;
}

std::string effective_setting(const Settings& settings, const std::string& subject,
                              const char* otherwise) {
    std::string value = own_setting(settings, subject);
    if (value.empty()) value = own_setting(settings, "");
    return value.empty() ? otherwise : value;
}

Response object_with(const char* name, const std::string& value) {
    Json body;
    body[name] = value;
    return {200, to_text(body)};
}

/// A soft-deleted schema still decodes old records, so its references must stay in the log.
std::optional<Response> reference_refusal(const State& state, const Route& route, int32_t version) {
    const auto ids = referrers_of(state, route.subject, version, route.flag("permanent"));
    if (ids.empty()) return std::nullopt;
    return error_response(42206, fmt::format("Schema {} references subject '{}'; delete it first.",
                                             ids.front(), route.subject));
}

Decision delete_subject(const State& state, const Route& route) {
    const std::string& subject = route.subject;
    if (auto refusal = missing_subject(state, subject, true)) return {*refusal};
    const bool is_deleted = missing_subject(state, subject, false).has_value();
    const bool permanent = route.flag("permanent");
    if (is_deleted && !permanent) {
        return {error_response(
            40404, "Subject '" + subject + "' is soft-deleted; ?permanent=true removes it.")};
    }
    if (!is_deleted && permanent) {
        return {error_response(40405, "Subject '" + subject + "' must be soft-deleted first.")};
    }
    if (auto refusal = reference_refusal(state, route, 0)) return {*refusal};
    const Versions& versions = *state.versions(subject);
    std::vector<Record> records{permanent
                                    ? highest_id_record(state.highest_id())
                                    : delete_subject_record(subject, versions.rbegin()->first)};
    Json numbers = Json::array();
    for (const auto& [number, version] : versions) {
        if (version.deleted == permanent) numbers.push_back(number);
        if (permanent) records.push_back(schema_tombstone(version));
    }
    if (permanent && state.levels().contains(subject)) records.push_back(level_record(subject, ""));
    if (permanent && state.modes().contains(subject)) records.push_back(mode_record(subject, ""));
    return {{200, to_text(numbers)}, std::move(records)};
}

Decision delete_version(const State& state, const Route& route) {
    const bool permanent = route.flag("permanent");
    int32_t number = 0;
    const bool also_deleted = permanent || route.version != kLatestVersion;
    if (auto refusal = find_version(state, route, also_deleted, number)) return {*refusal};
    Version version = *state.version(route.subject, number);
    const std::string name = fmt::format("Version {} of subject '{}'", number, route.subject);
    if (version.deleted && !permanent) {
        return {error_response(40406, name + " is soft-deleted; ?permanent=true removes it.")};
    }
    if (!version.deleted && permanent) {
        return {error_response(40407, name + " must be soft-deleted first.")};
    }
    if (auto refusal = reference_refusal(state, route, number)) return {*refusal};
    const Response response{200, std::to_string(number)};
    if (permanent) {
        return {response, {highest_id_record(state.highest_id()), schema_tombstone(version)}};
    }
    version.deleted = true;
    const Schema& schema = state.schemas().at(version.id);
    return {response, {schema_record(route.subject, number, version, schema)}};
}

std::optional<Response> import_refusal(const State& state, const Route& route) {
    const auto is_live = [&](const auto& entry) {
        return (route.subject.empty() || entry.first == route.subject) &&
               !missing_subject(state, entry.first, false);
    };
    if (route.flag("force") || mode_of(state, route.subject) == "IMPORT" ||
        std::ranges::none_of(state.subjects(), is_live)) {
        return std::nullopt;
    }
    return error_response(42205, "There are schemas already; ?force=true imports beside them.");
}

}  // namespace

std::string level_of(const State& state, const std::string& subject) {
    return effective_setting(state.levels(), subject, kDefaultLevel);
}

std::string mode_of(const State& state, const std::string& subject) {
    // Confluent's registry may have left this global mode, which no subject overrides.
    if (own_setting(state.modes(), "") == "READONLY_OVERRIDE") return "READONLY_OVERRIDE";
    return effective_setting(state.modes(), subject, kDefaultMode);
}

std::optional<Response> read_only_refusal(const State& state, const std::string& subject) {
    if (!mode_of(state, subject).starts_with("READONLY")) return std::nullopt;
    const std::string name = subject.empty() ? "The registry" : "Subject '" + subject + "'";
    return error_response(42205, name + " is in read-only mode.");
}

Decision decide_deletion(const State& state, const Command& command) {
    const Route& route = command.route;
    if (auto refusal = read_only_refusal(state, route.subject)) return {*refusal};
    return route.resource == Resource::Subject ? delete_subject(state, route)
                                               : delete_version(state, route);
}

Decision decide_setting(const State& state, const Command& command) {
    const Route& route = command.route;
    const std::string& subject = route.subject;
    const bool is_mode = route.resource == Resource::Mode;
    const Settings& settings = is_mode ? state.modes() : state.levels();
    const auto record = is_mode ? mode_record : level_record;
    const bool exists = subject.empty() || settings.contains(subject);
    const Response current = is_mode ? object_with("mode", mode_of(state, subject))
                                     : object_with("compatibilityLevel", level_of(state, subject));
    const std::string none = fmt::format("Subject '{}' has no {} of its own.", subject,
                                         is_mode ? "mode" : "compatibility level");
    if (route.method == Method::Get) {
        if (exists || route.flag("defaultToGlobal")) return {current};
        return {error_response(is_mode ? 40409 : 40408, none)};
    }
    if (!is_mode) {
        if (auto refusal = read_only_refusal(state, subject)) return {*refusal};
    }
    if (route.method == Method::Delete) {
        if (!exists) return {error_response(40401, none)};
        // Karapace ignores the tombstone of the global level.
        return {current, {record(subject, subject.empty() && !is_mode ? kDefaultLevel : "")}};
    }
    if (!exists && settings.size() >= kSettingsMax) {
        return {error_response(42205, "Too many subjects have settings of their own.")};
    }
    if (command.setting == "IMPORT") {
        if (auto refusal = import_refusal(state, route)) return {*refusal};
    }
    return {object_with(is_mode ? "mode" : "compatibility", command.setting),
            {record(subject, command.setting)}};
}

}  // namespace millrace::registry
