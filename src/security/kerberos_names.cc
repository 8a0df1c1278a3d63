// src/security/kerberos_names.cc: rules parsed, and tried one after the other.
#include "millrace/security/kerberos_names.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "millrace/base/text.h"
#include "millrace/security/java_regex.h"
#include "security/letter_case.h"

namespace millrace::security {

struct KerberosNames::Rule {
    bool is_default = false;
    size_t components = 0;  // of the principal, without its realm
    std::string format;
    std::optional<JavaRegex> match;  // none: everything fits
    std::optional<JavaRegex> from;   // none: nothing is replaced
    std::string to;
    JavaRegex::Matches replaced = JavaRegex::Matches::First;
    LetterCase letters = LetterCase::Unchanged;
};

namespace {

Status fault(std::string text) { return {Errc::InvalidInput, std::move(text)}; }

/// Takes a rule's text apart from left to right.
class Cursor {
  public:
    explicit Cursor(std::string_view text) : rest_(text) {}
    bool take(std::string_view text) {
        if (!rest_.starts_with(text)) return false;
        rest_.remove_prefix(text.size());
        return true;
    }
    /// What stands before `end`, which is taken too.
    std::optional<std::string_view> until(char end) {
        const size_t at = rest_.find(end);
        if (at == std::string_view::npos) return std::nullopt;
        const std::string_view taken = rest_.substr(0, at);
        rest_.remove_prefix(at + 1);
        return taken;
    }
    bool at_end() const { return rest_.empty(); }

  private:
    std::string_view rest_;
};

std::optional<JavaRegex> compile(std::string_view text) {
    auto regex = JavaRegex::compile(text);
    return regex.ok() ? std::optional(*std::move(regex)) : std::nullopt;
}

std::optional<KerberosNames::Rule> parse_rule(std::string_view text) {
    KerberosNames::Rule rule;
    if (text == "DEFAULT") {
        rule.is_default = true;
        return rule;
    }
    Cursor cursor(text);
    if (!cursor.take("RULE:[")) return std::nullopt;
    const auto count = cursor.until(':');
    const auto format = count ? cursor.until(']') : std::nullopt;
    if (!format || count->size() != 1 || !is_digit(count->front())) return std::nullopt;
    rule.components = static_cast<size_t>(count->front() - '0');
    rule.format = *format;
    if (cursor.take("(")) {
        const auto match = cursor.until(')');
        if (!match) return std::nullopt;
        rule.match = compile(*match);
        if (!rule.match) return std::nullopt;
    }
    if (cursor.take("s/")) {
        const auto from = cursor.until('/');
        const auto to = from ? cursor.until('/') : std::nullopt;
        if (!to) return std::nullopt;
        rule.from = compile(*from);
        if (!rule.from || !rule.from->has_groups_of(*to)) return std::nullopt;
        rule.to = *to;
        if (cursor.take("g")) rule.replaced = JavaRegex::Matches::All;
    }
    (void)cursor.take("/");
    if (cursor.take("L")) {
        rule.letters = LetterCase::Lower;
    } else if (cursor.take("U")) {
        rule.letters = LetterCase::Upper;
    }
    return cursor.at_end() ? std::optional(std::move(rule)) : std::nullopt;
}

/// The realm, and what stands before it between slashes.
std::optional<std::vector<std::string>> split_principal(std::string_view principal) {
    const size_t at = principal.find('@');
    const size_t slash = principal.find('/');
    const std::string_view name = principal.substr(0, at);
    if (at == std::string_view::npos) {
        if (name.empty() || slash != std::string_view::npos) return std::nullopt;
        return std::vector<std::string>{"", std::string(name)};
    }
    const std::string_view realm = principal.substr(at + 1);
    if (realm.find_first_of("/@") != std::string_view::npos) return std::nullopt;
    std::vector<std::string> parts{std::string(realm), std::string(name.substr(0, slash))};
    if (slash < at) {
        parts.emplace_back(name.substr(slash + 1));
        if (parts.back().find('/') != std::string::npos) return std::nullopt;
    }
    return parts;
}

/// Nothing when it names a part that the principal has not.
std::optional<std::string> fill_in(const std::string& format, const std::vector<std::string>& parts) {
    std::string result;
    for (size_t i = 0; i < format.size(); ++i) {
        if (format[i] != '$' || i + 1 == format.size() || !is_digit(format[i + 1])) {
            result += format[i];
            continue;
        }
        const auto index = static_cast<size_t>(format[++i] - '0');
        if (index >= parts.size()) return std::nullopt;
        result += parts[index];
    }
    return result;
}

/// NotFound when the rule is for others.
Result<std::string> apply_rule(const KerberosNames::Rule& rule, const std::vector<std::string>& parts,
                               std::string_view default_realm) {
    const Status other(Errc::NotFound, "the rule does not apply");
    if (rule.is_default) {
        if (parts[0] != default_realm) return other;
        return parts[1];
    }
    if (parts.size() - 1 != rule.components) return other;
    auto name = fill_in(rule.format, parts);
    if (!name) return other;
    if (rule.match) {
        MILLRACE_TRY_ASSIGN(const bool applies, rule.match->matches(*name));
        if (!applies) return other;
    }
    if (rule.from) {
        MILLRACE_TRY_ASSIGN(name, rule.from->replace(*name, rule.to, rule.replaced));
    }
    auto mapped = in_case(*name, rule.letters);
    if (!mapped) return Status(Errc::LimitExceeded, "out of memory");
    return *std::move(mapped);
}

}  // namespace

Result<KerberosNames> KerberosNames::parse(const std::vector<std::string>& rules) {
    KerberosNames result;
    for (const std::string& text : rules) {
        auto rule = parse_rule(text);
        if (!rule) return fault("'" + text + "' is not a valid rule such as RULE:[1:$1@$0](.*@REALM)s/@.*// or "
                                             "DEFAULT");
        result.rules_.push_back(std::make_shared<const Rule>(*std::move(rule)));
    }
    return result;
}

Result<std::string> KerberosNames::local_name(std::string_view principal,
                                              std::string_view default_realm) const {
    const auto parts = split_principal(principal);
    if (!parts) return fault("the Kerberos principal name is malformed");
    if (principal.find('@') == std::string_view::npos) return parts->back();  // it is short already
    for (const auto& rule : rules_) {
        const auto name = apply_rule(*rule, *parts, default_realm);
        if (name.status().errc() == Errc::NotFound) continue;
        if (!name.ok()) {
            return fault("a rule of sasl.kerberos.principal.to.local.rules fails: " + name.status().message());
        }
        if (name->empty() || name->find_first_of("/@") != std::string::npos) {
            return fault("a rule of sasl.kerberos.principal.to.local.rules produces a name that is empty or contains "
                         "'/' or '@'");
        }
        return *name;
    }
    return Status(Errc::NotFound, "no rule of sasl.kerberos.principal.to.local.rules applies");
}

}  // namespace millrace::security
