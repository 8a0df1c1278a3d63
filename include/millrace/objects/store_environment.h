// include/millrace/objects/store_environment.h: what variables and files add to a store's URL.
//
// The names and their order are those of the clouds' SDKs.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/objects/http.h"
#include "millrace/objects/store_url.h"

namespace millrace::objects {

/// The value of an environment variable; empty if it is not set.
using Variables = std::function<std::string(const char* name)>;

using NamedValues = std::map<std::string, std::string, std::less<>>;

/// Lines of NAME=VALUE, as for a shell or systemd. An error names the line, and quotes no text.
Result<NamedValues> parse_variable_lines(std::string_view text);

/// A private key and its certificates, as PEM or PKCS #12.
struct SigningKey {
    std::string bytes;
    std::string password;
};

/// All calls may block.
class IdentityPort {
  public:
    virtual ~IdentityPort() = default;
    virtual Result<std::string> read_file(const std::string& path) = 0;
    virtual HttpResponse exchange(const HttpRequest& request) = 0;
    /// The third part of a JSON web token. `algorithm` is RS256 or PS256.
    virtual Result<std::string> sign(std::string_view text, const std::string& algorithm,
                                     const SigningKey& key) = 0;
    /// In DER, the key's own first.
    virtual Result<std::vector<std::string>> certificates(const SigningKey& key) = 0;
};

inline constexpr const char* kCredentialsFileFix =
    "Write lines of NAME=VALUE into the file, and let the user of the process read it.";

/// The URL with the region, endpoint, authorities and switches that it leaves to the environment.
/// It only reads files. Errc::Permission is a fault of the credentials file.
Result<StoreUrl> resolve_store(StoreUrl url, const Variables& variables, IdentityPort& port);

/// One sentence for each setting that an SDK would obey and Millrace does not, and for a directory
/// on a mount that may hide objects. It only reads files.
std::vector<std::string> store_warnings(const StoreUrl& url, const Variables& variables,
                                        IdentityPort& port);

}  // namespace millrace::objects
