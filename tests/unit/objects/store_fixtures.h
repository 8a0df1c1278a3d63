// tests/unit/objects/store_fixtures.h: responses, and an environment that a test writes.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <vector>

#include "millrace/base/crc32c.h"
#include "millrace/objects/credentials.h"

namespace millrace::objects {

using env::ObjectOutcome;

inline constexpr WallMs kNewYear{1'767'225'600'000};  // 2026

inline bool mentions(const std::string& text, std::string_view part) {
    return text.find(part) != std::string::npos;
}

inline Credentials some_key() {
    Credentials credentials;
    credentials.key_id = "id";
    credentials.secret = "HUSH";
    return credentials;
}

inline HttpResponse reply(int status, const std::string& body = {}, HttpHeaders headers = {}) {
    HttpResponse response;
    response.status = status;
    response.headers = std::move(headers);
    response.headers.emplace("content-length", std::to_string(body.size()));
    response.body = body;
    response.body_size = body.size();
    response.body_crc32c = crc32c(ByteView(body));
    return response;
}

/// Its message repeats the secret.
inline HttpResponse error_reply(int status, const std::string& code, HttpHeaders headers = {}) {
    return reply(status, "<Error><Code>" + code + "</Code><Message>HUSH</Message></Error>",
                 std::move(headers));
}

inline HttpResponse broken(bool delivered) {
    HttpResponse response;
    response.transfer = Transfer::Broken;
    response.delivered = delivered;
    return response;
}

class ScriptedIdentity final : public IdentityPort {
  public:
    std::map<std::string, std::string> variables;
    std::map<std::string, std::string> files{{"/token", "HUSH\n"}};
    std::deque<HttpResponse> responses;
    std::vector<HttpRequest> requests;

    Result<std::string> read_file(const std::string& path) override {
        if (!files.contains(path)) return Status(Errc::NotFound, "no such file");
        return files[path];
    }
    HttpResponse exchange(const HttpRequest& request) override {
        requests.push_back(request);
        if (responses.empty()) return broken(false);
        HttpResponse response = responses.front();
        responses.pop_front();
        return response;
    }
    Result<std::string> sign(std::string_view, const std::string& algorithm,
                             const SigningKey&) override {
        return "signed-by-" + algorithm;
    }
    Result<std::vector<std::string>> certificates(const SigningKey&) override {
        return std::vector<std::string>{"certificate"};
    }

    Variables lookup() {
        return [this](const char* name) { return variables[name]; };
    }
    StoreUrl resolve(std::string_view url) {
        return resolve_store(parse_store_url(url).value(), lookup(), *this).value();
    }
    CredentialResult obtain(std::string_view url) {
        CredentialResult result = obtain_credentials(resolve(url), lookup(), *this, kNewYear);
        EXPECT_FALSE(mentions(result.failure.problem + result.failure.fix, "HUSH"));
        return result;
    }
    /// The test fails without any.
    Credentials found(std::string_view url) {
        const CredentialResult result = obtain(url);
        EXPECT_TRUE(result.credentials) << result.failure.problem;
        return result.credentials.value_or(Credentials{});
    }
};

inline StoreUrl url_of(std::string_view text) { return ScriptedIdentity().resolve(text); }

}  // namespace millrace::objects
