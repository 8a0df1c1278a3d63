// tests/unit/objects/identities_test.cc: credentials and settings, as the clouds' SDKs find them.
#include <gtest/gtest.h>

#include "objects/requests.h"
#include "store_fixtures.h"

namespace millrace::objects {
namespace {

HttpResponse aws_session(const std::string& key_id, const std::string& until = "01:00:00") {
    return reply(200, "<R><AccessKeyId>" + key_id +
                          "</AccessKeyId><SecretAccessKey>b</SecretAccessKey><Token>c</Token>"
                          "<Expiration>2026-01-01T" +
                          until + "Z</Expiration></R>");
}

HttpResponse bearer_reply() { return reply(200, R"({"access_token":"t","expires_in":3600})"); }

TEST(StoreCredentials, NoServiceIsAskedUnlessItIsNamed) {
    ScriptedIdentity port;
    EXPECT_TRUE(mentions(port.obtain("s3://b").failure.fix, "AWS_ACCESS_KEY_ID"));
    EXPECT_TRUE(mentions(port.obtain("abfs://c@a").failure.fix, "AZURE_STORAGE_KEY"));
    EXPECT_TRUE(port.requests.empty());
}

TEST(StoreCredentials, TokensNeedTlsAndCannotAddHeaders) {
    ScriptedIdentity port;
    port.variables = {{"AWS_ROLE_ARN", "role"},
                      {"AWS_WEB_IDENTITY_TOKEN_FILE", "/token"},
                      {"AWS_ENDPOINT_URL_STS", "http://sts.example"},
                      {"AZURE_POD_IDENTITY_AUTHORITY_HOST", "http://127.0.0.1:1"},
                      {"AZURE_STORAGE_SAS_TOKEN", "https://a/c?sig=HUSH"}};
    EXPECT_TRUE(mentions(port.obtain("s3://b").failure.problem, "https"));
    EXPECT_TRUE(mentions(
        port.obtain("abfs://c@a?auth=instance&endpoint=http://127.0.0.1:1").failure.problem,
        "TLS"));
    EXPECT_FALSE(port.obtain("abfs://c@a").credentials);
    EXPECT_TRUE(port.requests.empty());
    port.responses = {reply(200, R"({"access_token":"HUSH\r\nx: y","expires_in":"60"})")};
    EXPECT_FALSE(port.obtain("abfs://c@a?auth=instance").credentials);
    EXPECT_TRUE(port.requests.at(0).direct);
}

TEST(StoreCredentials, ASasTokenGoesWithoutTlsOnlyToLoopback) {
    ScriptedIdentity port;
    port.variables = {{"AZURE_STORAGE_SAS_TOKEN", "sv=1&sig=HUSH"}};
    const std::string clear = "abfs://c@a?endpoint=http://";
    for (const char* host : {"store.example", "192.0.2.1:10000/a", "127.0.0.1.example",
                             "127.0.0.256", "127.0.0.09", "127.0.0.1.1", "localhost.example"}) {
        const CredentialResult found = port.obtain(clear + host);
        EXPECT_FALSE(found.credentials) << host;
        EXPECT_EQ(found.failure.outcome, ObjectOutcome::Invalid);
        EXPECT_TRUE(mentions(found.failure.problem, "a SAS token is sent only over TLS"));
        EXPECT_TRUE(mentions(found.failure.fix, "https"));
        EXPECT_FALSE(mentions(found.failure.problem + found.failure.fix, "HUSH"));
    }
    for (const char* host : {"127.0.0.1:10000/a", "127.8.9.10", "localhost:1", "[::1]:1"})
        EXPECT_TRUE(port.obtain(clear + host).credentials) << host;
    EXPECT_TRUE(port.obtain("abfs://c@a?endpoint=https://store.example").credentials);

    port.variables = {{"AZURE_STORAGE_KEY", "SFVTSA=="}};
    EXPECT_TRUE(port.obtain(clear + "store.example").credentials);
}

TEST(StoreCredentials, WebIdentityGivesASession) {
    ScriptedIdentity port;
    port.variables = {{"AWS_ROLE_ARN", "arn:role/x"},
                      {"AWS_WEB_IDENTITY_TOKEN_FILE", "/token"},
                      {"AWS_ENDPOINT_URL_STS", "https://sts.example"}};
    port.responses = {error_reply(500, "InternalFailure"), error_reply(400, "InvalidIdentityToken"),
                      reply(200,
                            "<R><C><AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey>"
                            "<SessionToken>c</SessionToken>"
                            "<Expiration>2026-01-01T01:00:00Z</Expiration></C></R>")};
    EXPECT_EQ(port.obtain("s3://b").failure.outcome, ObjectOutcome::Unavailable);
    EXPECT_EQ(port.obtain("s3://b").failure.outcome, ObjectOutcome::Denied);
    const auto found = port.obtain("s3://b").credentials;
    ASSERT_TRUE(found);
    EXPECT_EQ(found->key_id + found->secret + found->token, "abc");
    EXPECT_EQ(found->lifetime, seconds(3600));
    EXPECT_TRUE(port.requests.back().body.ends_with("&WebIdentityToken=HUSH"));
}

TEST(StoreCredentials, AreRenewedAtHalfTheirLifetimeAndKeptWhileThatFails) {
    const auto at = [](int64_t second) { return Instant{} + seconds(second); };
    Credentials session = some_key();
    session.lifetime = seconds(100);
    CredentialCache cache;
    EXPECT_TRUE(cache.due(at(0)));
    cache.take({session, {}}, at(0));
    EXPECT_FALSE(cache.due(at(49)));
    EXPECT_TRUE(cache.due(at(50)));
    cache.take({std::nullopt, env::ObjectResponse::failure(ObjectOutcome::Denied, "no")}, at(50));
    EXPECT_FALSE(cache.due(at(50)));
    EXPECT_TRUE(cache.current(at(99)).credentials);
    EXPECT_EQ(cache.current(at(100)).failure.problem, "no");

    cache.take({session, {}}, at(100));
    const uint64_t refused = cache.generation();
    EXPECT_TRUE(cache.refused(refused, at(101)));
    EXPECT_TRUE(cache.due(at(101)));
    cache.take({session, {}}, at(101));
    EXPECT_TRUE(cache.refused(refused, at(102)));
    EXPECT_FALSE(cache.refused(cache.generation(), at(102)));
    EXPECT_FALSE(cache.due(at(102)));
}

TEST(StoreEnvironments, VariablesAndProfilesNameTheServer) {
    const std::pair<std::map<std::string, std::string>, const char*> cases[] = {
        {{{"AWS_ENDPOINT_URL", "https://all.test"}}, "https://all.test/b/k"},
        {{{"AWS_ENDPOINT_URL", "https://all.test"}, {"AWS_ENDPOINT_URL_S3", "https://s3.test"}},
         "https://s3.test/b/k"},
        {{{"AWS_ENDPOINT_URL", "https://all.test"},
          {"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true"}},
         "https://b.s3.us-east-1.amazonaws.com/k"},
        {{{"AWS_USE_FIPS_ENDPOINT", "true"}, {"AWS_USE_DUALSTACK_ENDPOINT", "True"}},
         "https://b.s3-fips.dualstack.us-east-1.amazonaws.com/k"},
        {{{"HOME", "/home"}, {"AWS_PROFILE", "p"}}, "https://s3.us-iso-east-1.c2s.ic.gov/b/k"},
    };
    for (const auto& [variables, address] : cases) {
        ScriptedIdentity port;
        port.variables = variables;
        port.files["/home/.aws/config"] =
            "[profile p]\r\nregion = us-iso-east-1\r\ns3 =\r\n  addressing_style = path\r\n";
        const auto request = env::ObjectRequest::get("k");
        EXPECT_EQ(http_request(port.resolve("s3://b"), request, {}, some_key(), {}).url, address);
    }
}

TEST(StoreEnvironments, NothingIsIgnoredInSilence) {
    ScriptedIdentity port;
    port.variables = {{"AWS_SSE_CUSTOMER_KEY_BASE64", "HUSH"}};
    const auto warnings = [&](const char* url) {
        std::string all;
        for (const std::string& one :
             store_warnings(parse_store_url(url).value(), port.lookup(), port))
            all += one;
        return all;
    };
    EXPECT_TRUE(warnings("s3://b").starts_with("AWS_SSE_CUSTOMER_KEY_BASE64 is ignored"));
    EXPECT_EQ(warnings("gs://b"), "");
    port.variables = {{"HOME", "/home"}, {"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/x"}};
    port.files["/home/.aws/credentials"] = "[default]\naws_access_key_id=a\n";
    EXPECT_TRUE(mentions(warnings("s3://b"), "auth=profile"));
    port.files["/proc/self/mounts"] =
        "a / ext4 rw 0 0\nb /share nfs4 rw 0 0\nc /safe nfs4 rw,lookupcache=pos 0 0\n";
    EXPECT_TRUE(mentions(warnings("file:///share/lake"), "lookupcache=positive"));
    EXPECT_EQ(warnings("file:///safe/lake") + warnings("file:///shared"), "");
}

TEST(StoreCredentials, AProfileAssumesItsRoleAndTheUrlAnother) {
    ScriptedIdentity port;
    port.variables = {{"HOME", "/home"}};
    port.files["/home/.aws/credentials"] =
        "[base]\naws_access_key_id=first\naws_secret_access_key=HUSH";
    port.files["/home/.aws/config"] =
        "[profile p]\nrole_arn=arn:one\nsource_profile=base\n[profile sso]\nsso_session=s\n"
        "[profile loop]\nrole_arn=arn:one\nsource_profile=loop\n";
    port.responses = {aws_session("second"), aws_session("third")};
    EXPECT_EQ(port.found("s3://b?profile=p&role=arn:two&external_id=e").key_id, "third");
    ASSERT_EQ(port.requests.size(), 2U);
    EXPECT_TRUE(mentions(port.requests[0].headers["authorization"], "Credential=first/"));
    EXPECT_TRUE(mentions(port.requests[1].headers["authorization"], "Credential=second/"));
    EXPECT_TRUE(mentions(port.requests[1].body, "ExternalId=e&RoleArn=arn%3Atwo"));
    EXPECT_TRUE(mentions(port.obtain("s3://b?profile=sso").failure.problem, "sso_session"));
    EXPECT_FALSE(port.obtain("s3://b?profile=loop").credentials);
}

TEST(StoreCredentials, TheContainersRelativeUriComesFirstAndAQueryIsKept) {
    ScriptedIdentity port;
    port.variables = {{"AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:1/c?id=7"}};
    port.responses = {aws_session("a"), aws_session("a")};
    port.found("s3://b");
    port.variables["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"] = "/v2/x";
    port.found("s3://b");
    EXPECT_EQ(port.requests.at(0).url, "http://127.0.0.1:1/c?id=7");
    EXPECT_TRUE(port.requests.at(1).url.ends_with("/v2/x"));
}

TEST(StoreCredentials, AnInstancesExpiredCredentialsAreKeptWithoutAFloodOfRequests) {
    ScriptedIdentity port;
    port.responses = {reply(200, "token"), reply(200, "role"), aws_session("a", "00:00:00")};
    CredentialCache cache;
    cache.take(port.obtain("s3://b?auth=instance"), {});
    EXPECT_FALSE(cache.due(Instant{} + seconds(20)));
    EXPECT_TRUE(cache.current(Instant{} + seconds(20)).credentials);
}

TEST(StoreCredentials, AFileReplacesTheEnvironmentAndIsReadAgain) {
    ScriptedIdentity port;
    port.variables = {{"AZURE_STORAGE_KEY", "SFVTSA=="}};
    port.files["/c"] = "\xEF\xBB\xBF# renewed\r\nexport AZURE_STORAGE_SAS_TOKEN='?sv=1&sig=a'\r\n";
    const char* url = "abfss://c@a?credentials=/c";
    EXPECT_EQ(port.found(url).sas, "sv=1&sig=a");
    CredentialCache cache;
    cache.take(port.obtain(url), {});
    EXPECT_FALSE(cache.due(Instant{} + seconds(5)));
    EXPECT_TRUE(cache.due(Instant{} + kFileRereadPause));
    EXPECT_TRUE(cache.refused(cache.generation(), Instant{} + seconds(5)));
    port.files["/c"] = "A=1\nHUSH\n";
    const auto refused = resolve_store(parse_store_url(url).value(), port.lookup(), port);
    EXPECT_TRUE(refused.status().message().ends_with("line 2 is not NAME=VALUE"));
}

TEST(StoreCredentials, AzureHasTheMethodsOfItsSdk) {
    ScriptedIdentity port;
    port.variables = {{"AZURE_STORAGE_ACCOUNT_KEY", "SFVTSA=="}};
    EXPECT_EQ(port.found("abfss://c@a").secret, "HUSH");

    port.variables = {{"AZURE_CLIENT_ID", "i"},
                      {"AZURE_TENANT_ID", "t"},
                      {"AZURE_CLIENT_CERTIFICATE_PATH", "/token"}};
    port.responses = {bearer_reply()};
    port.found("abfss://c@a.dfs.core.usgovcloudapi.net");
    EXPECT_EQ(port.requests.back().url, "https://login.microsoftonline.us/t/oauth2/v2.0/token");
    EXPECT_TRUE(mentions(port.requests.back().body, ".signed-by-PS256"));

    port.variables = {{"IDENTITY_ENDPOINT", "http://localhost:1/msi"}, {"IDENTITY_HEADER", "HUSH"}};
    port.responses = {
        reply(200, R"({"access_token":"t","expires_in":"86400","expires_on":"1767226200"})")};
    EXPECT_EQ(port.found("abfss://c@a").lifetime, seconds(600));

    port.variables.erase("IDENTITY_HEADER");
    port.responses = {reply(401, "", {{"www-authenticate", "Basic realm=/token"}})};
    EXPECT_TRUE(mentions(port.obtain("abfss://c@a").failure.problem, "names no key"));

    port.variables = {{"MSI_ENDPOINT", "http://localhost:1"}};
    EXPECT_TRUE(mentions(port.obtain("abfss://c@a").failure.problem, "MSI_ENDPOINT is set"));
}

TEST(StoreCredentials, GoogleTakesAServiceAccountAndNamesOtherTypes) {
    ScriptedIdentity port;
    port.variables = {{"GOOGLE_APPLICATION_CREDENTIALS", "/key"}};
    port.files["/key"] = R"({"type":"service_account","client_email":"a@b","private_key":"HUSH"})";
    port.responses = {bearer_reply()};
    EXPECT_EQ(port.found("gs://b").token, "t");
    EXPECT_TRUE(mentions(port.requests.back().body, ".signed-by-RS256"));
    port.files["/key"] = R"({"type":"external_account"})";
    EXPECT_TRUE(mentions(port.obtain("gs://b").failure.problem, "external_account"));
}

}  // namespace
}  // namespace millrace::objects
