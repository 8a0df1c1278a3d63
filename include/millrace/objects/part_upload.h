// include/millrace/objects/part_upload.h: a large file as several requests, each with its retries.
//
// The driver sends request() with form() until result() is set, and passes each response to take().
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "millrace/objects/object_call.h"

namespace millrace::objects {

/// A larger file goes in parts, so that a broken connection repeats only one of them.
inline constexpr uint64_t kWholePutBytesMax = uint64_t{64} << 20;
inline constexpr uint64_t kPartBytes = uint64_t{32} << 20;

inline bool goes_in_parts(const env::ObjectRequest& request) {
    return request.verb == env::ObjectVerb::Put && !request.conditional() &&
           request.file.size > kWholePutBytesMax;
}

class PartUpload {
  public:
    /// `url` and `whole` outlive the upload. No object appears unless its content has `crc32c`.
    PartUpload(const StoreUrl& url, const env::ObjectRequest& whole, std::optional<uint32_t> crc32c,
               uint64_t seed, uint64_t part_bytes = kPartBytes);

    const env::ObjectRequest& request() const { return request_; }
    /// It reads the part, so it blocks. The driver passes an error to take() as a failed response.
    Result<RequestForm> form();
    void take(env::ObjectResponse response);

    const std::optional<env::ObjectResponse>& result() const { return result_; }
    /// With a result: the store refused uploads in parts, and may take the file in one PUT.
    bool was_refused() const { return was_refused_; }

  private:
    void next_part();
    void add_to_list(const std::string& tag);
    void fail(env::ObjectResponse response);
    void enter(UploadStage::Kind stage);

    const StoreUrl& url_;
    const env::ObjectRequest& whole_;
    const std::optional<uint32_t> expected_crc32c_;
    const uint64_t part_bytes_;
    env::ObjectRequest request_;
    UploadStage stage_;
    ContentChecksums checksums_;  // of the last part
    std::string list_;            // the XML elements of the parts that the store has
    env::ObjectResponse failure_;
    std::optional<env::ObjectResponse> result_;
    bool was_refused_ = false;
};

}  // namespace millrace::objects
