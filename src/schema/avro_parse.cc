// src/schema/avro_parse.cc: from the JSON of an Avro schema and its references to a graph of types.
#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <map>
#include <set>

#include "schema/avro.h"

namespace millrace::schema {
namespace {

class AvroSchema final : public Schema {
  public:
    std::deque<JsonDocument> documents;
    std::deque<AvroType> types;
    const AvroType* root = nullptr;

    SchemaType type() const override { return SchemaType::Avro; }
    Result<Decoder*> decoder(std::span<const int32_t> /*path*/) override {
        if (!decoder_) decoder_ = make_avro_decoder(*root, types.size());
        return decoder_.get();
    }
    Result<Decoder*> decoder_named(std::string_view /*message*/) override { return decoder({}); }
    Result<std::string> encode(const std::string& json, std::string_view /*message*/) override {
        JsonDocument document;
        MILLRACE_TRY(document.parse_record(json));
        return avro_encode(*root, document.root());
    }
    std::string objection() const override {
        for (const AvroType& one : types) {
            std::string found = one.referenced ? "" : avro_objection(one);
            if (!found.empty()) return found;
        }
        return {};
    }
    std::string canonical() const override { return avro_text(*root, false); }
    std::string normalized() const override { return avro_text(*root, true); }
    std::vector<std::string> cannot_read(const Schema& writer) const override {
        return avro_cannot_read(*root, *static_cast<const AvroSchema&>(writer).root);
    }

