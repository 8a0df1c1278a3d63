// tests/unit/net/http_codec_test.cc: the limit of each part of a request, and the rules of RFC
// 9112.
#include "net/http_codec.h"

#include <gtest/gtest.h>

#include <string>

#include "millrace/net/http_server.h"

namespace millrace::net {
namespace {

std::string post_head() { return "POST / HTTP/1.1\r\nHost: a\r\n"; }
std::string chunked_head() { return post_head() + "Transfer-Encoding: chunked\r\n\r\n"; }

HttpReadStep first_step(std::string_view bytes, size_t read_size = 4096) {
    HttpReader reader;
    for (size_t at = 0; at < bytes.size(); at += read_size) {
        reader.append(bytes.substr(at, read_size));
        HttpReadStep step = reader.next();
        if (step.kind != HttpReadStep::Kind::NeedsBytes) return step;
    }
    return {};
}

/// 0: the reader still waits. 200: it accepts the request.
int read_status(std::string_view bytes, size_t read_size = 4096) {
    const HttpReadStep step = first_step(bytes, read_size);
    if (step.kind == HttpReadStep::Kind::Refusal) return step.refusal.status;
    return step.kind == HttpReadStep::Kind::Request ? 200 : 0;
}

std::string repeated_text(const std::string& text, size_t times) {
    std::string all;
    for (size_t i = 0; i < times; ++i)
        all += text;
    return all;
}

TEST(HttpCodecTest, EachPartIsRefusedBeforeItEnds) {
    const std::string run(kHttpHeadBytesMax, 'x');
    for (const size_t size : {size_t{7}, size_t{4096}, size_t{1} << 22}) {
        EXPECT_EQ(read_status("GET /" + run, size), 414);
        EXPECT_EQ(read_status(repeated_text("\r\n", kHttpHeadBytesMax), size), 414);
        EXPECT_EQ(read_status(post_head() + "A: " + run, size), 431);
        EXPECT_EQ(
            read_status(post_head() + repeated_text("A: " + run.substr(0, 999) + "\r\n", 20), size),
            431);
        EXPECT_EQ(
            read_status(post_head() + repeated_text("A: b\r\n", kHttpFieldsMax) + "\r\n", size),
            431);
        EXPECT_EQ(read_status(post_head() + "Content-Length: 1048577\r\n\r\n", size), 413);
        EXPECT_EQ(read_status(chunked_head() + "100001\r\n", size), 413);
        EXPECT_EQ(read_status(chunked_head() + "1;" + run, size), 431);
        EXPECT_EQ(
            read_status(chunked_head() + "0\r\nA: " + repeated_text(run, 5) + "\r\n\r\n", size),
            431);
    }
    const std::string chunk = "1;" + run.substr(0, 16000) + "\r\nx\r\n";
    EXPECT_EQ(read_status(chunked_head() + repeated_text(chunk, 70)), 413);
}

TEST(HttpCodecTest, PartsAtTheirLimitAreAccepted) {
    const std::string value(kHttpHeadBytesMax - post_head().size() - 7, 'x');
    EXPECT_EQ(read_status(post_head() + "A: " + value + "\r\n\r\n"), 200);
    EXPECT_EQ(read_status(post_head() + "A: x" + value + "\r\n\r\n"), 431);
    const std::string body(kHttpBodyBytesMax, 'x');
    EXPECT_EQ(first_step(post_head() + "Content-Length: 1048576\r\n\r\n" + body).request.body,
              body);
    EXPECT_EQ(first_step(chunked_head() + "100000\r\n" + body + "\r\n0\r\n\r\n").request.body,
              body);
}

TEST(HttpCodecTest, ATrailerAddsNoHeaderField) {
    const auto step = first_step(chunked_head() + "2\r\n{}\r\n0\r\nAuthorization: x\r\n\r\n", 1);
    EXPECT_EQ(step.request.body, "{}");
    EXPECT_EQ(admin::header_of(step.request.headers, "authorization"), "");
}

TEST(HttpCodecTest, TheHostAndTheFramingAreUnambiguous) {
    EXPECT_EQ(read_status("GET / HTTP/1.0\r\n\r\n"), 200);
    EXPECT_EQ(read_status("\r\nGET / HTTP/1.1\r\nHost: [::1]:1\r\n\r\n", 1), 200);
    EXPECT_EQ(read_status("GET / HTTP/1.1\r\n\r\n"), 400);
    EXPECT_EQ(read_status(post_head() + "Host: b\r\n\r\n"), 400);
    EXPECT_EQ(read_status("GET http://a@b/ HTTP/1.1\r\nHost: a\r\n\r\n"), 400);
    EXPECT_EQ(read_status(post_head() + "Transfer-Encoding: gzip\r\n\r\n"), 400);
    EXPECT_EQ(read_status(post_head() + "Transfer-Encoding: gzip, chunked\r\n\r\n"), 400);
    EXPECT_EQ(read_status(post_head() + "Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n"),
              400);
    const auto request = first_step("GET HTTP://b:1?x HTTP/1.1\r\nHost: a\r\n\r\n").request;
    EXPECT_EQ(request.target, "/?x");
    EXPECT_EQ(admin::header_of(request.headers, "host"), "b:1");
}

TEST(HttpCodecTest, AClientThatWaitsIsToldToContinueOnce) {
    HttpReader reader;
    reader.append(post_head() + "Expect: 100-Continue\r\nContent-Length: 2\r\n\r\n");
    EXPECT_EQ(reader.next().kind, HttpReadStep::Kind::Continue);
    EXPECT_EQ(reader.next().kind, HttpReadStep::Kind::NeedsBytes);
    reader.append("{}");
    EXPECT_EQ(reader.next().request.body, "{}");
    EXPECT_FALSE(reader.has_begun());
}

TEST(HttpCodecTest, AResponseHasADateAndNotModifiedHasNoLength) {
    admin::HttpResponse response;
    response.status = 304;
    const std::string head = http_response_head(response, {}, WallMs{1'000'000'000'000});
    EXPECT_TRUE(
        head.starts_with("HTTP/1.1 304 Not Modified\r\nDate: Sun, 09 Sep 2001 01:46:40 GMT\r\n"))
        << head;
    EXPECT_EQ(head.find("Content-Length"), std::string::npos);
}

}  // namespace
}  // namespace millrace::net
