// src/security/java_regex.cc: matching and replacing with PCRE2.
#include "millrace/security/java_regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include <array>
#include <optional>
#include <utility>

#include "millrace/base/utf8.h"
#include "security/java_regex_syntax.h"

namespace millrace::security {
namespace {

template <class T>
using PcreOwner = std::unique_ptr<T, void (*)(T*)>;

Status pcre_failure(Errc errc, int error) {
    std::array<PCRE2_UCHAR, 256> text{};
    pcre2_get_error_message(error, text.data(), text.size());
    return {errc, reinterpret_cast<const char*>(text.data())};
}

PCRE2_SPTR code_units(std::string_view text) {
    return reinterpret_cast<PCRE2_SPTR>(text.empty() ? "" : text.data());
}

/// Has the text's length, with a control character for each byte that is not UTF-8.
std::string searchable(std::string_view text) {
    std::string copy(text);
    for (size_t at = 0; at < text.size();) {
        const Utf8Piece piece = utf8_piece(text.substr(at));
        if (!piece.character) copy.replace(at, piece.bytes, piece.bytes, '\x1a');
        at += piece.bytes;
    }
    return copy;
}

/// The search for one pattern in one text.
class RegexSearch {
  public:
    RegexSearch(const pcre2_code* code, std::string_view text)
        : code_(code),
          text_(text),
          found_(pcre2_match_data_create_from_pattern(code, nullptr), pcre2_match_data_free),
          limits_(pcre2_match_context_create(nullptr), pcre2_match_context_free) {}

    Result<bool> find(size_t from, uint32_t options) {
        if (found_ == nullptr || limits_ == nullptr)
            return Status(Errc::LimitExceeded, "out of memory");
        pcre2_set_match_limit(limits_.get(), kRegexStepsMax);
        pcre2_set_heap_limit(limits_.get(), kRegexHeapKibMax);
        pcre2_set_callout(limits_.get(), on_callout, this);
        if (from > 0) options |= PCRE2_NO_UTF_CHECK;  // the first search has checked the text
        const int result = pcre2_match(code_, code_units(text_), text_.size(), from, options,
                                       found_.get(), limits_.get());
        if (result >= 0 || result == PCRE2_ERROR_NOMATCH) return result >= 0;
        return pcre_failure(Errc::LimitExceeded, result);
    }
    size_t begin() const { return pcre2_get_ovector_pointer(found_.get())[0]; }
    size_t end() const { return pcre2_get_ovector_pointer(found_.get())[1]; }
    /// find() for the match after the last one.
    Result<bool> find_next() {
        if (begin() != end()) return find(end(), 0);
        if (end() == text_.size()) return false;
        return find(end() + utf8_piece(text_.substr(end())).bytes, 0);
    }
    size_t group_count() const { return pcre2_get_ovector_count(found_.get()); }
    std::string_view group(size_t number) const {
        const PCRE2_SIZE* pair = pcre2_get_ovector_pointer(found_.get()) + 2 * number;
        return pair[0] == PCRE2_UNSET ? text_.substr(0, 0)
                                      : text_.substr(pair[0], pair[1] - pair[0]);
    }

  private:
    /// An even callout notes the position, and the next odd one matches only there.
    static int on_callout(pcre2_callout_block* callout, void* search) {
        size_t& noted = static_cast<RegexSearch*>(search)->noted_.at(callout->callout_number / 2);
        if (callout->callout_number % 2 == 0) noted = callout->current_position;
        return noted == callout->current_position ? 0 : 1;
    }

