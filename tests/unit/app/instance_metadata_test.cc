// tests/unit/app/instance_metadata_test.cc: the requests and parsers behind broker.domain.source.
//
// Nothing here opens a socket.
#include "app/instance_metadata.h"

#include <fmt/core.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "app/config_file.h"
#include "millrace/base/rng.h"

namespace millrace::app {
namespace {

/// Gives these responses in order, and notes the requests.
struct ScriptedCloud {
    std::vector<PlainHttpResponse> responses;
    std::vector<std::string> requests{};

    Result<std::string> rack(Cloud cloud, bool within_zone = false) {
        return cloud_rack(
            cloud,
            [this](const PlainHttpRequest& request) {
                requests.push_back(request.method + " " + request.target + " " + request.header);
                return Result<PlainHttpResponse>(responses.at(requests.size() - 1));
            },
            within_zone);
    }
};

/// The rack, or the name of the error.
std::string rack_from(Cloud cloud, std::vector<PlainHttpResponse> responses,
                      bool within_zone = false) {
    const auto rack = ScriptedCloud{std::move(responses)}.rack(cloud, within_zone);
    return rack.ok() ? *rack : errc_name(rack.status().errc());
}

TEST(InstanceMetadata, AzureGivesTheZoneOrElseBothDomains) {
    const std::pair<const char*, const char*> cases[] = {
        {R"({"zone":"","platformFaultDomain":"1","platformUpdateDomain":"14"})", "FD1UD14"},
        {R"({"zone":null,"platformFaultDomain":0,"platformUpdateDomain":2})", "FD0UD2"},
        {R"({"zone":"2","location":"westeurope","platformFaultDomain":"0"})", "westeurope-2"},
        {R"({"zone":"2"})", "Corrupt"},
        {R"({"zone":["2"],"platformFaultDomain":"1","platformUpdateDomain":"1"})", "Corrupt"},
        {R"({"zone":"2/a","location":"x"})", "Corrupt"},
        {R"({"platformFaultDomain":"1"})", "Corrupt"},
        {R"({"platformFaultDomain":-1,"platformUpdateDomain":"1"})", "Corrupt"},
        {"<html>", "Corrupt"},
        {"[]", "Corrupt"},
    };
    for (const auto& [body, wanted] : cases)
        EXPECT_EQ(rack_from(Cloud::Azure, {{200, body}}), wanted) << body;
    EXPECT_EQ(rack_from(Cloud::Azure, {{200, std::string(10'000, '[')}}), "LimitExceeded");
}

TEST(InstanceMetadata, AzureAddsTheFaultDomainWithinAZoneOnRequest) {
    const std::pair<const char*, const char*> cases[] = {
        {R"({"zone":"2","location":"eastus","platformFaultDomain":"1"})", "/eastus-2/eastus-2-FD1"},
        {R"({"zone":"2","location":"eastus"})", "Corrupt"},
        {R"({"zone":"","platformFaultDomain":"1","platformUpdateDomain":"4"})", "FD1UD4"},
    };
    for (const auto& [body, wanted] : cases) {
        EXPECT_EQ(rack_from(Cloud::Azure, {{200, body}}, true), wanted) << body;
    }
}

TEST(InstanceMetadata, AwsIsAskedWithASessionToken) {
    ScriptedCloud aws{{{200, "AQ=="}, {200, "eu-west-1a\n"}, {200, "3"}}};
    EXPECT_EQ(*aws.rack(Cloud::Aws), "/eu-west-1a/eu-west-1a-p3");
    const std::vector<std::string> wanted = {
        "PUT /latest/api/token X-aws-ec2-metadata-token-ttl-seconds: 60",
        "GET /latest/meta-data/placement/availability-zone X-aws-ec2-metadata-token: AQ==",
        "GET /latest/meta-data/placement/partition-number X-aws-ec2-metadata-token: AQ=="};
    EXPECT_EQ(aws.requests, wanted);
}

TEST(InstanceMetadata, OnlyA404MeansThatThereIsNoPartition) {
    const auto with = [](PlainHttpResponse partition) {
        return rack_from(Cloud::Aws, {{200, "t"}, {200, "eu-west-1a"}, std::move(partition)});
    };
    EXPECT_EQ(with({404, "<html>"}), "eu-west-1a");
    EXPECT_EQ(with({503, ""}), "Busy");
    EXPECT_EQ(with({401, ""}), "Permission");
    EXPECT_EQ(with({200, ""}), "Corrupt");
}

TEST(InstanceMetadata, ABadTokenIsNeitherSentNorQuoted) {
    for (const std::string& token :
         {std::string("secret\r\nX: y"), std::string(), "secret" + std::string(2'000, 's')}) {
        ScriptedCloud aws{{{200, token}}};
        EXPECT_EQ(aws.rack(Cloud::Aws).status().message(),
                  "the response has no valid session token");
    }
}

TEST(InstanceMetadata, GcpGivesTheLastPartOfTheZonePath) {
    EXPECT_EQ(rack_from(Cloud::Gcp, {{200, "projects/12/zones/us-central1-a"}}), "us-central1-a");
    for (const char* body : {"", "us-central1-a", "projects/12/zones/", "projects/1/zones/a/b"})
        EXPECT_EQ(rack_from(Cloud::Gcp, {{200, body}}), "Corrupt") << body;
}

TEST(InstanceMetadata, OnlyABusyServiceIsWorthAnotherAttempt) {
    for (const int status : {408, 410, 429, 500, 503})
        EXPECT_EQ(rack_from(Cloud::Azure, {{status, ""}}), "Busy") << status;
    for (const int status : {204, 302, 400, 403})
        EXPECT_EQ(rack_from(Cloud::Azure, {{status, ""}}), "Permission") << status;
}

TEST(PlainHttp, TakesUrlsOfAnAddressAndAPort) {
    EXPECT_EQ(parse_plain_http_url("http://127.0.0.1")->authority(), "127.0.0.1");
    EXPECT_EQ(parse_plain_http_url("http://127.0.0.1:8080/")->port, 8080);
    EXPECT_EQ(parse_plain_http_url("http://[::1]")->address, "::1");
    EXPECT_EQ(parse_plain_http_url("http://[::1]:81")->authority(), "[::1]:81");
    for (const char* url :
         {"", "127.0.0.1", "https://127.0.0.1", "http://", "http://localhost", "http://::1",
          "http://127.0.0.1:", "http://127.0.0.1:0", "http://127.0.0.1:65536", "http://127.0.0.1/a",
          "http://a@127.0.0.1", "http://[127.0.0.1]", "http://[", "http://[]"})
        EXPECT_FALSE(parse_plain_http_url(url)) << url;
}

TEST(PlainHttp, RefusesMalformedAndOversizedResponses) {
    const std::string head = "HTTP/1.1 200 OK\r\n";
    const std::string chunked = head + "Transfer-Encoding: chunked\r\n\r\n";
    const std::pair<std::string, Errc> cases[] = {
        {"SSH-2.0-x\r\n\r\n", Errc::Corrupt},
        {"HTTP/1.1 2000 OK\r\n\r\n", Errc::Corrupt},
        {head + "no colon\r\n\r\n", Errc::Corrupt},
        {head + "Content-Length: -1\r\n\r\n", Errc::Corrupt},
        {head + "Content-Length: 1\r\nContent-Length: 2\r\n\r\n", Errc::Corrupt},
        {head + "Transfer-Encoding: gzip\r\n\r\n", Errc::Corrupt},
        {head + "Long: " + std::string(70'000, 'x') + "\r\n\r\n", Errc::Corrupt},
        {chunked + "1\r\nabc\r\n0\r\n\r\n", Errc::Corrupt},
        {chunked + "ffffffffffffffff\r\n", Errc::LimitExceeded},
        {head + "Content-Length: 999999\r\n\r\n", Errc::LimitExceeded},
        {std::string(kPlainHttpBytesMax + 1, 'x'), Errc::LimitExceeded},
    };
    for (const auto& [bytes, errc] : cases)
        EXPECT_EQ(parse_plain_http(bytes, false).status().errc(), errc) << bytes.substr(0, 80);
}

TEST(PlainHttp, NeverTakesAPartOfABodyForTheWhole) {
    Rng rng(1);
    for (int round = 0; round < 100; ++round) {
        std::string body(rng.below(40), ' ');
        for (char& c : body)
            c = "0a;\r\n"[rng.below(5)];
        std::string bytes = "HTTP/1.1 200 OK\r\n";
        size_t optional_end = 0;
        if (round % 2 == 0) {
            bytes += fmt::format("content-LENGTH:\t{} \r\n\r\n{}", body.size(), body);
        } else {
            bytes += "Transfer-Encoding: Chunked\r\n\r\n";
            for (size_t at = 0; at < body.size();) {
                const std::string piece = body.substr(at, 1 + rng.below(20));
                bytes += fmt::format("{:x}\r\n{}\r\n", piece.size(), piece);
                at += piece.size();
            }
            bytes += "0\r\n\r\n";
            optional_end = 2;
        }
        for (size_t size = 0; size < bytes.size() - optional_end; ++size) {
            const std::string part = bytes.substr(0, size);
            ASSERT_FALSE(parse_plain_http(part, false)->has_value()) << part;
            ASSERT_EQ(parse_plain_http(part, true).status().errc(), Errc::Disconnected) << part;
        }
        EXPECT_EQ(parse_plain_http(bytes, false)->value().body, body);
    }
}

TEST(PlainHttp, ABodyWithoutALengthEndsWithTheConnection) {
    EXPECT_FALSE(parse_plain_http("HTTP/1.0 404\r\n\r\nno", false)->has_value());
    const PlainHttpResponse response = parse_plain_http("HTTP/1.0 404\r\n\r\nno", true)->value();
    EXPECT_EQ(response.status, 404);
    EXPECT_EQ(response.body, "no");
}

TEST(DomainSourceConfig, ExcludesConfiguredDomainsAndBadUrls) {
    const auto error_with = [](const std::string& lines) {
        const ConfigFile file = parse_config_text(
            "n.properties", lines +
                                "process.roles=broker\nnode.id=1\n"
                                "controller.listener.names=CONTROLLER\n"
                                "controller.quorum.bootstrap.servers=127.0.0.1:1\n");
        return first_error(file, check_config_file(file, true));
    };
    const std::string source = "broker.domain.source=aws\nbroker.domain.source.url=";
    const std::string valid = source + "http://127.0.0.1:1\n";
    EXPECT_EQ(error_with(valid), "");
    EXPECT_EQ(error_with("broker.domain.source=none\nbroker.rack=a\n"), "");
    for (const char* rack : {"broker.rack=a\n", "broker.fault.domain=1\nbroker.update.domain=2\n"})
        EXPECT_TRUE(error_with(valid + rack).starts_with("n.properties:1: 'broker.domain.source'"));
    // An empty URL must not stand for the default address.
    for (const char* url : {"\n", "127.0.0.1\n"})
        EXPECT_TRUE(error_with(source + url).starts_with("n.properties:2: ")) << url;
}

}  // namespace
}  // namespace millrace::app
