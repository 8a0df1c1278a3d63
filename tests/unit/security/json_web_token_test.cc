// tests/unit/security/json_web_token_test.cc: signatures of every family, and what a token must say.
#include "millrace/base/encoding.h"
#include "millrace/security/json_web_token.h"

#include <gtest/gtest.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "millrace/base/rng.h"

namespace millrace::security {
namespace {

constexpr WallMs kNow{1'700'000'000'000};

std::string url64(ByteView bytes) {
    std::string text = encode_base64(bytes);
    while (text.ends_with('=')) text.pop_back();
    for (char& c : text) {
        if (c == '+') c = '-';
        if (c == '/') c = '_';
    }
    return text;
}

/// An issuer with one key.
class Issuer {
  public:
    explicit Issuer(std::string algorithm, std::string curve = "")
        : algorithm_(std::move(algorithm)),
          curve_(std::move(curve)),
          key_(curve_.empty() ? EVP_RSA_gen(2048) : EVP_EC_gen(curve_.c_str()), EVP_PKEY_free) {}

    std::string number(const char* name) const {
        BIGNUM* value = nullptr;
        EXPECT_EQ(EVP_PKEY_get_bn_param(key_.get(), name, &value), 1);
        std::vector<uint8_t> bytes(static_cast<size_t>(BN_num_bytes(value)));
        BN_bn2bin(value, bytes.data());
        BN_free(value);
        return url64({bytes.data(), bytes.size()});
    }
    std::string entry(const std::string& id) const {
        if (curve_.empty()) {
            return R"({"kty":"RSA","use":"sig","kid":")" + id + R"(","n":")" +
                   number(OSSL_PKEY_PARAM_RSA_N) + R"(","e":")" + number(OSSL_PKEY_PARAM_RSA_E) + R"("})";
        }
        return R"({"kty":"EC","kid":")" + id + R"(","crv":")" + curve_ + R"(","x":")" +
               number(OSSL_PKEY_PARAM_EC_PUB_X) + R"(","y":")" + number(OSSL_PKEY_PARAM_EC_PUB_Y) + R"("})";
    }
    JsonWebKeys keys(const std::string& id = "k1") const {
        auto keys = JsonWebKeys::parse(R"({"keys":[)" + entry(id) + "]}");
        EXPECT_TRUE(keys.ok()) << keys.status().message();
        return *keys;
    }
    std::string token(const std::string& claims, const std::string& id = "k1") const {
        const std::string header = R"({"alg":")" + algorithm_ + R"(","kid":")" + id + R"("})";
        return sign(url64(ByteView(header)) + "." + url64(ByteView(claims)));
    }
    std::string sign(const std::string& text) const {
        const std::string bits = algorithm_.substr(2);
        const EVP_MD* digest = bits == "256" ? EVP_sha256() : bits == "384" ? EVP_sha384() : EVP_sha512();
        const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
        EVP_PKEY_CTX* key_context = nullptr;
        EXPECT_EQ(EVP_DigestSignInit(context.get(), &key_context, digest, nullptr, key_.get()), 1);
        if (algorithm_.starts_with("PS")) {
            EVP_PKEY_CTX_set_rsa_padding(key_context, RSA_PKCS1_PSS_PADDING);
            EVP_PKEY_CTX_set_rsa_pss_saltlen(key_context, RSA_PSS_SALTLEN_DIGEST);
        }
        size_t size = 1024;
        std::vector<uint8_t> bytes(size);
        const auto* data = reinterpret_cast<const uint8_t*>(text.data());
        EXPECT_EQ(EVP_DigestSign(context.get(), bytes.data(), &size, data, text.size()), 1);
        bytes.resize(size);
        if (!curve_.empty()) {
            const uint8_t* at = bytes.data();
            ECDSA_SIG* pair = d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(size));
            const int half = curve_ == "P-256" ? 32 : curve_ == "P-384" ? 48 : 66;
            bytes.assign(2 * static_cast<size_t>(half), 0);
            BN_bn2binpad(ECDSA_SIG_get0_r(pair), bytes.data(), half);
            BN_bn2binpad(ECDSA_SIG_get0_s(pair), bytes.data() + half, half);
            ECDSA_SIG_free(pair);
        }
        return text + "." + url64({bytes.data(), bytes.size()});
    }

  private:
    std::string algorithm_;
    std::string curve_;
    std::shared_ptr<EVP_PKEY> key_;
};

