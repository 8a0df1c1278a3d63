// tests/unit/transport/token_signature_test.cc: what a client signs is proved by the listener's own check.
#include "millrace/base/encoding.h"
#include "transport/token_signature.h"

#include <gtest/gtest.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>

#include <fstream>
#include <sstream>
#include <vector>

#include "millrace/security/bearer_tokens.h"
#include "millrace/security/json_web_token.h"
#include "millrace/transport/bearer_keeper.h"
#include "support/source_dir.h"
#include "transport/key_store.h"

namespace millrace::transport {
namespace {

constexpr WallMs kNow{1'700'000'000'000};

std::string golden(const std::string& name) {
    std::ifstream file(support::source_dir() + "/tests/golden/tls/" + name, std::ios::binary);
    std::ostringstream text;
    text << file.rdbuf();
    return text.str();
}

/// The public half of a P-256 key as its issuer would publish it.
security::JsonWebKeys published(const EVP_PKEY* key) {
    constexpr size_t kNumberBytes = 32;
    std::vector<uint8_t> point(1 + 2 * kNumberBytes);
    size_t size = 0;
    EXPECT_EQ(EVP_PKEY_get_octet_string_param(key, OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size(), &size), 1);
    const std::string x = encode_url_base64({point.data() + 1, kNumberBytes});
    const std::string y = encode_url_base64({point.data() + 1 + kNumberBytes, kNumberBytes});
    auto keys = security::JsonWebKeys::parse(R"({"keys":[{"kty":"EC","crv":"P-256","x":")" + x + R"(","y":")" + y + "\"}]}");
    EXPECT_TRUE(keys.ok()) << keys.status().message();
    return *std::move(keys);
}

TEST(TokenSignature, ProvesWhatTheClientSaysOfItself) {
    security::TokenAssertion assertion;
    assertion.algorithm = "ES256";
    assertion.claims = {{"iss", "me"}, {"sub", "me"}, {"aud", "issuer"}};
    assertion.lifetime_seconds = 300;
    assertion.has_id = true;
    security::TokenRules rules;
    rules.audiences = {"issuer"};
    rules.issuer = "me";
    const auto text = security::make_assertion(assertion, R"({"header":{"x":1},"payload":{"sub":"you"}})", "id", kNow);
    ASSERT_TRUE(text.ok()) << text.status().message();
    for (const auto& [file, password] : {std::pair("plain.pem", std::optional<std::string>()),
                                         std::pair("locked.pem", std::optional<std::string>("key-secret"))}) {
        const std::string pem = golden(file);
        const auto signature = sign_token(*text, "ES256", ByteView(pem), password);
        ASSERT_TRUE(signature.ok()) << signature.status().message();
        const auto store = parse_key_store(ByteView(pem), {std::nullopt, password});
        ASSERT_TRUE(store.ok());
        const auto identity =
            security::check_token(*text + "." + *signature, published(store->keys.front().key.get()), rules, kNow);
        ASSERT_TRUE(identity.ok()) << identity.status().message();
        EXPECT_EQ(identity->user, "you");
        EXPECT_FALSE(sign_token(*text, "RS256", ByteView(pem), password).ok()) << "the key is of another kind";
    }
    const std::string certificate = golden("certificate.pem");
    EXPECT_FALSE(sign_token(*text, "ES256", ByteView(certificate), std::nullopt).ok());
    EXPECT_FALSE(security::make_assertion(assertion, "[]", "id", kNow).ok());
}

TEST(BearerKeeper, SaysWhichFileIsMissing) {
    auto source = std::make_shared<security::BearerSource>();
    source->kind = security::BearerSource::Kind::File;
    source->file = "/no/such/token";
    BearerKeeper keeper(source);
    const auto token = keeper.token();
    EXPECT_EQ(token.status().errc(), Errc::NotFound);
    EXPECT_NE(token.status().message().find("/no/such/token: No such file"), std::string::npos) << token.status().message();
}

}  // namespace
}  // namespace millrace::transport
