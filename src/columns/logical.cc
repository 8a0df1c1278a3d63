// src/columns/logical.cc: the names of logical types, and their conversions.
#include "millrace/columns/logical.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <utility>

#include "columns/scalars.h"
#include "millrace/base/dates.h"
#include "millrace/columns/value.h"

namespace millrace::columns {
namespace {

/// A larger decimal stays as it was written.
constexpr size_t kDecimalBytesMax = 256;
constexpr int64_t kDecimalScaleMax = 1000;
/// PostgreSQL's infinity and -infinity, as Debezium sends them. They become the last and the first
/// time that readers can show, so that comparisons give the source's result.
/// Its releases differ in the numbers.
constexpr int64_t kInfiniteDays[] = {-2'147'472'692, 2'146'033'979};
constexpr int64_t kNegativeInfiniteDay = -2'147'472'691;
constexpr int64_t kInfiniteCounts[] = {9'223'372'036'825'200'000, INT64_MAX};
constexpr int64_t kNegativeInfiniteCounts[] = {-9'223'372'036'832'400'000, INT64_MIN};

constexpr std::pair<std::string_view, Meaning> kConnectNames[] = {
    {"io.debezium.time.Date", Meaning::Days},
    {"io.debezium.time.Timestamp", Meaning::Millis},
    {"io.debezium.time.MicroTimestamp", Meaning::Micros},
    {"io.debezium.time.NanoTimestamp", Meaning::Nanos},
    {"io.debezium.time.Time", Meaning::DayMillis},
    {"io.debezium.time.MicroTime", Meaning::DayMicros},
    {"io.debezium.time.NanoTime", Meaning::DayNanos},
    {"org.apache.kafka.connect.data.Time", Meaning::DayMillis},
    {"io.debezium.time.ZonedTimestamp", Meaning::TimeText},
    {"io.debezium.data.VariableScaleDecimal", Meaning::DecimalText},
    {"org.apache.kafka.connect.data.Date", Meaning::Days},
    {"org.apache.kafka.connect.data.Timestamp", Meaning::Millis},
};

int parameter_or(std::string_view text, int otherwise) {
    std::from_chars(text.data(), text.data() + text.size(), otherwise);
    return otherwise;
}

std::optional<int64_t> integer_in(const Node* node) {
    if (node == nullptr) return {};
    if (node->tag == Tag::Integer) return node->integer;
    return node->tag == Tag::Number ? whole(node->text()) : std::nullopt;
}

/// Without a sign or leading zeros. `bytes` is a magnitude, the most significant byte first.
std::string digits_of_magnitude(std::string bytes) {
    std::string digits;
    for (size_t first = bytes.find_first_not_of('\0'); first != std::string::npos;
         first = bytes.find_first_not_of('\0', first)) {
        unsigned rest = 0;
        for (size_t i = first; i < bytes.size(); ++i) {
            rest = rest * 256 + static_cast<uint8_t>(bytes[i]);
            bytes[i] = static_cast<char>(rest / 10);
            rest %= 10;
        }
        digits += static_cast<char>('0' + rest);
    }
    std::ranges::reverse(digits);
    return digits;
}

std::string twos_complement_text(std::string bytes, int64_t scale) {
    const bool negative = !bytes.empty() && (bytes[0] & 0x80) != 0;
    bool carry = true;
    for (size_t i = bytes.size(); negative && i-- > 0;) {
        bytes[i] = static_cast<char>(~bytes[i] + (carry ? 1 : 0));
        carry = carry && bytes[i] == 0;
    }
    std::string text = digits_of_magnitude(std::move(bytes));
    if (scale < 0 && !text.empty()) text.append(static_cast<size_t>(-scale), '0');
    const auto places = static_cast<size_t>(std::max<int64_t>(scale, 0));
    if (text.size() <= places) text.insert(0, places + 1 - text.size(), '0');
    if (places > 0) text.insert(text.size() - places, ".");
    return negative ? "-" + text : text;
}

std::optional<std::string> decimal_in(const Node& original, int64_t scale) {
    if (original.tag == Tag::Number) return std::string(original.text());
    const Node* unscaled = &original;
    if (original.tag == Tag::Object) {
        const std::optional<int64_t> own = integer_in(original.member("scale"));
        unscaled = original.member("value");
        if (!own || unscaled == nullptr) return {};
        scale = *own;
    }
    if (unscaled->tag != Tag::Bytes && unscaled->tag != Tag::Text) return {};
    const std::optional<std::string> bytes = unscaled->tag == Tag::Bytes
                                                 ? std::string(unscaled->text())
                                                 : parse_base64(unscaled->text());
    if (!bytes || bytes->size() > kDecimalBytesMax) return {};
    if (scale < -kDecimalScaleMax || scale > kDecimalScaleMax) return {};
    return twos_complement_text(*bytes, scale);
}

std::optional<int64_t> micros_in(const Node& original, const Logical& logical) {
    const Meaning meaning = logical.meaning;
    const std::optional<int64_t> count = integer_in(&original);
    const std::string_view text = original.tag == Tag::Text ? original.text() : std::string_view();
    const int64_t special = logical.is_of_connect ? count.value_or(0) : 0;
    if (std::ranges::count(kInfiniteCounts, special) > 0 || text == "infinity") return kLastMicros;
    if (std::ranges::count(kNegativeInfiniteCounts, special) > 0 || text == "-infinity")
        return kFirstMicros;
    if (meaning == Meaning::TimeText) return parse_written_time(text);
    if (!count || meaning == Meaning::Micros) return count;
    if (meaning == Meaning::Nanos) return *count / 1000 - (*count % 1000 < 0 ? 1 : 0);
    if (*count < kFirstMicros / 1000 || *count > kLastMicros / 1000) return {};
    return *count * 1000;
}

std::optional<int64_t> days_in(const Node& original, const Logical& logical) {
    if (logical.meaning == Meaning::Days) {
        const std::optional<int64_t> days = integer_in(&original);
        if (!logical.is_of_connect) return days;
        if (std::ranges::count(kInfiniteDays, days.value_or(0)) > 0) return kLastDay;
        return days == kNegativeInfiniteDay ? kFirstDay : days;
    }
    const auto part = [&](const char* name) {
        return integer_in(original.member(name)).value_or(0);
    };
    return parse_date(fmt::format("{:04}-{:02}-{:02}", part("year"), part("month"), part("day")));
}

int day_digits(Meaning meaning) {
    return meaning == Meaning::DayMillis ? 3 : meaning == Meaning::DayMicros ? 6 : 9;
}

}  // namespace

Logical Logical::decimal(int precision, int scale) {
    const bool has_column =
        precision >= 1 && precision <= kDecimalDigitsMax && scale >= 0 && scale <= precision;
    return {has_column ? Meaning::Decimal : Meaning::DecimalText, precision, scale};
}

Logical Logical::of_connect(std::string_view name, std::string_view precision,
                            std::string_view scale) {
    if (name == "org.apache.kafka.connect.data.Decimal")
        return decimal(parameter_or(precision, kDecimalDigitsMax), parameter_or(scale, 0));
    for (const auto& [known, meaning] : kConnectNames)
        if (name == known) return {meaning, 0, 0, true};
    return {};
}

Type digits_type() {
    Type type = Type::of(Kind::String);
    type.form = Form::Digits;
    return type;
}

Type Logical::column_type() const {
    switch (meaning) {
        case Meaning::Days:
        case Meaning::CivilDate: return Type::of(Kind::Date);
        case Meaning::Decimal: return Type::decimal(precision, scale);
        case Meaning::DecimalText:
        case Meaning::NumberText: return digits_type();
        case Meaning::DayMillis:
        case Meaning::DayMicros:
        case Meaning::DayNanos: {
            Type type = Type::of(Kind::Long);
            type.form = unit_form(day_digits(meaning));
            return type;
        }
        default: return Type::of(Kind::Timestamp);
    }
}

void Value::push_meaning(const Logical& logical, const Node& original) {
    switch (logical.meaning) {
        case Meaning::Days:
        case Meaning::CivilDate: {
            const int64_t days = days_in(original, logical).value_or(INT64_MAX);
            return days < kFirstDay || days > kLastDay ? null() : push_integer(Tag::Date, days);
        }
        case Meaning::Decimal:
        case Meaning::DecimalText: {
            const std::optional<std::string> digits = decimal_in(original, logical.scale);
            if (!digits) return null();
            push_text(logical.meaning == Meaning::Decimal ? Tag::Decimal : Tag::Text, *digits);
            nodes_.back().precision = static_cast<uint8_t>(logical.precision);
            nodes_.back().scale = static_cast<uint8_t>(logical.scale);
            return;
        }
        case Meaning::DayMillis:
        case Meaning::DayMicros:
        case Meaning::DayNanos: {
            const std::optional<int64_t> count = integer_in(&original);
            if (!count) return null();
            integer(*count);
            nodes_.back().scale = static_cast<uint8_t>(day_digits(logical.meaning));
            return;
        }
        case Meaning::NumberText:
            return original.tag == Tag::Number || original.tag == Tag::Text
                       ? push_text(Tag::Text, original.text())
                       : null();
        default: {
            const int64_t micros = micros_in(original, logical).value_or(INT64_MAX);
            return micros < kFirstMicros || micros > kLastMicros ? null() : timestamp(micros);
        }
    }
}

}  // namespace millrace::columns
