// include/millrace/objects/object_call.h: one request to S3 or Azure, through all its attempts.
//
// The driver sends attempt(), passes the result to take(), and follows the step that it returns.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "millrace/base/result.h"
#include "millrace/base/rng.h"
#include "millrace/base/time.h"
#include "millrace/env/object_store.h"
#include "millrace/objects/credentials.h"
#include "millrace/objects/http.h"
#include "millrace/objects/store_url.h"

namespace millrace::objects {

/// One PUT carries an object. Azure's limit is the lower one.
inline constexpr uint64_t kPutBytesMax = uint64_t{5000} << 20;
inline constexpr uint32_t kAttemptsMax = 20;

/// Why no store accepts the request, or nothing.
std::optional<env::ObjectResponse> refusal_of(const env::ObjectRequest& request);

struct ContentChecksums {
    uint32_t crc32c = 0;
    uint64_t crc64 = 0;  // only for Azure
};

/// Of a put's content. It reads the file, so it blocks.
Result<ContentChecksums> checksums_of(const env::ObjectRequest& request, StoreKind kind);

struct CallStep {
    enum class Kind : uint8_t {
        Finish,  // with `response`
        Repeat,  // after `pause`
        Renew,   // repeat with other credentials; if there are none, finish with `response`
    };
    Kind kind = Kind::Finish;
    env::ObjectResponse response;
    Duration pause;
    bool throttled = false;
};

class ObjectCall {
  public:
    /// `url` and `request` outlive the call. REQUIRES: with_region(url), and no refusal_of().
    ObjectCall(const StoreUrl& url, const env::ObjectRequest& request, ContentChecksums checksums,
               Duration retry_time, uint64_t seed)
        : url_(url),
          request_(request),
          checksums_(checksums),
          retry_time_(retry_time),
          rng_(seed) {}

    HttpRequest attempt(const Credentials& credentials, WallMs now);
    CallStep take(HttpResponse response, Instant now);
    /// In place of an attempt: there are no credentials, or the call was cancelled.
    CallStep cannot_attempt(env::ObjectResponse why, Instant now);

  private:
    CallStep finish(env::ObjectResponse response) const;
    CallStep repeat(env::ObjectResponse response, Duration asked_pause, Instant now);

    const StoreUrl& url_;
    const env::ObjectRequest& request_;
    ContentChecksums checksums_;
    Duration retry_time_;
    Rng rng_;
    WallMs sent_at_;
    Instant first_failure_;
    uint32_t failures_ = 0;
    StoreAuth signed_by_ = StoreAuth::Key;
    bool size_only_ = false;  // the range began beyond the end; the next attempt asks for the size
    bool may_be_applied_ = false;
    bool renewed_ = false;
};

}  // namespace millrace::objects
