// tests/unit/columns/rows_test.cc: which columns records get, and which values they hold.
#include <map>

#include "millrace/base/rng.h"
#include "millrace/columns/statistics.h"
#include "unit/columns/capture_kit.h"

namespace millrace::columns {
namespace {

TEST(Rows, RawKeepsEveryPartOfARecord) {
    const std::string headers = "\x02h\x02v\x02\xff\x01";  // h=v, then a bad name with null
    Record first = record_of("\xfe", 7);
    first.partition = 3;
    first.timestamp = WallMs{5};
    first.key = ByteView("é");
    first.headers = {ByteView(headers), 2};
    Record tombstone;
    tombstone.timestamp = kNoTimestamp;
    tombstone.key = ByteView("\xc3");
    Capture table(RowOptions{});
    table.add_records(std::vector{first, tombstone});
    EXPECT_TRUE(
        table.rows[0] ==
        Json({{"kafka_partition", 3},
              {"kafka_offset", 7},
              {"kafka_timestamp", 5000},
              {"kafka_key", "é"},
              {"kafka_headers", Json::parse(R"([{"key":"h","value":"v"},{"key":"\ufffd"}])")},
              {"value", "\xfe"}}));
    EXPECT_TRUE(table.fields(1) == Json({{"kafka_key_bytes", "\xc3"}}));
    EXPECT_FALSE(table.rows[1].contains("kafka_timestamp"));
}

TEST(Rows, TheMajorityDecidesAType) {
    Capture table;
    table.add({R"({"a":"x","n":1,"d":1,"f":10.0,"e":[],"z":null,"r":"x","r":true})",
               R"({"a":1,"n":2.0,"d":1.5,"e":{"k":{}},"s":{"l":[null,{"m":"x"}]}})", R"({"a":2})"});
    EXPECT_EQ(table.types(),
              "struct<a:long,a_string:string,n:long,d:double,f:double,r:boolean,"
              "s:struct<l:array<struct<m:string>>>>");
    EXPECT_EQ(table.commits, 1);
    EXPECT_EQ(table.fields(0).dump(),
              R"({"a_string":"x","d":1.0,"f":10.0,"kafka_extra":{"e":[]},"n":1,"r":true})");
    EXPECT_EQ(table.one(R"({"s":{"l":[{"m":"x","new":1}]}})"),
              R"({"s":{"l":[{"m":"x","new":1}]}})");
    EXPECT_EQ(table.commits, 2);
}

TEST(Rows, OnlyTheFirstRecordsVote) {
    std::vector<std::string> values(kInferenceRecordsMax, R"({"a":1})");
    values.emplace_back(R"({"a":1.5})");
    Capture table;
    table.add(values);
    EXPECT_EQ(table.types(), "struct<a:long,a_double:double>");
    EXPECT_EQ(table.rows.size(), values.size());
    EXPECT_EQ(table.builder.counts().misfit_rows, 0U);
}

TEST(Rows, MisfitsKeepTheirPathAndText) {
    Capture table("s struct<a:long,t:struct<b:long>,c:long>, l array<long>, d double");
    table.add({R"({"s":{"a":"x","t":{"b":1.50},"c":1},"l":[1,"x"],"d":9007199254740993})"});
    EXPECT_EQ(table.rows[0]["kafka_extra"],
              R"({"s":{"a":"x","t":{"b":1.50}},"l":[null,"x"],"d":9007199254740993})");
    EXPECT_EQ(table.rows[0]["s"].dump(), R"({"c":1,"t":{}})");
    EXPECT_EQ(table.builder.counts().misfits.at("s.t.b"), 1U);
    EXPECT_EQ(table.one(R"({"l":[2.0,null],"d":9007199254740992})"),
              R"({"d":9.007199254740992e+15,"l":[2,null]})");
}

TEST(Rows, DeclaredTypesConvertWithoutLoss) {
    Capture table("t timestamp, d date, p decimal(5,2), b binary, i tinyint, m map<string,int>");
    EXPECT_EQ(table.one(R"({"t":1500,"d":"1970-01-03","p":"1.5","b":"aGk=","i":-128,)"
                        R"("m":{"k":"x","k":2}})"),
              R"({"b":"hi","d":2,"i":-128,"m":{"k":2},"p":"1.50","t":1500000})");
    const std::string wrong = R"({"b":"!","d":2,"i":128,"m":{"k":"x"},"p":1.234,"t":"today"})";
    EXPECT_EQ(table.one(wrong), R"({"kafka_extra":)" + wrong + R"(,"m":{"k":null}})");
}

TEST(Rows, WhatIsNoObjectIsADeadLetter) {
    Capture table;
    table.add({"", "[1]", R"({"a":)", "{}"});
    table.add_records(std::vector{Record{}});
    EXPECT_EQ(table.rows.size(), 2U);
    ASSERT_EQ(table.dead_letters.size(), 3U);
    EXPECT_EQ(table.dead_letters[2]["value"], R"({"a":)");
    EXPECT_EQ(table.dead_letters[2]["error"], "the value is not JSON: expected a value at byte 5");
}

TEST(Rows, FieldsBeyondTheLimitsAreMisfits) {
    Capture deep;
    const auto nested = [](size_t levels) {
        return std::string(levels - 1, '[') + "1" + std::string(levels - 1, ']');
    };
    const std::string fits = R"({"a":)" + nested(kLevelsMax);
    const std::string too_deep = R"("b":)" + nested(kLevelsMax + 1) + "}";
    EXPECT_EQ(deep.one(fits + "," + too_deep), fits + R"(,"kafka_extra":{)" + too_deep + "}");

    std::vector<std::string> values(600);
    for (size_t i = 0; i < values.size(); ++i)
        values[i] = R"({"by_user":[{"u)" + std::to_string(i) + R"(":1}],"last":1})";
    Capture wide;
    wide.add(values);
    EXPECT_EQ(wide.commits, 1);
    EXPECT_EQ(wide.builder.counts().misfit_rows, 100U);
    EXPECT_EQ(wide.fields(599).dump(),
              R"({"by_user":[{}],"kafka_extra":{"by_user":[{"u599":1}]},"last":1})");
    EXPECT_EQ(wide.one(R"({"later":1})"), R"({"later":1})");

    std::string many = R"({"by_user":[null)";  // each element is 500 nulls
    for (int i = 0; i < 5000; ++i)
        many += ",null";
    wide.add({many + "]}"});
    EXPECT_EQ(wide.builder.counts().misfit_rows, 101U);
}

Json random_value(Rng& rng, int levels) {
    Json nested = rng.chance(1, 3) ? Json::array() : Json::object();
    switch (rng.below(levels == 0 ? 6 : 14)) {
        case 0: return nullptr;
        case 1: return rng.chance(1, 2);
        case 2: return rng.between(-5, 5);
        case 3: return static_cast<int64_t>(rng.next());
        case 4: return static_cast<double>(rng.between(-9, 9)) / 4;
        case 5: return std::string(rng.below(12), '"');
        default: break;
    }
    for (uint64_t count = rng.below(4); count > 0; --count) {
        const std::string name(1, "aA b"[rng.below(4)]);
        (nested.is_array() ? nested[nested.size()] : nested[name]) = random_value(rng, levels - 1);
    }
    return nested;
}

bool column_holds(const Json& cell, const Type& type, const std::vector<Json>& path, size_t at,
                  const Json& leaf) {
    if (at == path.size()) return !type.nested() && (cell == leaf || cell == leaf.dump());
    if (path[at].is_number()) {
        return type.kind == Kind::Array && cell.size() > path[at] &&
               column_holds(cell[path[at].get<size_t>()], type.children[0].type, path, at + 1,
                            leaf);
    }
    return type.kind == Kind::Struct && std::ranges::any_of(type.children, [&](const Field& field) {
               return field.source == path[at].get<std::string>() && cell.contains(field.name) &&
                      column_holds(cell[field.name], field.type, path, at + 1, leaf);
           });
}

/// The leaves of `value` that no typed column of the row has.
size_t untyped_leaves(const Json& value, std::vector<Json>& path, const Json& row,
                      const Type& all) {
    if (!value.is_structured())
        return value.is_null() || column_holds(row, all, path, 0, value) ? 0 : 1;
    size_t count = 0;
    size_t index = 0;
    for (const auto& item : value.items()) {
        path.push_back(value.is_array() ? Json(index++) : Json(item.key()));
        count += untyped_leaves(item.value(), path, row, all);
        path.pop_back();
    }
    return count;
}

TEST(Rows, EveryValueOfRandomJsonIsInATypedColumn) {
    for (uint64_t seed = 1; seed <= 60; ++seed) {
        Rng rng(seed);
        Capture table;
        std::vector<Json> sent;
        for (int fetch = 0; fetch < 6; ++fetch) {
            std::vector<std::string> values(1 + rng.below(12));
            for (std::string& value : values) {
                sent.push_back({{"x", random_value(rng, 3)}, {"y", random_value(rng, 2)}});
                value = sent.back().dump();
            }
            const Schema before = table.schema;
            table.add(values);
            ASSERT_TRUE(check_columns(before, table.schema).ok());
        }
        ASSERT_EQ(*parse_schema_string(to_schema_string(table.schema), 0), table.schema);
        ASSERT_EQ(table.rows.size(), sent.size());
        std::map<std::string, Json> by_row;
        for (size_t row = 0; row < sent.size(); ++row) {
            std::vector<Json> path;
            ASSERT_EQ(untyped_leaves(sent[row], path, table.rows[row],
                                     Type::struct_of(table.schema.fields)),
                      0U)
                << "seed " << seed << ": " << sent[row] << " gave " << table.fields(row);
            const Json leaves = leaves_of(sent[row]);
            ASSERT_EQ(by_row.emplace(table.fields(row).dump(), leaves).first->second, leaves);
        }
    }
}

TEST(Rows, ALaterFractionGetsAColumnBesideTheWholeNumbers) {
    Capture table;
    EXPECT_EQ(table.one(R"({"temp":21})"), R"({"temp":21})");
    EXPECT_EQ(table.one(R"({"temp":21.5})"), R"({"temp_double":21.5})");
    EXPECT_EQ(table.one(R"({"temp":22})"), R"({"temp":22,"temp_double":22.0})");
    EXPECT_EQ(table.one(R"({"temp":"n/a"})"), R"({"temp_string":"n/a"})");
    EXPECT_EQ(table.builder.counts().misfit_rows, 0U);
}

TEST(Rows, ADecimalFractionBecomesTheNearestDouble) {
    Rng rng(1);
    std::vector<std::string> values;
    for (int i = 0; i < 20'000; ++i) {
        const std::string before =
            std::to_string(rng.between(-9'999'999, 9'999'999) >> rng.below(24));
        values.push_back(R"({"x":)" + before + "." +
                         std::to_string(rng.next()).substr(1, 1 + rng.below(14)) + "}");
    }
    Capture table("x double");
    table.add(values);
    for (size_t i = 0; i < values.size(); ++i)
        ASSERT_EQ(table.fields(i), Json::parse(values[i]));
}

TEST(Rows, JsonAsProducersWriteIt) {
    Capture table("at timestamp");
    for (const char* time : {R"("2026-12-26T11:35:16.5")", R"("2026-12-26 12:35:16.500+0100")",
                             "1798284916.500000000", "1798284916500"}) {
        EXPECT_EQ(table.one(std::string(R"({"at":)") + time + "}"), R"({"at":1798284916500000})");
    }
    EXPECT_EQ(table.one("\xEF\xBB\xBF"
                        R"({"温度":1,"cut":"\ud83d","by":{"17":true}})"),
              "{\"by\":{\"17\":true},\"cut\":\"\xEF\xBF\xBD\",\"温度\":1}");
    EXPECT_EQ(table.one(R"({"id":18446744073709551615})"), R"({"id":"18446744073709551615"})");
    EXPECT_EQ(table.one("{}"), R"({"kafka_extra":{}})");
}

TEST(Rows, AValueOfOneLogicalTypeIsNeverReadAsAnother) {
    Capture table;
    const auto put = [&](const std::string& name, const std::string& value,
                         const char* precision = "9") {
        table.one(R"({"schema":{"fields":[{"field":"f","name":")" + name +
                  R"(","parameters":{"scale":"2","connect.decimal.precision":")" + precision +
                  R"("}}]},"payload":{"f":)" + value + "}}");
        return table.rows.back().value("payload", Json::object()).dump();
    };
    const std::string decimal = "org.apache.kafka.connect.data.Decimal";
    EXPECT_EQ(put("io.debezium.time.MicroTimestamp", "9223372036825200001"), "{}");
    EXPECT_EQ(put("io.debezium.time.MicroTimestamp", "9223372036825200000"),  // infinity
              R"({"f":253402300799999999})");
    EXPECT_EQ(put("io.debezium.time.MicroTimestamp", "-9223372036854775808"),
              R"({"f":-62135596800000000})");
    EXPECT_EQ(put("io.debezium.time.MicroTimestamp", "5"), R"({"f":5})");
    EXPECT_EQ(type_name(table.schema.fields.back().type), "struct<f:timestamp>");
    EXPECT_EQ(put("io.debezium.time.Date", "7"), R"({"f":604800000000})");
    EXPECT_EQ(put("io.debezium.time.MicroTime", "9"), R"({"f_micros":9})");
    EXPECT_EQ(put("", R"("12.34")"), R"({"f_string":"12.34"})");
    EXPECT_EQ(put(decimal, R"("BNI=")", "50"), R"({"f_decimal":"12.34","f_string":"BNI="})");
    EXPECT_EQ(put(decimal, R"("1234")"), R"({"f_decimal":"-26588.24","f_string":"1234"})");
    EXPECT_EQ(*parse_schema_string(to_schema_string(table.schema), 0), table.schema);
}

