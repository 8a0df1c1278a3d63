// include/millrace/security/issuer_keys.h: when the keys of an issuer are read, and read again.
//
// A machine: its driver (api) reads the document where it says so and tells it the outcome. The last
// good set stays in use while the issuer cannot be reached. Source: RefreshingHttpsJwks (KIP-768).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/security/json_web_token.h"

namespace millrace::security {

/// A key that nobody knows asks for the document early: once in this time for each name, of names up
/// to this size, and for so many of them.
inline constexpr Duration kEarlyReadInterval = seconds(60);
inline constexpr size_t kEarlyKeyBytesMax = 1000;
inline constexpr size_t kEarlyKeysMax = 16;
/// Of what an issuer sends, and of files that stand for it.
inline constexpr size_t kDocumentBytesMax = 1U << 20;

class IssuerKeys {
  public:
    struct Settings {
        Duration refresh_interval;
        Duration retry_min;  // after a failure; doubled up to the other one
        Duration retry_max;
    };
    /// What renews keys that are older than the refresh interval.
    enum class Refresh : uint8_t {
        AtLogin,       // the next login, which waits: for files
        InBackground,  // a timer of the driver, at refresh_at(); a login with a known key never waits
    };
    IssuerKeys(Settings settings, Refresh refresh) : settings_(settings), refresh_(refresh) {}

    /// Whether a token with this key (empty: it names none) had better wait until the document was
    /// read: it is to be read now, or is being read.
    bool wants_reading(std::string_view key_id, Instant now);
    void on_reading() { reading_ = true; }
    /// The status says what is wrong with the document, or that there is none.
    Status on_read(const Result<std::string>& document, Instant now);

    /// When the document is due again: after the refresh interval, or after the backoff of a failure.
    Instant refresh_at() const;
    bool reading() const { return reading_; }
    /// Empty before the first good document.
    const JsonWebKeys& keys() const { return keys_; }

  private:
    bool may_read_early(std::string_view key_id, Instant now);

    Settings settings_;
    Refresh refresh_;
    JsonWebKeys keys_;
    bool reading_ = false;
    std::optional<Instant> read_at_;  // the last good one
    Instant retry_at_{};
    uint32_t failures_ = 0;           // in a row
    std::map<std::string, Instant, std::less<>> early_;  // when each name last asked
};

}  // namespace millrace::security
