// tests/unit/schema/avro_test.cc: Avro schemas, their columns, their payloads and their resolution.
#include "millrace/base/rng.h"
#include "unit/schema/schema_kit.h"

namespace millrace::schema {
namespace {

SchemaSource avro(std::string text) { return {SchemaType::Avro, std::move(text), {}}; }
SchemaSource avro_record(const std::string& fields) {
    return avro(R"({"type":"record","name":"R","fields":[)" + fields + "]}");
}
SchemaSource avro_field(const std::string& type) {
    return avro_record(R"({"name":"f","type":)" + type + "}");
}
std::string avro_long(int64_t number) { return varint(zigzag_encode64(number)); }
std::string avro_bytes(const std::string& bytes) {
    return avro_long(static_cast<int64_t>(bytes.size())) + bytes;
}

TEST(Avro, TheCanonicalTextKeepsEverythingInJavasOrder) {
    const auto schema = parsed(avro(R"({"z": 1, "fields": [
        {"default": 1.10, "type": {"type": "double"}, "name": "x", "doc": "d"},
        {"name": "y", "type": ["null", "a.b.R"]}], "a": 2, "name": "a.b.R", "type": "record"})"));
    const std::string head = R"({"type":"record","name":"R","namespace":"a.b","fields":[)"
                             R"({"name":"x","type":"double","doc":"d","default":1.10},)"
                             R"({"name":"y","type":["null","R"]}],)";
    EXPECT_EQ(schema->canonical(), head + R"("z":1,"a":2})");
    EXPECT_EQ(schema->normalized(), head + R"("a":2,"z":1})");
}

TEST(Avro, RefusalsSayWhatIsWrong) {
    for (const auto& [source, part] : std::vector<std::pair<SchemaSource, std::string>>{
             {avro("{"), "not valid JSON"},
             {avro_field(R"("Gone")"), "field 'f': the type 'Gone' is not defined"},
             {avro_field(R"(["int","int"])"), "'int' twice"},
             {avro_field(R"([["int"]])"), "contains a union"},
             {avro_field(R"({"type":"array"})"), "needs \"items\""},
             {avro_field(R"({"type":"fixed","name":"R","size":1})"), "defined twice"},
             {avro_field(R"({"type":"fixed","name":"F","size":-1})"), "needs a \"size\""},
             {avro_field(R"({"type":"enum","name":"E","symbols":["A","A"]})"), "repeats"},
             {avro_field(R"("int","default":2147483648)"), "default of field 'f'"},
             {avro_field(R"(["null","int"],"default":3)"), ""},
             {avro_record(R"({"name":"a-b","type":"int"})"), "'a-b' must be letters"}}) {
        EXPECT_TRUE(says(refusal_of(source), part)) << source.text;
    }
}

TEST(Avro, AWrongDefaultDoesNotPreventDecoding) {
    EXPECT_EQ(shown(avro_field(R"("int","default":"x")"), avro_long(4)), R"({"f":4})");
}

TEST(Avro, ReferencesMayComeInAnyOrderAndStayNames) {
    SchemaSource source = avro_field(R"("n.A")");
    source.references = {
        {"n.A", R"({"type":"record","name":"n.A","fields":[{"name":"b","type":"B"}]})"},
        {"other", R"({"type":"enum","name":"n.B","symbols":["X","Y"]})"}};
    EXPECT_EQ(parsed(source)->canonical(), source.text);
    EXPECT_EQ(shown(source, avro_long(1)), R"({"f":{"b":"Y"}})");
}

TEST(Avro, LogicalTypesBecomeColumns) {
    const std::string decimal = R"({"type":"bytes","logicalType":"decimal","scale":2,"precision":)";
    for (const auto& [type, payload, column, value] : std::vector<std::array<std::string, 4>>{
             {decimal + "9}", avro_bytes("\xff\x85"), "decimal(9,2)", "-1.23"},
             {decimal + "39}", avro_bytes("abc"), "string", R"("63821.79")"},
             {decimal + "1}", avro_bytes("abc"), "binary", R"("YWJj")"},
             {R"({"type":"int","logicalType":"date"})", avro_long(-1), "date", R"("1969-12-31")"},
             {R"({"type":"long","logicalType":"local-timestamp-millis"})", avro_long(-1),
              "timestamp", R"("1969-12-31T23:59:59.999Z")"},
             {R"({"type":"long","logicalType":"timestamp-nanos"})", avro_long(1'002'003),
              "timestamp", R"("1970-01-01T00:00:00.001002Z")"},
             {R"({"type":"long","logicalType":"time-micros"})", avro_long(5), "long", "5"},
             {R"({"type":"fixed","name":"U","size":16,"logicalType":"uuid"})", "0123456789abcdef",
              "string", R"("30313233-3435-3637-3839-616263646566")"}}) {
        EXPECT_EQ(columns_of(avro_field(type)), "{f " + column + "}");
        EXPECT_EQ(row_of(avro_field(type), payload), R"({"f":)" + value + "}");
    }
    EXPECT_EQ(shown(avro(R"({"type":"long","logicalType":"timestamp-nanos"})"), avro_long(1003)),
              R"("1970-01-01T00:00:00.000001003Z")");
}

TEST(Avro, AUnionIsAStructInATableAndItsBranchInJson) {
    const SchemaSource source = avro_field(R"(["null","int","string"])");
    EXPECT_EQ(columns_of(source), "{f {int long, string string}}");
    EXPECT_EQ(row_of(source, avro_long(1) + avro_long(7)), R"({"f":{"int":7}})");
    EXPECT_EQ(shown(source, avro_long(1) + avro_long(7)), R"({"f":7})");
    EXPECT_EQ(row_of(source, avro_long(0)), R"({"f":null})");
}

TEST(Avro, EveryRowIsAnObject) {
    EXPECT_EQ(columns_of(avro(R"("string")")), "{value string}");
    EXPECT_EQ(row_of(avro(R"("string")"), avro_bytes("a")), R"({"value":"a"})");
    const SchemaSource optional = avro(R"(["null",)" + avro_field(R"("int")").text + "]");
    EXPECT_EQ(columns_of(optional), "{f long}");
    EXPECT_EQ(row_of(optional, avro_long(0)), "{}");
    EXPECT_EQ(row_of(optional, avro_long(1) + avro_long(2)), R"({"f":2})");
}

TEST(Avro, RecursionIsJsonText) {
    const SchemaSource source = avro_field(R"(["null","R"])");
    EXPECT_EQ(columns_of(source), "{f string}");
    EXPECT_EQ(row_of(source, std::string("\2\2\0", 3)), R"({"f":"{\"f\":{\"f\":null}}"})");
    EXPECT_TRUE(says(row_of(source, std::string(1000, '\2')), "nested deeper"));
    EXPECT_TRUE(says(row_of(avro_field(R"("R")"), ""), "nested deeper"));
}

TEST(Avro, ABadPayloadNamesItsPlace) {
    const SchemaSource source = avro_field(R"({"type":"array","items":["null","string"]})");
    EXPECT_EQ(row_of(source, avro_long(2) + avro_long(0) + avro_long(5)),
              "the union has no index 5, at 'f[1]'");
    EXPECT_EQ(row_of(source, avro_long(0) + "xy"), "2 bytes follow the Avro value");
    EXPECT_EQ(row_of(source, avro_long(-1) + avro_long(1) + avro_long(0) + avro_long(0)),
              R"({"f":[null]})");
    EXPECT_TRUE(
        says(row_of(avro(R"({"type":"array","items":"null"})"), avro_long(INT64_MIN) + "\2"),
             "more than 19200 values"));
}

TEST(Avro, ASmallSchemaCannotMakeUnboundedWork) {
    std::string type = R"({"type":"record","name":"T0","fields":[]})";
    for (int level = 1; level <= 8; ++level) {
        std::string fields = R"({"name":"f0","type":)" + type + "}";
        for (int i = 1; i < 30; ++i) {
            fields.append(R"(,{"name":"f)").append(std::to_string(i)).append(R"(","type":"T)");
            fields.append(std::to_string(level - 1)).append("\"}");
        }
        type = R"({"type":"record","name":"T)" + std::to_string(level);
        type.append(R"(","fields":[)").append(fields).append("]}");
    }
    EXPECT_TRUE(says(row_of(avro(type), ""), "values"));
    EXPECT_EQ(obstacle(avro(type), avro(type)), "");
}

