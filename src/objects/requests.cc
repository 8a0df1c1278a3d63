// src/objects/requests.cc: an object request as the signed HTTP request of S3 or Azure.
#include "objects/requests.h"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"
#include "millrace/base/sha2.h"
#include "millrace/base/text.h"

namespace millrace::objects {
namespace {

using env::ObjectVerb;

constexpr const char* kAzureVersion = "2023-11-03";
constexpr uint64_t kListingBytesMax = uint64_t{16} << 20;

std::string as_text(const std::vector<uint8_t>& bytes) { return {bytes.begin(), bytes.end()}; }

std::string hmac(std::string_view key, std::string_view text) {
    return as_text(hmac_sha2(ShaKind::Sha256, ByteView(key), ByteView(text)));
}

std::string sha256_hex(std::string_view text) {
    return hex_text(ByteView(as_text(sha2(ShaKind::Sha256, ByteView(text)))));
}

std::string little_endian(uint64_t value, int bytes) {
    std::string out;
    for (int i = 0; i < bytes; ++i)
        out += static_cast<char>(value >> (8 * i));
    return out;
}

std::string header_of(const HttpRequest& request, const char* name) {
    const auto found = request.headers.find(name);
    return found == request.headers.end() ? std::string() : found->second;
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
        text += fmt::format("\n{}:{}", name, value);
    return fmt::format("SharedKey {}:{}", account, encode_base64(ByteView(hmac(key, text))));
}

Query listing_query(const StoreUrl& url, const env::ObjectRequest& request) {
    const bool s3 = url.kind == StoreKind::S3;
    Query query =
        s3 ? Query{{"list-type", "2"}} : Query{{"restype", "container"}, {"comp", "list"}};
    const auto add = [&query](const char* name, const std::string& value) {
        if (!value.empty()) query[name] = value;
    };
    add("prefix", url.prefix + request.key);
    add(s3 ? "continuation-token" : "marker", request.page);
    add(s3 ? "max-keys" : "maxresults",
        std::to_string(std::clamp(request.page_entries, 1U, env::kObjectPageEntriesMax)));
    if (request.shallow) add("delimiter", "/");
    // Some servers refuse a start that lies outside the prefix. The client filters in any case.
    if (s3 && request.page.empty() && !request.start_after.empty() &&
        request.start_after.starts_with(request.key)) {
        add("start-after", url.prefix + request.start_after);
    }
    return query;
}

void add_read(HttpRequest& http, const env::ObjectRequest& request, StoreKind kind) {
    const auto range = range_of(request, kind);
    if (request.verb == ObjectVerb::Get) http.sink = request.sink;
    http.response_bytes_max = http.sink ? UINT64_MAX : env::kObjectInMemoryBytesMax;
    if (!range) {
        if (kind == StoreKind::S3) http.headers["x-amz-checksum-mode"] = "ENABLED";
        return;
    }
    http.headers["range"] = fmt::format(
        "bytes={}-{}", range->first,
        range->length ? std::to_string(range->first + *range->length - 1) : std::string());
    http.response_bytes_max = std::min(http.response_bytes_max, range->length.value_or(UINT64_MAX));
}

void add_write(HttpRequest& http, const env::ObjectRequest& request, StoreKind kind,
               ContentChecksums checksums) {
    http.method = "PUT";
    http.file = request.file;
    if (!http.file.file) http.body = request.bytes;
    if (request.if_absent) http.headers["if-none-match"] = "*";
    if (!request.if_match.empty()) http.headers["if-match"] = request.if_match;
    http.headers[crc32c_header(kind)] = crc32c_text(checksums.crc32c);
    if (kind == StoreKind::Azure) {
        http.headers["x-ms-blob-type"] = "BlockBlob";
        http.headers["x-ms-content-crc64"] =
            encode_base64(ByteView(little_endian(checksums.crc64, 8)));
    }
}

}  // namespace

std::string crc32c_text(uint32_t crc) {
    std::string bytes = little_endian(crc, 4);
    std::reverse(bytes.begin(), bytes.end());
    return encode_base64(ByteView(bytes));
}

const char* amazon_domain(const std::string& region) {
    return region.starts_with("cn-") ? "amazonaws.com.cn" : "amazonaws.com";
}

WebAddress bucket_address(const StoreUrl& url) {
    const bool s3 = url.kind == StoreKind::S3;
    WebAddress address;
    if (auto endpoint = parse_web_address(url.endpoint)) {
        address = std::move(*endpoint);
    } else {
        address.tls = true;
        address.host = s3 ? fmt::format("s3.{}.{}", url.region, amazon_domain(url.region))
                          : fmt::format("{}.blob.{}", url.account, url.suffix);
        address.authority = address.host;
    }
    if (s3 && !url.path_style) {
        address.host.insert(0, url.bucket + ".");
        address.authority.insert(0, url.bucket + ".");
    } else {
        address.path += "/" + url.bucket;
    }
    return address;
}

std::optional<ByteRange> range_of(const env::ObjectRequest& request, StoreKind kind) {
    if (request.verb == ObjectVerb::Head && kind == StoreKind::S3) return ByteRange{0, 1};
    if (request.verb != ObjectVerb::Get) return std::nullopt;
    // No object is larger, and servers read the numbers as signed.
    constexpr uint64_t kFar = uint64_t{1} << 52;
    ByteRange range{std::min(request.offset, kFar), request.length};
    if (range.length && *range.length > kFar) range.length.reset();
    if (range.first == 0 && !range.length) return std::nullopt;
    return range;
}

std::string sigv4_authorization(const HttpRequest& request, const std::string& path,
                                const Query& query, const std::string& region,
                                const Credentials& credentials) {
    std::string lines;
    std::string names;
    for (const auto& [name, value] : request.headers) {
        lines += fmt::format("{}:{}\n", name, value);
        names += fmt::format("{}{}", names.empty() ? "" : ";", name);
    }
    const std::string canonical =
        fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, path, query_text(query), lines, names,
                    header_of(request, "x-amz-content-sha256"));
    const std::string time = header_of(request, "x-amz-date");
    const std::string scope = fmt::format("{}/{}/s3/aws4_request", time.substr(0, 8), region);
    std::string key = "AWS4" + credentials.secret;
    for (std::string_view rest = scope; !rest.empty();)
        key = hmac(key, take_until(rest, '/'));
    const std::string signature =
        hmac(key, fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope, sha256_hex(canonical)));
    return fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                       credentials.key_id, scope, names, hex_text(ByteView(signature)));
}

