// src/admin/api_routes.cc: how a request becomes a command.
#include "admin/api_routes.h"

#include <algorithm>

#include "millrace/base/assert.h"
#include "millrace/base/encoding.h"
#include "millrace/base/text.h"

namespace millrace::admin {
namespace {

/// Nothing for half an escape and for a zero, which no argument of a process can hold.
std::optional<std::string> decoded(std::string_view text, bool plus_is_space) {
    if (!is_percent_encoded(text)) return std::nullopt;
    std::string spaced(text);
    if (plus_is_space) std::ranges::replace(spaced, '+', ' ');
    std::string out = percent_decoded(spaced);
    if (out.find('\0') != std::string::npos) return std::nullopt;
    return out;
}

/// The name between braces; empty for a fixed part.
std::string_view variable_of(std::string_view part) {
    return part.starts_with('{') ? part.substr(1, part.size() - 2) : std::string_view();
}

std::optional<ApiFields> match_path(std::string_view pattern, const std::vector<std::string_view>& parts) {
    const auto wanted = split_nonempty(pattern, '/');
    if (wanted.size() != parts.size()) return std::nullopt;
    ApiFields variables;
    for (size_t i = 0; i < parts.size(); ++i) {
        const auto text = decoded(parts[i], false);
        const std::string_view name = variable_of(wanted[i]);
        if (!text || (name.empty() && *text != wanted[i])) return std::nullopt;
        if (!name.empty()) variables.emplace_back(name, *text);
    }
    return variables;
}

std::string option_of(std::string_view name) {
    std::string option = "--";
    for (const char c : name) {
        if (is_upper(c)) option += '-';
        option += to_lower(c);
    }
    return option;
}

/// Adds the option, or says what is wrong with its value.
std::string add_option(const ApiParameter& parameter, const std::string& value, std::vector<std::string>& words) {
    const std::string option = option_of(parameter.name);
    if (parameter.kind != ParameterKind::Flag) {
        words.push_back(option + "=" + value);
        return {};
    }
    if (value == "true" || value.empty()) words.push_back(option);
    const bool known = value.empty() || value == "true" || value == "false";
    return known ? "" : std::string(parameter.name) + " must be true or false, not '" + value + "'";
}

const ApiParameter* find_parameter(const ApiRoute& route, const std::string& name) {
    for (const ApiParameter& parameter : route.parameters) {
        if (name == parameter.name) return &parameter;
    }
    return nullptr;
}

std::string names_of(std::span<const ApiParameter> parameters) {
    const std::string names = joined(parameters, ", ", &ApiParameter::name);
    return names.empty() ? "this route has no parameters" : "valid parameters are " + names;
}

}  // namespace

std::optional<ApiTarget> parse_api_target(std::string_view target) {
    const size_t mark = std::min(target.find('?'), target.size());
    const std::string_view path = target.substr(0, mark);
    if (!path.starts_with(kApiRoot)) return std::nullopt;
    ApiTarget found{std::string(path.substr(kApiRoot.size())), {}};
    if (!found.path.empty() && found.path.front() != '/') return std::nullopt;
    for (const std::string_view field : split_nonempty(target.substr(std::min(mark + 1, target.size())), '&')) {
        const size_t equals = std::min(field.find('='), field.size());
        const auto name = decoded(field.substr(0, equals), true);
        const auto value = decoded(field.substr(std::min(equals + 1, field.size())), true);
        if (!name || !value) return std::nullopt;
        found.query.emplace_back(*name, *value);
    }
    return found;
}

ApiMatch find_api_route(std::string_view method, std::string_view path) {
    ApiMatch match;
    const auto parts = split_nonempty(path, '/');
    std::string_view meant;  // the first that fits: /reassignments/plan is no plan's id
    for (const ApiRoute& route : api_routes()) {
        if (!meant.empty() && meant != route.path) continue;
        auto variables = match_path(route.path, parts);
        if (!variables) continue;
        meant = route.path;
        if (method == route.method) return {&route, *std::move(variables), {}};
        match.methods += (match.methods.empty() ? "" : ", ") + std::string(route.method);
    }
    return match;
}

ApiWords words_of(const ApiMatch& match, const ApiFields& fields, const std::vector<std::string>& more_options) {
    MILLRACE_ASSERT(match.route != nullptr, "the request matched a route");
    const ApiRoute& route = *match.route;
    ApiWords found;
    for (const std::string_view word : split_nonempty(route.command, ' ')) found.words.emplace_back(word);
    // In front of what strangers send, so that nothing of it can be taken for their values.
    found.words.insert(found.words.end(), more_options.begin(), more_options.end());
    found.fixed_words = found.words.size();
    ApiFields values = match.variables;  // of operands
    std::vector<std::string_view> seen;
    for (const auto& [name, value] : fields) {
        const ApiParameter* parameter = find_parameter(route, name);
        if (parameter == nullptr) {
            found.problem = "unknown parameter '" + name + "' for " + route.path + ": " + names_of(route.parameters);
        } else if (value.size() > kApiValueBytesMax) {
            found.problem = name + " is longer than 100 KiB";
        } else if (value.empty() && parameter->kind != ParameterKind::Flag) {
            continue;  // a field of a form that nobody filled in
        } else if (parameter->kind == ParameterKind::Operand) {
            values.emplace_back(name, value);
        } else if (parameter->kind != ParameterKind::List && std::find(seen.begin(), seen.end(), name) != seen.end()) {
            found.problem = name + " is given twice";
        } else {
            found.problem = add_option(*parameter, value, found.words);
        }
        if (!found.problem.empty()) return found;
        seen.push_back(name);
    }
    if (*route.operands != '\0') found.words.emplace_back("--");
    for (const std::string_view operand : split_nonempty(route.operands, ' ')) {
        std::string_view variable = variable_of(operand);
        const bool may_miss = variable.ends_with('?');
        if (may_miss) variable.remove_suffix(1);
        const size_t before = found.words.size();
        if (variable.empty()) found.words.emplace_back(operand);
        for (const auto& [name, value] : values) {
            if (name == variable) found.words.push_back(value);
        }
        if (found.words.size() == before && !may_miss) found.problem = std::string(variable) + " is missing";
    }
    for (const std::string& word : found.words) {
        // The command line would take it for a list.
        if (word.starts_with('[') && word.ends_with(']')) {
            found.problem = word + ": the API does not support names in brackets";
        }
    }
    return found;
}

}  // namespace millrace::admin
