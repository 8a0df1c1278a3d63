// tests/unit/security/bearer_tokens_test.cc: where a client's tokens come from, what they say, and when they are renewed.
#include "millrace/base/encoding.h"
#include "millrace/security/bearer_tokens.h"

#include <gtest/gtest.h>

#include <initializer_list>
#include <map>
#include <string>

#include "millrace/security/json_web_token.h"

namespace millrace::security {
namespace {

constexpr WallMs kNow{1'700'000'000'123};
constexpr const char* kUrl = "sasl.oauthbearer.token.endpoint.url";
constexpr const char* kRetriever = "sasl.oauthbearer.jwt.retriever.class";
constexpr const char* kPackage = "org.apache.kafka.common.security.oauthbearer.";

using Keys = std::map<std::string, std::string, std::less<>>;

Result<BearerSource> source_of(const Keys& keys, const std::string& options = "") {
    const auto entry = parse_jaas(std::string(kPackage) + "OAuthBearerLoginModule required " + options + ";");
    EXPECT_TRUE(entry.ok()) << entry.status().message();
    return read_bearer_source(*entry, [&](std::string_view key) -> std::optional<std::string> {
        const auto found = keys.find(key);
        return found == keys.end() ? std::nullopt : std::optional(found->second);
    });
}

TEST(BearerTokens, UnsignedOnesSayWhatTheOptionsSay) {
    const auto source = source_of({}, R"(unsecuredLoginStringClaim_sub="alice" unsecuredLoginListClaim_scope="|a|b"
        unsecuredLoginNumberClaim_level="7" unsecuredLoginLifetimeSeconds="60" unsecuredLoginExtension_cluster="c1")");
    ASSERT_TRUE(source.ok()) << source.status().message();
    EXPECT_EQ(source->user(), "alice");
    EXPECT_EQ(source->extensions, "cluster=c1\x01");
    const auto token = make_unsigned_token(*source, kNow);
    ASSERT_TRUE(token.ok());
    TokenRules rules;
    rules.is_signed = false;
    rules.required_scope = {"a", "b"};
    const auto identity = check_token(*token, {}, rules, kNow);
    ASSERT_TRUE(identity.ok()) << identity.status().message();
    EXPECT_EQ(identity->user, "alice");
    EXPECT_NEAR(static_cast<double>(identity->expires.value), static_cast<double>(kNow.value + 60'000), 1);
    EXPECT_FALSE(make_unsigned_token(*source_of({}, R"(unsecuredLoginStringClaim_sub="a" unsecuredLoginStringClaim_exp="1")"),
                                     kNow).ok());
}

TEST(BearerTokens, KafkasKeysNameTheSource) {
    const std::string handler = std::string(kPackage) + "OAuthBearerLoginCallbackHandler";
    const auto file = source_of({{kUrl, "file:///run/my%20token"}, {"sasl.login.callback.handler.class", handler}},
                                R"(extension_cluster="c1")");
    ASSERT_TRUE(file.ok()) << file.status().message();
    EXPECT_EQ(file->file, "/run/my token");
    EXPECT_EQ(file->extensions, "cluster=c1\x01");
    const auto older = source_of({{kUrl, "https://issuer/token"}}, R"(clientId="me" clientSecret="s3cret" scope="x")");
    ASSERT_TRUE(older.ok()) << older.status().message();
    EXPECT_EQ(older->client_secret, "s3cret");
    const auto newer = source_of({{kUrl, "https://issuer/token"}, {"sasl.oauthbearer.client.credentials.client.id", "you"}},
                                 R"(clientId="me" clientSecret="s3cret")");
    EXPECT_EQ(newer->client_id, "you");
    const auto assertion = source_of({{kUrl, "https://issuer/token"}, {"sasl.oauthbearer.assertion.file", "/a"}});
    ASSERT_TRUE(assertion.ok());
    EXPECT_EQ(assertion->assertion->file, "/a");
}

TEST(BearerTokens, WhatIsMissingIsNamedAndNoSecretIs) {
    const std::string https = "https://issuer/token";
    const std::pair<Keys, const char*> wrong[] = {
        {{}, "no token source is configured"},
        {{{kUrl, "http://issuer/token"}}, kUrl},
        {{{kUrl, "file://elsewhere/token"}}, kUrl},
        {{{kUrl, https}}, "client.credentials.client.id"},
        {{{kUrl, https}, {"sasl.oauthbearer.client.credentials.client.id", "s3cret"}}, "client.credentials.client.secret"},
        {{{kUrl, https}, {kRetriever, std::string(kPackage) + "FileJwtRetriever"}}, "file:/path"},
        {{{kUrl, https}, {kRetriever, std::string(kPackage) + "JwtBearerJwtRetriever"}}, "private.key.file"},
        {{{kUrl, https}, {kRetriever, "com.example.Mine"}}, kRetriever},
        {{{"sasl.login.callback.handler.class", "com.example.Mine"}}, "does not support com.example.Mine"},
    };
    for (const auto& [keys, words] : wrong) {
        const auto source = source_of(keys);
        ASSERT_FALSE(source.ok()) << words;
        EXPECT_NE(source.status().message().find(words), std::string::npos) << source.status().message();
        EXPECT_EQ(source.status().message().find("s3cret"), std::string::npos);
    }
}

TEST(BearerTokens, RequestsAreFormsAndAnswersJson) {
    BearerSource source;
    source.kind = BearerSource::Kind::Endpoint;
    source.client_id = "Aladdin";
    source.client_secret = "open sesame";
    source.scope = "kafka";
    const TokenRequest request = make_token_request(source, "");
    EXPECT_EQ(request.headers.back(), "Authorization: Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==");  // RFC 7617, 2
    EXPECT_EQ(request.body, "grant_type=client_credentials&scope=kafka");
    source.assertion.emplace();
    EXPECT_NE(make_token_request(source, "a.b.c\n").body.find("&client_assertion=a.b.c&"), std::string::npos);
    source.trades_assertion = true;
    EXPECT_EQ(make_token_request(source, "a.b.c").body,
              "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion=a.b.c&scope=kafka");
    EXPECT_EQ(*token_in_answer(R"({"token_type":"Bearer","access_token":"a.b.c"})"), "a.b.c");
    for (const char* body : {"", "[]", "{}", "<html>", R"({"access_token":7})"}) EXPECT_FALSE(token_in_answer(body).ok());
    EXPECT_EQ(problem_in_answer(R"({"error":"invalid_client","error_description":"no"})"), "invalid_client: no");
    EXPECT_EQ(problem_in_answer("<html>"), "");
}

std::string token_until(WallMs end) {
    const std::string claims = R"({"sub":"alice","exp":)" + std::to_string(end.value / 1000) + "}";
    return "e30." + encode_url_base64(ByteView(claims)) + ".c2ln";
}

TEST(BearerTokens, TheNextOneComesBeforeTheEnd) {
    TokenLife life("sub");
    WallMs now{1'000'000};
    EXPECT_EQ(life.token(now), nullptr);
    EXPECT_EQ(life.until_renewal(now), Duration{});
    life.on_fetched(token_until(WallMs{1'100'000}) + "\n", now);
    ASSERT_TRUE(life.problem().ok()) << life.problem().message();
    EXPECT_EQ(*life.token(now), token_until(WallMs{1'100'000}));
    EXPECT_EQ(life.until_renewal(now), seconds(80));
    now.value += 80'000;
    EXPECT_EQ(life.until_renewal(now), Duration{});
    // The issuer is away: the old one lasts, and the pauses grow.
    life.on_fetched(Status(Errc::Disconnected, "away"), now);
    EXPECT_NE(life.token(now), nullptr);
    EXPECT_EQ(life.until_renewal(now), milliseconds(100));
    for (int i = 0; i < 100; ++i) life.on_fetched(Status(Errc::Disconnected, "away"), now);
    EXPECT_EQ(life.until_renewal(now), seconds(10));
    EXPECT_EQ(life.problem().message(), "away");
    now.value += 20'000;
    EXPECT_EQ(life.token(now), nullptr);
    life.on_fetched(token_until(now), now);
    EXPECT_EQ(life.problem().message(), "the token has expired");
    life.on_fetched(token_until(WallMs{now.value + 10'000}), now);
    EXPECT_TRUE(life.problem().ok());
    EXPECT_NE(life.token(now), nullptr);
}

TEST(BearerTokens, IssuersInTheClearAreNamedOneByOne) {
    const std::string url = "http://localhost:8080/keys";
    EXPECT_TRUE(check_issuer_url("k", "https://issuer/keys", "").ok());
    EXPECT_TRUE(check_issuer_url("k", url, "http://other/, " + url + " ,x").ok());
    for (const std::string& allowed : {std::string(), std::string("http://localhost:8080/"), url + "/more"}) {
        EXPECT_FALSE(check_issuer_url("k", url, allowed).ok()) << allowed;
    }
    EXPECT_FALSE(check_issuer_url("k", "ftp://issuer/keys", "ftp://issuer/keys").ok());
    EXPECT_EQ(allowed_urls_of("-Xmx1g -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=http://a/,http://b/ -Dx=y"),
              "http://a/,http://b/");
    EXPECT_EQ(allowed_urls_of("-Xmx1g"), std::nullopt);
    for (const char* here : {"http://localhost/", "http://127.0.0.1:80/x", "http://[::1]:8080/", "https://issuer/"}) {
        EXPECT_FALSE(is_open_to_others(here)) << here;
    }
    for (const char* away : {"http://issuer/keys", "http://localhost.example.com/", "http://127.example.com/", "http://10.0.0.1"}) {
        EXPECT_TRUE(is_open_to_others(away)) << away;
    }
}

TEST(BearerTokens, TimesAsLongAsKafkasLongStayTimes) {
    constexpr const char* kLongest = "9223372036854775807";
    const auto source = source_of({{"sasl.login.retry.backoff.max.ms", kLongest}, {"sasl.login.refresh.window.factor", "nan"}},
                                  R"(unsecuredLoginStringClaim_sub="a")");
    ASSERT_TRUE(source.ok()) << source.status().message();
    EXPECT_GT(source->schedule.retry_most, seconds(1'000'000'000));
    EXPECT_EQ(source->schedule.window_factor, TokenSchedule{}.window_factor);
}

TEST(BearerTokens, AnIssuerHasAsLongAsTheClientSays) {
    constexpr const char* kRead = "sasl.login.read.timeout.ms";
    Keys keys = {{"sasl.oauthbearer.token.endpoint.url", "https://issuer/token"},
                 {"sasl.login.connect.timeout.ms", "1500"},
                 {kRead, "7000"}};
    constexpr const char* kSecret = R"(clientId="a" clientSecret="b")";
    const auto source = source_of(keys, kSecret);
    ASSERT_TRUE(source.ok()) << source.status().message();
    EXPECT_EQ(source->connect_time_max, milliseconds(1500));
    EXPECT_EQ(source->read_time_max, seconds(7));
    keys[kRead] = "soon";
    EXPECT_FALSE(source_of(keys, kSecret).ok());
    keys.erase(kRead);
    EXPECT_EQ(source_of(keys, kSecret)->read_time_max, Duration{});
}

TEST(BearerTokens, RenewalKeepsItsBounds) {
    const WallMs now{1'000'000};
    const auto wait = [&](const TokenSchedule& schedule, int64_t life_seconds, double luck) {
        TokenLife life("sub", schedule);
        life.on_fetched(token_until(WallMs{now.value + life_seconds * 1000}), now, luck);
        EXPECT_TRUE(life.problem().ok()) << life.problem().message();
        return life.until_renewal(now);
    };
    const TokenSchedule usual;
    EXPECT_EQ(wait(usual, 3600, 0), seconds(2880));
    EXPECT_EQ(wait(usual, 3600, 0.5), seconds(2970));
    EXPECT_EQ(wait(usual, 1000, 0), seconds(700));  // the buffer before its end
    EXPECT_EQ(wait(usual, 100, 0), seconds(80));    // too short for a buffer
    TokenSchedule own;
    own.window_factor = 0.5;
    own.window_jitter = 0;
    own.period_min = seconds(600);
    own.buffer = seconds(10);
    EXPECT_EQ(wait(own, 1000, 0.9), seconds(600));
    EXPECT_EQ(wait(own, 2000, 0.9), seconds(1000));
    own.window_factor = 0;
    own.period_min = Duration{};
    EXPECT_EQ(wait(own, 1000, 0), milliseconds(100));  // an issuer is never asked without pause
    own.retry_first = seconds(2);
    own.retry_most = seconds(5);
    TokenLife life("sub", own);
    for (const int64_t pause : {2, 4, 5, 5}) {
        life.on_fetched(Status(Errc::Disconnected, "away"), now);
        EXPECT_EQ(life.until_renewal(now), seconds(pause));
    }
}

}  // namespace
}  // namespace millrace::security
