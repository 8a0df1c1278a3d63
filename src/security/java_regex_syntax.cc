// src/security/java_regex_syntax.cc: one pass over a Java pattern.
#include "security/java_regex_syntax.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <utility>
#include <vector>

namespace millrace::security {
namespace {

constexpr int kClassDepthMax = 16;
constexpr int kLookBehindDepthMax = 4;
/// PCRE2 refuses a look-behind of varying length beyond these.
constexpr size_t kLookBehindLengthMax = 255;
constexpr size_t kLookBehindTextMax = size_t{32} << 10;

/// Java's POSIX classes, which cover ASCII only, and PCRE2's names for them.
constexpr std::pair<std::string_view, std::string_view> kPosixClasses[] = {
    {"Lower", "lower"}, {"Upper", "upper"}, {"ASCII", "ascii"}, {"Alpha", "alpha"},
    {"Digit", "digit"}, {"Alnum", "alnum"}, {"Punct", "punct"}, {"Graph", "graph"},
    {"Print", "print"}, {"Blank", "blank"}, {"Cntrl", "cntrl"}, {"XDigit", "xdigit"},
    {"Space", "space"}};
constexpr std::pair<std::string_view, std::string_view> kUnicodeProperties[] = {
    {"IsLetter", "L"}, {"IsDigit", "Nd"}, {"IsPunctuation", "P"}, {"IsControl", "Cc"}};

class PatternRewriter {
  public:
    explicit PatternRewriter(std::string_view pattern) : rest_(pattern) {}

    std::optional<std::string> rewrite() {
        const auto all = sequence(0);
        if (!all) return std::nullopt;
        return std::string(unicode_classes_ ? "(*UCP)" : "") +
               (look_behinds_ > 0 ? "(*NO_AUTO_POSSESS)" : "") + all->text;
    }

  private:
    struct Sequence {
        std::string text;
        size_t longest = 0;  // it matches no more characters; may be too high
        bool varies = false;
    };

    /// Up to the end, or inside a look-behind (`depth` > 0) up to its ')'.
    std::optional<Sequence> sequence(int depth) {
        if (depth > kLookBehindDepthMax) return std::nullopt;
        Sequence out;
        for (int open = 0; !rest_.empty() && (depth == 0 || open > 0 || rest_.front() != ')');) {
            std::optional<std::string> part;
            if (take("[")) {
                part = character_class(1);
                out.longest += 1;
            } else if (rest_.starts_with("(?<=") || rest_.starts_with("(?<!")) {
                part = look_behind(depth + 1);
            } else if (take("(?")) {
                part = "(?" + flags();
                ++open;
            } else {
                open += (rest_.front() == '(') - (rest_.front() == ')');
                measure_element(out);
                const size_t before = rest_.size();
                part = element(/*in_class=*/false);
                out.longest += before - rest_.size();
            }
            if (!part) return std::nullopt;
            out.text += *part;
        }
        return out;
    }

    /// Counts the next element if it is a quantifier or a '|'.
    void measure_element(Sequence& out) const {
        constexpr size_t kTooLong = kLookBehindLengthMax + 1;
        const char next = rest_.front();
        out.varies = out.varies || next == '|' || next == '?' || next == '{';
        if (next == '*' || next == '+') out.longest = kTooLong;
        if (next != '{' || out.text.ends_with("\\x")) return;
        const std::string_view counts = rest_.substr(0, rest_.find('}'));
        const std::string_view most = counts.substr(counts.find_last_of("{,") + 1);
        size_t times = kTooLong;
        std::from_chars(most.data(), most.data() + most.size(), times);
        times = std::clamp<size_t>(times, 1, kTooLong);
        const size_t unit = out.text.ends_with(')')     ? out.longest
                            : out.text.ends_with("\\R") ? 2
                                                        : 1;
        out.longest = std::min(out.longest + unit * (times - 1), kTooLong);
    }

    std::optional<std::string> look_behind(int depth) {
        const std::string opening = take_bytes(4);
        const auto body = sequence(depth);
        if (!body) return std::nullopt;
        if (!take(")")) return opening + body->text;
        if (!body->varies || body->longest > kLookBehindLengthMax ||
            look_behinds_ == kLookBehindsMax ||
            body->longest * body->text.size() > kLookBehindTextMax) {
            return opening + body->text + ")";
        }
        const size_t mark = 2 * look_behinds_++;
        std::string out = fmt::format("(?{}(?C{})(?|", opening.back(), mark);
        for (size_t distance = 0; distance <= body->longest; ++distance) {
            out +=
                fmt::format("(?<=(?=(?:{})(?C{}))(?s:.{{{}}}))|", body->text, mark + 1, distance);
        }
        out.back() = ')';
        return out + ")";
    }