constexpr const char* kClaims =
    R"({"iss":"https://issuer","aud":["other","kafka"],"sub":"alice","iat":1699999990,"exp":1700000060})";

TokenRules rules() {
    TokenRules result;
    result.audiences = {"kafka"};
    result.issuer = "https://issuer";
    result.clock_skew = seconds(30);
    return result;
}

std::string fault_of(const Result<BearerIdentity>& result) {
    return result.ok() ? "good for " + result->user : result.status().message();
}

TEST(JsonWebToken, EveryFamilyAndNoChangedByte) {
    const Issuer issuers[] = {Issuer("RS256"), Issuer("PS256"), Issuer("RS512"), Issuer("ES256", "P-256"),
                              Issuer("ES384", "P-384"), Issuer("ES512", "P-521")};
    Rng rng(7);
    for (const Issuer& issuer : issuers) {
        const JsonWebKeys keys = issuer.keys();
        const std::string token = issuer.token(kClaims);
        const auto good = check_token(token, keys, rules(), kNow);
        ASSERT_TRUE(good.ok()) << good.status().message();
        EXPECT_EQ(good->user, "alice");
        EXPECT_EQ(good->expires.value, 1'700'000'060'000);
        EXPECT_EQ(key_id_of(token), "k1");
        for (int i = 0; i < 200; ++i) {
            std::string changed = token;
            char& c = changed[static_cast<size_t>(rng.next() % (changed.size() - 2))];
            c = c == 'A' ? 'B' : 'A';
            if (changed == token) continue;
            EXPECT_FALSE(check_token(changed, keys, rules(), kNow).ok()) << changed;
        }
    }
}

// RFC 7515, A.3: the signature is right, and the claims lack what Kafka asks for.
TEST(JsonWebToken, ExampleOfRfc7515) {
    const auto keys = JsonWebKeys::parse(
        R"({"keys":[{"kty":"EC","crv":"P-256","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU",)"
        R"("y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"}]})");
    ASSERT_TRUE(keys.ok());
    std::string token =
        "eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19y"
        "b290Ijp0cnVlfQ.DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q";
    EXPECT_EQ(fault_of(check_token(token, *keys, rules(), kNow)), "the token has no issue time (claim 'iat')");
    token[token.size() - 10] = 'x';
    EXPECT_EQ(fault_of(check_token(token, *keys, rules(), kNow)), "the token's signature is invalid");
}

TEST(JsonWebToken, TheKeyChoosesTheFamily) {
    const Issuer issuer("RS256");
    const JsonWebKeys keys = issuer.keys();
    const std::string claims = url64(ByteView(std::string_view(kClaims)));
    for (const char* header : {R"({"alg":"none"})", R"({"alg":"HS256"})", R"({"alg":"ES256"})", R"({"alg":"RS"})",
                               R"({})", R"({"alg":5})", R"({"alg":"RS256","crit":["exp"]})", "x"}) {
        const std::string text = url64(ByteView(std::string_view(header))) + "." + claims;
        EXPECT_FALSE(check_token(issuer.sign(text), keys, rules(), kNow).ok()) << header;
        EXPECT_FALSE(check_token(text + ".", keys, rules(), kNow).ok()) << header;
    }
    EXPECT_EQ(fault_of(check_token(issuer.token(kClaims, "k2"), keys, rules(), kNow)),
              "the issuer has no key for the token");
    EXPECT_EQ(fault_of(check_token(Issuer("RS256").token(kClaims), keys, rules(), kNow)),
              "the token's signature is invalid");
}

