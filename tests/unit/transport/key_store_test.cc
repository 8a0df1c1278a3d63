// tests/unit/transport/key_store_test.cc: stores that Java's keytool and openssl made, and broken ones.
#include "transport/key_store.h"

#include <gtest/gtest.h>

#include <fstream>
#include <set>
#include <sstream>

#include "millrace/base/rng.h"
#include "millrace/transport/tls_context.h"
#include "support/source_dir.h"
#include "transport/distinguished_name.h"

namespace millrace::transport {
namespace {

constexpr const char* kSubject = "CN=kafka1.example.com,OU=Dev Ops,O=A\\, B,ST=K\xC3\xA4" "fer,C=DE";

std::string golden(const std::string& name) {
    std::ifstream file(support::source_dir() + "/tests/golden/tls/" + name, std::ios::binary);
    std::ostringstream text;
    text << file.rdbuf();
    EXPECT_FALSE(text.str().empty()) << name;
    return text.str();
}

Result<KeyStore> parse(const std::string& bytes, const StorePasswords& passwords) {
    return parse_key_store(ByteView(bytes), passwords);
}

std::string subject(const X509* certificate) { return java_name(X509_get_subject_name(certificate)); }

void expect_key(const std::string& name, const StorePasswords& passwords) {
    SCOPED_TRACE(name);
    const auto store = parse(golden(name), passwords);
    ASSERT_TRUE(store.ok()) << store.status().message();
    ASSERT_EQ(store->keys.size(), 1U);
    const StoredKey& entry = store->keys.front();
    ASSERT_EQ(entry.chain.size(), 1U);
    EXPECT_EQ(subject(entry.chain.front().get()), kSubject);
    EXPECT_EQ(X509_check_private_key(entry.chain.front().get(), entry.key.get()), 1);
}

TEST(KeyStore, OpensWhatKeytoolAndOpensslMake) {
    expect_key("same.jks", {"store-secret", std::nullopt});
    expect_key("separate.jks", {"store-secret", "key-secret"});
    expect_key("java.p12", {"store-secret", std::nullopt});
    expect_key("legacy.p12", {"store-secret", std::nullopt});
    expect_key("plain.pem", {});
    expect_key("locked.pem", {std::nullopt, "key-secret"});
}

TEST(KeyStore, TrustStoresHoldCertificatesAlone) {
    for (const char* name : {"trust.jks", "trust.p12", "certificate.pem"}) {
        SCOPED_TRACE(name);
        const auto store = parse(golden(name), {"store-secret", std::nullopt});
        ASSERT_TRUE(store.ok()) << store.status().message();
        EXPECT_TRUE(store->keys.empty());
        ASSERT_EQ(store->trusted.size(), 1U);
        EXPECT_EQ(subject(store->trusted.front().get()), kSubject);
    }
    EXPECT_TRUE(parse(golden("trust.jks"), {}).ok()) << "Java reads it without a password, too";
}

std::vector<std::string> subjects(const std::vector<CertificateOwner>& certificates) {
    std::vector<std::string> names;
    names.reserve(certificates.size());
    for (const CertificateOwner& one : certificates) names.push_back(subject(one.get()));
    return names;
}

TEST(KeyStore, EachKeyHasItsOwnChain) {
    for (const char* name : {"several.p12", "several.jks"}) {
        SCOPED_TRACE(name);
        const auto store = parse(golden(name), {"store-secret", std::nullopt});
        ASSERT_TRUE(store.ok()) << store.status().message();
        std::set<std::vector<std::string>> chains;
        for (const StoredKey& entry : store->keys) {
            chains.insert(subjects(entry.chain));
            EXPECT_EQ(X509_check_private_key(entry.chain.front().get(), entry.key.get()), 1);
        }
        EXPECT_EQ(chains, (std::set<std::vector<std::string>>{{"CN=signed", "CN=company"}, {kSubject}}));
        EXPECT_EQ(subjects(store->trusted), std::vector<std::string>{"CN=partner"});
    }
}

TEST(KeyStore, OfAKeyEntryOnlyItsOwnCertificateIsTrusted) {
    const auto trusted = [](const char* name) {
        const auto store = parse_trust_store(ByteView(golden(name)), "store-secret");
        EXPECT_TRUE(store.ok()) << name << ": " << store.status().message();
        const auto names = store.ok() ? subjects(store->trusted) : std::vector<std::string>();
        return std::set<std::string>(names.begin(), names.end());
    };
    EXPECT_EQ(trusted("signed.p12"), std::set<std::string>{"CN=signed"});
    for (const char* name : {"several.p12", "several.jks"}) {
        EXPECT_EQ(trusted(name), (std::set<std::string>{"CN=signed", "CN=partner", kSubject})) << name;
    }
    // The password of the key is not needed.
    EXPECT_EQ(trusted("separate.jks"), std::set<std::string>{kSubject});
    EXPECT_EQ(trusted("locked.pem"), std::set<std::string>{kSubject});
}

TEST(KeyStore, NoticesPemThatIsCutOff) {
    const std::string whole = golden("plain.pem") + golden("names.pem");
    EXPECT_FALSE(parse(whole, {})->is_truncated);
    for (const size_t missing : {3U, 30U, 300U}) {
        EXPECT_TRUE(parse(whole.substr(0, whole.size() - missing), {})->is_truncated) << missing;
    }
}

TEST(KeyStore, AWrongPasswordIsToldFromADamagedFile) {
    for (const char* name : {"same.jks", "java.p12", "legacy.p12", "trust.p12"}) {
        EXPECT_EQ(parse(golden(name), {"wrong", std::nullopt}).status().errc(), Errc::Permission) << name;
    }
    EXPECT_EQ(parse(golden("separate.jks"), {"store-secret", "wrong"}).status().errc(), Errc::Permission);
    EXPECT_EQ(parse(golden("locked.pem"), {std::nullopt, "wrong"}).status().errc(), Errc::Permission);
    EXPECT_EQ(parse("", {}).status().errc(), Errc::Corrupt);
    EXPECT_EQ(parse("hello, world", {}).status().errc(), Errc::Corrupt);
    EXPECT_EQ(parse(std::string("\xCE\xCE\xCE\xCE") + "...", {}).status().errc(), Errc::Unsupported);
}

TEST(KeyStore, ReadsPemThatWasPastedOnOneLine) {
    std::string text = golden("plain.pem");
    for (char& c : text) c = c == '\n' ? ' ' : c;
    const auto store = parse(text, {});
    ASSERT_TRUE(store.ok()) << store.status().message();
    EXPECT_EQ(store->keys.size(), 1U);
}

TEST(KeyStore, NoDamageCrashesIt) {
    Rng rng(7);
    for (const char* name : {"same.jks", "java.p12", "legacy.p12", "plain.pem", "trust.jks"}) {
        const std::string whole = golden(name);
        for (int i = 0; i < 40; ++i) {
            std::string damaged = whole;
            const size_t at = rng.below(damaged.size());
            if (i % 2 == 0) {
                damaged[at] = static_cast<char>(damaged[at] ^ (1 << rng.below(8)));
            } else {
                damaged.resize(at);
            }
            // Half of them without a password: for JKS its checksum would find everything else.
            const auto password = i % 4 < 2 ? std::optional<std::string>("store-secret") : std::nullopt;
            static_cast<void>(parse(damaged, {password, "store-secret"}));
        }
    }
}

TEST(KeyStore, FactsAreSpelledAsInJava) {
    for (const char* name : {"same.jks", "java.p12", "plain.pem"}) {
        SCOPED_TRACE(name);
        const bool has_alias = std::string(name) != "plain.pem";
        security::TlsSettings settings;
        settings.keystore_location = support::source_dir() + "/tests/golden/tls/" + name;
        if (has_alias) settings.keystore_password = "store-secret";
        const auto context = TlsContext::make(settings, TlsSide::Server, "TEST");
        ASSERT_TRUE(context.ok()) << context.status().message();
        ASSERT_EQ((*context)->facts().entries.size(), 1U);
        const StoreFacts::Entry& entry = (*context)->facts().entries.front();
        EXPECT_EQ(entry.alias, has_alias ? "node" : "kafka");
        EXPECT_EQ(entry.subject, "CN=kafka1.example.com, OU=Dev Ops, O=A\\, B, ST=K\xC3\xA4" "fer, C=DE");
        EXPECT_EQ(entry.alternative_names, (std::vector<std::string>{"[2, kafka1.example.com]", "[7, 10.0.0.1]"}));
    }
}

/// What javax.security.auth.x500.X500Principal prints of the same file.
TEST(DistinguishedName, IsSpelledAsInJava) {
    const auto store = parse(golden("names.pem"), {});
    ASSERT_TRUE(store.ok());
    EXPECT_EQ(subject(store->trusted.front().get()),
              "CN=\\ a\\=b\\<c\\>\\\"K\xC3\xA4" "fer\\\"\\ ,2.5.4.5=#13023737,UID=u\\;1,O=Ex+OU=K \\#1,"
              "1.2.840.113549.1.9.1=#16056140622e63,STREET=A 1,C=DE");
}

}  // namespace
}  // namespace millrace::transport
