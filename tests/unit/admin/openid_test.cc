// tests/unit/admin/openid_test.cc: the messages of a single sign-on.
#include "admin/openid.h"

#include <gtest/gtest.h>

#include "millrace/base/rng.h"

namespace millrace::admin {
namespace {

OpenIdClient console_client() {
    return {"https://id.test", "console", "", "openid", "", "access_token"};
}

std::string discovery_of(const std::string& issuer, const std::string& token_url) {
    return R"({"issuer":")" + issuer + R"(","authorization_endpoint":"https://id.test/auth",)" +
           R"("token_endpoint":")" + token_url + R"("})";
}

TEST(OpenId, DiscoveryMustBeOfTheIssuerAndKeepToTls) {
    const OpenIdClient client = console_client();
    EXPECT_TRUE(parse_discovery(client, discovery_of("https://id.test", "https://id.test/t")).ok());
    EXPECT_FALSE(parse_discovery(client, discovery_of("https://x.test", "https://id.test/t")).ok());
    EXPECT_FALSE(parse_discovery(client, discovery_of("https://id.test", "http://id.test/t")).ok());
    EXPECT_FALSE(parse_discovery(client, "[]").ok());
}

TEST(OpenId, OnlyAnUnchangedCookieOfThisNodeEndsAnAttempt) {
    const SignOnAttempt attempt{"7", Instant{} + kSignOnTime, "https://kafka.test",
                                "/topics?a=b.c"};
    const std::string cookie = attempt.cookie("secret");
    const SignOnAttempt read = attempt_in_cookie(cookie, "secret", {}).value_or(SignOnAttempt{});
    EXPECT_EQ(read.origin + read.next, attempt.origin + attempt.next);
    EXPECT_EQ(read.verifier("secret"), attempt.verifier("secret"));
    EXPECT_NE(attempt.state("secret"), attempt.verifier("secret"));
    EXPECT_FALSE(attempt_in_cookie(cookie, "other", {}));
    EXPECT_FALSE(attempt_in_cookie(cookie, "secret", attempt.expires + seconds(1)));
    Rng rng(1);
    for (int round = 0; round < 2000; ++round) {
        std::string changed =
            cookie.substr(0, rng.chance(1, 4) ? 1 + rng.below(cookie.size()) : cookie.size());
        changed[rng.below(changed.size())] = static_cast<char>(rng.below(256));
        const auto found = attempt_in_cookie(changed, "secret", {});
        ASSERT_TRUE(!found || found->cookie("secret") == cookie) << changed;
    }
}

TEST(OpenId, TheBrowserReturnsOnlyToTheConsole) {
    EXPECT_TRUE(is_local_path("/topics/a?b=c"));
    for (const char* path :
         {"", "topics", "//x.test", "/\\x.test", "https://x.test", "/\t/x.test", "/a\r\nb: c"})
        EXPECT_FALSE(is_local_path(path)) << path;
}

TEST(OpenId, AnyTextAsAResponseGivesATokenOrAnError) {
    const OpenIdClient client = console_client();
    const std::string tokens =
        R"({"access_token":"a.b.c","refresh_token":"r","token_type":"Bearer"})";
    EXPECT_EQ(parse_issued_tokens(client, tokens).value().token, "a.b.c");
    Rng rng(2);
    for (int round = 0; round < 5000; ++round) {
        std::string text =
            round % 2 == 0 ? tokens : discovery_of(client.issuer, "https://id.test/t");
        for (int change = 0; change < 2; ++change)
            text[rng.below(text.size())] = static_cast<char>(rng.below(128));
        if (const auto issued = parse_issued_tokens(client, text); issued.ok()) {
            ASSERT_FALSE(issued->token.empty()) << text;
        }
        if (const auto provider = parse_discovery(client, text); provider.ok()) {
            ASSERT_TRUE(provider->token_url.starts_with("https://")) << text;
        }
    }
}

}  // namespace
}  // namespace millrace::admin