HttpRequest http_request(const StoreUrl& url, const env::ObjectRequest& request, bool size_only,
                         ContentChecksums checksums, const Credentials& credentials, WallMs now) {
    const WebAddress address = bucket_address(url);
    HttpRequest http;
    http.headers["host"] = address.authority;
    std::string path = address.path;
    Query query;
    if (request.verb == ObjectVerb::List) {
        query = listing_query(url, request);
        http.response_bytes_max = kListingBytesMax;
        if (path.empty()) path = "/";
    } else {
        path += "/" + percent_encoded(url.prefix + request.key, "-._~/");
    }
    if (size_only || (request.verb == ObjectVerb::Head && url.kind == StoreKind::Azure)) {
        http.method = "HEAD";
    } else if (request.verb == ObjectVerb::Get || request.verb == ObjectVerb::Head) {
        add_read(http, request, url.kind);
    } else if (request.verb == ObjectVerb::Put) {
        add_write(http, request, url.kind, checksums);
    } else if (request.verb == ObjectVerb::Remove) {
        http.method = "DELETE";
    }

    std::string parameters = query_text(query);
    std::string authorization;
    if (url.kind == StoreKind::S3) {
        http.headers["x-amz-date"] = compact_time(now);
        // The signed CRC-32C protects a file, which would otherwise be hashed as well.
        http.headers["x-amz-content-sha256"] =
            http.file.file ? "UNSIGNED-PAYLOAD" : sha256_hex(http.body);
        if (!credentials.token.empty()) http.headers["x-amz-security-token"] = credentials.token;
        authorization = sigv4_authorization(http, path, query, url.region, credentials);
    } else {
        http.headers["x-ms-date"] = http_time(now);
        http.headers["x-ms-version"] = kAzureVersion;
        if (!credentials.sas.empty()) {
            parameters += (parameters.empty() ? "" : "&") + credentials.sas;
        } else if (!credentials.token.empty()) {
            authorization = "Bearer " + credentials.token;
        } else {
            authorization =
                shared_key_authorization(http, path, query, url.account, credentials.secret);
        }
    }
    if (!authorization.empty()) http.headers["authorization"] = std::move(authorization);
    http.url = address.origin() + path + (parameters.empty() ? "" : "?") + parameters;
    return http;
}

}  // namespace millrace::objects
