// tools/cli/records/record_filter.cc: reads conditions, and looks at records with them.
#include "cli/records/record_filter.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "cli/text/number_text.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kOperatorSigns = "=!~<>";
constexpr const char* kForm =
    "Write a condition such as key=abc, headers.trace~12, value.user.id=42 or $.total>=10. Repeat --where to require "
    "several conditions.";

[[noreturn]] void refuse(const std::string& text, const std::string& why) {
    throw Failure{kUsage, fmt::format("--where '{}': {}", text, why), kForm};
}

/// sign * 0.DIGITS * 10^exponent; the digits neither start nor end with a zero.
struct ExactDecimal {
    int sign = 0;
    int64_t exponent = 0;
    std::string digits;
};

/// Infinities and hexadecimal digits are text.
std::optional<ExactDecimal> decimal_of(std::string_view text) {
    const bool negative = text.starts_with('-');
    if (negative) text.remove_prefix(1);
    const std::string_view mantissa = text.substr(0, text.find_first_not_of("0123456789."));
    std::optional<int32_t> exponent = 0;
    if (mantissa.size() < text.size()) {
        const char letter = text[mantissa.size()];
        if (letter != 'e' && letter != 'E') return std::nullopt;
        exponent = java_number_of<int32_t>(text.substr(mantissa.size() + 1));
    }
    const size_t point = std::min(mantissa.find('.'), mantissa.size());
    std::string digits(mantissa);
    digits.erase(point, 1);
    if (!exponent || digits.empty() || digits.find('.') != std::string::npos) return std::nullopt;
    const size_t first = digits.find_first_not_of('0');
    if (first == std::string::npos) return ExactDecimal{};
    return ExactDecimal{negative ? -1 : 1,
                        *exponent + static_cast<int64_t>(point) - static_cast<int64_t>(first),
                        digits.substr(first, digits.find_last_not_of('0') - first + 1)};
}

/// Below, equal or above.
int order_of(std::string_view a, std::string_view b) {
    const auto sign = [](const auto& one, const auto& other) { return one < other ? -1 : one == other ? 0 : 1; };
    const auto y = decimal_of(b);
    const auto x = y ? decimal_of(a) : std::nullopt;
    if (!x || !y) return sign(a, b);
    if (x->sign != y->sign) return sign(x->sign, y->sign);
    return x->sign * sign(std::tie(x->exponent, x->digits), std::tie(y->exponent, y->digits));
}

bool record_contains(const record::RecordView& view, std::string_view text) {
    const auto is_in = [text](const std::optional<ByteView>& bytes) {
        return bytes && bytes->text().find(text) != std::string_view::npos;
    };
    if (text.empty() || is_in(view.key) || is_in(view.value)) return true;
    record::HeaderView header;
    for (auto walk = view.headers(); walk.next(header);) {
        if (header.key.find(text) != std::string_view::npos || is_in(header.value)) return true;
    }
    return false;
}

}  // namespace

RecordCondition::RecordCondition(const std::string& text) { read_operator(text, read_place(text)); }

size_t RecordCondition::read_place(const std::string& text) {
    constexpr std::string_view kHeaders = "headers.";
    if (text.starts_with(kHeaders)) {
        place_ = Place::Header;
        const size_t end = std::min(text.find_first_of(kOperatorSigns), text.size());
        header_ = text.substr(kHeaders.size(), end - kHeaders.size());
        if (header_.empty()) refuse(text, "the header name is missing");
        return end;
    }
    size_t at = 0;
    for (const auto& [word, place] : {std::pair{"key", Place::Key}, {"value", Place::Value}, {"$", Place::Value}}) {
        if (!text.starts_with(word)) continue;
        place_ = place;
        at = std::string_view(word).size();
    }
    if (at == 0) refuse(text, "the condition must start with key, value, headers. or $");
    while (at < text.size() && (text[at] == '.' || text[at] == '[')) at = read_step(text, at);
    return at;
}

