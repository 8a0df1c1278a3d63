// tests/unit/schema/evolution_test.cc: generated schemas, their changes and their records as rows.
#include <fmt/core.h>

#include <map>

#include "millrace/base/rng.h"
#include "unit/columns/capture_kit.h"
#include "unit/schema/schema_kit.h"

namespace millrace::schema {
namespace {

using columns::Json;

/// A type that each language can spell.
struct Shape {
    enum Is : uint8_t { Bool, Int, Long, Double, Text, Bytes, Either, List, Record } is = Record;
    std::vector<Shape> parts{};  // a list's element, or the fields
    int number = 0;              // of a field; unique in the schema
    std::string name() const { return fmt::format("f{}", number); }
};

class Generator {
  public:
    Generator(uint64_t seed, SchemaType language) : rng(seed), language_(language) {}

    Shape field(int levels, bool in_list = false) {
        Shape shape{static_cast<Shape::Is>(rng.below(levels == 0 ? 7 : 10))};
        shape.number = ++numbers_;
        if (shape.is > Shape::Record || (in_list && shape.is == Shape::List))
            shape.is = Shape::Record;
        if (in_list && shape.is == Shape::Either) shape.is = Shape::Int;
        if (shape.is == Shape::List) shape.parts.push_back(field(levels - 1, true));
        for (uint64_t n = shape.is == Shape::Record ? rng.below(4) : 0; n > 0; --n)
            shape.parts.push_back(field(levels - 1));
        return shape;
    }

    void change(Shape& shape, bool in_list = false) {
        if (shape.is == Shape::List) return change(shape.parts[0], true);
        if (shape.is != Shape::Record) {
            const Shape::Is before = shape.is;
            shape.is = field(0, in_list).is;
            // The same JSON would be other bytes.
            if (before == Shape::Bytes || shape.is == Shape::Bytes) shape.is = before;
        } else if (shape.parts.empty() || rng.chance(1, 5)) {
            shape.parts.push_back(field(1));
        } else if (rng.chance(1, 8)) {
            shape.parts.pop_back();
        } else {
            change(shape.parts[rng.below(shape.parts.size())]);
        }
    }

    Json value(const Shape& shape) {
        Json all = shape.is == Shape::List ? Json::array() : Json::object();
        switch (shape.is) {
            case Shape::Bool: return rng.chance(1, 2);
            case Shape::Int: return rng.between(-2, 2);
            case Shape::Long: return rng.between(-2, 2) << (rng.chance(1, 2) ? 0 : 40);
            case Shape::Double: return static_cast<double>(rng.between(-4, 4)) / 2;
            case Shape::Text: return std::string(rng.below(3), '!');
            case Shape::Bytes: return rng.chance(1, 2) ? "aGk=" : "";
            case Shape::Either: return value({rng.chance(1, 2) ? Shape::Int : Shape::Text});
            case Shape::List:
                for (uint64_t n = rng.below(3); n > 0; --n)
                    all.push_back(value(shape.parts[0]));
                return all;
            case Shape::Record: break;
        }
        for (const Shape& part : shape.parts) {
            if (rng.chance(1, 4)) continue;
            const Json one = value(part);
            const bool is_other =
                language_ == SchemaType::Protobuf && part.is == Shape::Either && one.is_string();
            all[part.name() + (is_other ? "s" : "")] = one;
        }
        return all;
    }

    SchemaSource source(const Shape& root) const {
        if (language_ == SchemaType::Protobuf)
            return {language_, R"(syntax = "proto3";)" + proto(root), {}};
        return {language_, (language_ == SchemaType::Avro ? avro(root) : json(root)).dump(), {}};
    }

    Rng rng;

