// src/security/jaas.cc: one JAAS entry from text, by the rules of java.io.StreamTokenizer.
#include "millrace/security/jaas.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "millrace/base/text.h"

namespace millrace::security {
namespace {

constexpr std::string_view kUserPrefix = "user_";
// Kafka's class names; 3.x and older tools wrote some under another package.
struct ModuleClass {
    std::string_view name;
    LoginModule module;
};
constexpr ModuleClass kModules[] = {
    {"org.apache.kafka.common.security.plain.PlainLoginModule", LoginModule::Plain},
    {"org.apache.kafka.common.security.scram.ScramLoginModule", LoginModule::Scram},
    {"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
     LoginModule::OauthBearer},
    {"com.sun.security.auth.module.Krb5LoginModule", LoginModule::Kerberos},
};
constexpr std::string_view kFlags[] = {"required", "requisite", "sufficient", "optional"};

Status fault(std::string text) { return {Errc::InvalidInput, std::move(text)}; }

struct Token {
    enum class Kind : uint8_t { End, Text, Sign, Number, OpenQuote };
    Kind kind = Kind::End;
    char sign = 0;
    std::string text;

    bool is(char wanted) const { return kind == Kind::Sign && sign == wanted; }
};

class Tokens {
  public:
    explicit Tokens(std::string_view text) : text_(text) {}

    Token next() {
        skip_blanks();
        if (at_ == text_.size()) return {};
        const char c = text_[at_];
        if (c == '"' || c == '\'') return quoted(c);
        if (starts_word(c)) return word();
        // Java would read a number here, which is no text to JAAS.
        if (is_digit(c) || c == '-' || c == '.') return {Token::Kind::Number, c, {}};
        at_ += 1;
        return {Token::Kind::Sign, c, {}};
    }

    /// Of the token that was read last, from 1.
    int line() const {
        const std::string_view before = text_.substr(0, at_);
        return static_cast<int>(std::count(before.begin(), before.end(), '\n')) + 1;
    }

  private:
    static bool starts_word(char c) {
        return is_letter(c) || c == '_' || c == '$' ||
               static_cast<uint8_t>(c) >= 0x80;
    }
    static bool continues_word(char c) {
        return starts_word(c) || is_digit(c) || c == '-' || c == '.';
    }
    static bool is_octal(char c) { return c >= '0' && c <= '7'; }

    /// Blanks and comments: a slash begins one to the end of its line, "/*" one to "*/".
    void skip_blanks() {
        while (at_ < text_.size()) {
            const auto c = static_cast<uint8_t>(text_[at_]);
            if (c <= ' ') {
                at_ += 1;
            } else if (text_.substr(at_).starts_with("/*")) {
                const size_t end = text_.find("*/", at_ + 2);
                at_ = end == std::string_view::npos ? text_.size() : end + 2;
            } else if (c == '/') {
                const size_t end = text_.find_first_of("\r\n", at_);
                at_ = end == std::string_view::npos ? text_.size() : end;
            } else {
                return;
            }
        }
    }

    Token word() {
        const size_t from = at_;
        while (at_ < text_.size() && continues_word(text_[at_])) at_ += 1;
        return {Token::Kind::Text, 0, std::string(text_.substr(from, at_ - from))};
    }

    Token quoted(char quote) {
        Token token{Token::Kind::Text, 0, {}};
        at_ += 1;
        while (at_ < text_.size() && text_[at_] != '\n' && text_[at_] != '\r') {
            const char c = text_[at_++];
            if (c == quote) return token;
            token.text += c == '\\' && at_ < text_.size() ? escaped() : c;
        }
        return {Token::Kind::OpenQuote, 0, {}};
    }

    char escaped() {
        const char c = text_[at_++];
        if (is_octal(c)) {
            int value = c - '0';
            const size_t digits_max = c <= '3' ? 3 : 2;
            for (size_t i = 1; i < digits_max && at_ < text_.size() && is_octal(text_[at_]); ++i) {
                value = value * 8 + (text_[at_++] - '0');
            }
            return static_cast<char>(value);
        }
        constexpr std::string_view kNames = "ntrbfav";
        constexpr std::string_view kValues = "\n\t\r\b\f\a\v";
        const size_t found = kNames.find(c);
        return found == std::string_view::npos ? c : kValues[found];
    }

