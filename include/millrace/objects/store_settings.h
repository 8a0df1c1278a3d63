// include/millrace/objects/store_settings.h: the store of tiered storage, from a broker's config.
//
// remote.log.storage.url names it. Without that key, the rsm.config.* keys of Aiven's plugin do.
// The plugin's encryption keys count in both cases.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/objects/store_url.h"

namespace millrace::objects {

struct KeyPairFiles {
    std::string id;
    std::string public_key;  // paths of PEM files
    std::string private_key;
};

struct StoreSettings {
    /// From the plugin's keys, `prefix` may end within a name, and a directory may have one.
    StoreUrl url;
    /// Credentials from the plugin's keys, in place of these variables of the environment.
    std::map<std::string, std::string> variables;

    std::vector<KeyPairFiles> key_pairs;
    std::string encrypting_key_pair;  // an id; empty: uploads are not encrypted

    /// The plugin's keys that are set and have no effect.
    std::vector<std::string> unused_keys;
};

/// `config` has the keys of a broker. InvalidInput names the key at fault, and quotes no secret.
Result<StoreSettings> store_settings(const std::map<std::string, std::string, std::less<>>& config);

/// The store that a user names for a mount. On the server of `own` it has the same credentials.
/// InvalidInput if the URL would lead the broker's Azure tokens to another server.
Result<StoreSettings> mounted_store_settings(const StoreSettings& own, std::string_view url);

/// The URL with the prefix that a segment's custom metadata names. A directory's URL may already
/// end in that prefix, because it does not tell the plugin's root from its key.prefix.
StoreUrl with_prefix(StoreUrl url, const std::string& prefix);

}  // namespace millrace::objects
