// src/security/source_login.cc: the fields of a mirror's login, as text and back.
#include "millrace/security/source_login.h"

#include <charconv>
#include <map>
#include <utility>

#include "millrace/base/encoding.h"
#include "millrace/base/sha2.h"
#include "millrace/base/text.h"

namespace millrace::security {
namespace {

constexpr std::string_view kSourceLoginHead = "version=1";
using LoginFields = std::map<std::string, std::string, std::less<>>;

template <class Visitor>
void visit_assertion(TokenAssertion& assertion, Visitor& visitor) {
    visitor.file("assertion", assertion.file);
    visitor.file("assertion.key", assertion.key_file);
    visitor.field("assertion.key.password", assertion.key_password);
    visitor.field("assertion.algorithm", assertion.algorithm);
    visitor.map("assertion.claims.", assertion.claims);
    visitor.file("assertion.template", assertion.template_file);
    visitor.field("assertion.lifetime", assertion.lifetime_seconds);
    visitor.field("assertion.backdated", assertion.backdated_seconds);
    visitor.field("assertion.has.id", assertion.has_id);
}

template <class Visitor>
void visit_bearer(BearerSource& bearer, Visitor& visitor) {
    visitor.file("token", bearer.file);
    visitor.field("token.url", bearer.url);
    visitor.file("token.truststore", bearer.trust.location);
    visitor.field("token.certificates", bearer.trust.certificates);
    visitor.field("token.truststore.password", bearer.trust.password);
    visitor.field("token.client.id", bearer.client_id);
    visitor.field("token.client.secret", bearer.client_secret);
    visitor.field("token.scope", bearer.scope);
    visitor.field("token.is.encoded", bearer.is_encoded);
    visitor.field("token.trades.assertion", bearer.trades_assertion);
    visitor.map("token.options.", bearer.options);
    visitor.field("token.extensions", bearer.extensions);
    visitor.field("token.subject.claim", bearer.subject_claim);
    TokenAssertion assertion = bearer.assertion.value_or(TokenAssertion());
    visit_assertion(assertion, visitor);
    if (!assertion.file.empty() || !assertion.key_file.empty()) bearer.assertion = assertion;
}

template <class Visitor>
void visit_login(SourceLogin& login, std::string& mechanism, Visitor& visitor) {
    visitor.field("tls", login.has_tls);
    visitor.field("tls.system", login.trusts_system);
    visitor.file("tls.keystore", login.tls.keystore_location);
    visitor.field("tls.key", login.tls.keystore_key);
    visitor.field("tls.chain", login.tls.keystore_certificate_chain);
    visitor.field("tls.keystore.password", login.tls.keystore_password);
    visitor.field("tls.key.password", login.tls.key_password);
    visitor.file("tls.truststore", login.tls.truststore_location);
    visitor.field("tls.certificates", login.tls.truststore_certificates);
    visitor.field("tls.truststore.password", login.tls.truststore_password);
    visitor.field("tls.protocols", login.tls.protocols);
    visitor.field("tls.ciphers", login.tls.cipher_suites);
    visitor.field("tls.checks.host", login.tls.checks_host_name);
    visitor.field("tls.weak", login.tls.allows_weak_certificates);
    visitor.field("sasl", mechanism);
    visitor.field("user", login.sasl.user);
    visitor.field("password", login.sasl.password);
    visitor.field("by.token", login.sasl.by_token);
    visitor.file("kerberos.keytab", login.sasl.kerberos_user.keytab);
    visitor.field("kerberos.principal", login.sasl.kerberos_user.principal);
    visitor.field("kerberos.service", login.sasl.kerberos_user.service);
    visit_bearer(login.bearer, visitor);
}

struct LoginPacker {
    const FileExchange& contents_of;
    std::string text = std::string(kSourceLoginHead) + "\n";
    Status status{};

    void put(const std::string& key, const std::string& value) {
        text += percent_encoded(key) + "=" + encode_base64(ByteView(value)) + "\n";
    }
    void field(const char* key, const std::string& value) {
        if (!value.empty()) put(key, value);
    }
    void field(const char* key, const std::optional<std::string>& value) {
        if (value) put(key, *value);
    }
    void field(const char* key, bool value) { put(key, value ? "1" : "0"); }
    void field(const char* key, int64_t value) { put(key, std::to_string(value)); }
    void field(const char* key, const std::vector<std::string>& list) {
        field(key, joined(list, ","));
    }
    template <class Map>
    void map(const char* prefix, const Map& entries) {
        for (const auto& [key, value] : entries)
            put(prefix + key, value);
    }
    void file(const char* key, const std::string& path) {
        if (path.empty() || !status.ok()) return;
        const Result<std::string> contents = contents_of(path);
        if (contents.ok()) put(key, *contents);
        status = contents.status();
    }
};

struct LoginUnpacker {
    const FileExchange& path_for;
    LoginFields fields{};
    Status status{};

