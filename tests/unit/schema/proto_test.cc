// tests/unit/schema/proto_test.cc: Protobuf schemas, their columns, payloads and changes.
#include "millrace/base/encoding.h"
#include "unit/schema/schema_kit.h"

namespace millrace::schema {
namespace {

SchemaSource proto(const std::string& body, const std::string& syntax = "proto3") {
    return {SchemaType::Protobuf, "syntax = \"" + syntax + "\"; package p; " + body, {}};
}
SchemaSource proto_message(const std::string& fields, const std::string& syntax = "proto3") {
    return proto("message M { " + fields + " } message A {} message B {} enum E { Z = 0; O = 1; }",
                 syntax);
}
std::string number_field(uint64_t field, uint64_t value) {
    return varint(field << 3) + varint(value);
}
std::string bytes_field(uint64_t field, const std::string& bytes) {
    return varint(field << 3 | 2) + varint(bytes.size()) + bytes;
}

TEST(Protobuf, TextAndDescriptorHaveOneCanonicalFormThatKeepsIndexes) {
    const auto schema = parsed(proto(R"(message M { // a comment
        message First { int32 first = 1; } map<string, int32> a = 1;
        message Second { int32 second = 1; }
        map<int32, M> b = 2; message Third { map<bool, bool> c = 1; message In { int32 in = 1; } }
        string user_id = 3 [json_name = "userId"]; })"));
    for (const std::string& text : {schema->canonical(), schema->serialized()}) {
        const auto again = parsed({SchemaType::Protobuf, text, {}});
        EXPECT_EQ(again->canonical(), schema->canonical());
        for (const auto& [path, field] : std::vector<std::pair<std::vector<int32_t>, std::string>>{
                 {{0, 0}, "first"}, {{0, 2}, "second"}, {{0, 4}, "c"}, {{0, 4, 1}, "in"}}) {
            EXPECT_EQ((*again->decoder(path))->type().children.at(0).source, field);
        }
    }
    EXPECT_EQ(schema->canonical().find("json_name"), std::string::npos);
    EXPECT_FALSE(schema->decoder(std::vector<int32_t>{1}).ok());
    EXPECT_EQ(*schema->decoder_named("M.Second"), *schema->decoder_named("p.M.Second"));
    EXPECT_FALSE(schema->decoder_named("Gone").ok());
}

TEST(Protobuf, RefusalsSayWhatIsWrong) {
    std::string deep;
    for (int i = 0; i < 50'000; ++i)
        deep += "message A { ";
    SchemaSource cycle = proto(R"(import "a.proto";)");
    cycle.references = {{"a.proto", cycle.text}};
    for (const auto& [source, part] : std::vector<std::pair<SchemaSource, std::string>>{
             {proto_message("int32 a;"), "line 1, column"},
             {proto_message("Gone a = 1;"), "\"Gone\" is not defined"},
             {proto(R"(import "a.proto";)"), "import 'a.proto': the schema has no reference"},
             {{SchemaType::Protobuf, R"(edition = "2023";)", {}}, "editions are not supported"},
             {cycle, "imports itself"},
             {proto(deep), "nested deeper"},
             {{SchemaType::Protobuf, " ", {}}, "empty"}}) {
        EXPECT_TRUE(says(refusal_of(source), part));
    }
}

TEST(Protobuf, FilesThatSerializersTakeForKnownNeedNoReference) {
    std::string imports = R"(import "confluent/meta.proto"; import "confluent/types/decimal.proto";
                             import "confluent/type/variant.proto";)";
    for (const char* name : {"calendar_period", "color", "date", "datetime", "dayofweek", "decimal",
                             "expr", "fraction", "interval", "latlng", "money", "month",
                             "postal_address", "quaternion", "timeofday"}) {
        imports.append("import \"google/type/").append(name).append(".proto\";");
    }
    const SchemaSource source = proto(imports + R"(message M { google.type.LatLng at = 1
        [(confluent.field_meta) = { tags: "PII" }]; confluent.type.Decimal d = 2; })");
    EXPECT_EQ(refusal_of(source), "");
    EXPECT_TRUE(says(parsed(source)->canonical(), "PII"));
    EXPECT_TRUE(says(columns_of(source), "at {latitude double, longitude double}"));
}

TEST(Protobuf, AnAbsentFieldIsItsDefaultUnlessItHasPresence) {
    const SchemaSource source = proto_message(
        "uint64 u = 1; E e = 2; optional int32 o = 3; repeated bytes r = 4; map<int32, bool> m = "
        "5;");
    EXPECT_EQ(columns_of(source),
              "{u decimal(20,0), e string, o long, r array binary, m map boolean}");
    EXPECT_EQ(row_of(source, ""), R"({"u":0,"e":"Z","r":[],"m":{}})");
    EXPECT_EQ(
        row_of(source, bytes_field(5, number_field(1, UINT64_MAX)) + number_field(3, 0) +
                           number_field(99, 1) + number_field(2, 7) + number_field(1, UINT64_MAX)),
        R"({"u":18446744073709551615,"e":"7","o":0,"r":[],"m":{"-1":false}})");
}

TEST(Protobuf, RepeatedOccurrencesAreMergedAsTheLibraryDoes) {
    const SchemaSource source = proto_message(
        "message P { int32 x = 1; int32 y = 2; } repeated sint32 r = 1; P p = 2;"
        "oneof o { P q = 3; string s = 4; }");
    const std::string x = number_field(1, 1);
    const std::string y = number_field(2, 2);
    EXPECT_EQ(shown(source, bytes_field(2, x) + bytes_field(1, "\1\2") + bytes_field(3, x) +
                                bytes_field(4, "s") + bytes_field(3, y) + number_field(1, 3) +
                                bytes_field(2, y)),
              R"({"r":[-1,1,-2],"p":{"x":1,"y":2},"q":{"x":0,"y":2}})");
}

TEST(Protobuf, LibraryTypesAndRecursion) {
    const SchemaSource source = proto(R"(import "google/protobuf/timestamp.proto";
        import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";
        import "google/protobuf/any.proto";
        message M { google.protobuf.Timestamp t = 1; google.protobuf.Int32Value w = 2;
                    google.protobuf.Struct s = 3; google.protobuf.Any a = 4; M m = 5; })");
    EXPECT_EQ(columns_of(source), "{t timestamp, w long, s string, a string, m string}");
    const std::string list =
        bytes_field(1, number_field(4, 1)) + bytes_field(1, number_field(1, 0));
    const std::string entry = bytes_field(1, "k") + bytes_field(2, bytes_field(6, list));
    EXPECT_EQ(
        row_of(source, bytes_field(1, number_field(1, 60)) + bytes_field(2, "") +
                           bytes_field(3, bytes_field(1, entry)) +
                           bytes_field(5, bytes_field(2, number_field(1, 5)))),
        R"({"t":"1970-01-01T00:01:00.000Z","w":0,"s":"{\"k\":[true,null]}","m":"{\"w\":5}"})");
    std::string deep;
    for (int i = 0; i < 300; ++i)
        deep = bytes_field(5, deep);
    EXPECT_TRUE(says(row_of(source, deep), "nested deeper"));
}

TEST(Protobuf, Proto2AndBadPayloads) {
    const SchemaSource source = proto_message(
        "required int32 r = 1; optional sint32 d = 2 [default = -4];"
        "optional group G = 3 { optional int32 x = 1; }",
        "proto2");
    const std::string one = number_field(1, 1);
    EXPECT_EQ(shown(source, one + "\x1b" + one + "\x1c"), R"({"r":1,"d":-4,"g":{"x":1}})");
    EXPECT_EQ(shown(source, ""), "a required field is missing, at 'r'");
    EXPECT_TRUE(says(shown(source, bytes_field(1, "x")), "wire type"));
    EXPECT_TRUE(says(shown(source, one + "\x1b" + one), "cut off"));
    EXPECT_TRUE(says(shown(source, std::string(5000, '\x1b')), "nested deeper"));
    EXPECT_TRUE(says(shown(source, std::string(1, '\0')), "tag is invalid"));
}

TEST(Protobuf, Changes) {
    for (const auto& [reader, writer, part] : std::vector<std::array<std::string, 3>>{
             {"int64 renamed = 1; string added = 3;", "E a = 1; bool gone = 2;", ""},
             {"sint32 a = 1;", "int32 a = 1;", "written as int32 and read as sint32"},
             {"double a = 1;", "fixed64 a = 1;", "written as fixed64"},
             {"repeated bytes a = 1;", "string a = 1;", ""},
             {"repeated int32 a = 1;", "int32 a = 1;", "read as repeated int32"},
             {"A a = 1;", "B a = 1;", "written as 'p.B'"},
             {"", "message N {}", "lacks message 'p.M.N'"},
             {"map<string, int64> b = 1;", "map<string, int32> a = 1;", ""},
             {"map<string, A> a = 1;", "map<string, int32> a = 1;", "written as int32"},
             {"oneof o { int32 a = 1; }", "oneof o { int32 a = 1; int32 b = 2; }", "missing from"},
             {"oneof o { int32 a = 1; int32 c = 3; }", "int32 a = 1;", ""},
             {"oneof o { int32 a = 1; int32 b = 2; }", "int32 a = 1; int32 b = 2;", "together"},
             {"oneof o { int32 a = 1; int32 b = 2; }", "oneof o { int32 a = 1; } int32 b = 2;",
              "together"}}) {
        EXPECT_TRUE(says(obstacle(proto_message(reader), proto_message(writer)), part)) << reader;
    }
    const SchemaSource required = proto_message("required int32 a = 1;", "proto2");
    EXPECT_TRUE(says(obstacle(required, proto_message("")), "required"));
    EXPECT_TRUE(says(obstacle(proto_message(""), required), "required"));
    EXPECT_TRUE(says(obstacle({SchemaType::Protobuf, "package q;", {}}, proto("")), "package"));

    SchemaSource reader = proto(R"(import "i.proto"; message M { I i = 1; })");
    SchemaSource writer = reader;
    reader.references = {{"i.proto", proto("message I { string x = 1; }").text}};
    writer.references = {{"i.proto", proto("message I { int32 x = 1; }").text}};
    EXPECT_TRUE(says(obstacle(reader, writer), "'p.I.x'"));
}

TEST(Protobuf, OptionsAndNamesHaveLimits) {
    std::string nested, dotted = "(o)";
    for (int i = 0; i < 60'000; ++i)
        nested += "m{";
    for (int i = 0; i < 300; ++i)
        dotted += ".m";
    // FileDescriptorProto.options.uninterpreted_option.aggregate_value
    const std::string file = bytes_field(8, bytes_field(999, bytes_field(8, nested)));
    EXPECT_TRUE(says(refusal_of({SchemaType::Protobuf, encode_base64(ByteView(file)), {}}),
                     "nested deeper"));
    EXPECT_TRUE(says(refusal_of(proto("option " + dotted + " = 1;")), "more than 40 parts"));
    const std::string name(600, 'M');
    EXPECT_EQ(refusal_of(proto("message " + name + " { int32 a = 1; }")), "");
    EXPECT_TRUE(says(refusal_of(proto("message " + name + " { message " + name + " {} }")),
                     "more than 1024 bytes"));
}

}  // namespace
}  // namespace millrace::schema
