// include/millrace/objects/store_url.h: the URL that names an object store.
//
//   file:///absolute/path
//   s3://BUCKET[/PREFIX][?region=R][&endpoint=URL][&style=path|host]
//   abfss://CONTAINER@ACCOUNT[.dfs.core.windows.net][/PREFIX][?endpoint=URL]
//
// S3 and Azure also take ca=FILE and auth=METHOD. A URL holds no secret.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "millrace/base/result.h"

namespace millrace::objects {

enum class StoreKind : uint8_t { Directory, S3, Azure };

/// Where credentials come from. Automatic: by the environment variables that are set.
enum class StoreAuth : uint8_t { Automatic, Key, Sas, Workload, Container, Instance };

struct StoreUrl {
    StoreKind kind = StoreKind::Directory;
    std::string directory;  // Directory: absolute, without a trailing '/' unless it is the root
    std::string bucket;     // or the container
    std::string prefix;     // empty, or ends in '/'
    std::string account;    // Azure
    std::string suffix;     // Azure: "core.windows.net"
    std::string region;     // S3; empty: from the environment
    std::string endpoint;   // without a trailing '/'; empty: the cloud's
    bool path_style = false;
    std::string ca_file;
    StoreAuth auth = StoreAuth::Automatic;

    /// The absolute path of a key as readers of tables spell it: file:///..., s3://BUCKET/... or
    /// abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/... An empty key gives the store itself,
    /// without a trailing '/'. Nothing is percent-encoded.
    std::string location(std::string_view key = {}) const;
};

/// InvalidInput says what is wrong and what is expected. It never quotes a possible secret.
Result<StoreUrl> parse_store_url(std::string_view text);

}  // namespace millrace::objects