    std::string flags() {
        std::string letters = take_bytes(rest_.find_first_not_of("imsxuU-"));
        // Java's U makes \w and its like Unicode classes. PCRE2 can do that only for the whole
        // pattern, and its case folding is always that of Java's u.
        unicode_classes_ = unicode_classes_ || letters.find('U') < letters.find('-');
        std::erase_if(letters, [](char flag) { return flag == 'u' || flag == 'U'; });
        return letters;
    }

    bool take(std::string_view text) {
        if (!rest_.starts_with(text)) return false;
        rest_.remove_prefix(text.size());
        return true;
    }
    std::string take_bytes(size_t count) {
        std::string taken(rest_.substr(0, count));
        rest_.remove_prefix(taken.size());
        return taken;
    }
    std::string take_until(std::string_view end) {
        std::string taken = take_bytes(rest_.find(end));
        take(end);
        return taken;
    }

    /// One byte, one escape or one quoted text.
    std::string element(bool in_class) {
        if (take("\\Q")) return "\\Q" + take_until("\\E") + "\\E";
        if (take("\\u")) {
            const size_t digits =
                std::min(rest_.find_first_not_of("0123456789abcdefABCDEF"), rest_.size());
            return digits < 4 ? "\\u" : "\\x{" + take_bytes(4) + "}";  // PCRE2 refuses the former
        }
        if (take("\\b{g}")) return "\\L";  // refused; PCRE2 would take the braces as text
        if (take("\\0")) return "\\o{" + octal_digits() + "}";
        if (take("\\p{")) return property(take_until("}"), false, in_class);
        if (take("\\P{")) return property(take_until("}"), true, in_class);
        return take_bytes(rest_.starts_with("\\c") ? 3 : rest_.starts_with('\\') ? 2 : 1);
    }

    std::string octal_digits() {
        const size_t most = !rest_.empty() && rest_.front() <= '3' ? 3 : 2;
        return take_bytes(std::min(rest_.find_first_not_of("01234567"), most));
    }

    static std::string property(std::string name, bool negated, bool in_class) {
        for (const auto& [java, posix] : kPosixClasses) {
            if (name != java) continue;
            const std::string member = (negated ? "[:^" : "[:") + std::string(posix) + ":]";
            return in_class ? member : "[" + member + "]";
        }
        for (const auto& [java, category] : kUnicodeProperties) {
            if (name == java) name = category;
        }
        if (name.starts_with("Is")) name.erase(0, 2);
        return (negated ? "\\P{" : "\\p{") + name + "}";
    }

    /// The members of a class up to "&&" or its end, as one expression; an empty text if there are
    /// none.
    std::optional<std::string> class_union(int depth, bool is_first) {
        std::vector<std::string> parts;
        std::string plain;
        const auto end_plain = [&] {
            if (!plain.empty()) parts.push_back("[" + std::exchange(plain, {}) + "]");
        };
        if (is_first && take("]")) plain = "\\]";
        while (!rest_.starts_with(']') && !rest_.starts_with("&&")) {
            if (rest_.empty()) return std::nullopt;
            if (take("[")) {
                end_plain();
                const auto inner = character_class(depth + 1);
                if (!inner) return std::nullopt;
                parts.push_back(*inner);
                continue;
            }
            const std::string one = element(/*in_class=*/true);
            // PCRE2 gives "[^", "[:", "[." and "[=" a meaning, and refuses a hyphen after a set.
            const bool opens = plain.empty() && one.find_first_of("^:.=") == 0;
            const bool is_set = one.starts_with("[:") || one.starts_with("\\p") ||
                                one.starts_with("\\P") ||
                                (one.size() == 2 && one.find_first_of("dDsSwWhHvV") == 1);
            plain += opens ? "\\" + one : one;
            if (is_set && take("-")) plain += "\\-";
        }
        end_plain();
        if (parts.size() <= 1) return parts.empty() ? std::string() : parts.front();
        std::string any = "(?>";
        for (const std::string& part : parts)
            any += part + "|";
        any.back() = ')';
        return any;
    }

    /// What follows a '[', as an expression that matches one character.
    std::optional<std::string> character_class(int depth) {
        if (depth > kClassDepthMax) return std::nullopt;
        const bool negated = take("^");
        std::string all;
        bool is_first = true;
        do {
            const auto part = class_union(depth, std::exchange(is_first, false));
            if (!part) return std::nullopt;
            if (all.empty()) {
                all = *part;
            } else if (!part->empty()) {
                all.insert(0, "(?:(?=").append(")").append(*part).append(")");
            }
        } while (take("&&"));
        if (!take("]") || all.empty()) return std::nullopt;
        if (!negated) return all;
        if (all.starts_with('[') && !all.starts_with("[^")) return "[^" + all.substr(1);
        return "(?:(?!" + all + ")(?s:.))";
    }

    std::string_view rest_;
    bool unicode_classes_ = false;
    size_t look_behinds_ = 0;  // of varying length
};

}  // namespace

std::optional<std::string> pcre_syntax_of(std::string_view java_pattern) {
    return PatternRewriter(java_pattern).rewrite();
}

}  // namespace millrace::security
