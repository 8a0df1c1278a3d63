// src/schema/avro_encode.cc: from JSON to Avro's binary encoding.
#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <limits>

#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "schema/avro.h"
#include "schema/payload_encoding.h"

namespace millrace::schema {
namespace {

constexpr size_t kEncodedBytesMax = size_t{32} << 20;  // defaults may be much larger than the JSON
constexpr int kEncodedDecimalDigitsMax = 1000;

/// The digits of `text` times 10^scale, or nothing if that is not whole.
std::optional<std::string> unscaled_digits(std::string_view text, int scale) {
    int exponent = 0;
    if (const size_t mark = text.find_first_of("eE"); mark != std::string_view::npos) {
        const char* const end = text.data() + text.size();
        const char* const begin = text.data() + mark + (text.substr(mark + 1, 1) == "+" ? 2 : 1);
        const auto read = std::from_chars(begin, end, exponent);
        if (read.ec != std::errc() || read.ptr != end) return {};
        text = text.substr(0, mark);
    }
    const size_t point = std::min(text.find('.'), text.size());
    const std::string_view fraction = text.substr(std::min(point + 1, text.size()));
    std::string digits = std::string(text.substr(0, point)).append(fraction);
    if (digits.empty() || !std::ranges::all_of(digits, is_digit)) return {};
    int64_t zeros = int64_t{scale} + exponent - std::ssize(fraction);
    for (; zeros < 0 && digits.ends_with('0'); ++zeros)
        digits.pop_back();
    digits.erase(0, digits.find_first_not_of('0'));
    if (digits.empty()) return digits;
    if (zeros < 0 || zeros > kEncodedDecimalDigitsMax) return {};
    return digits.append(static_cast<size_t>(zeros), '0');
}

/// Two's complement, the most significant byte first.
std::optional<std::string> decimal_bytes(std::string_view text, const AvroType& type) {
    const bool has_sign = text.starts_with('-');
    const auto digits = unscaled_digits(text.substr(has_sign ? 1 : 0), type.scale);
    if (!digits || std::ssize(*digits) > std::min(type.precision, kEncodedDecimalDigitsMax))
        return {};
    const bool negative = has_sign && !digits->empty();
    std::string bytes(digits->size() / 2 + 2, '\0');  // the least significant first
    for (const char digit : *digits) {
        int carry = negative ? '0' - digit : digit - '0';
        for (char& byte : bytes) {
            carry += static_cast<uint8_t>(byte) * 10;
            byte = static_cast<char>(carry & 0xFF);
            carry >>= 8;
        }
    }
    const char fill = negative ? '\xFF' : '\0';
    while (bytes.size() > 1 && bytes.back() == fill &&
           ((bytes[bytes.size() - 2] & 0x80) != 0) == negative) {
        bytes.pop_back();
    }
    if (type.kind == AvroKind::Fixed && bytes.size() < type.size && type.size < kEncodedBytesMax)
        bytes.resize(type.size, fill);
    std::ranges::reverse(bytes);
    return bytes;
}

std::optional<std::string> uuid_bytes(std::string_view text) {
    std::string digits(text);
    std::erase(digits, '-');
    std::string bytes;
    for (size_t i = 0; i < digits.size(); i += 2) {
        if (hex_value(digits[i]) < 0 || hex_value(digits[i + 1]) < 0) return {};
        bytes += static_cast<char>(hex_value(digits[i]) * 16 + hex_value(digits[i + 1]));
    }
    return bytes;
}

/// In a default, each character up to U+00FF is one byte.
std::string default_bytes(std::string_view text) {
    std::string bytes;
    for (const char c : text) {
        if ((c & 0xC0) != 0x80 || bytes.empty())
            bytes += c;
        else
            bytes.back() = static_cast<char>((bytes.back() & 3) << 6 | (c & 0x3F));
    }
    return bytes;
}

/// In the ticks of the type, if nothing is lost.
std::optional<int64_t> ticks_of(std::string_view text, int64_t per_second) {
    constexpr int64_t kMicrosPerSecond = 1'000'000;
    const std::optional<int64_t> micros = parse_timestamp(text);
    if (!micros) return {};
    const size_t point = text.find('.');
    std::string digits(point == std::string_view::npos ? "" : text.substr(point + 1));
    digits.resize(std::min(digits.size(), digits.find_first_not_of("0123456789")));
    digits.resize(9, '0');
    const columns::Int128 nanos = columns::Int128{*micros} * 1000 + std::stoi(digits.substr(6));
    const int64_t nanos_per_tick = kMicrosPerSecond * 1000 / per_second;
    const columns::Int128 ticks = nanos / nanos_per_tick;
    if (nanos % nanos_per_tick != 0 || ticks != static_cast<int64_t>(ticks)) return {};
    return static_cast<int64_t>(ticks);
}

class AvroEncoder {
  public:
    Result<std::string> run(const AvroType& root, const Node& json) {
        if (!value(root, json, 0)) return mismatch_.status();
        return std::move(out_);
    }

