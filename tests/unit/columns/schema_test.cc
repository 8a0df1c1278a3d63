// tests/unit/columns/schema_test.cc: names, ids, limits, table.schema and Delta's schemaString.
#include "millrace/columns/schema.h"

#include <gtest/gtest.h>

#include <string>

namespace millrace::columns {
namespace {

constexpr size_t kFirstValueColumn = 7;

Schema schema_with(const std::string& declared) {
    Schema schema = initial_schema(Format::Json);
    add_columns(schema, *parse_declared(declared));
    return schema;
}

/// The schema's text with one more top-level field, as another writer would add it.
std::string with_foreign_field(const Schema& schema, const std::string& field) {
    std::string text = to_schema_string(schema);
    return text.insert(text.size() - 2, "," + field);
}

TEST(Schema, FixedColumnsHaveTheirIds) {
    const Schema schema = dead_letter_schema();
    EXPECT_EQ(type_name(Type::struct_of(schema.fields)),
              "struct<kafka_partition:integer,kafka_offset:long,kafka_timestamp:timestamp,"
              "kafka_key:string,kafka_key_bytes:binary,"
              "kafka_headers:array<struct<key:string,value:binary>>,value:binary,error:string>");
    EXPECT_EQ(schema.fields[5].id, kHeadersId);
    EXPECT_EQ(schema.fields[6].id, kValueOrExtraId);
    EXPECT_EQ(schema.last_id, kErrorId);
}

TEST(Schema, NamesArePlainAndDistinct) {
    const Schema schema = schema_with(
        "`a b` int, a_b int, `A-B` int, kafka_offset int, größe int, `` int, _partition int");
    std::string names;
    for (size_t i = kFirstValueColumn; i < schema.fields.size(); ++i)
        names.append(schema.fields[i].name).append(" ");
    EXPECT_EQ(names, "a_b a_b_2 A_B_3 kafka_offset_2 größe _ _partition_2 ");
    EXPECT_EQ(*parse_schema_string(to_schema_string(schema), schema.last_id), schema);
}

TEST(Schema, ElementsTakeTheIdsAfterTheirField) {
    const Schema schema = schema_with("m map<string, array<struct<a:int>>>, z date");
    const Field& map = schema.fields[kFirstValueColumn];
    const Field& element = map.type.children[1].type.children[0];
    EXPECT_EQ(map.id, 11);
    EXPECT_EQ(map.type.children[0].id, 12);
    EXPECT_EQ(element.id, 14);
    EXPECT_EQ(element.type.children[0].id, 15);
    EXPECT_EQ(schema.fields.back().id, 16);
    EXPECT_EQ(*parse_schema_string(to_schema_string(schema), 0), schema);
}

TEST(Schema, AnotherTypeGetsAnotherColumn) {
    const Schema winner = schema_with("a long, s array<struct<x:long>>");
    Schema schema = winner;
    EXPECT_FALSE(add_columns(schema, *parse_declared("a int")));
    EXPECT_TRUE(add_columns(schema, *parse_declared("s array<struct<x:date,y:date>>")));
    EXPECT_EQ(type_name(schema.fields.back().type), "array<struct<x:long,x_date:date,y:date>>");
    EXPECT_TRUE(check_columns(winner, schema).ok());
    EXPECT_EQ(check_columns(schema, winner).message(), "column s.element.x_date is missing");
    EXPECT_EQ(check_columns(winner, schema_with("a date")).message(),
              "column a has type date instead of long");
}

TEST(Schema, ColumnsOfOtherWritersGetIdsAndKeepTheirMetadata) {
    const Schema ours = schema_with("`a b` long");
    const Result<Schema> read = parse_schema_string(
        with_foreign_field(ours, R"({"name":"copy","type":"float","nullable":true,"metadata":)"
                                 R"({"millrace.id":11,"millrace.source":"a b","comment":"c"}})"),
        20);
    ASSERT_TRUE(read.ok());
    EXPECT_EQ(read->fields.back().id, 21);
    EXPECT_EQ(read->fields.back().source, "copy");
    EXPECT_EQ(read->fields.back().other_metadata, R"("comment":"c")");
    EXPECT_TRUE(check_columns(ours, *read).ok());
    for (const char* refused :
         {R"({"name":"x","type":"long","nullable":false})", R"({"name":"x","type":"variant"})",
          R"({"name":"x","type":"long","metadata":{"delta.invariants":"{}"}})"})
        EXPECT_EQ(parse_schema_string(with_foreign_field(ours, refused), 11).status().errc(),
                  Errc::Unsupported);
}

TEST(Declared, TakesSparksSpelling) {
    EXPECT_EQ(type_name(Type::struct_of(*parse_declared(
                  " a BIGINT,b: Decimal( 9, 2 ), `c``d` STRUCT<x: int, y numeric(5)>, e dec "))),
              "struct<a:long,b:decimal(9,2),c`d:struct<x:integer,y:decimal(5,0)>,e:decimal(10,0)>");
    EXPECT_TRUE(parse_declared(" ")->empty());
    EXPECT_EQ(parse_declared("a dubble , b int").status().message(),
              "unknown type 'dubble' at character 3");
    for (const char* wrong : {"a", "a int,", "a int b int", "a int, a int", "a decimal(39,0)",
                              "a array<int", "a map<int,int>", "a struct<>", "`a int"})
        EXPECT_EQ(parse_declared(wrong).status().errc(), Errc::InvalidInput) << wrong;
}

}  // namespace
}  // namespace millrace::columns
