// src/admin/catalog/catalog_routes.cc: paths, table names, permissions and the bodies of responses.
#include "admin/catalog/catalog_routes.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "admin/api_json.h"
#include "admin/api_login.h"
#include "admin/history.h"
#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "millrace/metadata/topic_name.h"

namespace millrace::admin {
namespace {

using security::Operation;
using Kind = CatalogStep::Kind;

constexpr std::string_view kCatalogRoot = "/iceberg";
constexpr std::string_view kCatalogNamespace = "kafka";
/// Without the default, Java clients try to exchange their token at /oauth/tokens.
constexpr const char* kCatalogConfig =
    R"({"defaults":{"token-refresh-enabled":"false"},"overrides":{},"endpoints":[)"
    R"("GET /v1/{prefix}/namespaces",)"
    R"("GET /v1/{prefix}/namespaces/{namespace}",)"
    R"("HEAD /v1/{prefix}/namespaces/{namespace}",)"
    R"("GET /v1/{prefix}/namespaces/{namespace}/tables",)"
    R"("GET /v1/{prefix}/namespaces/{namespace}/tables/{table}",)"
    R"("HEAD /v1/{prefix}/namespaces/{namespace}/tables/{table}"]})";

enum class CatalogPath : uint8_t { Other, Config, Namespaces, Namespace, Tables, Table, Metrics };

struct CatalogTarget {
    CatalogPath path = CatalogPath::Other;
    std::string space{};
    std::string table{};
    bool has_parent = false;
};

CatalogTarget catalog_target(std::string_view target) {
    const auto parts = split_nonempty(take_until(target, '?').substr(kCatalogRoot.size()), '/');
    const size_t count = parts.size();
    if (count < 2 || parts[0] != "v1") return {};
    if (count == 2 && parts[1] == "config") return {CatalogPath::Config};
    if (parts[1] != "namespaces") return {};
    if (count == 2) {
        const auto is_parent = [](std::string_view field) {
            return take_until(field, '=') == "parent" && !field.empty();
        };
        const auto fields = split_nonempty(target, '&');
        const auto parent = std::ranges::find_if(fields, is_parent);
        if (parent == fields.end()) return {CatalogPath::Namespaces};
        return {CatalogPath::Namespaces,
                percent_decoded(parent->substr(parent->find('=') + 1)),
                {},
                true};
    }
    const std::string space = percent_decoded(parts[2]);
    if (count == 3) return {CatalogPath::Namespace, space};
    if (parts[3] != "tables") return {};
    if (count == 4) return {CatalogPath::Tables, space};
    if (count == 5) return {CatalogPath::Table, space, percent_decoded(parts[4])};
    if (count > 6 || parts[5] != "metrics") return {};
    return {CatalogPath::Metrics, space, percent_decoded(parts[4])};
}

CatalogStep respond_with(HttpResponse response) { return {Kind::Respond, std::move(response)}; }
CatalogStep respond_with_json(const char* body) {
    return respond_with({200, "application/json", body});
}

CatalogStep table_step(std::string_view method, const CatalogTarget& target,
                       const CatalogTables& tables, const TopicAccess& may) {
    const auto found = tables.find(target.table);
    // Spark takes kafka.NAME for a namespace before it reads the table NAME.snapshots.
    if (target.space != kCatalogNamespace || found == tables.end()) {
        return respond_with(no_such_table(target.table));
    }
    const auto& [table, topic] = *found;
    if (!may(Operation::Describe, topic)) {
        return {Kind::Respond, no_such_table(table), {}, "Describe on Topic " + topic};
    }
    if (target.path == CatalogPath::Metrics) return respond_with({204});
    if (method == "HEAD") return {Kind::Check, {}, table};
    if (may(Operation::Read, topic)) return {Kind::Load, {}, table};
    const std::string text = fmt::format("The table {} needs Read on the topic {}.", table, topic);
    return {Kind::Respond, catalog_error(403, text), {}, "Read on Topic " + topic};
}

std::string_view stored_value(const metadata::ConfigMap& configs, std::string_view key) {
    const auto found = configs.find(key);
    return found == configs.end() ? std::string_view() : trimmed(found->second);
}

std::string_view error_type_of(int status) {
    switch (status) {
        case 401: return "NotAuthorizedException";
        case 403: return "ForbiddenException";
        case 404: return "NotFoundException";
        case 501: return "UnsupportedOperationException";
        case 503: return "ServiceUnavailableException";
        default: return "ServiceFailureException";
    }
}

}  // namespace

bool is_catalog_path(std::string_view target) {
    if (!target.starts_with(kCatalogRoot)) return false;
    const std::string_view rest = target.substr(kCatalogRoot.size());
    return rest.empty() || rest.front() == '/' || rest.front() == '?';
}

HttpRequest catalog_request_of(const HttpRequest& request) {
    HttpRequest head = request;
    std::string().swap(head.body);
    for (auto& [name, value] : head.headers) {
        const auto bearer = name == "authorization" ? parse_bearer(value) : std::nullopt;
        // A JSON web token has dots, so it is never Base64.
        if (bearer && parse_basic("Basic " + bearer->token)) value = "Basic " + bearer->token;
    }
    return head;
}

CatalogTables catalog_tables(const metadata::ConfigsImage& configs) {
    CatalogTables tables;
    for (const auto& [target, stored] : configs.by_target) {
        if (target.type != metadata::ConfigResource::Topic) continue;
        if (!says_true(stored_value(*stored, "table.enable"))) continue;
        const std::string_view renamed = stored_value(*stored, "table.name");
        const std::string name = renamed.empty() ? target.name : std::string(renamed);
        if (metadata::topic_name_fault(name)) continue;
        // A table that is itself named NAME__changes keeps its folder.
        tables.insert_or_assign(name, target.name);
        tables.emplace(name + "__errors", target.name);
        const std::string_view mode = stored_value(*stored, "table.mode");
        if (mode == "upsert" || mode == "debezium") tables.emplace(name + "__changes", target.name);
    }
    return tables;
}

std::vector<std::string> visible_tables(const CatalogTables& tables, const TopicAccess& may) {
    std::vector<std::string> names;
    for (const auto& [table, topic] : tables) {
        if (may(Operation::Describe, topic)) names.push_back(table);
    }
    return names;
}

CatalogStep catalog_step(std::string_view method, std::string_view target,
                         const CatalogTables& tables, const TopicAccess& may) {
    const CatalogTarget asked = catalog_target(target);
    if (asked.path == CatalogPath::Metrics && method == "POST") {
        return table_step(method, asked, tables, may);
    }
    if (method != "GET" && method != "HEAD") {
        return respond_with(
            catalog_error(403, "The catalog is read-only. To change a table, write to its topic."));
    }
    switch (asked.path) {
        case CatalogPath::Config: return respond_with_json(kCatalogConfig);
        case CatalogPath::Namespaces:
            if (asked.has_parent && asked.space != kCatalogNamespace) break;
            return respond_with_json(asked.has_parent ? R"({"namespaces":[]})"
                                                      : R"({"namespaces":[["kafka"]]})");
        case CatalogPath::Namespace:
        case CatalogPath::Tables: break;
        case CatalogPath::Table: return table_step(method, asked, tables, may);
        case CatalogPath::Metrics:
        case CatalogPath::Other:
            return respond_with(catalog_error(
                404, "The catalog has no such route. A client's URI must end in /iceberg."));
    }
    if (asked.space != kCatalogNamespace) {
        return respond_with(
            catalog_error(404, "The only namespace is kafka.", "NoSuchNamespaceException"));
    }
    if (asked.path == CatalogPath::Tables) return {Kind::List};
    if (method == "HEAD") return respond_with({204});
    return respond_with_json(R"({"namespace":["kafka"],"properties":{}})");
}

HttpResponse catalog_error(int status, std::string_view message, std::string_view type) {
    HttpResponse response{
        status, "application/json",
        fmt::format(R"({{"error":{{"message":{},"type":"{}","code":{}}}}})", quoted_json(message),
                    type.empty() ? error_type_of(status) : type, status)};
    if (status == 401) response.headers.push_back(log_in_header());
    if (status == 503) response.headers.emplace_back("retry-after", "1");
    return response;
}

HttpResponse as_catalog_error(const HttpResponse& response) {
    return catalog_error(response.status, error_and_fix(response.body));
}

HttpResponse no_such_table(std::string_view name) {
    // The name may be any bytes.
    return catalog_error(404, fmt::format("The table {} does not exist.", percent_encoded(name)),
                         "NoSuchTableException");
}

std::string table_list_json(const std::vector<std::string>& tables) {
    const auto identifier = [](const std::string& table) {
        return fmt::format(R"({{"namespace":["kafka"],"name":{}}})", quoted_json(table));
    };
    return fmt::format(R"({{"identifiers":[{}]}})", joined(tables, ",", identifier));
}

TableWriter table_writer_in(std::string_view metadata) {
    const auto property = [&](std::string_view name) {
        // Inside a JSON string the quotes would be escaped, so only a member's name matches.
        const std::string member = fmt::format(R"(,"millrace.{}":")", name);
        const size_t at = metadata.find(member);
        std::string_view rest =
            at == std::string_view::npos ? "" : metadata.substr(at + member.size());
        return std::string(take_until(rest, '"'));
    };
    return {property("cluster"), property("topic")};
}

std::string with_table_location(std::string_view metadata) {
    constexpr std::string_view kEnd = R"(/_iceberg","last-sequence-number":)";
    std::string text(metadata);
    if (const size_t at = text.find(kEnd); at != std::string::npos) text.erase(at, kEnd.find('"'));
    return text;
}

std::string loaded_table_json(std::string_view location, std::string_view metadata) {
    return fmt::format(R"({{"metadata-location":{},"metadata":{},"config":{{}}}})",
                       quoted_json(location), metadata);
}

}  // namespace millrace::admin
