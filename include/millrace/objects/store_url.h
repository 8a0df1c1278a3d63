// include/millrace/objects/store_url.h: the URL that names an object store.
//
//   file:///absolute/path
//   s3://BUCKET[/PREFIX]
//   gs://BUCKET[/PREFIX]
//   abfss://CONTAINER@ACCOUNT[.dfs.core.windows.net][/PREFIX]
//
// docs/object-stores.md lists the parameters. A URL holds no secret.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "millrace/base/result.h"

namespace millrace::objects {

enum class StoreKind : uint8_t { Directory, S3, Azure, Google };

/// Where credentials come from.
enum class StoreAuth : uint8_t {
    Automatic,  // by the variables that are set
    Key,
    Sas,
    Token,  // a bearer token that another program obtained
    Workload,
    Container,
    Profile,
    Instance,
};

struct StoreUrl {
    StoreKind kind = StoreKind::Directory;
    std::string directory;  // Directory: absolute, without a trailing '/' unless it is the root
    std::string bucket;     // or the container, or OneLake's workspace
    std::string prefix;     // empty, or ends in '/'
    std::string account;    // Azure
    std::string zone;       // Azure: empty, or like ".z12" in ACCOUNT.z12.blob.SUFFIX
    std::string suffix;     // Azure: "core.windows.net"
    std::string region;     // S3; empty: from the environment
    std::string endpoint;   // without a trailing '/'; empty: the cloud's
    bool path_style = false;
    bool has_style = false;
    std::string ca_file;

    StoreAuth auth = StoreAuth::Automatic;
    std::string credentials_file;
    std::string profile;      // S3
    std::string role;         // S3: assumed with the credentials that were found
    std::string external_id;  // S3
    std::string client_id;    // Azure

    std::string encryption;      // S3: AES256, aws:kms or aws:kms:dsse
    std::string encryption_key;  // the name of a KMS key, or Azure's encryption scope
    std::string storage_class;

    /// No parameter sets these. They come from the environment, or from the keys of Aiven's plugin.
    bool fips = false;
    bool dual_stack = false;
    bool bucket_key = false;
    bool requester_pays = false;
    bool sends_checksums = true;  // S3's x-amz-checksum-* headers
    bool asks_for_checksums = true;
    bool instance_as_last_resort = false;
    std::string proxy;  // a URL that may hold a password

    /// The absolute path of a key as readers of tables spell it: file:///..., s3://BUCKET/... or
    /// abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/... An empty key gives the store itself,
    /// without a trailing '/'. Nothing is percent-encoded.
    std::string location(std::string_view key = {}) const;
    bool is_onelake() const { return suffix == "fabric.microsoft.com"; }
};

/// InvalidInput says what is wrong and what is expected. It never quotes a possible secret.
Result<StoreUrl> parse_store_url(std::string_view text);

/// Sets what NAME=VALUE in the URL would set. The errors are those of parse_store_url().
Status set_url_parameter(StoreUrl& url, std::string_view name, const std::string& value);

}  // namespace millrace::objects