  private:
    static Json avro(const Shape& shape) {
        constexpr const char* kNames[] = {"boolean", "int", "long", "double", "string", "bytes"};
        if (shape.is < Shape::Either) return kNames[shape.is];
        if (shape.is == Shape::List) return {{"type", "array"}, {"items", avro(shape.parts[0])}};
        Json fields = Json::array();
        for (const Shape& part : shape.parts) {
            const Json type = part.is == Shape::Either ? Json::array({"null", "int", "string"})
                                                       : Json::array({"null", avro(part)});
            fields.push_back({{"name", part.name()}, {"type", type}, {"default", nullptr}});
        }
        return {{"type", "record"}, {"name", "R" + shape.name()}, {"fields", fields}};
    }

    static Json json(const Shape& shape) {
        constexpr const char* kNames[] = {"boolean", "integer", "integer",
                                          "number",  "string",  "string"};
        if (shape.is < Shape::Either) return {{"type", kNames[shape.is]}};
        if (shape.is == Shape::Either) return {{"type", Json::array({"integer", "string"})}};
        if (shape.is == Shape::List) return {{"type", "array"}, {"items", json(shape.parts[0])}};
        Json properties = Json::object();
        for (const Shape& part : shape.parts)
            properties[part.name()] = json(part);
        return {{"type", "object"}, {"properties", properties}, {"additionalProperties", false}};
    }

    static std::string proto(const Shape& shape) {
        constexpr const char* kNames[] = {"bool", "int32", "int64", "double", "string", "bytes"};
        std::string body;
        for (const Shape& part : shape.parts) {
            const Shape& one = part.is == Shape::List ? part.parts[0] : part;
            if (one.is == Shape::Either) {
                body += fmt::format("oneof o{0} {{ int32 f{0} = {0}; string f{0}s = {1}; }}",
                                    part.number, part.number + 1000);
                continue;
            }
            if (one.is == Shape::Record) body += proto(one);
            body += fmt::format("{} {} {} = {};", part.is == Shape::List ? "repeated" : "optional",
                                one.is == Shape::Record ? "M" + one.name() : kNames[one.is],
                                part.name(), part.number);
        }
        return fmt::format("message M{} {{ {} }}", shape.name(), body);
    }

    SchemaType language_;
    int numbers_ = 0;
};

/// A record's first byte is the index of its schema.
struct Versions final : columns::RecordDecoder {
    std::vector<std::unique_ptr<Schema>> schemas;
    std::vector<std::shared_ptr<const std::vector<columns::Field>>> fields;

