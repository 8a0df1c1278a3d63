// src/columns/type.cc: makes, compares and names types.
#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

#include "columns/type_names.h"
#include "millrace/columns/schema.h"

namespace millrace::columns {
namespace {

/// In the order of Kind.
constexpr std::string_view kKindNames[] = {"boolean", "byte",      "short",   "integer", "long",
                                           "float",   "double",    "decimal", "string",  "binary",
                                           "date",    "timestamp", "struct",  "array",   "map"};
constexpr std::string_view kFormatNames[] = {"raw", "json", "registry"};

/// Takes a number and the character after it off the text. -1 if they are not there.
int take_type_argument(std::string_view& text, char after) {
    const auto trim = [&] {
        text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
    };
    trim();
    int value = -1;
    const char* const end = std::from_chars(text.data(), text.data() + text.size(), value).ptr;
    text.remove_prefix(static_cast<size_t>(end - text.data()));
    trim();
    if (!text.starts_with(after)) return -1;
    text.remove_prefix(1);
    return value;
}

}  // namespace

std::optional<Format> parse_format(std::string_view name) {
    for (size_t i = 0; i < std::size(kFormatNames); ++i)
        if (kFormatNames[i] == name) return static_cast<Format>(i);
    return {};
}

Type Type::of(Kind kind) {
    Type type;
    type.kind = kind;
    return type;
}

Type Type::decimal(int precision, int scale) {
    Type type = of(Kind::Decimal);
    type.precision = static_cast<uint8_t>(precision);
    type.scale = static_cast<uint8_t>(scale);
    return type;
}

Type Type::struct_of(std::vector<Field> members) {
    Type type = of(Kind::Struct);
    type.children = std::move(members);
    return type;
}

Type Type::array_of(Type element) {
    Type type = of(Kind::Array);
    type.children.push_back(Field::wanted("element", std::move(element)));
    return type;
}

Type Type::map_of(Type value) {
    Type type = of(Kind::Map);
    type.children.push_back(Field::wanted("key", of(Kind::String)));
    type.children.push_back(Field::wanted("value", std::move(value)));
    return type;
}

Type Type::wrapped(Type type) {
    type.form = Form::Wrapped;
    return type;
}

Type& Type::innermost() { return kind > Kind::Struct ? children.back().type.innermost() : *this; }

const Type& Type::innermost() const {
    return kind > Kind::Struct ? children.back().type.innermost() : *this;
}

bool Type::operator==(const Type& other) const {
    return kind == other.kind && precision == other.precision && scale == other.scale &&
           form == other.form && children == other.children;
}

Field Field::wanted(std::string source, Type type) {
    Field field;
    field.name = source;
    field.source = std::move(source);
    field.type = std::move(type);
    return field;
}

std::string type_name(const Type& type) {
    std::string name(kKindNames[static_cast<size_t>(type.kind)]);
    if (type.kind == Kind::Decimal)
        return name + "(" + std::to_string(type.precision) + "," + std::to_string(type.scale) + ")";
    if (!type.nested()) return name;
    name += '<';
    for (const Field& child : type.children) {
        if (&child != type.children.data()) name += ',';
        if (type.kind == Kind::Struct) name.append(child.name).append(":");
        name += type_name(child.type);
    }
    return name + '>';
}

std::optional<Type> primitive_named(std::string_view name) {
    if (constexpr std::string_view kDecimal = "decimal("; name.starts_with(kDecimal)) {
        name.remove_prefix(kDecimal.size());
        const int precision = take_type_argument(name, ',');
        const int scale = take_type_argument(name, ')');
        if (precision < 1 || precision > kDecimalDigitsMax || scale < 0 || scale > precision)
            return {};
        if (!name.empty()) return {};
        return Type::decimal(precision, scale);
    }
    if (name == "decimal") return Type::decimal(10, 0);
    for (size_t i = 0; i < static_cast<size_t>(Kind::Struct); ++i)
        if (kKindNames[i] == name) return Type::of(static_cast<Kind>(i));
    return {};
}

}  // namespace millrace::columns