TEST(Avro, Resolution) {
    const std::string enum_of = R"({"type":"enum","name":"E","symbols":)";
    const std::string scale = R"({"type":"bytes","logicalType":"decimal","precision":9,"scale":)";
    for (const auto& [reader, writer, part] : std::vector<std::array<std::string, 3>>{
             {R"("double")", R"("int")", ""},
             {R"("int")", R"("long")", "field 'f' is written as long and read as int"},
             {R"("bytes")", R"("string")", ""},
             {R"(["null","long"])", R"("int")", ""},
             {R"("int")", R"(["null","int"])", "written as null"},
             {R"(["null","int"])", R"(["string","int"])", "union lacks"},
             {enum_of + R"(["A"]})", enum_of + R"(["A","B"]})", "may be 'B'"},
             {enum_of + R"(["A"],"default":"A"})", enum_of + R"(["A","B"]})", ""},
             {R"({"type":"fixed","name":"F","size":1})", R"({"type":"fixed","name":"G","size":1})",
              "written as fixed 'G'"},
             {R"({"type":"fixed","name":"F","size":1,"aliases":["G"]})",
              R"({"type":"fixed","name":"G","size":2})", "written with 2 bytes"},
             {scale + "2}", scale + "3}", "decimal(9,3)"},
             {R"({"type":"map","values":"R"})", R"({"type":"map","values":"R"})", ""}}) {
        EXPECT_TRUE(says(obstacle(avro_field(reader), avro_field(writer)), part))
            << reader << writer;
    }
    const SchemaSource old = avro_record(R"({"name":"g","type":"int"})");
    EXPECT_EQ(obstacle(avro_field(R"("int")"), old), "field 'f' is not written and has no default");
    EXPECT_EQ(obstacle(avro_field(R"("int","default":0)"), old), "");
    EXPECT_EQ(obstacle(avro_field(R"("int","aliases":["g"])"), old), "");
}

