// src/base/re2_pattern.cc: the only file that uses RE2.
#include "millrace/base/re2_pattern.h"

#include <re2/re2.h>

#include <algorithm>
#include <string>

#include "millrace/base/pattern_limits.h"

namespace millrace {
namespace {

constexpr int64_t kProgramBytesMax = 1 << 20;

/// RE2/J reads (?<name>...) as a named group. RE2 before 2023 knows only (?P<name>...).
std::string with_python_groups(std::string_view rest) {
    std::string out;
    const auto copy = [&](size_t bytes) {
        out += rest.substr(0, bytes);
        rest.remove_prefix(std::min(bytes, rest.size()));
    };
    for (bool in_class = false; !rest.empty();) {
        if (!in_class && rest.starts_with("\\Q")) {
            copy(rest.find("\\E"));
        } else if (!in_class && rest.starts_with("(?<")) {
            copy(2);
            out += 'P';
        } else if (!in_class && rest.starts_with('[')) {
            in_class = true;
            copy(rest.starts_with("[^") ? 2 : 1);
            if (rest.starts_with(']')) copy(1);
        } else if (in_class && rest.starts_with("[:")) {
            const size_t end = rest.substr(0, sizeof "[:^xdigit:]").find(":]", 2);
            copy(end == std::string_view::npos ? 1 : end + 2);
        } else {
            in_class = in_class && rest.front() != ']';
            copy(rest.front() == '\\' ? 2 : 1);
        }
    }
    return out;
}

std::string description_of(const RE2& refused) {
    switch (refused.error_code()) {
        case RE2::ErrorBadEscape: return "invalid escape sequence";
        case RE2::ErrorBadCharRange: return "invalid character class range";
        case RE2::ErrorMissingBracket: return "missing closing ]";
        case RE2::ErrorMissingParen: return "missing closing )";
        case RE2::ErrorTrailingBackslash: return "trailing backslash at end of expression";
        case RE2::ErrorRepeatArgument: return "missing argument to repetition operator";
        case RE2::ErrorRepeatSize: return "invalid repeat count";
        case RE2::ErrorRepeatOp: return "invalid nested repetition operator";
        case RE2::ErrorBadPerlOp: return "invalid or unsupported Perl syntax";
        case RE2::ErrorBadNamedCapture: return "invalid named capture";
        default: return refused.error();
    }
}

}  // namespace

Result<Re2Pattern> Re2Pattern::compile(std::string_view pattern) {
    if (const auto problem = pattern_too_costly(pattern))
        return Status(Errc::InvalidInput, *problem);
    RE2::Options options(RE2::Quiet);
    options.set_max_mem(kProgramBytesMax);
    Re2Pattern made;
    made.compiled_ = std::make_shared<const RE2>(with_python_groups(pattern), options);
    if (!made.compiled_->ok()) return Status(Errc::InvalidInput, description_of(*made.compiled_));
    return made;
}

bool Re2Pattern::matches(std::string_view text) const {
    return RE2::FullMatch(re2::StringPiece(text.data(), text.size()), *compiled_);
}

}  // namespace millrace
