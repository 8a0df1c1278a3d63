// src/columns/declared_encodings.cc: decides on each value, and notes what it had to assume.
#include "columns/declared_encodings.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "columns/scalars.h"
#include "millrace/columns/unchanged.h"

namespace millrace::columns {
namespace {

/// Drops the members without an encoding. False if nothing has one.
bool keep_encoded(Type& type, RowWriter writer) {
    if (type.kind == Kind::Struct) {
        std::vector<Field> kept;
        for (Field& member : type.children)
            if (keep_encoded(member.type, writer)) kept.push_back(std::move(member));
        std::ranges::sort(kept, {}, &Field::source);
        type.children = std::move(kept);
        return !type.children.empty();
    }
    if (type.nested()) return keep_encoded(type.children.back().type, writer);
    if (type.kind == Kind::Decimal) return writer != RowWriter::Application;
    const bool is_time = type.kind == Kind::Date || type.kind == Kind::Timestamp;
    return unit_digits(type.form) > 0 || (writer == RowWriter::Connect && is_time);
}

/// A count of a coarser unit, for a year up to 2100, reads as a time within 48 days of 1970. Its
/// first second is a usual stand-in for "never".
bool may_be_coarser(const Node& number, Form unit) {
    constexpr int64_t kSeconds = int64_t{48} * 86'400;
    const int64_t second = unit == Form::Micros ? 1'000'000 : 1'000'000'000;
    const int64_t count = whole(number.text()).value_or(0);
    return count > -kSeconds * second && count < kSeconds * second && (count < 0 || count > second);
}

}  // namespace

DeclaredEncodings::DeclaredEncodings(const std::vector<Field>& declared, RowWriter writer,
                                     const Evidence& known, Evidence& seen)
    : row_type_(Type::struct_of(declared)), writer_(writer), known_(known), seen_(seen) {
    keep_encoded(row_type_, writer);
}

Logical DeclaredEncodings::meaning_of(const Node& value, const Type& type, std::string_view field) {
    if (type.kind == Kind::Decimal) {
        if (value.tag == Tag::Object && writer_ == RowWriter::Connect)
            return Logical::decimal(type.precision, type.scale);
        return value.tag == Tag::Text ? decimal_meaning(value.text(), type, field) : Logical();
    }
    if (value.tag == Tag::Text && value.text().ends_with("infinity")) return {Meaning::TimeText};
    if (value.tag != Tag::Number) return {};
    if (type.kind == Kind::Date) return {Meaning::Days};
    if (type.form == Form::Unknown) return timestamp_meaning(value, field);
    if (type.form != Form::Millis && may_be_coarser(value, type.form))
        seen_.note(Sign::GuessedUnit, field, time_);
    return {type.form == Form::Millis   ? Meaning::Millis
            : type.form == Form::Micros ? Meaning::Micros
                                        : Meaning::Nanos};
}

/// The coarsest unit that gives a year up to 9999. In microseconds, 1962 to 1978 also fit that as
/// milliseconds.
Logical DeclaredEncodings::timestamp_meaning(const Node& number, std::string_view field) {
    const std::optional<int64_t> count = whole(number.text());
    if (!count) return {};
    if (*count < kFirstMicros || *count > kLastMicros) return {Meaning::Nanos};
    if (*count < kFirstMicros / 1000 || *count > kLastMicros / 1000) return {Meaning::Micros};
    if (*count != 0) seen_.note(Sign::GuessedUnit, field, time_);
    return {Meaning::Millis};
}

int64_t DeclaredEncodings::last_seen(Sign sign, std::string_view field) const {
    return std::max(known_.time_of(sign, field).value_or(-1),
                    seen_.time_of(sign, field).value_or(-1));
}

/// "3999" is a number with decimal.handling.mode=string, and otherwise the Base64 of -2105475. The
/// field's latest other value decides.
Logical DeclaredEncodings::decimal_meaning(std::string_view text, const Type& type,
                                           std::string_view field) {
    const bool may_be_base64 =
        !text.empty() && text != "Infinity" && !is_mark_text(text) && parse_base64(text);
    Sign sign = may_be_base64 ? Sign::Base64Decimal : Sign::TextDecimal;
    if (!is_number(text)) {
        if (!may_be_base64 || writer_ != RowWriter::Connect) return {};
    } else if (may_be_base64) {
        const int64_t as_base64 = last_seen(Sign::Base64Decimal, field);
        const int64_t as_text = last_seen(Sign::TextDecimal, field);
        if (as_text >= as_base64) sign = as_text < 0 ? Sign::AmbiguousDecimal : Sign::TextDecimal;
    }
    seen_.note(sign, field, time_);
    return sign == Sign::Base64Decimal ? Logical::decimal(type.precision, type.scale) : Logical();
}

std::vector<Field> declared_columns(std::vector<Field> declared) {
    for (Field& field : declared) {
        if (field.type.kind == Kind::Timestamp) field.type.form = Form::Unknown;
        field.type.children = declared_columns(std::move(field.type.children));
    }
    return declared;
}

}  // namespace millrace::columns