TEST(JsonWebToken, WhatItMustSay) {
    const Issuer issuer("ES256", "P-256");
    const JsonWebKeys keys = issuer.keys();
    const std::string common = R"("iss":"https://issuer","aud":"kafka","iat":1)";
    const std::pair<std::string, const char*> cases[] = {
        {common + R"(,"sub":"bob","exp":1700000001)", "good for bob"},
        {common + R"(,"sub":"bob","exp":1700000001.5)", "good for bob"},
        {common + R"(,"sub":"bob","exp":1699999971)", "good for bob"},  // within the skew
        {common + R"(,"sub":"bob","exp":1699999970)", "the token has expired"},
        {common + R"(,"sub":"bob","exp":1700000060,"nbf":1700000030)", "good for bob"},
        {common + R"(,"sub":"bob","exp":1700000001,"nbf":1700000030)", "the token expires before it becomes valid"},
        {common + R"(,"sub":"bob","exp":1700000001,"nbf":null)", "good for bob"},
        {common + R"(,"sub":"bob","exp":1700000001,"nbf":"1")",
         "the token's claim 'nbf' is not a number of seconds since 1970"},
        {common + R"(,"sub":"bob","exp":1700000001,"nbf":1700086400000)",
         "the token's claim 'nbf' is not a number of seconds since 1970"},
        {R"("iss":"https://issuer","aud":"kafka","sub":"bob","exp":1700000001,"iat":1700000002)",
         "the token expires before it becomes valid"},
        {common + R"(,"sub":"bob","exp":1700000001,"x":)" + std::string(100, '[') + std::string(100, ']'),
         "the token is malformed"},
        {common + R"(,"sub":"bob","exp":1700000001,"nbf":1700000031)", "the token is not valid yet"},
        {common + R"(,"sub":"bob")", "the token has no expiry time (claim 'exp')"},
        {common + R"(,"sub":"bob","exp":"1700000001")", "the token has no expiry time (claim 'exp')"},
        {common + R"(,"sub":"bob","exp":1e300)", "the token has no expiry time (claim 'exp')"},
        {common + R"(,"sub":" ","exp":1700000001)", "the token has no subject"},
        {common + R"(,"sub":7,"exp":1700000001)", "the token has no subject"},
        {common + R"(,"sub":")" + std::string(1025, 'x') + R"(","exp":1700000001)", "the token's subject is too long"},
        {R"("iss":"https://issuer","aud":"kafka","sub":"bob","exp":1700000001)",
         "the token has no issue time (claim 'iat')"},
        {R"("iss":"https://issuer","aud":["x",3],"iat":1,"sub":"bob","exp":1700000001)",
         "the token is for another audience"},
        {R"("iss":"https://issuer","iat":1,"sub":"bob","exp":1700000001)", "the token is for another audience"},
        {R"("aud":"kafka","iat":1,"sub":"bob","exp":1700000001)", "the token is from another issuer"},
    };
    for (const auto& [claims, wanted] : cases) {
        EXPECT_EQ(fault_of(check_token(issuer.token("{" + claims + "}"), keys, rules(), kNow)), wanted) << claims;
    }
    // One that counts by the skew alone must not end with its first request.
    const auto late = check_token(issuer.token("{" + cases[2].first + "}"), keys, rules(), kNow);
    EXPECT_GT(late->expires.value, kNow.value);
}

TEST(JsonWebToken, Unsigned) {
    TokenRules open;
    open.is_signed = false;
    open.required_scope = {"kafka"};
    const auto token = [](const char* header, const char* claims) {
        return url64(ByteView(std::string_view(header))) + "." + url64(ByteView(std::string_view(claims))) + ".";
    };
    constexpr const char* kNone = R"({"alg":"none"})";
    const auto said = [&](const std::string& text) { return fault_of(check_token(text, {}, open, kNow)); };
    EXPECT_EQ(said(token(kNone, R"({"sub":"a","exp":1700000060,"scope":"x kafka"})")), "good for a");
    EXPECT_EQ(said(token(kNone, R"({"sub":"a","exp":1700000060,"scope":["kafka"]})")), "good for a");
    EXPECT_EQ(said(token(kNone, R"({"sub":"a","exp":1700000060,"scope":"kafkas"})")),
              "the token lacks a required scope");
    EXPECT_EQ(said(token(kNone, R"({"sub":"a","iat":1700000001,"exp":1700000060,"scope":"kafka"})")),
              "the token is not valid yet");
    EXPECT_EQ(said(token(kNone, R"({"sub":"a","iat":"1","exp":1700000060,"scope":"kafka"})")),
              "the token's claim 'iat' is not a number of seconds since 1970");
    EXPECT_NE(said(token(R"({"alg":"RS256"})", R"({"sub":"a","exp":1700000060,"scope":"kafka"})")), "good for a");
    EXPECT_NE(said(token(kNone, R"({"sub":"a","exp":1700000060,"scope":"kafka"})") + "eA"), "good for a");
}

TEST(JsonWebToken, SignedWithEd25519) {
    const std::unique_ptr<EVP_PKEY, void (*)(EVP_PKEY*)> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"),
                                                             EVP_PKEY_free);
    std::vector<uint8_t> bytes(64);
    size_t size = bytes.size();
    ASSERT_EQ(EVP_PKEY_get_raw_public_key(key.get(), bytes.data(), &size), 1);
    const auto keys =
        JsonWebKeys::parse(R"({"keys":[{"kty":"OKP","crv":"Ed25519","x":")" + url64({bytes.data(), size}) + "\"}]}");
    ASSERT_TRUE(keys.ok());
    const std::string text =
        url64(ByteView(std::string_view(R"({"alg":"EdDSA"})"))) + "." + url64(ByteView(std::string_view(kClaims)));
    const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
    ASSERT_EQ(EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, key.get()), 1);
    size = bytes.size();
    ASSERT_EQ(EVP_DigestSign(context.get(), bytes.data(), &size, ByteView(text).data, text.size()), 1);
    EXPECT_EQ(fault_of(check_token(text + "." + url64({bytes.data(), size}), *keys, rules(), kNow)), "good for alice");
    bytes[0] ^= 1U;
    EXPECT_EQ(fault_of(check_token(text + "." + url64({bytes.data(), size}), *keys, rules(), kNow)),
              "the token's signature is invalid");
}