    std::array<size_t, kLookBehindsMax> noted_{};
    const pcre2_code* code_;
    std::string_view text_;
    PcreOwner<pcre2_match_data> found_;
    PcreOwner<pcre2_match_context> limits_;
};

/// The group that the text after a '$' names, which is then removed from `rest`.
std::optional<size_t> take_group(const pcre2_code* code, std::string_view& rest) {
    if (rest.starts_with('{')) {
        const size_t end = rest.find('}');
        if (end == std::string_view::npos) return std::nullopt;
        const std::string name(rest.substr(1, end - 1));
        const int number = pcre2_substring_number_from_name(code, code_units(name));
        if (number < 0) return std::nullopt;
        rest.remove_prefix(end + 1);
        return static_cast<size_t>(number);
    }
    uint32_t groups = 0;
    pcre2_pattern_info(code, PCRE2_INFO_CAPTURECOUNT, &groups);
    std::optional<size_t> group;
    while (!rest.empty() && rest.front() >= '0' && rest.front() <= '9') {
        const size_t longer = group.value_or(0) * 10 + static_cast<size_t>(rest.front() - '0');
        if (longer > groups) break;
        group = longer;
        rest.remove_prefix(1);
    }
    return group;
}

/// Appends `replacement` for one match, or only its literal text when `match` is null. False if it
/// refers to a group that the pattern lacks.
bool append_replacement(std::string& out, const pcre2_code* code, std::string_view replacement,
                        const RegexSearch* match) {
    bool known = true;
    while (!replacement.empty()) {
        const char c = replacement.front();
        replacement.remove_prefix(1);
        if (c == '\\' && !replacement.empty()) {
            out += replacement.front();
            replacement.remove_prefix(1);
        } else if (c != '$') {
            out += c;
        } else if (const auto group = take_group(code, replacement)) {
            if (match != nullptr) out += match->group(*group);
        } else {
            out += c;
            known = known && replacement.find_first_of("{0123456789") != 0;
        }
    }
    return known;
}

}  // namespace

Result<JavaRegex> JavaRegex::compile(std::string_view pattern) {
    const auto rewritten = pcre_syntax_of(pattern);
    if (!rewritten)
        return Status(Errc::InvalidInput,
                      "a character class is not closed, or the pattern is nested too deeply");
    // As in Java, '.' matches no line terminator of any kind.
    const std::string text = "(*ANY)" + *rewritten;
    int error = 0;
    PCRE2_SIZE offset = 0;
    pcre2_code* code = pcre2_compile(code_units(text), text.size(),
                                     PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C, &error, &offset, nullptr);
    if (code == nullptr) return pcre_failure(Errc::InvalidInput, error);
    JavaRegex regex;
    regex.code_ = std::shared_ptr<pcre2_code>(code, pcre2_code_free);
    return regex;
}

Result<bool> JavaRegex::matches(std::string_view text) const {
    return RegexSearch(code_.get(), text).find(0, PCRE2_ANCHORED | PCRE2_ENDANCHORED);
}

Result<std::vector<std::string_view>> JavaRegex::groups(std::string_view text) const {
    const std::string copy = searchable(text);
    RegexSearch search(code_.get(), copy);
    MILLRACE_TRY_ASSIGN(const bool found, search.find(0, PCRE2_ANCHORED | PCRE2_ENDANCHORED));
    std::vector<std::string_view> all;
    for (size_t i = 0; found && i < search.group_count(); ++i) {
        const std::string_view group = search.group(i);
        all.push_back(text.substr(static_cast<size_t>(group.data() - copy.data()), group.size()));
    }
    return all;
}

Result<std::vector<std::string_view>> JavaRegex::split(std::string_view text) const {
    const std::string copy = searchable(text);
    RegexSearch search(code_.get(), copy);
    std::vector<std::string_view> parts;
    size_t from = 0;
    for (Result<bool> found = search.find(0, 0);; found = search.find_next()) {
        MILLRACE_TRY(found.status());
        if (!*found) break;
        if (search.end() == 0) continue;  // an empty match at the start separates nothing
        parts.push_back(text.substr(from, search.begin() - from));
        from = search.end();
    }
    parts.push_back(text.substr(from));
    while (from > 0 && !parts.empty() && parts.back().empty())
        parts.pop_back();
    return parts;
}

Result<std::string> JavaRegex::replace(std::string_view text, std::string_view replacement,
                                       Matches which) const {
    RegexSearch search(code_.get(), text);
    std::string out;
    size_t copied = 0;
    for (Result<bool> found = search.find(0, 0);; found = search.find_next()) {
        MILLRACE_TRY(found.status());
        if (!*found) break;
        out += text.substr(copied, search.begin() - copied);
        append_replacement(out, code_.get(), replacement, &search);
        copied = search.end();
        if (which == Matches::First) break;
    }
    out += text.substr(copied);
    return out;
}

bool JavaRegex::has_groups_of(std::string_view replacement) const {
    std::string unused;
    return append_replacement(unused, code_.get(), replacement, nullptr);
}

}  // namespace millrace::security
