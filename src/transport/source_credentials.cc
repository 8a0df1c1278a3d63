// src/transport/source_credentials.cc: files in memory, for libraries that take only paths.
#include "millrace/transport/source_credentials.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>
#include <vector>

#include "millrace/security/source_login.h"
#include "millrace/transport/bearer_keeper.h"
#include "transport/key_store.h"

namespace millrace::transport {
namespace {

/// It also owns the files of Kerberos, because every copy of the login's options shares it.
class SourceFiles final : public security::BearerTokens {
  public:
    SourceFiles() = default;
    ~SourceFiles() override {
        for (const int descriptor : descriptors_)
            ::close(descriptor);
    }
    SourceFiles(const SourceFiles&) = delete;
    SourceFiles& operator=(const SourceFiles&) = delete;

    Result<std::string> add(const std::string& contents) {
        const int descriptor = ::memfd_create("mirror", MFD_CLOEXEC);
        if (descriptor >= 0) descriptors_.push_back(descriptor);
        if (descriptor < 0 ||
            ::write(descriptor, contents.data(), contents.size()) != std::ssize(contents)) {
            return {Errc::LimitExceeded, "cannot hold the source's credentials in memory: " +
                                             std::generic_category().message(errno)};
        }
        return "/proc/self/fd/" + std::to_string(descriptor);
    }
    void keep_tokens(std::shared_ptr<const security::BearerSource> source) {
        keeper_.emplace(std::move(source));
    }
    Result<std::string> token() override {
        keeper_->renew();
        return keeper_->token();
    }

  private:
    std::vector<int> descriptors_;
    std::optional<BearerKeeper> keeper_;
};

}  // namespace

Result<SourceCredentials> open_source_credentials(std::string_view packed) {
    const auto files = std::make_shared<SourceFiles>();
    const auto path_for = [&files](const std::string& contents) { return files->add(contents); };
    MILLRACE_TRY_ASSIGN(security::SourceLogin login,
                        security::unpack_source_login(packed, path_for));
    SourceCredentials credentials;
    if (login.has_tls) {
        MILLRACE_TRY_ASSIGN(auto context,
                            TlsContext::make(login.tls, TlsSide::Client, "", login.trusts_system));
        credentials.tls = std::make_shared<TlsContextSlot>(std::move(context));
    }
    if (!login.has_sasl) return credentials;
    login.sasl.bearer_source =
        std::make_shared<const security::BearerSource>(std::move(login.bearer));
    files->keep_tokens(login.sasl.bearer_source);
    login.sasl.bearer = files;
    credentials.sasl = std::move(login.sasl);
    return credentials;
}

Result<std::string> read_credential_file(const std::string& path) {
    Result<std::string> bytes = read_key_store(path);
    if (bytes.ok()) return bytes;
    return {bytes.status().errc(), path + ": " + bytes.status().message()};
}

}  // namespace millrace::transport