TEST(JsonWebKeys, NumbersInAnyBase64) {
    for (const Issuer& issuer : {Issuer("RS256"), Issuer("ES256", "P-256")}) {
        // The number with a zero in front, in the standard alphabet, padded and broken into lines.
        const bool is_rsa = issuer.entry("k1").find("RSA") != std::string::npos;
        const std::string usual = issuer.number(is_rsa ? OSSL_PKEY_PARAM_RSA_N : OSSL_PKEY_PARAM_EC_PUB_X);
        std::string standard = usual;
        std::replace(standard.begin(), standard.end(), '-', '+');
        std::replace(standard.begin(), standard.end(), '_', '/');
        std::vector<uint8_t> bytes = *decode_base64(standard);
        bytes.insert(bytes.begin(), 2, 0);
        std::string entry = issuer.entry("k1");
        entry.replace(entry.find(usual), usual.size(), encode_base64({bytes.data(), bytes.size()}).insert(8, "\\n"));
        const auto keys = JsonWebKeys::parse(R"({"keys":[)" + entry + "]}");
        ASSERT_TRUE(keys.ok()) << entry;
        EXPECT_EQ(fault_of(check_token(issuer.token(kClaims), *keys, rules(), kNow)), "good for alice");
    }
}

TEST(JsonWebKeys, AKeyServesOnlyWhatItIsFor) {
    const Issuer issuer("ES256", "P-256");
    const auto verifies = [&](const std::string& members) {
        const auto keys = JsonWebKeys::parse(R"({"keys":[{)" + members + "," + issuer.entry("k1").substr(1) + "]}");
        return keys.ok() && check_token(issuer.token(kClaims), *keys, rules(), kNow).ok();
    };
    for (const char* good : {R"("key_ops":["sign","verify"])", R"("alg":"ES256")", R"("alg":"EC")"}) {
        EXPECT_TRUE(verifies(good)) << good;
    }
    for (const char* bad : {R"("key_ops":["encrypt"])", R"("key_ops":[])", R"("key_ops":"verify")",
                            R"("use":"enc")", R"("alg":"ECDH-ES")"}) {
        EXPECT_FALSE(verifies(bad)) << bad;
    }
}

TEST(JsonWebKeys, WhatIsNoSetOfKeys) {
    const Issuer issuer("RS256");
    for (const char* text : {"", "[]", "{}", R"({"keys":3})", R"({"keys":[]})", R"({"keys":[3,{"kty":"oct","k":"eA"}]})",
                             R"({"keys":[{"kty":"RSA","n":"AQAB","e":"AQAB"}]})",
                             R"({"keys":[{"kty":"EC","crv":"P-256","x":"eA","y":"eA"}]})"}) {
        EXPECT_FALSE(JsonWebKeys::parse(text).ok()) << text;
    }
    const std::string nested(100'000, '[');
    EXPECT_TRUE(JsonWebKeys::parse(nested).status().message().starts_with("it is nested deeper"));
    const auto mixed = JsonWebKeys::parse(R"({"keys":[{"kty":"oct"},)" + issuer.entry("a") + "]}");
    ASSERT_TRUE(mixed.ok());
    EXPECT_TRUE(mixed->has("a"));
    EXPECT_EQ(mixed->all().size(), 1U);
}

}  // namespace
}  // namespace millrace::security
