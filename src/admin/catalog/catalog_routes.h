// src/admin/catalog/catalog_routes.h: what the Iceberg REST catalog does with a request. Pure.
//
// A name in a request is only looked up. Every key of the store comes from a topic's config.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/admin/http_message.h"
#include "millrace/metadata/image.h"
#include "millrace/security/authorizer.h"

namespace millrace::admin {

bool is_catalog_path(std::string_view target);

/// The request without its body. A bearer token that is Basic's Base64 of USER:PASSWORD becomes
/// that Basic header, because some clients can only send a token.
HttpRequest catalog_request_of(const HttpRequest& request);

/// From the folder of a table to its topic. The store may not have the table yet.
using CatalogTables = std::map<std::string, std::string, std::less<>>;
CatalogTables catalog_tables(const metadata::ConfigsImage& configs);

/// Whether the client has a permission on a topic.
using TopicAccess = std::function<bool(security::Operation operation, std::string_view topic)>;
/// The tables that the client may list, in ascending order.
std::vector<std::string> visible_tables(const CatalogTables& tables, const TopicAccess& may);

struct CatalogStep {
    enum class Kind : uint8_t {
        Respond,  // with `response`; the other kinds read the store
        List,
        Check,  // whether `table` has Iceberg metadata
        Load,
    };
    Kind kind = Kind::Respond;
    HttpResponse response{};
    std::string table{};   // a key of the CatalogTables
    std::string denial{};  // for the log, such as "Read on Topic orders"
};
/// REQUIRES: is_catalog_path(target).
CatalogStep catalog_step(std::string_view method, std::string_view target,
                         const CatalogTables& tables, const TopicAccess& may);

/// In Iceberg's form. The status decides the type, unless `type` is given.
HttpResponse catalog_error(int status, std::string_view message, std::string_view type = {});
/// An error of the HTTP API, in Iceberg's form.
HttpResponse as_catalog_error(const HttpResponse& response);
/// The same for a table that does not exist, has no metadata yet, or is hidden from the client.
HttpResponse no_such_table(std::string_view name);

std::string table_list_json(const std::vector<std::string>& tables);
/// Whose records a table holds. Both are empty in the metadata of release 1.0.0 and before.
struct TableWriter {
    std::string cluster;
    std::string topic;
};
/// Both for a metadata file as the brokers write it. The second names the table's folder as the
/// location, which also has the metadata wherever that names its writer.
TableWriter table_writer_in(std::string_view metadata);
std::string with_table_location(std::string_view metadata);
/// REQUIRES: `metadata` is a JSON object.
std::string loaded_table_json(std::string_view location, std::string_view metadata);

}  // namespace millrace::admin
