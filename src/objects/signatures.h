// src/objects/signatures.h: Amazon's Signature Version 4 and Azure's Shared Key.
#pragma once

#include <string>
#include <string_view>

#include "millrace/objects/credentials.h"
#include "objects/text.h"

namespace millrace::objects {

std::string sha256_hex(std::string_view text);

struct AmazonScope {
    std::string path;  // encoded
    Query query;
    std::string region;
    const char* service;
    std::string payload;  // the body's SHA-256 in hexadecimal digits, or UNSIGNED-PAYLOAD
};

/// Adds the date, the session token and Authorization. It signs every header, and needs `host`.
void sign_for_amazon(HttpRequest& request, const AmazonScope& scope, const Credentials& credentials,
                     WallMs now);

/// The value of Authorization. `path` is encoded.
std::string shared_key_authorization(const HttpRequest& request, const std::string& path,
                                     const Query& query, const std::string& account,
                                     const std::string& key);

}  // namespace millrace::objects