TEST(Rows, ConnectsSchemaGivesLogicalTypes) {
    Capture table;
    table.one(R"({"schema":{"type":"struct","fields":[)"
              R"({"field":"day","type":"int32","name":"io.debezium.time.Date"},)"
              R"({"field":"sum","type":"bytes","name":"org.apache.kafka.connect.data.Decimal",)"
              R"("parameters":{"scale":"2","connect.decimal.precision":"9"}}]},)"
              R"("payload":{"day":2,"sum":"/2o="}})");
    EXPECT_EQ(table.rows[0]["payload"].dump(), R"({"day":2,"sum":"-1.50"})");
    EXPECT_EQ(type_name(table.schema.fields.back().type), "struct<day:date,sum:decimal(9,2)>");
}

/// "1" and "2" are values of two schemas, in which the field a has different types.
class TwoSchemas final : public RecordDecoder {
  public:
    Decoded decode(const Record& record, ValueSink& sink) override {
        const std::string_view value = record.value->text();
        sink.begin_object();
        sink.key("a");
        if (value == "away") return {Status(Errc::TimedOut, "no answer"), nullptr};
        if (value == "bad") return {Status(Errc::Corrupt, "cut off"), nullptr};
        if (value == "1") {
            sink.integer(1);
        } else {
            sink.date(1);
            sink.key("b");
            sink.decimal(15, 1);
            sink.key("undeclared");
            sink.boolean(true);
        }
        sink.end_object();
        return {Status(), value == "1" ? first_ : second_};
    }

