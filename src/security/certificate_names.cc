// src/security/certificate_names.cc: ssl.principal.mapping.rules.
#include "millrace/security/certificate_names.h"

#include <algorithm>
#include <utility>

#include "millrace/security/java_regex.h"
#include "security/letter_case.h"

namespace millrace::security {

struct CertificateNames::Rule {
    std::optional<JavaRegex> pattern;  // none: DEFAULT, the subject itself
    std::string replacement;
    LetterCase letters = LetterCase::Unchanged;
};

namespace {

/// Up to the next '/' that no backslash precedes, which is taken away too.
std::optional<std::string> take_part(std::string_view& rest) {
    for (size_t at = 0; at < rest.size(); ++at) {
        if (rest[at] == '\\') {
            at += 1;
        } else if (rest[at] == '/') {
            std::string part(rest.substr(0, at));
            rest.remove_prefix(at + 1);
            return part;
        }
    }
    return std::nullopt;
}

}  // namespace

Result<CertificateNames> CertificateNames::parse(std::string_view rules) {
    CertificateNames names;
    const Status invalid(Errc::InvalidInput,
                         "ssl.principal.mapping.rules: each rule must be DEFAULT or RULE:pattern/replacement/ with "
                         "an optional L or U, not '" + std::string(rules) + "'");
    std::string_view rest = rules;
    const auto skip_blanks = [&rest] {
        rest.remove_prefix(std::min(rest.find_first_not_of(" \t\n\v\f\r"), rest.size()));
    };
    for (skip_blanks(); !rest.empty(); skip_blanks()) {
        Rule rule;
        if (rest.starts_with(',')) {  // Kafka ignores empty rules
            rest.remove_prefix(1);
            continue;
        }
        if (rest.starts_with("DEFAULT")) {
            rest.remove_prefix(7);
        } else if (rest.starts_with("RULE:")) {
            rest.remove_prefix(5);
            const auto pattern = take_part(rest);
            const auto replacement = pattern ? take_part(rest) : std::nullopt;
            if (!pattern || !replacement) return invalid;
            rule.replacement = *replacement;
            if (rest.starts_with('L') || rest.starts_with('U')) {
                rule.letters = rest.front() == 'L' ? LetterCase::Lower : LetterCase::Upper;
                rest.remove_prefix(1);
            }
            auto compiled = JavaRegex::compile(*pattern);
            if (!compiled.ok()) {
                return {Errc::InvalidInput, "ssl.principal.mapping.rules: the pattern '" + *pattern +
                                                "' is not supported: " + compiled.status().message()};
            }
            rule.pattern = *std::move(compiled);
        } else {
            return invalid;
        }
        skip_blanks();
        if (!rest.empty() && rest.front() != ',') return invalid;
        names.rules_.push_back(std::make_shared<const Rule>(std::move(rule)));
    }
    return names;
}

std::optional<std::string> CertificateNames::name_of(const std::string& subject) const {
    for (const auto& rule : rules_) {
        if (!rule->pattern) return subject;
        const Result<bool> applies = rule->pattern->matches(subject);
        // A later rule could give the subject a name that this one was written to keep from it.
        if (!applies.ok()) return std::nullopt;
        if (!*applies) continue;
        const auto name = rule->pattern->replace(subject, rule->replacement, JavaRegex::Matches::All);
        return name.ok() ? in_case(*name, rule->letters) : std::nullopt;
    }
    return std::nullopt;
}

}  // namespace millrace::security