  private:
    bool is_no(const AvroType& type) {
        return mismatch_.is(fmt::format("is not a value of the type {}",
                                        type.logical != AvroLogical::None
                                            ? quoted_name(text_of(type.json->member("logicalType")))
                                            : quoted_name(type.full_name)));
    }

    void append_text(std::string_view text) {
        append_zigzag(out_, std::ssize(text));
        out_ += text;
    }

    bool value(const AvroType& type, const Node& json, size_t depth) {
        if (++depth > kDepthMax || ++steps_ > kCompareStepsMax || out_.size() > kEncodedBytesMax)
            return mismatch_.is("is too large or too deeply nested");
        switch (type.kind) {
            case AvroKind::Null: return json.tag == Tag::Null || is_no(type);
            case AvroKind::Boolean:
                out_ += is_true(&json) ? '\1' : '\0';
                return json.tag == Tag::Boolean || is_no(type);
            case AvroKind::Int:
            case AvroKind::Long: return integer(type, json) || is_no(type);
            case AvroKind::Float: return real<float, uint32_t>(json) || is_no(type);
            case AvroKind::Double: return real<double, uint64_t>(json) || is_no(type);
            case AvroKind::String:
                append_text(text_of(&json));
                return json.tag == Tag::Text || is_no(type);
            case AvroKind::Bytes:
            case AvroKind::Fixed: return binary(type, json);
            case AvroKind::Enum: {
                const auto found = std::ranges::find(type.symbols, text_of(&json));
                append_zigzag(out_, found - type.symbols.begin());
                return found != type.symbols.end() || is_no(type);
            }
            case AvroKind::Array:
                return json.tag == Tag::Array ? elements(type, json, depth) : is_no(type);
            case AvroKind::Map:
                return json.tag == Tag::Object ? entries(type, json, depth) : is_no(type);
            case AvroKind::Record:
                return json.tag == Tag::Object ? record(type, json, depth) : is_no(type);
            case AvroKind::Union: return branch(type, json, depth);
        }
        return false;
    }

    bool integer(const AvroType& type, const Node& json) {
        std::optional<long double> number = number_of(&json);
        if (json.tag == Tag::Text && type.logical == AvroLogical::Date)
            number = parse_date(json.text());
        if (json.tag == Tag::Text && type.logical == AvroLogical::Timestamp)
            number = ticks_of(json.text(), type.ticks);
        const long double limit = type.kind == AvroKind::Int ? 0x1p31L : 0x1p63L;
        if (!number || std::floor(*number) != *number || *number < -limit || *number >= limit)
            return false;
        append_zigzag(out_, static_cast<int64_t>(*number));
        return true;
    }

    template <class Real, class Bits>
    bool real(const Node& json) {
        Real number = 0;
        if (json.tag == Tag::Real) {
            number = static_cast<Real>(json.real);
        } else {
            const std::string_view word = text_of(&json);
            if (json.tag != Tag::Number && word != "NaN" && word != "Infinity" &&
                word != "-Infinity") {
                return false;
            }
            if (std::from_chars(json.data, json.data + json.size, number).ec != std::errc())
                return false;
        }
        for (size_t i = 0; i < sizeof(Bits); ++i)
            out_ += static_cast<char>(std::bit_cast<Bits>(number) >> (8 * i));
        return true;
    }

