// src/columns/fit.cc: converts a value to its column's type if nothing is lost.
#include "columns/fit.h"

#include <charconv>
#include <cmath>
#include <limits>
#include <optional>

#include "columns/column_edits.h"
#include "columns/scalars.h"
#include "millrace/base/dates.h"
#include "millrace/base/utf8.h"

namespace millrace::columns {
namespace {

/// A JSON number of up to 15 characters without an exponent: digits / 10^places.
struct ShortNumber {
    int64_t digits = 0;
    size_t places = 0;
};

[[gnu::always_inline]] inline std::optional<ShortNumber> short_number(const Node& value) {
    constexpr size_t kCharactersMax = 15;
    if (value.tag != Tag::Number || value.size > kCharactersMax) return {};
    const bool negative = value.data[0] == '-';
    ShortNumber number;
    for (size_t i = negative ? 1 : 0; i < value.size; ++i) {
        const auto digit = static_cast<unsigned>(value.data[i] - '0');
        if (digit <= 9) [[likely]] {
            number.digits = number.digits * 10 + digit;
        } else if (value.data[i] == '.') {
            number.places = value.size - i - 1;
        } else {
            return {};
        }
    }
    if (negative && number.digits == 0) return {};  // a double keeps that sign
    if (negative) number.digits = -number.digits;
    return number;
}

/// Both operands are exact as doubles, so the quotient is the nearest double.
double nearest_double(ShortNumber number) {
    constexpr double kPowers[] = {1,   1e1, 1e2, 1e3,  1e4,  1e5,  1e6,
                                  1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13};
    return static_cast<double>(number.digits) / kPowers[number.places];
}

std::optional<int64_t> as_long(const Node& value) {
    if (value.tag == Tag::Number || value.tag == Tag::Decimal) return whole(value.text());
    if (value.tag == Tag::Integer) return value.integer;
    if (value.tag == Tag::Real && value.real >= -0x1p63 && value.real < 0x1p63 &&
        value.real == std::trunc(value.real))
        return static_cast<int64_t>(value.real);
    return {};
}

template <class T>
bool push_within(Column& column, std::optional<int64_t> value,
                 int64_t lowest = std::numeric_limits<T>::min(),
                 int64_t highest = std::numeric_limits<T>::max()) {
    if (!value || *value < lowest || *value > highest) return false;
    push_number(column, static_cast<T>(*value));
    return true;
}

/// A number with a fraction or an exponent becomes the nearest T. An integer must be exact.
template <class T>
bool push_floating(Column& column, const Node& value) {
    constexpr int64_t kExactMax = int64_t{1} << std::numeric_limits<T>::digits;
    if (value.tag == Tag::Real) {
        const auto narrowed = static_cast<T>(value.real);
        if (narrowed != value.real && !std::isnan(value.real)) return false;
        push_number(column, narrowed);
        return true;
    }
    if (value.tag != Tag::Number || is_plain_integer(value.text()))
        return push_within<T>(column, as_long(value), -kExactMax, kExactMax);
    T nearest = 0;
    if (std::from_chars(value.data, value.data + value.size, nearest).ec != std::errc())
        return false;
    push_number(column, nearest);
    return true;
}

bool push_decimal(Column& column, const Type& type, const Node& value) {
    std::optional<Int128> unscaled;
    if (value.tag == Tag::Integer)
        unscaled = scaled(std::to_string(value.integer), type.precision, type.scale);
    else if (value.tag == Tag::Number || value.tag == Tag::Decimal ||
             (value.tag == Tag::Text && is_number(value.text())))
        unscaled = scaled(value.text(), type.precision, type.scale);
    if (unscaled) push_number(column, *unscaled);
    return unscaled.has_value();
}

std::optional<int64_t> as_micros(const Node& value) {
    if (value.tag == Tag::Timestamp) return value.integer;
    if (value.tag == Tag::Date) {
        const bool is_in_range = value.integer >= kFirstDay && value.integer <= kLastDay;
        return is_in_range ? std::optional(value.integer * kMicrosPerDay) : std::nullopt;
    }
    if (value.tag == Tag::Text) return parse_written_time(value.text());
    if (value.tag != Tag::Number) return {};
    // As seconds these are the years 2001 to 2096, and as milliseconds five weeks of 1970.
    constexpr Int128 kFirstSecond = 1'000'000'000;
    constexpr Int128 kLastSecond = 3'999'999'999;
    constexpr Int128 kNanosPerSecond = 1'000'000'000;
    if (const Int128 nanos = scaled(value.text(), 19, 9).value_or(0);
        nanos / kNanosPerSecond >= kFirstSecond && nanos / kNanosPerSecond <= kLastSecond) {
        return static_cast<int64_t>(nanos / 1000);
    }
    const std::optional<Int128> micros = scaled(value.text(), 18, 3);  // of milliseconds
    if (!micros) return {};
    return static_cast<int64_t>(*micros);
}

/// Only a declared column reads a time or a decimal from a value of another type. In a schema's
/// column, JSON Schema's dates and times are text.
bool may_parse(const Type& type, const Node& value, Format format) {
    if (format == Format::Json) return type.form != Form::Plain;
    return value.tag == Tag::Text && type.kind != Kind::Decimal;
}

std::optional<int64_t> as_days(const Node& value) {
    if (value.tag == Tag::Date) return value.integer;
    if (value.tag == Tag::Text) return parse_date(value.text());
    return {};
}

bool push_binary(Column& column, const Node& value, Format format) {
    if (value.tag != Tag::Text && value.tag != Tag::Bytes) return false;
    if (format != Format::Json) {
        push_bytes(column, value.text());
        return true;
    }
    const std::optional<std::string> bytes = parse_base64(value.text());
    if (bytes) push_bytes(column, *bytes);
    return bytes.has_value();
}

bool push_digits(Column& column, const Node& value) {
    if (value.tag == Tag::Integer) push_bytes(column, std::to_string(value.integer));
    if (value.tag == Tag::Number || value.tag == Tag::Decimal) push_bytes(column, value.text());
    return value.tag == Tag::Integer || value.tag == Tag::Number || value.tag == Tag::Decimal;
}

/// `time` has its unit. Only a column with a unit takes it converted.
bool push_time_of_day(Column& column, const Type& type, Node time) {
    constexpr int64_t kStep = 1000;
    const int wanted = unit_digits(type.form);
    if (wanted == 0) return false;
    for (int digits = time.scale; digits < wanted; digits += 3)
        if (__builtin_mul_overflow(time.integer, kStep, &time.integer)) return false;
    for (int digits = time.scale; digits > wanted; digits -= 3, time.integer /= kStep)
        if (time.integer % kStep != 0) return false;
    return push_if_fits(column, type, time, Format::Registry);
}

}  // namespace

bool push_if_fits(Column& column, const Type& type, const Node& value, Format format) {
    switch (type.kind) {
        case Kind::String:
            if (type.form == Form::Digits) return push_digits(column, value);
            if (value.tag != Tag::Text && (value.tag != Tag::Bytes || !is_utf8(value.text())))
                return false;
            push_bytes(column, value.text());
            return true;
        case Kind::Boolean:
            if (value.tag != Tag::Boolean) return false;
            push_bit(column.values, column.length, value.integer != 0);
            end_value(column);
            return true;
        case Kind::Byte: return push_within<int8_t>(column, as_long(value), -128, 127);
        case Kind::Short: return push_within<int16_t>(column, as_long(value));
        case Kind::Integer: return push_within<int32_t>(column, as_long(value));
        case Kind::Long:
            if (const auto number = short_number(value); number && number->places == 0) {
                push_number(column, number->digits);
                return true;
            }
            return push_within<int64_t>(column, as_long(value));
        case Kind::Float: return push_floating<float>(column, value);
        case Kind::Double:
            if (const auto number = short_number(value)) {
                push_number(column, nearest_double(*number));
                return true;
            }
            return push_floating<double>(column, value);
        case Kind::Decimal:
            return (value.tag != Tag::Text || may_parse(type, value, format)) &&
                   push_decimal(column, type, value);
        case Kind::Binary: return push_binary(column, value, format);
        case Kind::Date:
            if (value.tag != Tag::Date && !may_parse(type, value, format)) return false;
            return push_within<int32_t>(column, as_days(value), kFirstDay, kLastDay);
        case Kind::Timestamp:
            if (value.tag != Tag::Timestamp && value.tag != Tag::Date &&
                !may_parse(type, value, format))
                return false;
            return push_within<int64_t>(column, as_micros(value), kFirstMicros, kLastMicros);
        default: return false;
    }
}

bool push_meaning(Column& column, const Type& type, const Node& converted) {
    if (converted.tag == Tag::Integer && converted.scale > 0)
        return push_time_of_day(column, type, converted);
    if (converted.tag != Tag::Text) return push_if_fits(column, type, converted, Format::Registry);
    if (type.form == Form::Digits) push_bytes(column, converted.text());
    return type.form == Form::Digits;
}

bool push_original(Column& column, const Type& type, const Node& original, Format format) {
    const bool is_logical = type.kind == Kind::Date || type.kind == Kind::Timestamp ||
                            type.kind == Kind::Decimal || type.form >= Form::Digits;
    return !is_logical && push_if_fits(column, type, original, format);
}

}  // namespace millrace::columns
