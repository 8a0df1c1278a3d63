// tests/unit/admin/catalog_routes_test.cc: the catalog's tables, routes, permissions and tokens.
#include "admin/catalog/catalog_routes.h"

#include <gtest/gtest.h>

#include <memory>
#include <utility>

#include "admin/api_json.h"

namespace millrace::admin {
namespace {

using security::Operation;
using StepKind = CatalogStep::Kind;

/// The client may read the topic `open`, and only describe `listed`.
bool may_use_topic(Operation operation, std::string_view topic) {
    return topic == "open" || (topic == "listed" && operation == Operation::Describe);
}

const CatalogTables& some_tables() {
    static const CatalogTables tables{{"a.b", "open"}, {"open", "hidden"}, {"seen", "listed"}};
    return tables;
}

CatalogStep step_of(std::string_view method, const std::string& path) {
    return catalog_step(method, "/iceberg/v1" + path, some_tables(), may_use_topic);
}

/// The status, and the type of an error or else the body.
std::string outcome_of(std::string_view method, const std::string& path) {
    const CatalogStep step = step_of(method, path);
    if (step.kind != StepKind::Respond) return "reads the store";
    std::string text = step.response.body;
    EXPECT_TRUE(text.empty() || is_json_object(text)) << text;
    constexpr std::string_view kType = R"("type":")";
    if (const size_t at = text.find(kType); at != std::string::npos) {
        text = text.substr(at + kType.size());
        text.resize(text.find('"'));
    }
    return std::to_string(step.response.status) + " " + text;
}

TEST(CatalogRoutes, OnlyItsOwnPathsBelongToTheCatalog) {
    for (const char* target : {"/iceberg", "/iceberg/", "/iceberg?a", "/iceberg/v1/config"})
        EXPECT_TRUE(is_catalog_path(target)) << target;
    for (const char* target : {"", "/", "/icebergs", "/api/v1/iceberg"})
        EXPECT_FALSE(is_catalog_path(target)) << target;
    EXPECT_EQ(catalog_step("GET", "/iceberg", {}, may_use_topic).response.status, 404);
    EXPECT_EQ(catalog_step("GET", "/iceberg//v1/config", {}, may_use_topic).response.status, 200);
}

TEST(CatalogRoutes, TablesFollowFromTheConfigsOfTopics) {
    metadata::ConfigsImage configs;
    const auto add = [&](const char* topic, metadata::ConfigMap stored) {
        stored.emplace("table.enable", "true");
        configs.by_target.set({metadata::ConfigResource::Topic, topic},
                              std::make_shared<const metadata::ConfigMap>(std::move(stored)));
    };
    add("off", {{"table.enable", "false"}, {"table.mode", "upsert"}});
    add("plain", {{"table.enable", " TRUE "}, {"table.mode", "append"}});
    add("cdc", {{"table.mode", "debezium"}, {"table.name", "copy"}});
    add("k", {{"table.mode", "upsert"}});
    add("a", {{"table.name", "k__changes"}});
    add("outside", {{"table.name", "../other"}});
    const CatalogTables expected{
        {"copy", "cdc"},    {"copy__changes", "cdc"}, {"copy__errors", "cdc"},
        {"k", "k"},         {"k__changes", "a"},      {"k__changes__errors", "a"},
        {"k__errors", "k"}, {"plain", "plain"},       {"plain__errors", "plain"}};
    EXPECT_EQ(catalog_tables(configs), expected);
}

TEST(CatalogRoutes, ThereIsOneNamespace) {
    EXPECT_TRUE(outcome_of("GET", "/config?warehouse=w").starts_with(R"(200 {"defaults")"));
    for (const char* path : {"/namespaces", "/namespaces?pageToken=", "/namespaces?parent="})
        EXPECT_EQ(outcome_of("GET", path), R"(200 {"namespaces":[["kafka"]]})");
    EXPECT_EQ(outcome_of("GET", "/namespaces?a=1&parent=kafka"), R"(200 {"namespaces":[]})");
    EXPECT_TRUE(outcome_of("GET", "/namespaces?parent=other").starts_with("404"));
    EXPECT_EQ(outcome_of("GET", "/namespaces/kafka"),
              R"(200 {"namespace":["kafka"],"properties":{}})");
    EXPECT_EQ(outcome_of("HEAD", "/namespaces/kafka"), "204 ");
    EXPECT_EQ(outcome_of("GET", "/namespaces/Kafka"), "404 NoSuchNamespaceException");
    EXPECT_EQ(outcome_of("GET", "/namespaces/other/tables"), "404 NoSuchNamespaceException");
    EXPECT_EQ(outcome_of("GET", "/namespaces/kafka%1Fa.b/tables/a.b"), "404 NoSuchTableException");
    EXPECT_EQ(outcome_of("GET", "/namespaces/kafka/views"), "404 NotFoundException");
    EXPECT_EQ(step_of("GET", "/namespaces/kafka/tables?pageSize=1").kind, StepKind::List);
}

TEST(CatalogRoutes, TheTopicsAclsDecideAndNotTheTablesName) {
    const std::string tables = "/namespaces/kafka/tables/";
    EXPECT_EQ(visible_tables(some_tables(), may_use_topic),
              (std::vector<std::string>{"a.b", "seen"}));
    const CatalogStep load = step_of("GET", tables + "a%2Eb?snapshots=all");
    EXPECT_EQ(load.kind, StepKind::Load);
    EXPECT_EQ(load.table, "a.b");
    EXPECT_EQ(step_of("HEAD", tables + "seen").kind, StepKind::Check);
    EXPECT_EQ(outcome_of("GET", tables + "seen"), "403 ForbiddenException");
    EXPECT_EQ(step_of("GET", tables + "seen").denial, "Read on Topic listed");
    EXPECT_EQ(outcome_of("POST", tables + "seen/metrics"), "204 ");
    EXPECT_EQ(outcome_of("POST", tables + "open/metrics"), "404 NoSuchTableException");
    for (const char* method : {"GET", "HEAD"})
        EXPECT_EQ(step_of(method, tables + "open").response.body, no_such_table("open").body);
}

TEST(CatalogRoutes, OtherNamesNeverReachTheStore) {
    for (const char* name : {"..", "%2e%2e%2fa.b", "a.b%2F", "a.b%00", "A.B", "%", "%ff%22"}) {
        EXPECT_EQ(outcome_of("GET", std::string("/namespaces/kafka/tables/") + name),
                  "404 NoSuchTableException");
    }
    EXPECT_EQ(outcome_of("GET", "/namespaces/kafka/tables/x/../a.b"), "404 NotFoundException");
}

TEST(CatalogRoutes, EveryChangeIsRefused) {
    for (const char* method : {"POST", "DELETE", "PUT"}) {
        for (const char* path : {"/namespaces", "/namespaces/kafka/tables", "/oauth/tokens",
                                 "/namespaces/kafka/tables/a.b", "/tables/rename"}) {
            EXPECT_EQ(outcome_of(method, path), "403 ForbiddenException") << method << path;
        }
    }
}

TEST(CatalogRoutes, OnlyATokenWithAPasswordBecomesBasic) {
    const auto header = [](const char* value) {
        const HttpRequest request{"GET", "/iceberg", "", {{"authorization", value}}};
        return catalog_request_of(request).headers.front().second;
    };
    EXPECT_EQ(header("Bearer YTpi"), "Basic YTpi");  // a:b
    EXPECT_EQ(header("bearer  YTpi "), "Basic YTpi");
    for (const char* other : {"Bearer None", "Bearer YTpi.YTpi.YTpi", "Bearer", "Basic YTpi"})
        EXPECT_EQ(header(other), other);
}

}  // namespace
}  // namespace millrace::admin
