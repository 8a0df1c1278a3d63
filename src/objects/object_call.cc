// src/objects/object_call.cc: when a request is sent again, and what its caller is told.
#include "millrace/objects/object_call.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/crc32c.h"
#include "millrace/base/encoding.h"
#include "millrace/base/sha256_stream.h"
#include "millrace/base/text.h"
#include "millrace/objects/pacing.h"
#include "objects/crc64.h"
#include "objects/requests.h"
#include "objects/responses.h"

namespace millrace::objects {
namespace {

constexpr size_t kKeyBytesMax = 1024;
constexpr size_t kChecksumChunkBytes = size_t{256} << 10;

bool changes_object(const env::ObjectRequest& request, UploadStage::Kind stage) {
    return request.verb == env::ObjectVerb::Remove ||
           (request.verb == env::ObjectVerb::Put &&
            (stage == UploadStage::Kind::Whole || stage == UploadStage::Kind::Complete));
}

std::vector<std::string> secrets_of(const Credentials& credentials, const HttpRequest& request) {
    std::vector<std::string> secrets{credentials.secret, credentials.token,
                                     encode_base64(ByteView(credentials.secret))};
    for (const std::string_view field : split_nonempty(credentials.sas, '&')) {
        if (field.starts_with("sig=")) secrets.push_back(percent_decoded(field.substr(4)));
    }
    if (const auto found = request.headers.find("authorization"); found != request.headers.end()) {
        const std::string_view line = trimmed_end(found->second, "=");
        secrets.emplace_back(line.substr(line.find_last_of(" :=") + 1));  // the signature
    }
    return secrets;
}

}  // namespace

std::optional<env::ObjectResponse> refusal_of(const env::ObjectRequest& request) {
    const bool listing = request.verb == env::ObjectVerb::List;
    std::string why;
    if (request.key.size() > kKeyBytesMax || !is_key(listing ? request.key + "x" : request.key)) {
        why = fmt::format("'{}' is not a valid object key",
                          percent_encoded(request.key.substr(0, kKeyBytesMax), "-._~/ "));
    } else if (request.length == uint64_t{0}) {
        why = "a range must have at least one byte";
    } else if (request.conditional() &&
               (request.verb != env::ObjectVerb::Put || !is_printable(request.if_match) ||
                (request.if_absent && !request.if_match.empty()))) {
        why = "only a put may have a condition, and only one";
    } else if (std::max(request.file.size, request.bytes.size()) > kPutBytesMax) {
        why = fmt::format("{} is larger than {} MiB", request.key, kPutBytesMax >> 20);
    } else {
        return std::nullopt;
    }
    return env::ObjectResponse::failure(env::ObjectOutcome::Invalid, std::move(why));
}

Result<ContentChecksums> checksums_of(const env::ObjectRequest& request, const StoreUrl& url,
                                      std::optional<uint32_t> before) {
    ContentChecksums sums;
    sums.crc32c_so_far = before.value_or(0);
    std::optional<Sha256Stream> sha256;
    if (request.file.file && !url.sends_checksums) sha256.emplace();
    const auto add = [&](ByteView bytes) {
        sums.crc32c = crc32c_extend(sums.crc32c, bytes);
        sums.crc32c_so_far = before ? crc32c_extend(sums.crc32c_so_far, bytes) : sums.crc32c;
        if (url.kind == StoreKind::Azure) sums.crc64 = crc64_extend(sums.crc64, bytes);
        if (sha256) sha256->add(bytes);
    };
    const FileSlice& slice = request.file;
    if (!slice.file) {
        add(ByteView(request.bytes));
        return sums;
    }
    const Buffer chunk = Buffer::allocate(kChecksumChunkBytes);
    for (size_t done = 0; done < slice.size;) {
        const size_t count = std::min(chunk.size(), slice.size - done);
        MILLRACE_TRY_ASSIGN(const size_t read, slice.file->read_at(slice.offset + done,
                                                                   {chunk.mutable_data(), count}));
        if (read != count) return Status(Errc::IoError, "the file to upload ends too early");
        add({chunk.data(), count});
        done += count;
    }
    if (sha256) {
        const std::vector<uint8_t> digest = sha256->finish();
        sums.sha256 = hex_text({digest.data(), digest.size()});
    }
    return sums;
}

std::string UploadStage::block_id() const {
    return encode_base64(ByteView(fmt::format("{}-{:07}", upload_id, part)));
}

HttpRequest ObjectCall::attempt(const Credentials& credentials, WallMs now) {
    sent_at_ = now;
    signed_by_ = StoreAuth::Key;
    if (!credentials.sas.empty()) signed_by_ = StoreAuth::Sas;
    if (!credentials.token.empty()) signed_by_ = StoreAuth::Workload;
    HttpRequest request = http_request(url_, request_, form_, credentials, now);
    secrets_ = secrets_of(credentials, request);
    return request;
}

CallStep ObjectCall::take(HttpResponse response, Instant now) {
    Verdict verdict =
        verdict_of({url_, request_, form_, signed_by_, sent_at_, secrets_}, std::move(response));
    form_.size_only = verdict.next == Verdict::Next::AskSize;
    if (verdict.next == Verdict::Next::ListFromFirstKey) form_.from_first_key = true;
    if (form_.size_only || verdict.next == Verdict::Next::ListFromFirstKey) {
        return {CallStep::Kind::Repeat, {}, {}, false};
    }
    may_be_applied_ =
        may_be_applied_ || (verdict.may_be_applied && changes_object(request_, form_.stage.kind));
    // A second attempt could meet the object of the first, and report a conflict.
    if (may_be_applied_ && request_.conditional()) return finish(std::move(verdict.response));
    if (verdict.next == Verdict::Next::Repeat) {
        CallStep step = repeat(std::move(verdict.response), verdict.asked_pause, now);
        step.asked_pause = verdict.asked_pause;
        return step;
    }
    CallStep step = finish(std::move(verdict.response));
    if (verdict.next == Verdict::Next::Renew && !renewed_) {
        renewed_ = true;
        step.kind = CallStep::Kind::Renew;
    }
    return step;
}

CallStep ObjectCall::cannot_attempt(env::ObjectResponse why, Instant now) {
    if (why.outcome == env::ObjectOutcome::Unavailable) return repeat(std::move(why), {}, now);
    return finish(std::move(why));
}

CallStep ObjectCall::must_wait(Duration left, Instant now) {
    return repeat(env::ObjectResponse::failure(
                      env::ObjectOutcome::Throttled,
                      fmt::format("{} has asked for a pause with Retry-After", url_.location()),
                      kThrottledFix),
                  left, now);
}

CallStep ObjectCall::finish(env::ObjectResponse response) const {
    if (may_be_applied_ && !response.ok()) response.outcome = env::ObjectOutcome::Unclear;
    return {CallStep::Kind::Finish, std::move(response), {}, false};
}

CallStep ObjectCall::repeat(env::ObjectResponse response, Duration asked_pause, Instant now) {
    if (++failures_ == 1) first_failure_ = now;
    const bool throttled = response.outcome == env::ObjectOutcome::Throttled;
    CallStep step = finish(std::move(response));
    step.throttled = throttled;
    step.pause = std::max(kRetryPause.jittered(failures_, rng_), asked_pause);
    if (failures_ < kAttemptsMax && now + step.pause <= first_failure_ + retry_time_) {
        step.kind = CallStep::Kind::Repeat;
    }
    return step;
}

}  // namespace millrace::objects