    const std::string* find(const char* key) const {
        const auto found = fields.find(key);
        return found == fields.end() ? nullptr : &found->second;
    }
    template <class Text>
    void field(const char* key, Text& value) const {
        if (const std::string* text = find(key)) value = *text;
    }
    void field(const char* key, bool& value) const {
        if (const std::string* text = find(key)) value = *text == "1";
    }
    void field(const char* key, int64_t& value) const {
        int32_t number = 0;
        if (const std::string* text = find(key)) {
            std::from_chars(text->data(), text->data() + text->size(), number);
        }
        value = number;
    }
    void field(const char* key, std::vector<std::string>& list) const {
        if (const std::string* text = find(key)) list = split_list(*text);
    }
    template <class Map>
    void map(std::string_view prefix, Map& entries) const {
        for (const auto& [key, value] : fields) {
            if (key.starts_with(prefix)) entries[key.substr(prefix.size())] = value;
        }
    }
    void file(const char* key, std::string& path) {
        const std::string* contents = find(key);
        if (contents == nullptr || !status.ok()) return;
        const Result<std::string> made = path_for(*contents);
        if (made.ok()) path = *made;
        status = made.status();
    }
};

/// Without a keytab, Kerberos would take the tickets of the broker's process.
Status check_source_login(const SourceLogin& login) {
    const KerberosUser& user = login.sasl.kerberos_user;
    if (login.has_sasl && login.sasl.mechanism == Mechanism::Gssapi &&
        (user.keytab.empty() || user.principal.empty())) {
        return {Errc::InvalidInput, "a mirror needs keyTab and principal for Kerberos"};
    }
    const std::string& url = login.bearer.url;
    if (!url.empty() && !url.starts_with("https://") && !url.starts_with("http://")) {
        return {Errc::InvalidInput, "the token endpoint must be an HTTP or HTTPS address"};
    }
    return {};
}

}  // namespace

Result<std::string> pack_source_login(SourceLogin login, const FileExchange& contents_of) {
    if (!login.has_tls && !login.has_sasl) return std::string();
    MILLRACE_TRY(check_source_login(login));
    std::string mechanism = login.has_sasl ? mechanism_name(login.sasl.mechanism) : "";
    LoginPacker packer{contents_of};
    visit_login(login, mechanism, packer);
    MILLRACE_TRY(packer.status);
    if (packer.text.size() > kPackedLoginBytesMax) {
        return {Errc::LimitExceeded, "the key stores and other files exceed 560 KiB together"};
    }
    return std::move(packer.text);
}

Result<SourceLogin> unpack_source_login(std::string_view packed, const FileExchange& path_for) {
    SourceLogin login;
    if (packed.empty()) return login;
    const Status malformed(Errc::InvalidInput, "the source's credentials have an unknown format");
    const std::vector<uint8_t> digest = sha2(ShaKind::Sha256, ByteView(packed));
    if (packed.size() > kPackedLoginBytesMax || take_until(packed, '\n') != kSourceLoginHead) {
        return malformed;
    }
    LoginUnpacker unpacker{path_for};
    for (std::string_view line : split_nonempty(packed, '\n')) {
        const std::string key = percent_decoded(take_until(line, '='));
        const auto value = decode_base64(line);
        if (!value) return malformed;
        unpacker.fields[key].assign(value->begin(), value->end());
    }
    std::string mechanism;
    visit_login(login, mechanism, unpacker);
    MILLRACE_TRY(unpacker.status);
    login.has_sasl = !mechanism.empty();
    if (login.has_sasl) {
        const std::optional<Mechanism> known = find_mechanism(mechanism);
        if (!known) return malformed;
        login.sasl.mechanism = *known;
    }
    login.sasl.asks_versions = true;
    // The cache of the node's own tickets is named after their principal.
    login.sasl.kerberos_user.cache = "MEMORY:mirror-" + hex_text({digest.data(), digest.size()});
    if (!login.bearer.url.empty()) {
        login.bearer.kind = BearerSource::Kind::Endpoint;
    } else if (!login.bearer.file.empty()) {
        login.bearer.kind = BearerSource::Kind::File;
    }
    MILLRACE_TRY(check_source_login(login));
    return login;
}

}  // namespace millrace::security