  private:
    using Fields = const std::vector<Field>;
    std::shared_ptr<Fields> first_ = std::make_shared<Fields>(*parse_declared("a long"));
    std::shared_ptr<Fields> second_ =
        std::make_shared<Fields>(*parse_declared("a date, b dec(4,2)"));
};

TEST(Rows, SchemasOfARegistryAreMergedByName) {
    TwoSchemas decoder;
    Capture table({Format::Registry, {}, &decoder});
    table.add({"1", "bad", "2", "1"});
    EXPECT_EQ(table.types(), "struct<a:long,a_date:date,b:decimal(4,2)>");
    EXPECT_EQ(table.fields(1).dump(),
              R"({"a_date":1,"b":"1.50","kafka_extra":{"undeclared":true}})");
    EXPECT_EQ(table.dead_letters.at(0)["error"], "cut off");
    const Added added = table.builder.add(std::vector{record_of("1"), record_of("away")});
    EXPECT_EQ(added.taken, 1U);
    EXPECT_EQ(added.stop, Stop::Unavailable);
    EXPECT_EQ(table.builder.failure().errc(), Errc::TimedOut);
}

TEST(Rows, ABatchEndsAtItsSize) {
    const std::string large(kBatchBytesMax / 2, 'x');
    RowBuilder builder({}, initial_schema(Format::Raw));
    const Added added = builder.add(std::vector(3, record_of(large)));
    EXPECT_EQ(added.taken, 2U);
    EXPECT_EQ(added.stop, Stop::Full);
}

TEST(Statistics, BoundsEncloseTheValues) {
    Capture table("t timestamp, s string, d date, none long");
    table.add({"{}"});
    const std::vector records{record_of(R"({"t":"1969-12-31T23:59:59.9995Z","d":"2026-12-26"})", 4),
                              record_of(R"({"t":"2026-12-26T11:35:16.3821Z"})", 9)};
    ASSERT_EQ(table.builder.add(records).taken, 2U);
    Statistics statistics(table.schema);
    statistics.add(table.builder.rows());
    const Json stats = Json::parse(statistics.to_json());
    EXPECT_EQ(stats["numRecords"], 2);
    EXPECT_EQ(stats["minValues"]["t"], "1969-12-31T23:59:59.999500Z");
    EXPECT_EQ(
        stats["maxValues"].dump(),
        R"({"d":"2026-12-26","kafka_offset":9,"kafka_partition":0,)"
        R"("kafka_timestamp":"1970-01-01T00:00:00.000000Z","t":"2026-12-26T11:35:16.382100Z"})");
    EXPECT_EQ(stats["nullCount"]["d"], 1);
    EXPECT_EQ(stats["nullCount"]["none"], 2);
}

}  // namespace
}  // namespace millrace::columns
