// include/millrace/objects/object_call.h: one request to a cloud store, through all its attempts.
//
// The driver sends attempt(), passes the result to take(), and follows the step that it returns.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/base/rng.h"
#include "millrace/base/time.h"
#include "millrace/env/object_store.h"
#include "millrace/objects/credentials.h"
#include "millrace/objects/http.h"
#include "millrace/objects/store_url.h"

namespace millrace::objects {

/// A store without uploads in parts takes an object in one PUT. Azure's limit is the lowest.
inline constexpr uint64_t kPutBytesMax = uint64_t{5000} << 20;
inline constexpr uint32_t kAttemptsMax = 20;

/// Why no store accepts the request, or nothing.
std::optional<env::ObjectResponse> refusal_of(const env::ObjectRequest& request);

struct ContentChecksums {
    uint32_t crc32c = 0;
    uint64_t crc64 = 0;          // only for Azure
    std::string sha256{};        // only of a file for S3 without checksum headers; hexadecimal
    uint32_t crc32c_so_far = 0;  // of what came before the content, and the content
};

/// Of a put's content. It reads the file, so it blocks. `before` is the CRC-32C of earlier parts.
Result<ContentChecksums> checksums_of(const env::ObjectRequest& request, const StoreUrl& url,
                                      std::optional<uint32_t> before = {});
/// Whether a put needs no other checksum than the CRC-32C.
inline bool crc32c_suffices(const StoreUrl& url) {
    return url.kind != StoreKind::Azure && url.sends_checksums;
}

/// What a put is within an upload in parts (part_upload.h). The response's `tag` is the upload's id
/// after Begin, and the part's ETag after Part.
struct UploadStage {
    enum class Kind : uint8_t { Whole, Begin, Part, Complete, Abort };
    Kind kind = Kind::Whole;
    std::string upload_id{};
    uint32_t part = 0;  // from 1

    /// Azure's name of the part.
    std::string block_id() const;
};

/// How an object request is sent.
struct RequestForm {
    ContentChecksums checksums{};
    UploadStage stage{};
    bool size_only = false;       // the range began beyond the end, so a HEAD asks for the size
    bool from_first_key = false;  // the server refused to start a listing at a key
};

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
    Duration asked_pause{};  // Retry-After, which also holds for later requests
};

class ObjectCall {
  public:
    /// `url` and `request` outlive the call. REQUIRES: resolve_store(url), and no refusal_of().
    ObjectCall(const StoreUrl& url, const env::ObjectRequest& request, RequestForm form,
               Duration retry_time, uint64_t seed)
        : url_(url),
          request_(request),
          form_(std::move(form)),
          retry_time_(retry_time),
          rng_(seed) {}

    HttpRequest attempt(const Credentials& credentials, WallMs now);
    CallStep take(HttpResponse response, Instant now);
    /// In place of an attempt: there are no credentials, or the call was cancelled.
    CallStep cannot_attempt(env::ObjectResponse why, Instant now);
    /// In place of an attempt: the store has asked for a pause that lasts this much longer.
    CallStep must_wait(Duration left, Instant now);

  private:
    CallStep finish(env::ObjectResponse response) const;
    CallStep repeat(env::ObjectResponse response, Duration asked_pause, Instant now);

    const StoreUrl& url_;
    const env::ObjectRequest& request_;
    RequestForm form_;
    Duration retry_time_;
    Rng rng_;
    WallMs sent_at_;
    Instant first_failure_;
    uint32_t failures_ = 0;
    StoreAuth signed_by_ = StoreAuth::Key;
    std::vector<std::string> secrets_;  // of the last attempt, which no message may repeat
    bool may_be_applied_ = false;
    bool renewed_ = false;
};

}  // namespace millrace::objects