    std::string_view text_;
    size_t at_ = 0;
};

Result<LoginModule> module_of(const Token& token) {
    if (token.kind == Token::Kind::End) return fault("there is no login module");
    for (const ModuleClass& one : kModules) {
        if (token.kind == Token::Kind::Text && token.text == one.name) return one.module;
    }
    return fault("it must begin with one of the login modules " + joined(kModules, ", ", &ModuleClass::name));
}

Status check_flag(const Token& token) {
    for (const std::string_view flag : kFlags) {
        if (token.kind == Token::Kind::Text && same_but_case(token.text, flag)) return {};
    }
    return fault("the login module must be followed by required, requisite, sufficient or optional");
}

/// The flag and the options that follow a module's name, with the semicolon.
Status read_options(Tokens& tokens, JaasEntry& entry) {
    MILLRACE_TRY(check_flag(tokens.next()));
    for (size_t number = 1;; ++number) {
        const auto wrong = [number](const char* what) {
            return fault("option " + std::to_string(number) + " " + what);
        };
        const Token key = tokens.next();
        if (key.is(';')) return {};
        if (key.kind == Token::Kind::End || key.is('}')) return fault("there is no semicolon at the end");
        if (key.kind != Token::Kind::Text) {
            return wrong("must be a word that starts with a letter, or be in quotes");
        }
        Token value = tokens.next().is('=') ? tokens.next() : Token();
        if (value.kind == Token::Kind::OpenQuote) return wrong("has no closing quote on its line");
        if (value.kind != Token::Kind::Text) {
            return wrong("needs =\"value\", in quotes unless it is a word that starts with a letter; write a quote "
                         "inside a value as \\\"");
        }
        entry.options[key.text] = std::move(value.text);
    }
}

Status read_sections(Tokens& tokens, std::map<std::string, JaasSection>& sections) {
    for (Token name = tokens.next(); name.kind != Token::Kind::End; name = tokens.next()) {
        if (name.kind != Token::Kind::Text || !tokens.next().is('{')) {
            return fault("a section must begin with its name and {");
        }
        const auto [place, is_new] = sections.try_emplace(name.text);
        if (!is_new) return fault("a second section has the same name");
        JaasSection& section = place->second;
        for (Token first = tokens.next(); !first.is('}'); first = tokens.next()) {
            if (first.kind != Token::Kind::Text) return fault("a login module or } is missing");
            const Result<LoginModule> module = module_of(first);
            if (!module.ok() && section.other_module_line == 0) section.other_module_line = tokens.line();
            JaasEntry entry;
            MILLRACE_TRY(read_options(tokens, entry));
            if (!module.ok()) continue;
            entry.module = *module;
            section.entries.push_back(std::move(entry));
        }
        if (!tokens.next().is(';')) return fault("a section must end with };");
    }
    return {};
}

std::string jaas_quoted(std::string_view text) {
    std::string out = "\"";
    for (const char c : text) {
        if (c == '"' || c == '\\' || c == '\n' || c == '\r') out += '\\';
        out += c == '\n' ? 'n' : c == '\r' ? 'r' : c;
    }
    return out + '"';
}

}  // namespace

LoginModule login_module_of(Mechanism mechanism) {
    if (mechanism == Mechanism::Plain) return LoginModule::Plain;
    if (mechanism == Mechanism::Gssapi) return LoginModule::Kerberos;
    return mechanism == Mechanism::OauthBearer ? LoginModule::OauthBearer : LoginModule::Scram;
}

const char* login_module_class(LoginModule module) {
    for (const ModuleClass& one : kModules) {
        if (one.module == module) return one.name.data();  // literals: they end in a zero
    }
    return "";
}

std::string_view JaasEntry::option(std::string_view key) const {
    const auto found = options.find(key);
    return found == options.end() ? std::string_view() : std::string_view(found->second);
}

Result<JaasEntry> parse_jaas(std::string_view text) {
    Tokens tokens(text);
    JaasEntry entry;
    MILLRACE_TRY_ASSIGN(entry.module, module_of(tokens.next()));
    MILLRACE_TRY(read_options(tokens, entry));
    if (tokens.next().kind != Token::Kind::End) return fault("there is more than one entry");
    return entry;
}

std::string jaas_text(const JaasEntry& entry) {
    std::string text = std::string(login_module_class(entry.module)) + " required";
    for (const auto& [key, value] : entry.options) text += " " + jaas_quoted(key) + "=" + jaas_quoted(value);
    return text + ";";
}

Result<JaasEntry> JaasSection::entry_for(Mechanism mechanism) const {
    if (other_module_line != 0) {
        return fault("line " + std::to_string(other_module_line) +
                     ": this login module is not one of Kafka's, and Java classes cannot be loaded");
    }
    JaasEntry merged;
    merged.module = login_module_of(mechanism);
    for (const JaasEntry& entry : entries) {
        if (entry.module == merged.module) merged.options.insert(entry.options.begin(), entry.options.end());
    }
    if (!has_password(mechanism)) return merged;
    for (const JaasEntry& entry : entries) {
        if (entry.module != LoginModule::Plain && entry.module != LoginModule::Scram) continue;
        if (merged.options.contains("username") || entry.option("username").empty()) continue;
        merged.options["username"] = entry.option("username");
        merged.options["password"] = entry.option("password");
    }
    return merged;
}

Result<std::map<std::string, JaasSection>> parse_jaas_file(std::string_view text) {
    Tokens tokens(text);
    std::map<std::string, JaasSection> sections;
    const Status status = read_sections(tokens, sections);
    if (!status.ok()) return fault("line " + std::to_string(tokens.line()) + ": " + status.message());
    return sections;
}

std::map<std::string, std::string, std::less<>> plain_users(const JaasEntry& entry) {
    std::map<std::string, std::string, std::less<>> users;
    for (const auto& [key, value] : entry.options) {
        if (key.starts_with(kUserPrefix)) users[key.substr(kUserPrefix.size())] = value;
    }
    return users;
}

}  // namespace millrace::security
