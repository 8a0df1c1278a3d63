// src/objects/requests.h: an object request as the signed HTTP request of S3 or Azure.
#pragma once

#include <cstdint>
#include <string>

#include "millrace/objects/object_call.h"
#include "objects/text.h"

namespace millrace::objects {

/// S3 verifies this header of a put and returns it with the whole object. Azure only returns it.
inline const char* crc32c_header(StoreKind kind) {
    return kind == StoreKind::S3 ? "x-amz-checksum-crc32c" : "x-ms-meta-crc32c";
}
std::string crc32c_text(uint32_t crc);

/// "amazonaws.com", or what takes its place in the region.
const char* amazon_domain(const std::string& region);

/// The server, and the path of the bucket or container.
WebAddress bucket_address(const StoreUrl& url);

struct ByteRange {
    uint64_t first = 0;
    std::optional<uint64_t> length;
};

/// The range that the HTTP request asks for, if any. S3's HEAD has no error code, so that a missing
/// bucket would pass for a missing object: there a Head is a GET of the first byte.
std::optional<ByteRange> range_of(const env::ObjectRequest& request, StoreKind kind);

/// `size_only`: send a HEAD, whatever the verb.
HttpRequest http_request(const StoreUrl& url, const env::ObjectRequest& request, bool size_only,
                         ContentChecksums checksums, const Credentials& credentials, WallMs now);

/// Signature Version 4. Signs every header; `host`, `x-amz-date` and `x-amz-content-sha256` must be
/// among them. `path` is encoded. Returns the value of Authorization.
std::string sigv4_authorization(const HttpRequest& request, const std::string& path,
                                const Query& query, const std::string& region,
                                const Credentials& credentials);

}  // namespace millrace::objects
