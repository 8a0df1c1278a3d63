// tests/unit/columns/rows_test.cc: records in, rows out. Rows are read back from the buffers.
#include "millrace/columns/rows.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "columns/column_edits.h"
#include "columns/scalars.h"
#include "millrace/base/rng.h"
#include "millrace/columns/statistics.h"

namespace millrace::columns {
namespace {

using Json = nlohmann::json;

/// Nulls are left out of objects.
Json cell(const Column& column, const Type& type, size_t index) {
    if (!column.valid(index)) return nullptr;
    const auto offset = [&](size_t i) {
        return static_cast<size_t>(column.offsets.at<int32_t>(i));
    };
    const auto child = [&](size_t which, size_t i) {
        return cell(column.children[which], type.children[which].type, i);
    };
    Json nested = type.kind == Kind::Array ? Json::array() : Json::object();
    switch (type.kind) {
        case Kind::Boolean: return (column.values.data()[index / 8] >> (index % 8) & 1) != 0;
        case Kind::Float: return column.values.at<float>(index);
        case Kind::Double: return column.values.at<double>(index);
        case Kind::Decimal: return decimal_text(column.values.at<Int128>(index), type.scale);
        case Kind::String:
        case Kind::Binary:
            return std::string(column.values.data() + offset(index),
                               column.values.data() + offset(index + 1));
        case Kind::Struct:
            for (size_t i = 0; i < type.children.size(); ++i)
                if (column.children[i].valid(index))
                    nested[type.children[i].source] = child(i, index);
            return nested;
        case Kind::Array:
            for (size_t i = offset(index); i < offset(index + 1); ++i)
                nested.push_back(child(0, i));
            return nested;
        case Kind::Map:
            for (size_t i = offset(index); i < offset(index + 1); ++i)
                nested[child(0, i).get<std::string>()] = child(1, i);
            return nested;
        default: return integer_at(column, type.kind, index);
    }
}

Record record_of(std::string_view value, int64_t offset = 0) {
    Record record;
    record.offset = offset;
    record.value = ByteView(value);
    return record;
}

/// The caller's loop of rows.h.
struct Capture {
    explicit Capture(RowOptions options)
        : schema(initial_schema(options.format)), builder(std::move(options), schema) {}
    explicit Capture(const char* declared = "")
        : Capture({Format::Json, *parse_declared(declared), nullptr}) {}

    void add_records(std::span<const Record> records) {
        while (!records.empty()) {
            const Added added = builder.add(records);
            records = records.subspan(added.taken);
            read(builder.rows(), schema, rows);
            read(builder.dead_letters(), dead_letter_schema(), dead_letters);
            builder.clear();
            ASSERT_NE(added.stop, Stop::Unavailable);
            if (added.stop != Stop::NeedsColumns) continue;
            ASSERT_TRUE(add_columns(schema, builder.wanted()));
            ++commits;
            builder.use_schema(schema);
        }
    }

    void add(const std::vector<std::string>& values) {
        std::vector<Record> records;
        records.reserve(values.size());
        for (const std::string& value : values)
            records.push_back(record_of(value));
        add_records(records);
    }

    static void read(const Batch& batch, const Schema& of, std::vector<Json>& to) {
        for (const Column& column : batch.columns)
            ASSERT_EQ(column.length, batch.rows);
        for (size_t row = 0; row < batch.rows; ++row) {
            Json& object = to.emplace_back(Json::object());
            for (size_t i = 0; i < of.fields.size(); ++i)
                if (batch.columns[i].valid(row))
                    object[of.fields[i].source] = cell(batch.columns[i], of.fields[i].type, row);
        }
    }

    /// A row's value columns, and kafka_extra parsed.
    Json fields(size_t row) const {
        Json object = rows.at(row);
        for (const char* fixed :
             {"kafka_partition", "kafka_offset", "kafka_timestamp", "kafka_headers"})
            object.erase(fixed);
        if (object.contains("kafka_extra"))
            object["kafka_extra"] = Json::parse(object["kafka_extra"].get<std::string>());
        return object;
    }

    std::string one(const std::string& value) {
        add({value});
        return fields(rows.size() - 1).dump();
    }

    std::string types() const {
        return type_name(Type::struct_of({schema.fields.begin() + 7, schema.fields.end()}));
    }

    Schema schema;
    RowBuilder builder;
    std::vector<Json> rows;
    std::vector<Json> dead_letters;
    int commits = 0;
};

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
              "struct<a:long,n:long,d:double,f:double,r:boolean,"
              "s:struct<l:array<struct<m:string>>>>");
    EXPECT_EQ(table.commits, 1);
    EXPECT_EQ(table.fields(0).dump(),
              R"({"d":1.0,"f":10.0,"kafka_extra":{"a":"x"},"n":1,"r":true})");
    EXPECT_EQ(table.one(R"({"s":{"l":[{"m":"x","new":1}]}})"),
              R"({"s":{"l":[{"m":"x","new":1}]}})");
    EXPECT_EQ(table.commits, 2);
}