  private:
    std::unique_ptr<Decoder> decoder_;
};

std::optional<AvroKind> avro_kind_named(std::string_view name) {
    if (name == "error") return AvroKind::Record;
    const auto* found = std::ranges::find(kAvroKindNames, name);
    if (found == kAvroKindNames.end() || name == "union") return std::nullopt;
    return static_cast<AvroKind>(found - kAvroKindNames.begin());
}

/// -1 unless it is a whole number from 0 to INT32_MAX.
int avro_count(const Node* node) {
    const long double number = is_whole_number(node) ? number_of(node).value_or(-1) : -1;
    return number < 0 || number > INT32_MAX ? -1 : static_cast<int>(number);
}

void read_avro_logical_type(AvroType& type) {
    std::string_view name = text_of(member_of(type.json, "logicalType"));
    if (name == "decimal" && (type.kind == AvroKind::Bytes || type.kind == AvroKind::Fixed)) {
        const Node* scale = type.json->member("scale");
        type.precision = avro_count(type.json->member("precision"));
        type.scale = scale == nullptr ? 0 : avro_count(scale);
        if (type.precision > 0 && type.scale >= 0 && type.scale <= type.precision)
            type.logical = AvroLogical::Decimal;
    } else if (name == "uuid" && type.kind == AvroKind::Fixed && type.size == 16) {
        type.logical = AvroLogical::Uuid;
    } else if (name == "date" && type.kind == AvroKind::Int) {
        type.logical = AvroLogical::Date;
    } else if (type.kind == AvroKind::Long) {
        if (name.starts_with("local-")) name.remove_prefix(name.find('-') + 1);
        if (name == "timestamp-millis") type.ticks = 1'000;
        if (name == "timestamp-micros") type.ticks = 1'000'000;
        if (name == "timestamp-nanos") type.ticks = 1'000'000'000;
        if (type.ticks != 0) type.logical = AvroLogical::Timestamp;
    }
}

columns::Logical avro_meaning_of(const AvroType& type) {
    using columns::Meaning;
    const columns::Logical of_connect = connect_meaning(type.json, "connect.name");
    const bool is_binary = type.kind == AvroKind::Bytes || type.kind == AvroKind::Fixed;
    switch (of_connect.meaning) {
        case Meaning::None: break;
        case Meaning::TimeText:
            if (type.kind == AvroKind::String) return of_connect;
            break;
        case Meaning::Decimal:
        case Meaning::DecimalText:
            if (is_binary || type.kind == AvroKind::Record) return of_connect;
            break;
        default:
            if (type.kind == AvroKind::Int || type.kind == AvroKind::Long) return of_connect;
    }
    if (type.logical == AvroLogical::Decimal)
        return columns::Logical::decimal(type.precision, type.scale);
    if (type.logical == AvroLogical::Date) return {Meaning::Days};
    const std::string_view name = text_of(member_of(type.json, "logicalType"));
    if (name == "time-millis" && type.kind == AvroKind::Int) return {Meaning::DayMillis};
    if (name == "time-micros" && type.kind == AvroKind::Long) return {Meaning::DayMicros};
    if (type.logical != AvroLogical::Timestamp) return {};
    if (type.ticks == 1'000) return {Meaning::Millis};
    return {type.ticks == 1'000'000 ? Meaning::Micros : Meaning::Nanos};
}

/// Functions return null or false after the first problem.
class AvroParser {
  public:
    AvroParser(const SchemaSource& source, AvroSchema& schema)
        : source_(source), schema_(schema), begun_(source.references.size()) {}

    Status run() {
        if (references({0, "", 0}, "")) schema_.root = document(source_.text, {0, "", 0});
        return schema_.root != nullptr ? Status() : Status(Errc::InvalidInput, problem_);
    }

  private:
    struct Place {
        size_t document;  // 0: the schema itself
        std::string_view space;
        size_t depth;
    };
    struct Definition {
        const AvroType* type;
        size_t document;
    };

    std::nullptr_t fail(std::string problem) {
        problem_ = std::move(problem);
        return nullptr;
    }
    bool refuse(const AvroType& type, std::string_view problem) {
        fail(fmt::format("{} {} {}", kAvroKindNames[static_cast<size_t>(type.kind)],
                         quoted_name(type.full_name), problem));
        return false;
    }

    const AvroType* document(const std::string& text, Place place) {
        JsonDocument& json = schema_.documents.emplace_back();
        const Status status = json.parse(text, columns::JsonDialect::Commented);
        if (!status.ok()) return fail("the schema is not valid JSON: " + status.message());
        return parse(&json.root(), place);
    }

    /// Parses those that have not been begun: all, or the one named `only`.
    bool references(Place place, std::string_view only) {
        for (size_t i = 0; i < begun_.size(); ++i) {
            const auto& [name, text] = source_.references[i];
            if (begun_[i] || (!only.empty() && name != only)) continue;
            begun_[i] = true;
            if (document(text, {i + 1, "", place.depth + 1}) != nullptr) continue;
            problem_ = fmt::format("reference {}: {}", quoted_name(name), problem_);
            return false;
        }
        return true;
    }

    const AvroType* defined(std::string_view name, Place place) {
        const std::string full_name = avro_full_name(name, place.space);
        if (!names_.contains(full_name) && !references(place, full_name)) return nullptr;
        if (!names_.contains(full_name) && !references(place, "")) return nullptr;
        auto found = names_.find(full_name);
        if (found == names_.end()) found = names_.find(name);
        if (found != names_.end()) return found->second.type;
        return fail(fmt::format("the type {} is not defined", quoted_name(name)));
    }

    AvroType& add(AvroKind kind, const Node* json, Place place) {
        AvroType& type = schema_.types.emplace_back();
        type.kind = kind;
        type.index = schema_.types.size() - 1;
        type.referenced = place.document != 0;
        type.json = has_tag(json, Tag::Object) ? json : nullptr;
        type.full_name = kAvroKindNames[static_cast<size_t>(kind)];
        return type;
    }

    const AvroType* parse(const Node* json, Place place) {
        if (++place.depth > kDepthMax)
            return fail(fmt::format("the schema is nested deeper than {} levels", kDepthMax));
        if (has_tag(json, Tag::Array)) return parse_union(json, place);
        const Node* word = has_tag(json, Tag::Object) ? json->member("type") : json;
        if (!has_tag(word, Tag::Text))
            return fail("a type must be a name, an array, or an object whose \"type\" is a name");
        const auto kind = avro_kind_named(word->text());
        if (!kind || (word == json && *kind > AvroKind::String))
            return defined(word->text(), place);
        AvroType& type = add(*kind, json, place);
        if (type.named() && !define(type, place)) return nullptr;
        if (!parse_parts(type, place)) return nullptr;
        read_avro_logical_type(type);
        type.meaning = avro_meaning_of(type);
        return &type;
    }

    bool define(AvroType& type, Place place) {
        const std::string_view name = text_of(type.json->member("name"));
        const Node* space = type.json->member("namespace");
        type.full_name =
            avro_full_name(name, has_tag(space, Tag::Text) ? space->text() : place.space);
        if (type.full_name.size() > kFullNameBytesMax)
            return refuse(type, fmt::format("has a name of more than {} bytes", kFullNameBytesMax));
        if (type.name().empty()) return refuse(type, "has no name");
        if (avro_kind_named(type.name()).value_or(AvroKind::Record) <= AvroKind::String)
            return refuse(type, "has the name of a primitive type");
        // Two references may each hold a copy of one type.
        const auto earlier = names_.find(type.full_name);
        if (earlier != names_.end() && earlier->second.document == place.document)
            return refuse(type, "is defined twice");
        names_[type.full_name] = {&type, place.document};
        return true;
    }

    bool parse_parts(AvroType& type, Place place) {
        if (type.kind == AvroKind::Record) return parse_fields(type, place);
        if (type.kind == AvroKind::Enum) return parse_symbols(type);
        if (type.kind == AvroKind::Fixed) {
            const int size = avro_count(type.json->member("size"));
            type.size = static_cast<size_t>(size);
            return size >= 0 || refuse(type, "needs a \"size\"");
        }
        if (type.kind <= AvroKind::String) return true;
        const std::string_view part = type.kind == AvroKind::Array ? "items" : "values";
        const Node* items = type.json->member(part);
        type.items = items != nullptr
                         ? parse(items, place)
                         : fail(fmt::format("the type {} needs \"{}\"", type.full_name, part));
        return type.items != nullptr;
    }

    bool parse_fields(AvroType& record, Place place) {
        const Node* fields = record.json->member("fields");
        if (!has_tag(fields, Tag::Array)) return refuse(record, "needs an array \"fields\"");
        place.space = record.space();
        std::set<std::string_view> names;
        for (const Node* field : elements_of(fields)) {
            const std::string_view name = text_of(member_of(field, "name"));
            if (name.empty()) return refuse(record, "has a field without a name");
            if (!names.insert(name).second)
                return refuse(record, "has two fields named " + quoted_name(name));
            const AvroType* type = parse(field->member("type"), place);
            if (type == nullptr) {
                if (!problem_.starts_with("field "))
                    problem_ = fmt::format("field {}: {}", quoted_name(name), problem_);
                return false;
            }
            record.fields.push_back({name, type, field});
        }
        return true;
    }

    bool parse_symbols(AvroType& type) {
        const Node* symbols = type.json->member("symbols");
        if (!has_tag(symbols, Tag::Array)) return refuse(type, "needs an array \"symbols\"");
        std::set<std::string_view> seen;
        for (const Node* symbol : elements_of(symbols)) {
            if (symbol->tag != Tag::Text) return refuse(type, "has a symbol that is no string");
            if (!seen.insert(symbol->text()).second)
                return refuse(type, "repeats the symbol " + quoted_name(symbol->text()));
            type.symbols.push_back(symbol->text());
        }
        return true;
    }

    const AvroType* parse_union(const Node* json, Place place) {
        AvroType& type = add(AvroKind::Union, json, place);
        std::set<std::string_view> full_names;
        std::map<std::string_view, size_t> short_names;
        for (const Node* element : elements_of(json)) {
            if (element->tag == Tag::Array) return fail("a union contains a union");
            const AvroType* branch = parse(element, place);
            if (branch == nullptr) return nullptr;
            if (!full_names.insert(branch->full_name).second)
                return fail(fmt::format("a union has {} twice", quoted_name(branch->full_name)));
            ++short_names[branch->name()];
            type.fields.push_back({branch->name(), branch, nullptr});
            if (branch->kind != AvroKind::Null) ++type.size;
        }
        for (AvroField& branch : type.fields) {
            if (short_names[branch.name] > 1) branch.name = branch.type->full_name;
        }
        return &type;
    }

    const SchemaSource& source_;
    AvroSchema& schema_;
    std::vector<bool> begun_;
    std::map<std::string, Definition, std::less<>> names_;
    std::string problem_;
};

}  // namespace

std::string avro_full_name(std::string_view name, std::string_view space) {
    if (name.starts_with('.') && name.rfind('.') == 0) return std::string(name.substr(1));
    if (space.empty() || name.find('.') != std::string_view::npos) return std::string(name);
    return fmt::format("{}.{}", space, name);
}

Result<std::unique_ptr<Schema>> parse_avro(const SchemaSource& source) {
    auto schema = std::make_unique<AvroSchema>();
    MILLRACE_TRY(AvroParser(source, *schema).run());
    return std::unique_ptr<Schema>(std::move(schema));
}

}  // namespace millrace::schema
