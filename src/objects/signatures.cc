// src/objects/signatures.cc: the texts that Amazon and Azure sign.
#include "objects/signatures.h"

#include <fmt/core.h>

#include <vector>

#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"
#include "millrace/base/sha2.h"
#include "millrace/base/text.h"

namespace millrace::objects {
namespace {

std::string as_text(const std::vector<uint8_t>& bytes) { return {bytes.begin(), bytes.end()}; }

std::string hmac(std::string_view key, std::string_view text) {
    return as_text(hmac_sha2(ShaKind::Sha256, ByteView(key), ByteView(text)));
}

std::string header_of(const HttpRequest& request, const char* name) {
    const auto found = request.headers.find(name);
    return found == request.headers.end() ? std::string() : found->second;
}

}  // namespace

std::string sha256_hex(std::string_view text) {
    return hex_text(ByteView(as_text(sha2(ShaKind::Sha256, ByteView(text)))));
}

void sign_for_amazon(HttpRequest& request, const AmazonScope& scope, const Credentials& credentials,
                     WallMs now) {
    const std::string time = compact_time(now);
    request.headers["x-amz-date"] = time;
    if (!credentials.token.empty()) request.headers["x-amz-security-token"] = credentials.token;
    std::string lines;
    std::string names;
    for (const auto& [name, value] : request.headers) {
        lines += fmt::format("{}:{}\n", name, value);
        names += fmt::format("{}{}", names.empty() ? "" : ";", name);
    }
    const std::string canonical = fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, scope.path,
                                              query_text(scope.query), lines, names, scope.payload);
    const std::string place =
        fmt::format("{}/{}/{}/aws4_request", time.substr(0, 8), scope.region, scope.service);
    std::string key = "AWS4" + credentials.secret;
    for (std::string_view rest = place; !rest.empty();)
        key = hmac(key, take_until(rest, '/'));
    const std::string signature =
        hmac(key, fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, place, sha256_hex(canonical)));
    request.headers["authorization"] =
        fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                    credentials.key_id, place, names, hex_text(ByteView(signature)));
}

std::string shared_key_authorization(const HttpRequest& request, const std::string& path,
                                     const Query& query, const std::string& account,
                                     const std::string& key) {
    const size_t size = request.file.file ? request.file.size : request.body.size();
    // The empty lines are standard headers that no request of this client has.
    std::string text =
        fmt::format("{}\n\n\n{}\n\n\n\n\n{}\n{}\n\n{}\n", request.method,
                    size == 0 ? "" : std::to_string(size), header_of(request, "if-match"),
                    header_of(request, "if-none-match"), header_of(request, "range"));
    for (const auto& [name, value] : request.headers) {
        if (name.starts_with("x-ms-")) text += fmt::format("{}:{}\n", name, value);
    }
    text += fmt::format("/{}{}", account, path);
    for (const auto& [name, value] : query)
        text += fmt::format("\n{}:{}", lower_case(name), value);
    return fmt::format("SharedKey {}:{}", account, encode_base64(ByteView(hmac(key, text))));
}

}  // namespace millrace::objects