struct AvroExample {
    std::string type;
    std::string payload;
    std::string json;
};

AvroExample random_avro(Rng& rng, int depth, int& names) {
    const auto number = static_cast<int64_t>(rng.next()) >> rng.below(64);
    const std::string digits = std::to_string(number);
    const uint64_t choice = rng.below(depth < 5 ? 6 : 2);
    if (choice == 0) return {R"("long")", avro_long(number), digits};
    if (choice == 1) return {R"("string")", avro_bytes(digits), '"' + digits + '"'};
    const auto [type, payload, json] = random_avro(rng, depth + 1, names);
    if (choice == 2) {
        return {R"({"type":"array","items":)" + type + "}",
                avro_long(1) + payload + avro_long(-1) + avro_bytes(payload) + avro_long(0),
                "[" + json + "," + json + "]"};
    }
    if (choice == 3) {
        return {R"({"type":"map","values":)" + type + "}",
                avro_long(1) + avro_bytes("k") + payload + avro_long(0), R"({"k":)" + json + "}"};
    }
    if (choice == 4 && type.front() != '[')
        return {R"(["null",)" + type + "]", avro_long(1) + payload, json};
    const AvroExample other = random_avro(rng, depth + 1, names);
    const std::string name = "n" + std::to_string(rng.below(2)) + ".R" + std::to_string(++names);
    return {R"({"type":"record","name":")" + name + R"(","fields":[{"name":"a","type":)" + type +
                R"(},{"name":"b","type":)" + other.type + "}]}",
            payload + other.payload, R"({"a":)" + json + R"(,"b":)" + other.json + "}"};
}

TEST(Avro, RandomValuesDecodeAndNoPrefixOfThemDoes) {
    for (uint64_t seed = 1; seed <= 300; ++seed) {
        SCOPED_TRACE(seed);
        Rng rng(seed);
        int names = 0;
        const AvroExample example = random_avro(rng, 0, names);
        const SchemaSource canonical = avro(parsed(avro(example.type))->canonical());
        const auto schema = parsed(canonical);
        ASSERT_EQ(schema->canonical(), canonical.text);
        ASSERT_EQ(obstacle(canonical, avro(example.type)), "");
        ASSERT_EQ(shown(canonical, example.payload), example.json);
        for (size_t size = 0; size < example.payload.size(); ++size)
            ASSERT_FALSE((*schema->decoder({}))->json(example.payload.substr(0, size)).ok());
    }
}

TEST(Avro, ANameHasALimit) {
    EXPECT_TRUE(says(refusal_of(avro(R"({"type":"fixed","size":1,"name":"F","namespace":")" +
                                     std::string(2000, 'n') + R"("})")),
                     "more than 1024 bytes"));
}

TEST(Avro, DecodingEndsWhenTheValueIsTooLarge) {
    const SchemaSource source =
        avro_field(R"({"type":"array","items":{"type":"enum","name":"E","symbols":[")" +
                   std::string(100'000, 'A') + R"("]}})");
    const std::string payload = avro_long(100'000) + std::string(100'001, '\0');
    EXPECT_TRUE(says(row_of(source, payload), "too large"));
}

}  // namespace
}  // namespace millrace::schema
