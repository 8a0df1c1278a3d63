// src/admin/api_document.cc: each row of the table becomes an operation.
#include "admin/api_document.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>

#include "admin/api_routes.h"
#include "admin/session_route.h"
#include "millrace/base/text.h"

namespace millrace::admin {
namespace {

using Json = nlohmann::ordered_json;

Json schema_of(const ApiParameter& parameter) {
    Json text = {{"type", {"string", "number"}}};
    switch (parameter.kind) {
        case ParameterKind::Flag: return {{"type", "boolean"}};
        case ParameterKind::Text: return text;
        case ParameterKind::List:
        case ParameterKind::Operand: break;
    }
    return {{"oneOf", {text, {{"type", "array"}, {"items", text}}, {{"type", "object"}}}}};
}

/// The names between braces of a path.
Json path_parameters(std::string_view path) {
    Json parameters = Json::array();
    for (size_t at = path.find('{'); at != std::string_view::npos; at = path.find('{', at + 1)) {
        const std::string name(path.substr(at + 1, path.find('}', at) - at - 1));
        parameters.push_back({{"name", name}, {"in", "path"}, {"required", true}, {"schema", {{"type", "string"}}}});
    }
    return parameters;
}

Json query_parameter(const ApiParameter& parameter) {
    const bool is_list = parameter.kind == ParameterKind::List || parameter.kind == ParameterKind::Operand;
    Json schema = {{"type", parameter.kind == ParameterKind::Flag ? "boolean" : "string"}};
    if (is_list) schema = {{"type", "array"}, {"items", schema}};
    return {{"name", parameter.name}, {"in", "query"}, {"description", parameter.help}, {"schema", schema}};
}

Json request_body(const ApiRoute& route) {
    if (route.body == ApiBody::Records) {
        return {{"required", true},
                {"content", {{"application/json", {{"schema", {{"$ref", "#/components/schemas/Records"}}}}}}}};
    }
    Json properties = Json::object();
    for (const ApiParameter& parameter : route.parameters) {
        properties[parameter.name] = schema_of(parameter);
        properties[parameter.name]["description"] = parameter.help;
    }
    if (std::string_view(route.input) == "plan") {
        properties["plan"] = {{"type", "object"}, {"description", "The response of /reassignments/plan"}};
    } else if (*route.input != '\0') {
        properties[route.input] = {{"type", "string"}};
    }
    return {{"content", {{"application/json", {{"schema", {{"type", "object"}, {"properties", properties}}}}}}}};
}

const char* content_type_of(ApiAnswer answer) {
    return answer == ApiAnswer::Events || answer == ApiAnswer::Samples ? "text/event-stream" : "application/json";
}

Json operation_of(const ApiRoute& route) {
    Json operation = {{"summary", route.summary}};
    const bool is_command = route.answer != ApiAnswer::Table && route.answer != ApiAnswer::Node;
    if (is_command) operation["description"] = "Runs `millrace " + std::string(route.command) + "`.";
    Json parameters = path_parameters(route.path);
    if (route.body != ApiBody::Fields) {
        for (const ApiParameter& parameter : route.parameters) parameters.push_back(query_parameter(parameter));
    }
    if (!parameters.empty()) operation["parameters"] = std::move(parameters);
    if (route.body != ApiBody::None) operation["requestBody"] = request_body(route);
    const Json content = {{content_type_of(route.answer), Json::object()}};
    operation["responses"]["200"] = {{"description", "The command's output with -o json"}, {"content", content}};
    if (route.answer == ApiAnswer::Begun) {
        operation["responses"]["202"] = {{"description", "The operation is in progress"}, {"content", content}};
    }
    operation["responses"]["default"] = {{"$ref", "#/components/responses/Error"}};
    return operation;
}

Json session_operations() {
    const Json error = {{"$ref", "#/components/responses/Error"}};
    const Json described = {{"description", "principal, authentication (none, basic, bearer, cookie or certificate), "
                                            "readOnly, clusterId, version"},
                            {"content", {{"application/json", Json::object()}}}};
    Json operations;
    operations["get"]["summary"] = "Get the current user's principal, and whether the API is read-only";
    operations["get"]["responses"] = {{"200", described}, {"default", error}};
    operations["post"]["summary"] = "Log in with the password of a SASL user, and get a session cookie";
    operations["post"]["responses"] = {{"200", described}, {"default", error}};
    Json& schema = operations["post"]["requestBody"]["content"]["application/json"]["schema"];
    schema["type"] = "object";
    for (const char* field : {"user", "password"}) {
        schema["properties"][field]["type"] = "string";
        schema["required"].push_back(field);
    }
    operations["delete"]["summary"] = "Log out";
    operations["delete"]["responses"] = {{"204", {{"description", "The session has ended"}}}, {"default", error}};
    return operations;
}

}  // namespace

HttpResponse api_document(const std::string& path_prefix) {
    const Json text = {{"type", "string"}};
    const Json record = {{"type", "object"},
                         {"properties", {{"key", Json::object()}, {"value", Json::object()}, {"headers", {{"type", "array"}}}}}};
    Json document;
    document["openapi"] = "3.1.0";
    document["info"] = {{"title", "Millrace"}, {"version", "v1"}};
    document["servers"] = Json::array({{{"url", path_prefix + std::string(kApiRoot)}}});
    document["security"] = Json::array({Json::object(), {{"basic", Json::array()}}, {{"bearer", Json::array()}}});
    for (const ApiRoute& route : api_routes()) document["paths"][route.path][lower_case(route.method)] = operation_of(route);
    document["paths"][std::string(kSessionPath)] = session_operations();
    document["components"] = {
        {"securitySchemes", {{"basic", {{"type", "http"}, {"scheme", "basic"}}},
                             {"bearer", {{"type", "http"}, {"scheme", "bearer"}}}}},
        {"schemas",
         {{"Error",
           {{"type", "object"},
            {"properties", {{"error", text}, {"fix", text}, {"exitCode", {{"type", "integer"}}}, {"kafkaError", text}}}}},
          {"Records", {{"oneOf", {record, {{"type", "array"}, {"items", record}}}}}}}},
        {"responses",
         {{"Error",
           {{"description", "The error and how to fix it"},
            {"content", {{"application/json", {{"schema", {{"$ref", "#/components/schemas/Error"}}}}}}}}}}},
    };
    HttpResponse response;
    response.body = document.dump() + "\n";
    return response;
}

}  // namespace millrace::admin
