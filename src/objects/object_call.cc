// src/objects/object_call.cc: when a request is sent again, and what its caller is told.
#include "millrace/objects/object_call.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/crc32c.h"
#include "millrace/base/encoding.h"
#include "millrace/objects/pacing.h"
#include "objects/crc64.h"
#include "objects/requests.h"
#include "objects/responses.h"

namespace millrace::objects {
namespace {

constexpr size_t kKeyBytesMax = 1024;
constexpr size_t kChecksumChunkBytes = size_t{256} << 10;

bool is_write(const env::ObjectRequest& request) {
    return request.verb == env::ObjectVerb::Put || request.verb == env::ObjectVerb::Remove;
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

Result<ContentChecksums> checksums_of(const env::ObjectRequest& request, StoreKind kind) {
    ContentChecksums sums;
    const auto add = [&sums, kind](ByteView bytes) {
        sums.crc32c = crc32c_extend(sums.crc32c, bytes);
        if (kind == StoreKind::Azure) sums.crc64 = crc64_extend(sums.crc64, bytes);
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
    return sums;
}

HttpRequest ObjectCall::attempt(const Credentials& credentials, WallMs now) {
    sent_at_ = now;
    signed_by_ = StoreAuth::Key;
    if (!credentials.sas.empty()) signed_by_ = StoreAuth::Sas;
    if (!credentials.token.empty()) signed_by_ = StoreAuth::Workload;
    return http_request(url_, request_, size_only_, checksums_, credentials, now);
}

CallStep ObjectCall::take(HttpResponse response, Instant now) {
    Verdict verdict =
        verdict_of({url_, request_, size_only_, signed_by_, sent_at_}, std::move(response));
    size_only_ = verdict.next == Verdict::Next::AskSize;
    if (size_only_) return {CallStep::Kind::Repeat, {}, {}, false};
    may_be_applied_ = may_be_applied_ || (verdict.may_be_applied && is_write(request_));
    // A second attempt could meet the object of the first, and report a conflict.
    if (may_be_applied_ && request_.conditional()) return finish(std::move(verdict.response));
    if (verdict.next == Verdict::Next::Repeat) {
        return repeat(std::move(verdict.response), verdict.asked_pause, now);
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