    void add(std::unique_ptr<Schema> schema) {
        fields.push_back(
            std::make_shared<std::vector<columns::Field>>((*schema->decoder({}))->type().children));
        schemas.push_back(std::move(schema));
    }
    /// Empty if the schema does not take the value.
    std::string record(size_t version, const Json& value) {
        const auto bytes = schemas[version]->encode(value.dump(), "");
        const size_t indexes = schemas[version]->type() == SchemaType::Protobuf ? 1 : 0;
        return bytes.ok() ? static_cast<char>(version) + bytes->substr(indexes) : "";
    }
    Decoded decode(const columns::Record& record, columns::ValueSink& sink) override {
        const auto version = static_cast<size_t>(record.value->text()[0]);
        return {(*schemas[version]->decoder({}))->decode(record.value->text().substr(1), sink),
                fields[version]};
    }
};

class Evolution : public testing::TestWithParam<SchemaType> {
  protected:
    Json row_of_record(columns::Capture& table, const std::string& record) {
        table.add({record});
        EXPECT_TRUE(table.dead_letters.empty());
        Json row = table.fields(table.rows.size() - 1);
        if (row.value("kafka_extra", Json()).empty()) row.erase("kafka_extra");
        return row;
    }
};

TEST_P(Evolution, EachValueHasATypedColumnAndReadsAsBefore) {
    size_t compared = 0;
    for (uint64_t seed = 1; seed <= 150 && !HasFailure(); ++seed) {
        Generator make(seed, GetParam());
        Shape shape;
        shape.parts = {make.field(2), make.field(2), make.field(0)};
        Versions versions;
        versions.add(parsed(make.source(shape)));
        columns::Capture table({columns::Format::Registry, {}, &versions});
        for (int attempt = 0; attempt < 12; ++attempt) {
            Shape next = shape;
            make.change(next);
            auto schema = parsed(make.source(next));
            const Schema& last = *versions.schemas.back();
            if (!schema->cannot_read(last).empty() && !last.cannot_read(*schema).empty()) continue;
            versions.add(std::move(schema));
            const size_t version = versions.schemas.size() - 1;
            SCOPED_TRACE(fmt::format("seed {}: {}\nbecame {}", seed, make.source(shape).text,
                                     make.source(next).text));
            std::map<std::string, std::string> records_by_row;
            for (int n = 0; n < 6; ++n) {
                const Json value = make.value(shape);
                SCOPED_TRACE(value.dump());
                const std::string before = versions.record(version - 1, value);
                const std::string after = versions.record(version, value);
                ASSERT_NE(before, "");
                const Json old_leaves = columns::leaves_of(row_of_record(table, before));
                const std::string other = versions.record(version, make.value(next));
                const std::string row = row_of_record(table, other).dump();
                ASSERT_EQ(records_by_row.emplace(row, other).first->second, other) << row;
                if (after.empty()) continue;
                const Json new_leaves = columns::leaves_of(row_of_record(table, after));
                for (const auto& leaf : old_leaves.items()) {
                    ASSERT_EQ(new_leaves.value(leaf.key(), Json()), leaf.value())
                        << leaf.key() << " of " << table.types();
                    ++compared;
                }
            }
            ASSERT_EQ(table.builder.counts().misfit_rows, 0U)
                << table.fields(table.rows.size() - 1);
            shape = next;
        }
    }
    EXPECT_GT(compared, 5000U);
}

/// The neighbour's value is beyond every column: a time outside the calendar, or text for a number.
TEST_P(Evolution, AValueThatDoesNotFitAffectsOnlyItself) {
    const SchemaType language = GetParam();
    for (uint64_t seed = 1; seed <= 50 && !HasFailure(); ++seed) {
        Generator make(seed, language);
        Shape shape;
        shape.parts = {make.field(2), make.field(2), {Shape::List, {{Shape::Long}}, 900}};
        SchemaSource source = make.source(shape);
        const auto retype = [&](std::string_view from, std::string_view to) {
            source.text.replace(source.text.rfind(from), from.size(), to);
        };
        if (language == SchemaType::Avro)
            retype(R"("long")", R"({"type":"long","logicalType":"timestamp-millis"})");
        if (language == SchemaType::Protobuf) {
            retype("int64 f900", "google.type.Date f900");
            retype(R"("proto3";)", R"("proto3"; import "google/type/date.proto";)");
        }
        Versions versions;
        versions.add(parsed(source));
        columns::Capture table({columns::Format::Registry, {}, &versions});
        const bool is_date = language == SchemaType::Protobuf;
        const Json fine = is_date ? Json{{"year", 1970}, {"month", 1}, {"day", 8}} : Json(7);
        const Json misfit = is_date                        ? Json{{"month", 13}}
                            : language == SchemaType::Avro ? Json(INT64_MAX)
                                                           : Json("seven");
        Json value = make.value(shape);
        value["f900"] = Json::array({fine, fine, fine});
        Json wanted = row_of_record(table, versions.record(0, value));
        value["f900"][1] = misfit;
        Json row = row_of_record(
            table, language == SchemaType::Json ? '\0' + value.dump() : versions.record(0, value));
        EXPECT_FALSE(row["kafka_extra"]["f900"][1].is_null()) << row;
        row.erase("kafka_extra");
        wanted["f900"][1] = nullptr;
        EXPECT_EQ(row, wanted);
    }
}

/// Returns the row's value columns, after the table has got the first records.
Json row_after(const std::vector<std::pair<SchemaSource, Json>>& records) {
    Versions versions;
    columns::Capture table({columns::Format::Registry, {}, &versions});
    for (const auto& [source, value] : records) {
        versions.add(parsed(source));
        table.add({versions.record(versions.schemas.size() - 1, value)});
    }
    EXPECT_TRUE(table.dead_letters.empty());
    return table.fields(table.rows.size() - 1);
}

TEST(EvolutionOfUnits, EachColumnOfATimeOfDayHasOneUnit) {
    const auto with_unit = [](bool micros) {
        const Json type = {{"type", micros ? "long" : "int"},
                           {"logicalType", micros ? "time-micros" : "time-millis"}};
        const Json fields = Json::array({{{"name", "t"}, {"type", type}}});
        return SchemaSource{SchemaType::Avro,
                            Json{{"type", "record"}, {"name", "R"}, {"fields", fields}}.dump(),
                            {}};
    };
    for (uint64_t seed = 1; seed <= 100; ++seed) {
        Rng rng(seed);
        const bool is_finer = rng.chance(1, 2);
        const int64_t millis = rng.between(0, 86'399'999);
        const Json row =
            row_after({{with_unit(!is_finer), {{"t", 1}}},
                       {with_unit(is_finer), {{"t", is_finer ? millis * 1000 : millis}}}});
        const Json wanted = is_finer ? Json{{"t", millis}, {"t_micros", millis * 1000}}
                                     : Json{{"t", millis * 1000}, {"t_millis", millis}};
        ASSERT_EQ(row, wanted);
    }
}

TEST(EvolutionOfDecimals, ANumberOrStringHasItsDigitsWithoutQuotationMarks) {
    const SchemaSource pydantic{
        SchemaType::Json,
        R"({"type":"object","properties":{"p":{"anyOf":[{"type":"number"},{"type":"string"}]}}})",
        {}};
    for (const Json& value : {Json("19.90"), Json(19.5), Json(-7), Json("1E+3")})
        EXPECT_EQ(row_after({{pydantic, {{"p", value}}}})["p"],
                  value.is_string() ? value : Json(value.dump()));
}

/// Neither changes the wire format, so the same bytes must give the same values.
TEST(EvolutionOfProtobuf, AFieldKeepsItsValueAsAnExtensionAndWithNewerOptions) {
    for (uint64_t seed = 1; seed <= 100 && !HasFailure(); ++seed) {
        Rng rng(seed);
        std::string plain;
        std::string own;
        std::string extensions;
        Json value = Json::object();
        for (int number = 1; number <= 5; ++number) {
            const bool is_text = rng.chance(1, 2);
            const bool is_list = rng.chance(1, 3);
            const std::string field =
                fmt::format("{} {} f{} = {}", is_list ? "repeated" : "optional",
                            is_text ? "string" : "sint64", number, number);
            constexpr const char* kOptions[] = {"", " [debug_redact = true]",
                                                " [retention = RETENTION_SOURCE]"};
            plain += field + ";";
            const bool extends = rng.chance(1, 2);
            (extends ? extensions : own) += field + kOptions[rng.below(3)] + ";";
            if (extends) own += fmt::format("extensions {};", number);
            const Json one = is_text ? Json("x") : Json(rng.between(-9, 9));
            value[fmt::format("f{}", number)] = is_list ? Json::array({one, one}) : one;
        }
        const auto source = [](const std::string& text) {
            return SchemaSource{
                SchemaType::Protobuf, R"(syntax = "proto2"; message M {)" + text, {}};
        };
        const SchemaSource extended =
            source(own + "}" + (extensions.empty() ? "" : "extend M {" + extensions + "}"));
        const std::string payload =
            parsed(source(plain + "}"))->encode(value.dump(), "")->substr(1);
        EXPECT_EQ(Json::parse(row_of(extended, payload)), value) << extended.text;
        EXPECT_EQ(parsed(extended)->canonical().find("debug_redact") == std::string::npos,
                  extended.text.find("debug_redact") == std::string::npos);
    }
}

INSTANTIATE_TEST_SUITE_P(Languages, Evolution,
                         testing::Values(SchemaType::Avro, SchemaType::Protobuf, SchemaType::Json));

}  // namespace
}  // namespace millrace::schema
