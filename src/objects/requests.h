// src/objects/requests.h: an object request as the signed HTTP request of S3 or Azure.
#pragma once

#include <cstdint>
#include <string>

#include "millrace/objects/object_call.h"
#include "objects/text.h"

namespace millrace::objects {

/// The header in which the store returns the CRC-32C of a whole object.
const char* crc32c_header(const StoreUrl& url);
std::string crc32c_text(uint32_t crc);

/// The server, and the path of the bucket or container.
WebAddress bucket_address(const StoreUrl& url);

struct ByteRange {
    uint64_t first = 0;
    std::optional<uint64_t> length;
};

/// The range that the HTTP request asks for, if any. Only Azure's HEAD has an error code. Elsewhere
/// a missing bucket would pass for a missing object, so a Head is a GET of the first byte.
std::optional<ByteRange> range_of(const env::ObjectRequest& request, StoreKind kind);

/// Whether the request's first page asks Azure to start at a key.
bool starts_at_key(const StoreUrl& url, const env::ObjectRequest& request);

HttpRequest http_request(const StoreUrl& url, const env::ObjectRequest& request,
                         const RequestForm& form, const Credentials& credentials, WallMs now);

}  // namespace millrace::objects