/// `.name`, `[0]` or `["name"]`; where the next begins.
size_t RecordCondition::read_step(const std::string& text, size_t at) {
    if (text[at] == '.') {
        const size_t end = std::min(text.find_first_of(".[=!~<>", at + 1), text.size());
        if (end == at + 1) refuse(text, "a field name is missing after a dot");
        path_.emplace_back(text.substr(at + 1, end - at - 1));
        return end;
    }
    if (text.compare(at, 2, "[\"") == 0) {
        const size_t end = text.find("\"]", at + 2);
        if (end == std::string::npos) refuse(text, "a bracket is not closed");
        path_.emplace_back(text.substr(at + 2, end - at - 2));
        return end + 2;
    }
    const size_t end = text.find(']', at);
    const auto index = end == std::string::npos ? std::nullopt
                                                : number_of<size_t>(std::string_view(text).substr(at + 1, end - at - 1));
    if (!index) refuse(text, "brackets must contain a number or a name in double quotes");
    path_.emplace_back(*index);
    return end + 1;
}

void RecordCondition::read_operator(const std::string& text, size_t at) {
    if (at == text.size()) return;
    struct Sign {
        std::string_view text;
        Operator meaning;
    };
    constexpr Sign kSigns[] = {
        {"==", Operator::Equal},       {"!=", Operator::Unequal}, {"<=", Operator::LessOrEqual},
        {">=", Operator::GreaterOrEqual}, {"=", Operator::Equal},    {"~", Operator::Contains},
        {"<", Operator::Less},         {">", Operator::Greater},
    };
    for (const Sign& sign : kSigns) {
        if (!std::string_view(text).substr(at).starts_with(sign.text)) continue;
        operator_ = sign.meaning;
        wanted_ = text.substr(at + sign.text.size());
        return;
    }
    refuse(text, fmt::format("'{}' is not an operator", text.substr(at, 1)));
}

bool RecordCondition::compare(std::string_view text) const {
    switch (operator_) {
        case Operator::Exists: return true;
        case Operator::Contains: return text.find(wanted_) != std::string_view::npos;
        case Operator::Equal: return order_of(text, wanted_) == 0;
        case Operator::Unequal: return order_of(text, wanted_) != 0;
        case Operator::Less: return order_of(text, wanted_) < 0;
        case Operator::LessOrEqual: return order_of(text, wanted_) <= 0;
        case Operator::Greater: return order_of(text, wanted_) > 0;
        case Operator::GreaterOrEqual: return order_of(text, wanted_) >= 0;
    }
    return false;
}

/// What is not there is unequal to everything.
bool RecordCondition::holds(const std::optional<std::string_view>& text) const {
    return text ? compare(*text) : operator_ == Operator::Unequal;
}

bool RecordCondition::holds_in(std::optional<JsonText> json) const {
    for (const Step& step : path_) {
        if (!json) break;
        const auto* name = std::get_if<std::string>(&step);
        json = name != nullptr ? json->member(*name) : json->element(std::get<size_t>(step));
    }
    if (!json || (json->is_null() && wanted_ != "null")) return holds(std::nullopt);
    return compare(json->to_string());
}

RecordFilter::RecordFilter(const std::vector<std::string>& conditions, std::string contains)
    : contains_(std::move(contains)) {
    for (const std::string& text : conditions) conditions_.emplace_back(text);
}

bool RecordFilter::matches(const record::RecordView& view) const {
    if (!record_contains(view, contains_)) return false;
    const auto text_of = [](const std::optional<ByteView>& bytes) {
        return bytes ? std::optional(bytes->text()) : std::nullopt;
    };
    struct Checked {
        bool done = false;
        std::optional<JsonText> json;
    };
    Checked key;  // once for all conditions
    Checked value;
    return std::all_of(conditions_.begin(), conditions_.end(), [&](const RecordCondition& condition) {
        if (condition.place() == RecordCondition::Place::Header) {
            std::optional<std::string_view> last;  // of equal names, as Headers.lastHeader has it
            record::HeaderView header;
            for (auto walk = view.headers(); walk.next(header);) {
                if (header.key == condition.header()) last = text_of(header.value);
            }
            return condition.holds(last);
        }
        const bool is_key = condition.place() == RecordCondition::Place::Key;
        const auto bytes = text_of(is_key ? view.key : view.value);
        if (!condition.looks_into_json()) return condition.holds(bytes);
        Checked& checked = is_key ? key : value;
        if (!checked.done && bytes) checked = {true, JsonText::of(*bytes)};
        return condition.holds_in(checked.json);
    });
}

}  // namespace millrace::cli
