// tests/unit/columns/source_rows_test.cc: widened fields, the forms of a source's rows, and marks.
#include <fmt/core.h>

#include "millrace/base/rng.h"
#include "millrace/columns/unchanged.h"
#include "millrace/columns/widening.h"
#include "unit/columns/capture_kit.h"

namespace millrace::columns {
namespace {

Type declared_type(const std::string& text) { return parse_declared("a " + text)->front().type; }

bool is_mark(std::string_view json) {
    Value value;
    EXPECT_TRUE(value.parse_json(json).ok()) << json;
    return is_disguised_mark(value.root());
}

/// Capture puts a value into every column that holds it. Widening must give the same cell.
TEST(Widening, GivesWhatCaptureWouldHaveGiven) {
    const std::vector<std::string> types = {"tinyint",      "smallint",      "int",   "bigint",
                                            "decimal(6,2)", "decimal(25,4)", "double"};
    size_t compared = 0;
    for (uint64_t seed = 1; seed <= 3000; ++seed) {
        Rng rng(seed);
        const std::string& narrow = types[rng.below(types.size())];
        const std::string& wide = types[rng.below(types.size())];
        if (!widens(declared_type(narrow), declared_type(wide))) continue;
        const std::string number =
            fmt::format("{}{}", static_cast<int64_t>(rng.next()) >> rng.below(64),
                        rng.chance(1, 3) ? ".25" : "");
        Capture table(fmt::format("a {}, b {}", narrow, wide).c_str());
        table.add({"{}"});
        const std::string value = fmt::format(R"({{"a":{0},"b":{0}}})", number);
        const Record record = record_of(value);
        ASSERT_EQ(table.builder.add({&record, 1}).taken, 1U);
        const Column& from = table.builder.rows().columns[7];
        if (!from.valid(0)) continue;
        const Type& type = table.schema.fields[8].type;
        const Column filled =
            widened_values(table.schema.fields[7].type, type, {from.values.data(), nullptr, 0, 1});
        ASSERT_EQ(cell(filled, type, 0), cell(table.builder.rows().columns[8], type, 0))
            << number << " as " << wide;
        ++compared;
    }
    EXPECT_GT(compared, 200U);
}

TEST(Widening, NeedsOneColumnThatTakesAllOthers) {
    Schema schema = initial_schema(Format::Json);
    for (const char* next :
         {"a int, s struct<b:array<int>>", "a decimal(12,2), s struct<b:array<bigint>>"})
        add_columns(schema, *parse_declared(next));
    const Widenings found = find_widenings(schema);
    ASSERT_EQ(found.pairs.size(), 2U);
    EXPECT_EQ(found.pairs[0].prefix + found.pairs[0].wide->name, "s.b_array");
    EXPECT_EQ(found.pairs[1].wide->name, "a_decimal");
    add_columns(schema, *parse_declared("a double"));
    EXPECT_EQ(find_widenings(schema).split, std::vector<std::string>{"a"});
}

TEST(SourceForms, OnlyAWiderTypeKeepsTheValuesOfOlderRows) {
    const std::string older =
        R"-({"a":"integer","b":"decimal(8,4)","c":"[integer","d":"integer/3","e":"long","x":"long"})-";
    const std::string newer =
        R"-({"a":"long","b":"decimal(8,2)","c":"[long","d":"long/6","e":"string","f":"long"})-";
    EXPECT_EQ(changed_fields(older, newer), (std::vector<std::string>{"b", "e", "f"}));
    EXPECT_TRUE(changed_fields(R"({"a":""})", R"({"a":"long"})").empty());
    EXPECT_TRUE(changed_fields("no JSON", newer).empty());
}

TEST(SourceForms, TypesThatShareAColumnMayStillChangeValues) {
    const auto keeps = [](const std::string& older, const std::string& newer) {
        return changed_fields(R"({"a":")" + older + "\"}", R"({"a":")" + newer + "\"}").empty();
    };
    EXPECT_TRUE(keeps("timestamp@Timestamp", "timestamp@MicroTimestamp"));
    EXPECT_TRUE(keeps("date@Date", "timestamp@Timestamp"));
    EXPECT_TRUE(keeps("double@float", "double"));
    EXPECT_TRUE(keeps("[string@Json", "[string"));
    EXPECT_FALSE(keeps("timestamp@MicroTimestamp", "timestamp@Timestamp"));
    EXPECT_FALSE(keeps("timestamp@MicroTimestamp", "timestamp@ZonedTimestamp"));
    EXPECT_FALSE(keeps("timestamp@ZonedTimestamp", "timestamp@MicroTimestamp"));
    EXPECT_FALSE(keeps("date@Date", "timestamp@ZonedTimestamp"));
    EXPECT_FALSE(keeps("double", "double@float"));
    EXPECT_FALSE(keeps("[string", "[string@Json"));
    EXPECT_FALSE(keeps("time/3", "time/6"));
}

TEST(SourceForms, AFieldMayHaveTakenThePlaceOfOneThatIsGone) {
    const std::string older = R"({"a":"long","b":"string","c":"string","a_new":"long"})";
    EXPECT_EQ(replaced_fields(older, R"({"b":"string","c":"string","a":"long"})"),
              (std::vector<std::string>{"a", "b"}));
    EXPECT_TRUE(replaced_fields(older, R"({"a":"long","b":"string","c":"string"})").empty());
    EXPECT_TRUE(replaced_fields(older, older).empty());
    EXPECT_EQ(replaced_fields(older, R"({"a":"long","c":"string","a_new":"long","b":"string"})"),
              (std::vector<std::string>{"b", "c"}));
}

TEST(Widening, ALongOfAnOlderReleaseGetsNoUnit) {
    Schema schema = initial_schema(Format::Registry);
    add_columns(schema, *parse_declared("t long"));
    for (const Form unit : {Form::Millis, Form::Micros}) {
        Type time = Type::of(Kind::Long);
        time.form = unit;
        add_columns(schema, {Field::wanted("t", time)});
        EXPECT_EQ(schema.fields[7].type.form, Form::Unknown);
        EXPECT_EQ(find_widenings(schema).split, std::vector<std::string>{"t"});
        EXPECT_TRUE(find_widenings(schema).pairs.empty());
    }
}

TEST(Marks, AreKnownAtAnyScaleAndNotInOtherArrays) {
    const auto bytes_as = [](const std::string& suffix) {
        std::string json;
        for (const char byte : kUnchangedMark)
            json += fmt::format("{}{}{}", json.empty() ? '[' : ',', int{byte}, suffix);
        return json;
    };
    for (const char* suffix : {"", ".0", "00"}) {
        EXPECT_TRUE(is_mark(bytes_as(suffix) + "]")) << suffix;
        EXPECT_FALSE(is_mark(bytes_as(suffix) + ",1]")) << suffix;
    }
    EXPECT_FALSE(is_mark(bytes_as(".5") + "]"));
    EXPECT_TRUE(is_mark(R"({"__debezium_unavailable_value":"__debezium_unavailable_value"})"));
    EXPECT_FALSE(is_mark(R"({"wkb":"AQEAAAA="})"));
}

TEST(Evidence, IsBounded) {
    Evidence evidence;
    for (size_t i = 0; i < 2 * kEvidenceMax; ++i)
        evidence.note(Sign::Misfit, std::to_string(i), 5);
    EXPECT_EQ(evidence.entries().size(), kEvidenceMax + 1);
    EXPECT_EQ(evidence.time_of(Sign::TooMany), 5);
}

}  // namespace
}  // namespace millrace::columns
