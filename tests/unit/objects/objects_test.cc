// tests/unit/objects/objects_test.cc: URLs, signatures, responses and retries.
//
// Nothing here opens a socket: requests are values, and the tests write the responses.
#include <gtest/gtest.h>

#include <ctime>
#include <map>
#include <vector>

#include "millrace/base/dates.h"
#include "millrace/objects/object_call.h"
#include "millrace/objects/pacing.h"
#include "millrace/objects/store_check.h"
#include "objects/crc64.h"
#include "objects/requests.h"
#include "objects/signatures.h"
#include "store_fixtures.h"
#include "support/fake_object_store.h"

namespace millrace::objects {
namespace {

using env::ObjectRequest;
using Kind = CallStep::Kind;

/// The step after the last response.
CallStep after(const char* url_text, const ObjectRequest& request,
               const std::vector<HttpResponse>& responses) {
    const StoreUrl url = url_of(url_text);
    ObjectCall call(url, request, {}, seconds(10), 1);
    CallStep step;
    for (const HttpResponse& response : responses) {
        call.attempt(some_key(), kNewYear);
        step = call.take(response, {});
        EXPECT_FALSE(mentions(step.response.problem + step.response.fix, "HUSH"));
    }
    return step;
}

TEST(StoreUrls, GiveLocationsAndAddresses) {
    const std::vector<std::vector<const char*>> cases = {
        {"s3://b", "s3://b/k", "https://b.s3.us-east-1.amazonaws.com/k"},
        {"s3://b/p%20q/?region=cn-north-1", "s3://b/p q/k",
         "https://b.s3.cn-north-1.amazonaws.com.cn/p%20q/k"},
        {"s3://b.c", "s3://b.c/k", "https://s3.us-east-1.amazonaws.com/b.c/k"},
        {"s3://b/p?endpoint=http%3A%2F%2F[::1]:9/", "s3://b/p/k", "http://[::1]:9/b/p/k"},
        {"s3://b?style=host&endpoint=https://s.example", "s3://b/k", "https://b.s.example/k"},
        {"s3a://b?region=eusc-de-east-1", "s3://b/k", "https://b.s3.eusc-de-east-1.amazonaws.eu/k"},
        {"gs://b/p", "gs://b/p/k", "https://storage.googleapis.com/b/p/k"},
        {"https://a.blob.core.windows.net/c/p", "abfss://c@a.dfs.core.windows.net/p/k",
         "https://a.blob.core.windows.net/c/p/k"},
        {"abfss://c@a.z12.dfs.storage.azure.net", "abfss://c@a.z12.dfs.storage.azure.net/k",
         "https://a.z12.blob.storage.azure.net/c/k"},
        {"abfs://c@a", "abfss://c@a.dfs.core.windows.net/k", "https://a.blob.core.windows.net/c/k"},
        {"wasbs://c@a.blob.core.chinacloudapi.cn/p", "abfss://c@a.dfs.core.chinacloudapi.cn/p/k",
         "https://a.blob.core.chinacloudapi.cn/c/p/k"},
    };
    for (const auto& one : cases) {
        const StoreUrl url = url_of(one[0]);
        EXPECT_EQ(url.location("k"), one[1]);
        EXPECT_EQ(url.location() + "/k", one[1]);
        EXPECT_EQ(http_request(url, ObjectRequest::get("k"), {}, some_key(), {}).url, one[2]);
    }
    EXPECT_EQ(url_of("file:///a%20b/c//").location("k"), "file:///a b/c/k");
}

TEST(StoreUrls, RefuseMistakesWithoutQuotingSecrets) {
    for (const char* text : {"",
                             "/lake",
                             "file://lake",
                             "file:///a/../b",
                             "file:///a?x=HUSH",
                             "gs://b?region=r",
                             "s3://b--usw2-az1--x-s3",
                             "s3://b?sse=AES256&kms_key=k",
                             "s3://b?storage_class=GLACIER",
                             "s3://b?external_id=x",
                             "https://a.blob.core.windows.net/c?sv=1&sig=HUSH",
                             "s3://",
                             "s3://id:HUSH@b",
                             "s3://id:HU/SH@b",
                             "s3://host:9000/b",
                             "s3://b/a//c",
                             "s3://b?HUSH",
                             "s3://b?secret_key=HUSH",
                             "s3://b?auth=sas",
                             "s3://b?region=a&region=b",
                             "s3://b?endpoint=host",
                             "s3://b?endpoint=http://u:HUSH@h",
                             "s3://b?ca=x",
                             "abfss://a",
                             "abfss://c@a?sv=1&sig=HUSH",
                             "abfss://c:HUSH@a",
                             "abfss://c@a.example.com",
                             "abfss://c@a?endpoint=https://h?sig=HUSH",
                             "abfss://c@a?region=r"}) {
        const auto url = parse_store_url(text);
        ASSERT_FALSE(url.ok()) << text;
        EXPECT_FALSE(mentions(url.status().message(), "HU")) << text;
    }
}

TEST(StoreTexts, DatesAgreeWithTheCLibrary) {
    Rng rng(1);
    for (int round = 0; round < 5000; ++round) {
        const time_t time = rng.between(0, int64_t{1} << 33);
        tm parts{};
        gmtime_r(&time, &parts);
        const auto text = [&parts](const char* format) {
            char out[64];
            return std::string(out, strftime(out, sizeof out, format, &parts));
        };
        const WallMs ms{time * 1000};
        ASSERT_EQ(http_time(ms), text("%a, %d %b %Y %H:%M:%S GMT"));
        ASSERT_EQ(compact_time(ms), text("%Y%m%dT%H%M%SZ"));
        ASSERT_EQ(parse_http_time(http_time(ms)), ms);
        ASSERT_EQ(parse_iso_time(text("%Y-%m-%dT%H:%M:%S.25Z")), WallMs{ms.value + 250});
    }
}

TEST(StoreTexts, Crc64HasTheCheckValueOfNvme) {
    const ByteView digits(std::string_view("123456789"));
    for (size_t cut = 0; cut <= digits.size; ++cut) {
        EXPECT_EQ(crc64_extend(crc64_extend(0, digits.sub(0, cut)), digits.from(cut)),
                  0xAE8B14860A799888);
    }
}

TEST(StoreRequests, SignatureEqualsTheExampleOfAmazon) {
    Credentials credentials;
    credentials.secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
    HttpRequest request;
    request.headers = {{"host", "examplebucket.s3.amazonaws.com"},
                       {"range", "bytes=0-9"},
                       {"x-amz-content-sha256", sha256_hex("")}};
    sign_for_amazon(request, {"/test.txt", {}, "us-east-1", "s3", sha256_hex("")}, credentials,
                    parse_iso_time("2013-05-24T00:00:00Z").value_or(WallMs{}));
    EXPECT_TRUE(request.headers["authorization"].ends_with(
        "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"));
}

TEST(ObjectCalls, ErrorsHaveOutcomesAndFixes) {
    struct Case {
        HttpResponse response;
        Kind kind;
        ObjectOutcome outcome;
        const char* fix;
    };
    const std::vector<Case> cases = {
        {error_reply(404, "NoSuchKey"), Kind::Finish, ObjectOutcome::NotFound, ""},
        {error_reply(404, "NoSuchBucket"), Kind::Finish, ObjectOutcome::NoStore,
         "Create the bucket"},
        {reply(404, "<html>"), Kind::Finish, ObjectOutcome::NoStore, "correct the URL"},
        {error_reply(403, "AccessDenied"), Kind::Renew, ObjectOutcome::Denied,
         "s3:GetObject on arn:aws:s3:::b/p/*"},
        {error_reply(400, "ExpiredToken"), Kind::Renew, ObjectOutcome::Denied, "expired"},
        {error_reply(403, "X", {{"date", "Thu, 01 Jan 2026 00:16:00 GMT"}}), Kind::Renew,
         ObjectOutcome::Denied, "clock"},
        {error_reply(301, "PermanentRedirect", {{"x-amz-bucket-region", "eu-west-1"}}),
         Kind::Finish, ObjectOutcome::Invalid, "region=eu-west-1"},
        {error_reply(503, "SlowDown"), Kind::Repeat, ObjectOutcome::Throttled, ""},
        {error_reply(429, "", {{"retry-after", "11"}}), Kind::Finish, ObjectOutcome::Throttled, ""},
        {error_reply(400, "ThrottlingException"), Kind::Repeat, ObjectOutcome::Throttled, "fewer"},
        {error_reply(400, "KMS.DisabledException"), Kind::Finish, ObjectOutcome::Invalid,
         "encryption key"},
        {error_reply(409, "SnapshotsPresent"), Kind::Finish, ObjectOutcome::Invalid, "snapshots"},
        {error_reply(400, "RequestTimeout"), Kind::Repeat, ObjectOutcome::Unavailable, ""},
        {reply(200, "abc", {{"x-amz-checksum-crc32c", "AAAAAA=="}}), Kind::Repeat,
         ObjectOutcome::Unavailable, ""},
        {reply(200, "abc", {{"x-amz-checksum-crc32c", "AAAAAA==-2"}}), Kind::Finish,
         ObjectOutcome::Done, ""},
        {reply(200, "abc", {{"content-length", "4"}}), Kind::Repeat, ObjectOutcome::Unavailable,
         ""},
        {reply(206, "a", {{"content-range", "bytes 0-0/3"}}), Kind::Repeat,
         ObjectOutcome::Unavailable, ""},
    };
    for (const Case& one : cases) {
        const CallStep step = after("s3://b/p", ObjectRequest::get("k"), {one.response});
        EXPECT_EQ(step.kind, one.kind) << one.response.body;
        EXPECT_EQ(step.response.outcome, one.outcome) << one.response.body;
        EXPECT_TRUE(mentions(step.response.fix, one.fix)) << step.response.fix;
    }
}

TEST(ObjectCalls, AnErrorHasTheStoresMessageAndRequestId) {
    const HttpResponse denial =
        reply(403,
              "<Error><Code>AccessDenied</Code><Message>HUSH may not perform kms:GenerateDataKey"
              "</Message></Error>",
              {{"x-amz-request-id", "4442587FB7D0A2F9"}});
    const auto response = after("s3://b", ObjectRequest::put("k", "x"), {denial}).response;
    EXPECT_TRUE(mentions(response.problem, "may not perform kms:GenerateDataKey"));
    EXPECT_TRUE(mentions(response.problem, "request id 4442587FB7D0A2F9"));
    EXPECT_TRUE(mentions(response.fix, "kms:Decrypt"));
    for (const char* body : {R"({"error":{"code":"X","message":"the cause"}})", "the cause\n"}) {
        const CallStep step = after("gs://b", ObjectRequest::get("k"), {reply(400, body)});
        EXPECT_TRUE(mentions(step.response.problem, ": the cause")) << body;
    }
}

TEST(StoreRequests, CarryEncryptionAndConditionsInEachCloudsHeaders) {
    const auto headers = [](const char* url) {
        return http_request(url_of(url), ObjectRequest::put_if_absent("k", "x"), {}, some_key(), {})
            .headers;
    };
    HttpHeaders s3 = headers("s3://b?kms_key=alias/k&storage_class=STANDARD_IA");
    EXPECT_EQ(s3["x-amz-server-side-encryption"], "aws:kms");
    EXPECT_EQ(s3["x-amz-server-side-encryption-aws-kms-key-id"], "alias/k");
    EXPECT_EQ(s3["x-amz-storage-class"], "STANDARD_IA");
    EXPECT_EQ(headers("abfss://c@a?encryption_scope=s")["x-ms-encryption-scope"], "s");
    HttpHeaders google = headers("gs://b");
    EXPECT_EQ(google["x-goog-if-generation-match"], "0");
    EXPECT_FALSE(google.contains("if-none-match"));
}

TEST(ObjectCalls, AzureListsFromAKeyUnlessTheServerRefusesThat) {
    const StoreUrl url = url_of("abfss://c@a");
    const ObjectRequest request = ObjectRequest::list("log/", "log/7");
    ObjectCall call(url, request, {}, seconds(10), 1);
    EXPECT_TRUE(mentions(call.attempt(some_key(), kNewYear).url, "startFrom=log%2F7"));
    EXPECT_EQ(call.take(error_reply(400, "InvalidHeaderValue"), {}).kind, Kind::Repeat);
    EXPECT_FALSE(mentions(call.attempt(some_key(), kNewYear).url, "startFrom"));
}

TEST(ObjectCalls, RangesMustBeTheOnesAskedFor) {
    ObjectRequest request = ObjectRequest::get("k");
    request.offset = 1;
    request.length = 2;
    const auto outcome = [&](int status, const char* body, const char* range) {
        return after("s3://b", request, {reply(status, body, {{"content-range", range}})})
            .response.outcome;
    };
    EXPECT_EQ(outcome(206, "bc", "bytes 1-2/4"), ObjectOutcome::Done);
    EXPECT_EQ(outcome(206, "ab", "bytes 0-1/4"), ObjectOutcome::Unavailable);
    EXPECT_EQ(outcome(206, "b", "bytes 1-1/4"), ObjectOutcome::Unavailable);
    EXPECT_EQ(outcome(200, "ab", ""), ObjectOutcome::Invalid);
}

TEST(ObjectCalls, FoldersOfAHierarchicalNamespaceAreNoObjects) {
    const auto blob = [](const std::string& name, const std::string& type) {
        return "<Blob><Name>p/" + name + "</Name><Properties><ResourceType>" + type +
               "</ResourceType><Content-Length>0</Content-Length><Last-Modified>Thu, 01 Jan 2026 "
               "00:00:00 GMT</Last-Modified></Properties></Blob>";
    };
    const std::string page = "\xEF\xBB\xBF<EnumerationResults><Blobs>" + blob("a", "directory") +
                             blob("a/b", "file") + blob("a-b", "file") +
                             "</Blobs><NextMarker>m</NextMarker></EnumerationResults>";
    ObjectRequest request = ObjectRequest::list("");
    const auto listing = after("abfs://c@a/p", request, {reply(200, page)}).response;
    ASSERT_EQ(listing.entries.size(), 2U);
    EXPECT_EQ(listing.entries[0].key, "a-b");
    EXPECT_EQ(listing.next_page, "m");
    EXPECT_FALSE(after("abfs://c@a/p", request, {reply(200, page.substr(0, 300))}).response.ok());
    EXPECT_FALSE(after("abfs://c@a/p", request, {reply(200, "<html/>")}).response.ok());
    request.page = "m";
    EXPECT_FALSE(after("abfs://c@a/p", request, {reply(200, page)}).response.ok());
    EXPECT_EQ(after("abfs://c@a", ObjectRequest::head("a"),
                    {reply(200, "", {{"x-ms-meta-hdi_isfolder", "true"}})})
                  .response.outcome,
              ObjectOutcome::NotFound);
}

/// A server of one key that fails at random, and a rival that may write the key first.
TEST(ObjectCalls, NoFailureMisleadsAboutAWrite) {
    const StoreUrl url = url_of("s3://b");
    std::map<ObjectOutcome, int> seen;
    for (uint64_t seed = 0; seed < 3000; ++seed) {
        Rng rng(seed);
        ObjectRequest request = ObjectRequest::put("k", "x");
        request.if_absent = rng.chance(1, 2);
        ObjectCall call(url, request, {}, seconds(1), seed);
        bool exists = false;
        bool applied = false;
        Instant now;
        CallStep step;
        do {
            exists = exists || rng.chance(1, 8);
            const std::vector<HttpResponse> refusals = {
                broken(false), error_reply(503, "SlowDown"), error_reply(403, "AccessDenied"),
                error_reply(409, "ConditionalRequestConflict")};
            const std::vector<HttpResponse> losses = {broken(true), reply(502), reply(503),
                                                      error_reply(500, "InternalError"),
                                                      reply(200)};
            HttpResponse response = refusals[rng.below(refusals.size())];
            if (rng.chance(1, 2)) {
                const bool conflict = request.if_absent && exists;
                applied = applied || !conflict;
                exists = true;
                response = conflict ? reply(412) : reply(200, "", {{"etag", "1"}});
                if (rng.chance(1, 2)) response = losses[rng.below(losses.size())];
            }
            step = call.take(response, now);
            ASSERT_LE(now.nanos, seconds(1).nanos) << seed;
            now = now + step.pause;
        } while (step.kind != Kind::Finish);
        ++seen[step.response.outcome];
        if (step.response.outcome != ObjectOutcome::Unclear) {
            ASSERT_EQ(step.response.ok(), applied) << seed;
        }
    }
    EXPECT_EQ(seen.size(), 6U);
}

TEST(Pacing, ThrottlingHalvesTheRequestsInFlight) {
    EXPECT_EQ(kRetryPause.after(3), milliseconds(400));
    EXPECT_EQ(kRetryPause.after(1000), kPauseMax);
    RequestWindow window;
    for (int i = 0; i < 8; ++i)
        window.begin();
    window.end(true);
    EXPECT_EQ(window.limit(), 4U);
    EXPECT_FALSE(window.has_place());
    for (int i = 0; i < 4; ++i)
        window.end(false);
    EXPECT_EQ(window.limit(), 5U);
}

std::string failed_steps(support::FakeObjectStore& store) {
    std::string names;
    for (const CheckStep& step : check_store(store, "probe")) {
        if (step.outcome != ObjectOutcome::Done) names.append(step.name).append(";");
    }
    return names;
}

TEST(StoreCheck, NamesWhatFailsAndLeavesNothing) {
    support::FakeObjectStore store;
    store.faults.short_page = 900;
    EXPECT_EQ(failed_steps(store), "");
    store.ignores_conditions = true;
    EXPECT_EQ(failed_steps(store), "create only if absent;");
    store.faults.lost_answer = 1000;
    EXPECT_EQ(failed_steps(store), "create;delete;");
    EXPECT_TRUE(store.objects.empty());
    store.away = ObjectOutcome::Denied;
    EXPECT_EQ(failed_steps(store), "create;read;list;delete;");
    store.away = ObjectOutcome::Unavailable;
    EXPECT_EQ(failed_steps(store), "create;");
}

}  // namespace
}  // namespace millrace::objects