TEST(Rows, OnlyTheFirstRecordsVote) {
    std::vector<std::string> values(kInferenceRecordsMax, R"({"a":1})");
    values.emplace_back(R"({"a":1.5})");
    Capture table;
    table.add(values);
    EXPECT_EQ(table.types(), "struct<a:long>");
    EXPECT_EQ(table.rows.size(), values.size());
    EXPECT_EQ(table.builder.counts().misfit_rows, 1U);
}

TEST(Rows, MisfitsKeepTheirPathAndText) {
    Capture table("s struct<a:long,t:struct<b:long>,c:long>, l array<long>, d double");
    table.add({R"({"s":{"a":"x","t":{"b":1.50},"c":1},"l":[1,"x"],"d":9007199254740993})"});
    EXPECT_EQ(table.rows[0]["kafka_extra"],
              R"({"s":{"a":"x","t":{"b":1.50}},"l":[1,"x"],"d":9007199254740993})");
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
    EXPECT_EQ(table.one(wrong), R"({"kafka_extra":)" + wrong + "}");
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
    EXPECT_EQ(deep.one(R"({"a":[[[[[[[1]]]]]]],"b":[[[[[[[[1]]]]]]]]})"),
              R"({"a":[[[[[[[1]]]]]]],"kafka_extra":{"b":[[[[[[[[1]]]]]]]]}})");

    std::vector<std::string> values(600);
    for (size_t i = 0; i < values.size(); ++i)
        values[i] = R"({"by_user":[{"u)" + std::to_string(i) + R"(":1}],"last":1})";
    Capture wide;
    wide.add(values);
    EXPECT_EQ(wide.commits, 2);
    EXPECT_EQ(wide.builder.counts().misfit_rows, 101U);
    EXPECT_EQ(wide.fields(599).dump(), R"({"kafka_extra":{"by_user":[{"u599":1}]},"last":1})");

    std::string many = R"({"by_user":[null)";  // each element is 500 nulls
    for (int i = 0; i < 5000; ++i)
        many += ",null";
    wide.add({many + "]}"});
    EXPECT_EQ(wide.builder.counts().misfit_rows, 102U);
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

/// The values that are not null, by their paths. A path may be added once.
void add_leaves(const Json& value, const std::string& path, Json& leaves) {
    if (value.is_structured()) {
        for (const auto& item : value.items())
            add_leaves(item.value(), path + "/" + item.key(), leaves);
    } else if (!value.is_null()) {
        EXPECT_FALSE(leaves.contains(path)) << path;
        leaves[path] = value;
    }
}

TEST(Rows, EachValueStandsOnceInItsColumnOrInTheExtra) {
    for (uint64_t seed = 1; seed <= 30; ++seed) {
        Rng rng(seed);
        Capture table;
        std::vector<Json> sent;
        for (int fetch = 0; fetch < 6; ++fetch) {
            std::vector<std::string> values(1 + rng.below(20));
            for (std::string& value : values) {
                const int levels = rng.chance(1, 8) ? 10 : 3;
                sent.push_back({{"x", random_value(rng, levels)}, {"y", random_value(rng, 2)}});
                value = sent.back().dump();
            }
            const Schema before = table.schema;
            table.add(values);
            ASSERT_TRUE(check_columns(before, table.schema).ok());
        }
        ASSERT_EQ(*parse_schema_string(to_schema_string(table.schema), 0), table.schema);
        ASSERT_EQ(table.rows.size(), sent.size());
        for (size_t row = 0; row < sent.size(); ++row) {
            Json fields = table.fields(row);
            Json expected = Json::object();
            Json found = Json::object();
            add_leaves(sent[row], "", expected);
            add_leaves(fields["kafka_extra"], "", found);
            fields.erase("kafka_extra");
            add_leaves(fields, "", found);
            ASSERT_EQ(found, expected) << "seed " << seed << ", row " << row;
        }
    }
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
    EXPECT_EQ(table.types(), "struct<a:long,b:decimal(4,2)>");
    EXPECT_EQ(table.fields(1).dump(),
              R"({"b":"1.50","kafka_extra":{"a":"1970-01-02","undeclared":true}})");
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
    EXPECT_EQ(stats["minValues"]["t"], "1969-12-31T23:59:59.999Z");
    EXPECT_EQ(stats["maxValues"].dump(),
              R"({"d":"2026-12-26","kafka_offset":9,"kafka_partition":0,)"
              R"("kafka_timestamp":"1970-01-01T00:00:00.000Z","t":"2026-12-26T11:35:16.383Z"})");
    EXPECT_EQ(stats["nullCount"]["d"], 1);
    EXPECT_EQ(stats["nullCount"]["none"], 2);
}

}  // namespace
}  // namespace millrace::columns
