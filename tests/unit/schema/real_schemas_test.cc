// tests/unit/schema/real_schemas_test.cc: what converters and editors write, and encoding from
// JSON.
#include <fmt/core.h>

#include "unit/schema/schema_kit.h"

namespace millrace::schema {
namespace {

using namespace std::string_literals;  // NOLINT(google-build-using-namespace)

SchemaSource one_avro_field(const std::string& type) {
    return {SchemaType::Avro,
            R"({"type":"record","name":"R","fields":[{"name":"a","type":)" + type + "}]}",
            {}};
}
SchemaSource any_json_schema(const std::string& text) { return {SchemaType::Json, text, {}}; }
SchemaSource any_proto(const std::string& body) {
    return {SchemaType::Protobuf, R"(syntax = "proto3"; )" + body, {}};
}

/// The payload, or the error.
std::string encoded(const SchemaSource& source, const std::string& json, const char* message = "") {
    const auto bytes = parsed(source)->encode(json, message);
    return bytes.ok() ? *bytes : bytes.status().message();
}

TEST(RealSchemas, ConnectsConvertersGiveLogicalTypes) {
    EXPECT_EQ(columns_of(one_avro_field(
                  R"({"type":"long","connect.name":"io.debezium.time.MicroTimestamp"})")),
              "{a timestamp}");
    const SchemaSource wide =
        one_avro_field(R"({"type":"bytes","logicalType":"decimal","precision":50,"scale":2})");
    EXPECT_EQ(columns_of(wide), "{a string}");
    EXPECT_EQ(row_of(wide, "\x04\xff\x6a"), R"({"a":"-1.50"})");

    const SchemaSource day = any_json_schema(
        R"({"properties":{"a":{"oneOf":[{"type":"null"},{"type":"integer","title":"io.debezium.time.Date"}]}}})");
    EXPECT_EQ(row_of(day, R"({"a":2})"), R"({"a":"1970-01-03"})");

    const SchemaSource money = any_proto(R"(import "confluent/type/decimal.proto"; message M {
        confluent.type.Decimal a = 1 [(confluent.field_meta) = {params: [{key: "scale", value: "2"}, {key: "precision", value: "9"}]}]; })");
    EXPECT_EQ(refusal_of(money), "");
    EXPECT_EQ(columns_of(money), "{a decimal(9,2)}");
    EXPECT_EQ(row_of(money, "\x0a\x06\x0a\x02\xff\x6a\x18\x02"), R"({"a":-1.50})");
}

TEST(RealSchemas, ErrorsNameTheLineOrTheProperty) {
    EXPECT_EQ(refusal_of({SchemaType::Avro, "/* Licence */\n\"long\" // the id", {}}), "");
    EXPECT_TRUE(says(refusal_of({SchemaType::Avro, "{\n\"type\": oops}", {}}), "line 2, column 9"));
    EXPECT_TRUE(says(refusal_of(any_json_schema(
                         R"({"allOf":[{},{"properties":{"a":{},"b":{"type":"text"}}}]})")),
                     "'#/allOf/1/properties/b'"));
    EXPECT_TRUE(
        says(refusal_of(any_proto("message A { reserved 1 to 5, 5; }")), "5 in two ranges"));
}

TEST(RealSchemas, AListThatClaimsTooManyValuesIsRefusedByItsCount) {
    EXPECT_TRUE(says(
        row_of({SchemaType::Avro, R"({"type":"array","items":"null"})", {}}, varint(40'000) + '\0'),
        "more than"));
}

TEST(RealSchemas, JsonSchemasThatAcceptNoLess) {
    const std::string either =
        R"("anyOf":[{"required":["a"]},{"required":["b"]}],"additionalProperties":false)";
    const std::pair<std::string, std::string> widened[] = {
        {R"({"properties":{"a":{},"b":{}},)" + either + "}",
         R"({"properties":{"a":{},"b":{},"c":{}},)" + either + "}"},
        {R"({"not":{"type":"number"}})", R"({"not":{"type":"integer"}})"},
        {R"({"unevaluatedProperties":false})",
         R"({"properties":{"a":{}},"unevaluatedProperties":false})"},
        {R"({"contains":{"type":"null"},"minContains":2})", R"({"contains":{"type":"null"}})"},
        {R"({"dependentRequired":{"a":["b","c"]}})", R"({"dependentRequired":{"a":["b"]}})"},
        {R"({"properties":{"n1":{"type":"integer"}},"additionalProperties":false})",
         R"({"patternProperties":{"^n":{"type":"number"}},"additionalProperties":false})"},
    };
    for (const auto& [before, after] : widened) {
        EXPECT_EQ(obstacle(any_json_schema(after), any_json_schema(before)), "") << after;
        EXPECT_NE(obstacle(any_json_schema(before), any_json_schema(after)), "") << before;
        EXPECT_EQ(obstacle(any_json_schema(R"({"title":"new",)" + after.substr(1)),
                           any_json_schema(after)),
                  "");
    }
    // A property may be named like an annotation.
    EXPECT_NE(obstacle(any_json_schema(R"({"properties":{"title":{"type":"null"}}})"),
                       any_json_schema(R"({"properties":{"title":{}}})")),
              "");
}

TEST(Encoding, AvroReadsBackWhatWasShown) {
    const std::pair<std::string, std::string> values[] = {
        {R"({"type":"bytes","logicalType":"decimal","precision":9,"scale":2})", "-1.28"},
        {R"({"type":"fixed","name":"F","size":9,"logicalType":"decimal","precision":20})",
         "18446744073709551616"},
        {R"({"type":"long","logicalType":"timestamp-nanos"})",
         R"("1969-12-31T23:59:59.000000001Z")"},
        {R"({"type":"int","logicalType":"date"})", R"("2026-12-26")"},
        {R"({"type":"fixed","name":"F","size":16,"logicalType":"uuid"})",
         R"("0f1e2d3c-4b5a-6978-8796-a5b4c3d2e1f0")"},
        {R"({"type":"map","values":["null","float","double","bytes"]})",
         R"({"x":null,"y":0.1234567890123,"z":"aGk="})"},
        {R"("long")", "-9223372036854775808"},
        {R"("float")", R"("NaN")"},
    };
    for (const auto& [type, value] : values) {
        const std::string json = fmt::format(R"({{"a":{}}})", value);
        EXPECT_EQ(shown(one_avro_field(type), encoded(one_avro_field(type), json)), json);
    }
    EXPECT_EQ(encoded(one_avro_field(R"(["int","long"])"), R"({"a":{"long":1}})"), "\x02\x02");
    EXPECT_EQ(encoded(one_avro_field(R"("bytes","default":"\u00ff")"), "{}"), "\x02\xff");
}

TEST(Encoding, AMismatchNamesItsPlace) {
    const SchemaSource list = one_avro_field(R"({"type":"array","items":"int"})");
    EXPECT_EQ(encoded(list, R"({"a":[1,2147483648]})"), "'a[1]' is not a value of the type 'int'");
    EXPECT_EQ(encoded(list, "{}"), "'a' is missing");
    EXPECT_EQ(encoded(list, R"({"a":[],"b":1})"), "'b' is not a field of 'R'");
    EXPECT_TRUE(says(
        encoded(
            one_avro_field(R"({"type":"bytes","logicalType":"decimal","precision":4,"scale":2})"),
            R"({"a":1.005})"),
        "'decimal'"));
    EXPECT_TRUE(
        says(encoded(one_avro_field(R"({"type":"bytes","logicalType":"decimal","precision":50})"),
                     R"({"a":"1e99"})"),
             "'decimal'"));
    const SchemaSource order = any_json_schema(
        R"({"required":["n"],"properties":{"n":{"minimum":1},"s":{"pattern":"^x"}}})");
    EXPECT_EQ(encoded(order, R"({ "n": 1 })"), R"({"n":1})");
    EXPECT_EQ(encoded(order, R"({"n":0})"), "'n' breaks the schema's minimum");
    EXPECT_EQ(encoded(order, R"({"n":1,"s":"ax"})"), "'s' breaks the schema's pattern");
    EXPECT_TRUE(says(encoded(any_proto("message A { int32 n = 1; }"), R"({"m":1})"), "m"));
}

TEST(Encoding, ProtobufBeginsWithTheIndexesOfItsMessage) {
    const SchemaSource two =
        any_proto("message A { int32 n = 1; } message B { message C { int32 n = 1; } }");
    EXPECT_EQ(encoded(two, R"({"n":1})"), "\0\x08\x01"s);
    EXPECT_EQ(encoded(two, R"({"n":1})", "B.C"), "\x04\x02\0\x08\x01"s);
}

}  // namespace
}  // namespace millrace::schema
