// src/objects/requests.cc: an object request as the HTTP request of S3, Azure or Google.
#include "objects/requests.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"
#include "objects/amazon.h"
#include "objects/signatures.h"

namespace millrace::objects {
namespace {

using env::ObjectVerb;
using Stage = UploadStage::Kind;

constexpr const char* kAzureVersion = "2023-11-03";
constexpr uint64_t kListingBytesMax = uint64_t{16} << 20;

std::string little_endian(uint64_t value, int bytes) {
    std::string out;
    for (int i = 0; i < bytes; ++i)
        out += static_cast<char>(value >> (8 * i));
    return out;
}

void set_if_any(HttpRequest& http, const char* name, const std::string& value) {
    if (!value.empty()) http.headers[name] = value;
}

/// Some servers refuse a start that lies outside the prefix. The client filters in any case.
bool has_start(const env::ObjectRequest& request) {
    return request.verb == ObjectVerb::List && request.page.empty() &&
           !request.start_after.empty() && request.start_after.starts_with(request.key);
}

Query listing_query(const StoreUrl& url, const env::ObjectRequest& request, bool from_first_key) {
    const bool azure = url.kind == StoreKind::Azure;
    Query query =
        azure ? Query{{"restype", "container"}, {"comp", "list"}} : Query{{"list-type", "2"}};
    const auto add = [&query](const char* name, const std::string& value) {
        if (!value.empty()) query[name] = value;
    };
    add("prefix", url.prefix + request.key);
    add(azure ? "marker" : "continuation-token", request.page);
    add(azure ? "maxresults" : "max-keys",
        std::to_string(std::clamp(request.page_entries, 1U, env::kObjectPageEntriesMax)));
    if (request.shallow) add("delimiter", "/");
    if (azure ? starts_at_key(url, request) && !from_first_key : has_start(request)) {
        add(azure ? "startFrom" : "start-after", url.prefix + request.start_after);
    }
    return query;
}

void add_read(HttpRequest& http, const StoreUrl& url, const env::ObjectRequest& request) {
    const auto range = range_of(request, url.kind);
    if (request.verb == ObjectVerb::Get) http.sink = request.sink;
    http.response_bytes_max = http.sink ? UINT64_MAX : env::kObjectInMemoryBytesMax;
    if (!range) {
        if (url.kind == StoreKind::S3 && url.sends_checksums && url.asks_for_checksums) {
            http.headers["x-amz-checksum-mode"] = "ENABLED";
        }
        return;
    }
    http.headers["range"] = fmt::format(
        "bytes={}-{}", range->first,
        range->length ? std::to_string(range->first + *range->length - 1) : std::string());
    http.response_bytes_max = std::min(http.response_bytes_max, range->length.value_or(UINT64_MAX));
}

/// The properties of a new object.
void add_properties(HttpRequest& http, const StoreUrl& url) {
    if (url.kind == StoreKind::Azure) {
        set_if_any(http, "x-ms-access-tier", url.storage_class);
    } else if (url.kind == StoreKind::Google) {
        set_if_any(http, "x-goog-storage-class", url.storage_class);
        set_if_any(http, "x-goog-encryption-kms-key-name", url.encryption_key);
    } else {
        set_if_any(http, "x-amz-storage-class", url.storage_class);
        set_if_any(http, "x-amz-server-side-encryption", url.encryption);
        set_if_any(http, "x-amz-server-side-encryption-aws-kms-key-id", url.encryption_key);
        if (url.bucket_key)
            http.headers["x-amz-server-side-encryption-bucket-key-enabled"] = "true";
    }
}

/// What the store compares the body with.
void add_checksum(HttpRequest& http, const StoreUrl& url, const ContentChecksums& checksums) {
    if (url.kind == StoreKind::Azure) {
        http.headers["x-ms-content-crc64"] =
            encode_base64(ByteView(little_endian(checksums.crc64, 8)));
    } else if (url.kind == StoreKind::Google) {
        http.headers["x-goog-hash"] = "crc32c=" + crc32c_text(checksums.crc32c);
    } else if (url.sends_checksums) {
        http.headers["x-amz-checksum-crc32c"] = crc32c_text(checksums.crc32c);
    }
}

void add_conditions(HttpRequest& http, const env::ObjectRequest& request, StoreKind kind) {
    if (kind == StoreKind::Google) {
        set_if_any(http, "x-goog-if-generation-match", request.if_absent ? "0" : request.if_match);
        return;
    }
    if (request.if_absent) http.headers["if-none-match"] = "*";
    set_if_any(http, "if-match", request.if_match);
}

Query stage_query(StoreKind kind, const UploadStage& stage) {
    if (stage.kind == Stage::Whole) return {};
    if (kind == StoreKind::Azure) {
        if (stage.kind != Stage::Part) return {{"comp", "blocklist"}};
        return {{"comp", "block"}, {"blockid", stage.block_id()}};
    }
    if (stage.kind == Stage::Begin) return {{"uploads", ""}};
    Query query{{"uploadId", stage.upload_id}};
    if (stage.kind == Stage::Part) query["partNumber"] = std::to_string(stage.part);
    return query;
}

void add_write(HttpRequest& http, const StoreUrl& url, const env::ObjectRequest& request,
               const RequestForm& form) {
    const Stage stage = form.stage.kind;
    const bool azure = url.kind == StoreKind::Azure;
    const bool has_content = stage == Stage::Whole || stage == Stage::Part;
    http.method = stage == Stage::Abort ? "DELETE" : has_content || azure ? "PUT" : "POST";
    http.file = request.file;
    if (!http.file.file) http.body = request.bytes;
    add_conditions(http, request, url.kind);
    if (has_content) add_checksum(http, url, form.checksums);
    if (stage == Stage::Whole || stage == (azure ? Stage::Complete : Stage::Begin)) {
        add_properties(http, url);
    }
    if (stage == Stage::Whole || (azure && stage == Stage::Complete)) {
        http.headers[crc32c_header(url)] = crc32c_text(form.checksums.crc32c);
    }
    if (stage == Stage::Begin && url.kind == StoreKind::S3 && url.sends_checksums) {
        http.headers["x-amz-checksum-algorithm"] = "CRC32C";
    }
    if (azure) set_if_any(http, "x-ms-encryption-scope", url.encryption_key);
    if (azure && stage == Stage::Whole) http.headers["x-ms-blob-type"] = "BlockBlob";
}

/// Returns what follows the '?'.
std::string authorize(HttpRequest& http, const StoreUrl& url, const std::string& path,
                      const Query& query, const RequestForm& form, const Credentials& credentials,
                      WallMs now) {
    std::string parameters = query_text(query);
    if (url.kind == StoreKind::S3) {
        // A signed CRC-32C protects a file, which would otherwise be hashed as well.
        std::string payload = http.file.file ? form.checksums.sha256 : sha256_hex(http.body);
        if (payload.empty()) payload = "UNSIGNED-PAYLOAD";
        http.headers["x-amz-content-sha256"] = payload;
        if (url.requester_pays) http.headers["x-amz-request-payer"] = "requester";
        sign_for_amazon(http, {path, query, url.region, "s3", payload}, credentials, now);
        return parameters;
    }
    if (url.kind == StoreKind::Azure) {
        http.headers["x-ms-date"] = http_time(now);
        http.headers["x-ms-version"] = kAzureVersion;
    }
    if (!credentials.sas.empty()) {
        parameters += (parameters.empty() ? "" : "&") + credentials.sas;
    } else if (!credentials.token.empty()) {
        http.headers["authorization"] = "Bearer " + credentials.token;
    } else if (url.kind == StoreKind::Azure) {
        http.headers["authorization"] =
            shared_key_authorization(http, path, query, url.account, credentials.secret);
    }
    return parameters;
}

}  // namespace

const char* crc32c_header(const StoreUrl& url) {
    if (url.kind == StoreKind::Azure) return "x-ms-meta-crc32c";
    if (url.kind == StoreKind::Google) return "x-goog-meta-crc32c";
    return url.sends_checksums ? "x-amz-checksum-crc32c" : "x-amz-meta-crc32c";
}

std::string crc32c_text(uint32_t crc) {
    std::string bytes = little_endian(crc, 4);
    std::reverse(bytes.begin(), bytes.end());
    return encode_base64(ByteView(bytes));
}

WebAddress bucket_address(const StoreUrl& url) {
    const bool s3 = url.kind == StoreKind::S3;
    WebAddress address;
    if (auto endpoint = parse_web_address(url.endpoint)) {
        address = std::move(*endpoint);
    } else {
        address.tls = true;
        address.host = s3 ? s3_host(url)
                       : url.kind == StoreKind::Google
                           ? "storage.googleapis.com"
                           : fmt::format("{}{}.blob.{}", url.account, url.zone, url.suffix);
        address.authority = address.host;
    }
    if (s3 && !url.path_style) {
        address.host.insert(0, url.bucket + ".");
        address.authority.insert(0, url.bucket + ".");
    } else {
        address.path += "/" + percent_encoded(url.bucket);
    }
    return address;
}

std::optional<ByteRange> range_of(const env::ObjectRequest& request, StoreKind kind) {
    if (request.verb == ObjectVerb::Head && kind != StoreKind::Azure) return ByteRange{0, 1};
    if (request.verb != ObjectVerb::Get) return std::nullopt;
    // No object is larger, and servers read the numbers as signed.
    constexpr uint64_t kFar = uint64_t{1} << 52;
    ByteRange range{std::min(request.offset, kFar), request.length};
    if (range.length && *range.length > kFar) range.length.reset();
    if (range.first == 0 && !range.length) return std::nullopt;
    return range;
}

// With a hierarchical namespace, Azure's order is that of the keys only within one folder. OneLake
// does not document the parameter, and a page that starts too late would hide commits.
bool starts_at_key(const StoreUrl& url, const env::ObjectRequest& request) {
    return url.kind == StoreKind::Azure && !url.is_onelake() && has_start(request) &&
           request.start_after.find('/', request.key.size()) == std::string::npos;
}

HttpRequest http_request(const StoreUrl& url, const env::ObjectRequest& request,
                         const RequestForm& form, const Credentials& credentials, WallMs now) {
    const WebAddress address = bucket_address(url);
    HttpRequest http;
    http.proxy = url.proxy;
    http.ca_file = url.ca_file;
    http.headers["host"] = address.authority;
    std::string path = address.path;
    Query query;
    if (request.verb == ObjectVerb::List) {
        query = listing_query(url, request, form.from_first_key);
        http.response_bytes_max = kListingBytesMax;
        if (path.empty()) path = "/";
    } else {
        path += "/" + percent_encoded(url.prefix + request.key, "-._~/");
    }
    if (form.size_only || (request.verb == ObjectVerb::Head && url.kind == StoreKind::Azure)) {
        http.method = "HEAD";
    } else if (request.verb == ObjectVerb::Get || request.verb == ObjectVerb::Head) {
        add_read(http, url, request);
    } else if (request.verb == ObjectVerb::Put) {
        query = stage_query(url.kind, form.stage);
        add_write(http, url, request, form);
    } else if (request.verb == ObjectVerb::Remove) {
        http.method = "DELETE";
    }
    const std::string parameters = authorize(http, url, path, query, form, credentials, now);
    http.url = address.origin() + path + (parameters.empty() ? "" : "?") + parameters;
    return http;
}

}  // namespace millrace::objects
