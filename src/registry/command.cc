// src/registry/command.cc: the body and the permissions of a request, and who decides it.
#include <fmt/core.h>

#include <algorithm>
#include <initializer_list>

#include "millrace/base/text.h"
#include "registry/decision.h"
#include "registry/json_text.h"

namespace millrace::registry {

namespace {

bool is_setting(const Route& route) {
    return route.resource == Resource::Config || route.resource == Resource::Mode;
}

/// False for null, and for objects and lists with nothing else in them.
bool has_content(const Json& value) {
    return value.is_structured() ? std::any_of(value.begin(), value.end(), has_content)
                                 : !value.is_null();
}

std::optional<Response> read_schema(const Json& body, Command& command) {
    Schema& schema = command.schema;
    schema.text = text_member(body, "schema");
    if (schema.text.empty()) return error_response(42201, "The member 'schema' is empty.");
    if (!member(body, "schemaType").is_null()) schema.type = text_member(body, "schemaType");
    if (schema.type.empty() || !worker_link::schema_type_named(schema.type)) {
        return error_response(42201, "'schemaType' must be AVRO, PROTOBUF or JSON.");
    }
    auto references = references_in(body);
    if (!references || references->size() > kReferencesMax) {
        return error_response(42201, fmt::format("'references' must list at most {} objects with "
                                                 "'name', 'subject' and 'version'.",
                                                 kReferencesMax));
    }
    schema.references = *std::move(references);
    // A rule may encrypt fields, so it must not be dropped in silence.
    if (has_content(member(body, "ruleSet")) || has_content(member(body, "metadata"))) {
        return error_response(42201, "This registry supports neither 'ruleSet' nor 'metadata'.");
    }
    command.id = std::max(0, int_member(body, "id").value_or(0));
    command.version = std::max(0, int_member(body, "version").value_or(0));
    return std::nullopt;
}

std::optional<Response> read_setting(const Json& body, const char* name, int code,
                                     std::initializer_list<const char*> values, Command& command) {
    for (const char* value : values) {
        if (same_but_case(text_member(body, name), value)) command.setting = value;
    }
    if (!command.setting.empty()) return std::nullopt;
    return error_response(code, fmt::format("Invalid {}: '{}' must be one of {}.",
                                            code == 42203 ? "compatibility level" : "mode", name,
                                            joined(values, ", ")));
}

/// Clients send all members of a config, with null or the default for those that are not set.
std::optional<Response> unsupported_config(const Json& body) {
    for (const auto& [name, value] : body.items()) {
        const bool is_default =
            !has_content(value) || value == "" ||
            (name == "compatibilityPolicy"                             ? value == "STRICT"
             : name == "validateNewSchemas" || name == "validateRules" ? value == true
                                                                       : value == false);
        if (is_default || name == "compatibility" || name == "compatibilityLevel") continue;
        return error_response(
            42203, fmt::format("This registry does not support '{:.100}' in a config.", name));
    }
    return std::nullopt;
}

std::optional<Response> read_body(const std::string& text, Command& command) {
    const Route& route = command.route;
    if (route.method != Method::Post && route.method != Method::Put) return std::nullopt;
    const Json body = parse_object(text);
    if (body.is_null()) return error_response(400, "The body is not a JSON object.");
    if (route.resource == Resource::Mode) {
        return read_setting(body, "mode", 42204, {"READWRITE", "READONLY", "IMPORT"}, command);
    }
    if (route.resource != Resource::Config) return read_schema(body, command);
    if (auto refusal = unsupported_config(body)) return refusal;
    return read_setting(body, "compatibility", 42203,
                        {"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE",
                         "FULL", "FULL_TRANSITIVE"},
                        command);
}

std::optional<Response> check_rights(const Command& command) {
    const Route& route = command.route;
    if (route.changes()) {
        // An import chooses ids, which all subjects share.
        const bool is_global =
            route.subject.empty() || command.setting == "IMPORT" || command.id != 0;
        const Right right = is_global                        ? Right::AlterCluster
                            : !command.has_strict_acls       ? Right::Write
                            : is_setting(route)              ? Right::AlterConfigs
                            : route.method == Method::Delete ? Right::Delete
                                                             : Right::Write;
        return denial(command.rights, right, route.subject);
    }
    // decide_read() lets everybody read a referenced version.
    const bool may_be_reference = route.resource == Resource::Version && route.version > 0;
    if (route.subject.empty() || may_be_reference) return std::nullopt;
    return denial(command.rights, Right::Describe, route.subject);
}

}  // namespace

std::optional<Response> read_command(const Request& request, Command& command) {
    if (auto refusal = parse_route(request, command.route)) return refusal;
    if (auto refusal = read_body(request.body, command)) return refusal;
    return check_rights(command);
}

Decision decide(const State& state, const Command& command, const Answers& answers) {
    if (is_setting(command.route)) return decide_setting(state, command);
    if (command.route.method == Method::Get) return decide_read(state, command, answers);
    if (command.route.method == Method::Post) return decide_submission(state, command, answers);
    return decide_deletion(state, command);
}

}  // namespace millrace::registry
