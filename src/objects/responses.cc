// src/objects/responses.cc: what the HTTP response of S3 or Azure means for an object request.
#include "objects/responses.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <initializer_list>

#include "millrace/base/dates.h"
#include "millrace/base/text.h"
#include "objects/documents.h"
#include "objects/requests.h"

namespace millrace::objects {
namespace {

using env::ObjectOutcome;
using env::ObjectResponse;
using env::ObjectVerb;
using Next = Verdict::Next;

constexpr int64_t kClockSkewMsMax = int64_t{15} * 60'000;
constexpr uint64_t kRetryAfterSecondsMax = 3600;
constexpr const char* kCheckEndpoint = "Check that the URL's endpoint is the object store's API.";

struct VerbWords {
    const char* action;
    const char* s3_permission;
    const char* sas_permission;
};

VerbWords words_of(ObjectVerb verb) {
    switch (verb) {
        case ObjectVerb::Put: return {"write", "s3:PutObject", "w (write)"};
        case ObjectVerb::Remove: return {"delete", "s3:DeleteObject", "d (delete)"};
        case ObjectVerb::List: return {"list", "s3:ListBucket", "l (list)"};
        case ObjectVerb::Get:
        case ObjectVerb::Head: break;
    }
    return {"read", "s3:GetObject", "r (read)"};
}

bool is_any(std::string_view code, std::initializer_list<std::string_view> codes) {
    return std::find(codes.begin(), codes.end(), code) != codes.end();
}

Verdict failed(const Asked& asked, Next next, ObjectOutcome outcome, std::string_view why,
               std::string fix = {}) {
    std::string problem = fmt::format("cannot {} {}: {}", words_of(asked.request.verb).action,
                                      asked.url.location(asked.request.key), why);
    return {next, ObjectResponse::failure(outcome, std::move(problem), std::move(fix))};
}

Verdict damaged(const Asked& asked, std::string_view why) {
    return failed(asked, Next::Repeat, ObjectOutcome::Unavailable, why, kCheckEndpoint);
}

Verdict transfer_verdict(const Asked& asked, const HttpResponse& http) {
    const std::string server = bucket_address(asked.url).origin();
    Verdict verdict = failed(asked, Next::Finish, ObjectOutcome::Invalid,
                             fmt::format("{}: {}", server, http.problem), http.fix);
    if (http.transfer == Transfer::Broken) {
        verdict.next = Next::Repeat;
        verdict.response.outcome = ObjectOutcome::Unavailable;
        verdict.response.fix = fmt::format("Check that this machine can reach {}.", server);
    } else if (http.transfer == Transfer::LocalError) {
        verdict = failed(asked, Next::Finish, ObjectOutcome::Unavailable, http.problem);
    } else if (http.transfer == Transfer::Cancelled) {
        verdict.response.outcome = ObjectOutcome::Cancelled;
    }
    verdict.may_be_applied = http.delivered;
    return verdict;
}

std::string permission_fix(const Asked& asked) {
    const VerbWords words = words_of(asked.request.verb);
    const StoreUrl& url = asked.url;
    if (asked.signed_by == StoreAuth::Sas) {
        return fmt::format("Use a SAS token with the permission {}.", words.sas_permission);
    }
    if (url.kind == StoreKind::Azure) {
        return fmt::format("Give the identity the role Storage Blob Data Contributor on {}.",
                           url.bucket);
    }
    const bool on_bucket = asked.request.verb == ObjectVerb::List;
    return fmt::format("Allow {} on arn:{}:s3:::{}{}.", words.s3_permission,
                       url.region.starts_with("cn-")       ? "aws-cn"
                       : url.region.starts_with("us-gov-") ? "aws-us-gov"
                                                           : "aws",
                       url.bucket, on_bucket ? "" : "/" + url.prefix + "*");
}

std::string denial_fix(const Asked& asked, const HttpResponse& http, std::string_view code) {
    const auto date = parse_http_time(http.header("date"));
    if (code == "RequestTimeTooSkewed" ||
        (date && std::abs(date->value - asked.at.value) > kClockSkewMsMax)) {
        return "Set this machine's clock. It differs from the store's by more than 15 minutes.";
    }
    if (is_any(code, {"AccessDenied", "AuthorizationPermissionMismatch"})) {
        return permission_fix(asked);
    }
    if (asked.url.kind == StoreKind::S3) {
        return "Check that the access key, the secret key and any session token belong together "
               "and have not expired.";
    }
    const char* what = asked.signed_by == StoreAuth::Key   ? "AZURE_STORAGE_KEY is a key of"
                       : asked.signed_by == StoreAuth::Sas ? "AZURE_STORAGE_SAS_TOKEN is valid for"
                                                           : "the identity is in the tenant of";
    return fmt::format(
        "Check that {} the account {}, and that its network rules admit this machine.", what,
        asked.url.account);
}

Verdict error_verdict(const Asked& asked, const HttpResponse& http) {
    const env::ObjectRequest& request = asked.request;
    const int status = http.status;
    DocumentFields fields = fields_of(http.body);
    std::string code(http.header("x-ms-error-code"));
    if (code.empty()) code = fields["Code"];
    if (!is_word(code, "", 48)) code.clear();
    const std::string why = fmt::format("HTTP {}{}{}", status, code.empty() ? "" : " ", code);
    const auto end = [&](ObjectOutcome outcome, std::string fix = {}) {
        return failed(asked, Next::Finish, outcome, why, std::move(fix));
    };

    std::string region(http.header("x-amz-bucket-region"));
    if (region.empty()) region = fields["Region"];
    if ((status / 100 == 3 || status == 400) && asked.url.kind == StoreKind::S3 &&
        is_word(region, "-_", 64) && region != asked.url.region) {
        return end(
            ObjectOutcome::Invalid,
            fmt::format("The bucket is in another region. Put region={} in the URL.", region));
    }
    if (status == 401 || status == 403 ||
        is_any(code, {"ExpiredToken", "InvalidToken", "TokenRefreshRequired",
                      "InvalidAuthenticationInfo"})) {
        return failed(asked, Next::Renew, ObjectOutcome::Denied, why,
                      denial_fix(asked, http, code));
    }
    if (status == 404) {
        if (asked.size_only && code.empty()) return damaged(asked, "it was deleted meanwhile");
        if (is_any(code, {"NoSuchKey", "BlobNotFound", "PathNotFound"})) {
            if (request.verb == ObjectVerb::Remove) return {};
            if (!request.if_match.empty()) return end(ObjectOutcome::Conflict);
            if (request.verb == ObjectVerb::Get || request.verb == ObjectVerb::Head) {
                return end(ObjectOutcome::NotFound);
            }
        }
        return end(ObjectOutcome::NoStore,
                   fmt::format("Create the {} {}, or correct the URL.",
                               asked.url.kind == StoreKind::S3 ? "bucket" : "container",
                               asked.url.bucket));
    }
    if (request.conditional() &&
        ((status == 412 && !code.starts_with("Lease")) ||
         (status == 409 && is_any(code, {"BlobAlreadyExists", "PathAlreadyExists"})))) {
        return end(ObjectOutcome::Conflict);
    }
    if (status == 416 && !asked.size_only && range_of(request, asked.url.kind)) {
        return failed(asked, Next::AskSize, ObjectOutcome::Unavailable, why);
    }

    // The store says that it rejected these. After other errors a write may have been applied.
    const bool throttled =
        status == 429 || (status == 503 && is_any(code, {"SlowDown", "ServerBusy"}));
    const bool rejected =
        throttled ||
        (status / 100 == 4 &&
         is_any(code, {"ConditionalRequestConflict", "OperationAborted", "RequestTimeout",
                       "IncompleteBody", "BadDigest", "Crc64Mismatch",
                       "XAmzContentChecksumMismatch", "XAmzContentSHA256Mismatch"}));
    const bool passing = status == 408 || (status >= 500 && status != 501 && status != 505);
    if (!rejected && !passing) {
        return end(ObjectOutcome::Invalid,
                   status == 501 && request.conditional()
                       ? "Use a store that supports conditional writes."
                       : "Check the URL, and the store's documentation of this error.");
    }
    Verdict verdict = failed(asked, Next::Repeat,
                             throttled ? ObjectOutcome::Throttled : ObjectOutcome::Unavailable, why,
                             throttled ? "Send fewer requests, or raise the store's limits." : "");
    verdict.may_be_applied = !rejected && http.delivered;
    const uint64_t pause = whole_number(http.header("retry-after")).value_or(0);
    verdict.asked_pause = seconds(static_cast<int64_t>(std::min(pause, kRetryAfterSecondsMax)));
    return verdict;
}

Verdict listing_verdict(const Asked& asked, const HttpResponse& http) {
    const env::ObjectRequest& request = asked.request;
    auto page = parse_listing(http.body, asked.url.kind);
    if (!page) return damaged(asked, "the response is not a listing");
    if (!request.page.empty() && page->next_page == request.page) {
        return damaged(asked, "the listing does not advance");
    }
    Verdict verdict;
    std::vector<env::ObjectEntry>& entries = verdict.response.entries;
    const std::string prefix = asked.url.prefix + request.key;
    for (env::ObjectEntry& entry : page->entries) {
        if (!entry.key.starts_with(prefix)) return damaged(asked, "the listing ignores the prefix");
        entry.key.erase(0, asked.url.prefix.size());
        const bool nested = entry.key.find('/', request.key.size()) != std::string::npos;
        if (entry.key > request.start_after && !(request.shallow && nested)) {
            entries.push_back(std::move(entry));
        }
    }
    std::sort(entries.begin(), entries.end(),
              [](const env::ObjectEntry& a, const env::ObjectEntry& b) { return a.key < b.key; });
    verdict.response.next_page = std::move(page->next_page);
    return verdict;
}

/// The size of the whole object, if the body is exactly the range that was asked for.
std::optional<uint64_t> size_from_range(const ByteRange& range, const HttpResponse& http) {
    std::string_view rest = http.header("content-range");
    const std::string_view returned = take_until(rest, '/');
    const auto size = whole_number(rest);
    if (!size) return std::nullopt;
    if (range.first >= *size) return http.body_size == 0 ? size : std::nullopt;
    const uint64_t count = std::min(*size - range.first, range.length.value_or(UINT64_MAX));
    const bool exact = http.body_size == count &&
                       returned == fmt::format("bytes {}-{}", range.first, range.first + count - 1);
    return exact ? size : std::nullopt;
}

Verdict read_verdict(const Asked& asked, HttpResponse http) {
    if (http.header("x-ms-resource-type") == "directory" ||
        http.header("x-ms-meta-hdi_isfolder") == "true") {
        return failed(asked, Next::Finish, ObjectOutcome::NotFound, "it is a folder");
    }
    const auto range = range_of(asked.request, asked.url.kind);
    std::optional<uint64_t> size = whole_number(http.header("content-length"));
    if (asked.size_only || (asked.request.verb == ObjectVerb::Head && !range)) {
        if (size && asked.request.verb == ObjectVerb::Get && range && *size > range->first) {
            return damaged(asked, "it was replaced meanwhile");
        }
    } else if (http.status == 206) {
        size = range ? size_from_range(*range, http) : std::nullopt;
    } else {
        if (http.header("transfer-encoding") == "chunked") size = http.body_size;
        if (size != http.body_size) size.reset();
        if (range && range->first > 0 && http.body_size > 0) {
            return failed(asked, Next::Finish, ObjectOutcome::Invalid, "the server ignores ranges",
                          kCheckEndpoint);
        }
        // An object that was uploaded in parts has a checksum of checksums, followed by "-N".
        const std::string_view stated = http.header(crc32c_header(asked.url.kind));
        if (stated.size() == 8 && stated != crc32c_text(http.body_crc32c)) {
            return failed(asked, Next::Repeat, ObjectOutcome::Unavailable,
                          "the content does not match its checksum");
        }
    }
    if (!size) return damaged(asked, "the response has the wrong length or range");
    Verdict verdict;
    verdict.response.size = *size;
    verdict.response.modified = parse_http_time(http.header("last-modified")).value_or(WallMs{});
    verdict.response.tag = http.header("etag");
    if (asked.request.verb == ObjectVerb::Get) verdict.response.bytes = std::move(http.body);
    return verdict;
}

}  // namespace

Verdict verdict_of(const Asked& asked, HttpResponse response) {
    // A server may refuse an upload and close before it has read the content.
    const bool refused_early =
        response.transfer == Transfer::Broken && response.status >= 400 && !response.delivered;
    if (response.transfer != Transfer::Complete && !refused_early) {
        return transfer_verdict(asked, response);
    }
    if (response.status / 100 != 2) return error_verdict(asked, response);
    switch (asked.request.verb) {
        case ObjectVerb::List: return listing_verdict(asked, response);
        case ObjectVerb::Get:
        case ObjectVerb::Head: return read_verdict(asked, std::move(response));
        case ObjectVerb::Remove: return {};
        case ObjectVerb::Put: break;
    }
    Verdict verdict;
    verdict.response.tag = response.header("etag");
    if (verdict.response.tag.empty()) {
        verdict = damaged(asked, "the response has no ETag");
        verdict.may_be_applied = true;
    }
    return verdict;
}

}  // namespace millrace::objects
