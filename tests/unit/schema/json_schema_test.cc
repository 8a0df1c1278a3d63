// tests/unit/schema/json_schema_test.cc: JSON Schemas, their columns, payloads and changes.
#include "unit/schema/schema_kit.h"

namespace millrace::schema {
namespace {

SchemaSource json_schema(std::string text) { return {SchemaType::Json, std::move(text), {}}; }

TEST(JsonSchema, RefusalsSayWhatIsWrong) {
    for (const auto& [text, part] : std::vector<std::array<std::string, 2>>{
             {"[]", "neither an object nor a boolean"},
             {R"({"properties":{"a":{"type":"text"}}})", "'type' is invalid"},
             {R"({"required":"a"})", "'required' is invalid"},
             {R"({"$ref":"#/$defs/gone"})", "$ref '#/$defs/gone' is neither"},
             {R"({"const":{"$ref":"only data"},"properties":{"type":true}})", ""},
             {R"({"$ref":"#/$defs/a~1%62","$defs":{"a/b":{"$ref":"#c"},"c":{"$anchor":"c"}}})",
              ""}}) {
        EXPECT_TRUE(says(refusal_of(json_schema(text)), part)) << text;
    }
}

TEST(JsonSchema, ColumnsAndRows) {
    SchemaSource source = json_schema(R"({"type":"object","properties":{
        "i":{"type":["integer","null"]}, "n":{"type":"number"}, "e":{"enum":["a","b"]},
        "t":{"oneOf":[{"type":"null"},{"type":"string","format":"date-time"}]},
        "r":{"$ref":"other.json#/definitions/r"}, "any":{}, "self":{"$ref":"#"},
        "list":{"type":"array","items":{"type":["string","integer"]}}}})");
    source.references = {{"other.json", R"({"definitions":{"r":{"allOf":[
        {"properties":{"d":{"type":"string","format":"date"}}},
        {"properties":{"b":{"type":"boolean"}}}]}}})"}};
    EXPECT_EQ(columns_of(source),
              "{i long, n double, e string, t timestamp, r {d date, b boolean}, any string, "
              "self string, list array string}");
    const std::string payload = R"({"n":1.10,"any":{"a":[1]},"list":[1,"x",null],"new":[2]})";
    EXPECT_EQ(row_of(source, payload),
              R"({"n":1.10,"any":"{\"a\":[1]}","list":["1","\"x\"",null],"new":[2]})");
    EXPECT_EQ(shown(source, payload), payload);
    EXPECT_TRUE(says(row_of(source, "[]"), "not a JSON object"));
    EXPECT_TRUE(says(row_of(source, "{"), "not valid JSON"));
    EXPECT_EQ(columns_of(json_schema(R"({"$ref":"#"})")), "{value string}");
}

TEST(JsonSchema, Changes) {
    const std::string open = R"({"type":"object","properties":{"a":{"type":"string"}}})";
    const std::string closed = R"({"type":"object","additionalProperties":false,"properties":)";
    const std::string list = R"({"type":"object","properties":{"next":{"$ref":"#"},"v":{"type":)";
    const std::string negated = R"({"not":{"$ref":"#/$defs/a"},"$defs":{"a":{"type":)";
    for (const auto& [reader, writer, part] : std::vector<std::array<std::string, 3>>{
             {R"({"type":"number"})", R"({"type":"integer","title":"t"})", ""},
             {R"({"type":"integer"})", R"({"type":"number"})", "may be written as number"},
             {open, R"({"type":"object"})", "'/a' is new"},
             {R"({"type":"object"})", open, ""},
             {closed + R"({"a":true}})", closed + "{}}", ""},
             {closed + "{}}", closed + R"({"a":true}})", "'/a' is written but not allowed"},
             {R"({"required":["a"]})", open, "'/a' is required only by the reader"},
             {R"({"enum":[1,2]})", R"({"const":2})", ""},
             {R"({"enum":[1,2]})", R"({"enum":[2,3]})", "may be '3'"},
             {R"({"minimum":1})", R"({"exclusiveMinimum":1})", ""},
             {R"({"maximum":1,"exclusiveMaximum":true})", R"({"maximum":1})", "stricter maximum"},
             {R"({"maximum":9007199254740992})", R"({"maximum":9007199254740993})", "stricter"},
             {R"({"minLength":1})", R"({"type":"integer"})", ""},
             {R"({"pattern":"a"})", R"({"pattern":"ab"})", "changed pattern"},
             {R"({"items":{"type":"integer"}})", R"({"prefixItems":[{}],"items":false})", "'/0'"},
             {R"({"oneOf":[{"type":"null"},{"type":"string"}]})", R"({"type":["string","null"]})",
              ""},
             {R"({"type":"string"})", R"({"anyOf":[{"type":"null"},{"type":"string"}]})", "null"},
             {list + R"("number"}}})", list + R"("integer"}}})", ""},
             {list + R"("integer"}}})", list + R"("number"}}})", "v' may be written as number"},
             {negated + R"("null"}}})", negated + R"("null"}}})", ""},
             {negated + R"("null"}}})", negated + R"("array"}}})", "changed not"}}) {
        EXPECT_TRUE(says(obstacle(json_schema(reader), json_schema(writer)), part))
            << reader << " reads " << writer;
    }
}

TEST(JsonSchema, TypesWithACommonBaseAreNotRecursion) {
    const SchemaSource source = json_schema(R"({"properties":{"order":{"$ref":"#/$defs/Order"}},
        "$defs":{"Base":{"properties":{"id":{"type":"integer"}}},
                 "Order":{"allOf":[{"$ref":"#/$defs/Base"}],
                          "properties":{"by":{"$ref":"#/$defs/Customer"}}},
                 "Customer":{"allOf":[{"$ref":"#/$defs/Base"}],
                             "properties":{"last":{"$ref":"#/$defs/Order"}}}}})");
    EXPECT_EQ(columns_of(source), "{order {by {last string, id long}, id long}}");
}

TEST(JsonSchema, ALongListInACycleEndsAtTheStepLimit) {
    std::string values = "0";
    for (int i = 0; i < 50'000; ++i)
        values += ",1";
    EXPECT_EQ(
        columns_of(json_schema(R"({"allOf":[{"$ref":"#"},{"$ref":"#"}],"enum":[)" + values + "]}")),
        "{value long}");
}

}  // namespace
}  // namespace millrace::schema