    bool binary(const AvroType& type, const Node& json) {
        if (json.tag != Tag::Text && json.tag != Tag::Number) return is_no(type);
        std::optional<std::string> bytes;
        if (in_default_) {
            bytes = default_bytes(json.text());
        } else if (type.logical == AvroLogical::Decimal) {
            bytes = decimal_bytes(json.text(), type);
        } else if (type.logical == AvroLogical::Uuid) {
            bytes = uuid_bytes(json.text());
        }
        // Decoder::json() prints a decimal of more than 38 digits as bytes.
        const bool may_be_base64 =
            type.logical == AvroLogical::None ||
            (type.precision > columns::kDecimalDigitsMax &&
             json.text().find_first_not_of("0123456789.+-eE") != std::string_view::npos);
        if (!bytes && may_be_base64 && json.tag == Tag::Text) {
            const auto decoded = decode_base64(json.text());
            if (!decoded) return mismatch_.is("is not Base64");
            bytes.emplace(decoded->begin(), decoded->end());
        }
        if (!bytes || (type.kind == AvroKind::Fixed && bytes->size() != type.size))
            return is_no(type);
        if (type.kind == AvroKind::Bytes) append_zigzag(out_, std::ssize(*bytes));
        out_ += *bytes;
        return true;
    }

    bool elements(const AvroType& type, const Node& json, size_t depth) {
        const std::vector<const Node*> all = elements_of(&json);
        if (!all.empty()) append_zigzag(out_, std::ssize(all));
        for (size_t i = 0; i < all.size(); ++i) {
            if (!value(*type.items, *all[i], depth)) return mismatch_.in(i);
        }
        out_ += '\0';
        return true;
    }

    bool entries(const AvroType& type, const Node& json, size_t depth) {
        const std::vector<JsonMember> all = members_of(&json);
        if (!all.empty()) append_zigzag(out_, std::ssize(all));
        for (const auto& [name, member] : all) {
            append_text(name);
            if (!value(*type.items, *member, depth)) return mismatch_.in(name);
        }
        out_ += '\0';
        return true;
    }

    bool record(const AvroType& type, const Node& json, size_t depth) {
        static constexpr Node kNull{};
        auto given = members_by_name(&json);
        std::vector<const Node*> values;
        for (const AvroField& field : type.fields) {
            auto found = given.extract(field.name);
            values.push_back(found ? found.mapped() : nullptr);
        }
        if (!given.empty() && !in_default_) {
            mismatch_.is("is not a field of " + quoted_name(type.full_name));
            return mismatch_.in(given.begin()->first);
        }
        for (size_t i = 0; i < values.size(); ++i) {
            const AvroField& field = type.fields[i];
            const Node* member = values[i] != nullptr ? values[i] : field.json->member("default");
            const bool outer = std::exchange(in_default_, in_default_ || values[i] == nullptr);
            const bool ok = value(*field.type, member != nullptr ? *member : kNull, depth);
            in_default_ = outer;
            if (!ok && member == nullptr) mismatch_.is("is missing");
            if (!ok) return mismatch_.in(field.name);
        }
        return true;
    }

    /// The branch that {"NAME": value} names, or else the first one that takes the value.
    bool branch(const AvroType& type, const Node& json, size_t depth) {
        const size_t mark = out_.size();
        const auto takes = [&](size_t index, const Node& inner) {
            out_.resize(mark);
            append_zigzag(out_, static_cast<int64_t>(index));
            return value(*type.fields[index].type, inner, depth);
        };
        const std::vector<JsonMember> members = members_of(&json);
        for (size_t i = 0; members.size() == 1 && i < type.fields.size(); ++i) {
            const AvroField& one = type.fields[i];
            const bool is_named =
                members[0].name == one.name || members[0].name == one.type->full_name;
            if (is_named && !in_default_ && takes(i, *members[0].value)) return true;
        }
        // Text could pass for Base64, and a double would lose digits as a float.
        for (const bool is_last_resort : {false, true}) {
            for (size_t i = 0; i < type.fields.size(); ++i) {
                const AvroKind kind = type.fields[i].type->kind;
                const bool is_inexact =
                    kind == AvroKind::Bytes || kind == AvroKind::Fixed || kind == AvroKind::Float;
                if (kind == AvroKind::Null && json.tag != Tag::Null) continue;
                if ((is_inexact && !in_default_) == is_last_resort && takes(i, json)) return true;
            }
        }
        return type.size == 1 ? false : mismatch_.is("is not a value of any type of its union");
    }

    std::string out_;
    Mismatch mismatch_;
    size_t steps_ = 0;
    bool in_default_ = false;
};

}  // namespace

Result<std::string> avro_encode(const AvroType& root, const Node& json) {
    return AvroEncoder().run(root, json);
}

}  // namespace millrace::schema
