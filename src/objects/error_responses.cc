// src/objects/error_responses.cc: which errors of a store pass, and what an operator can do.
#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <initializer_list>

#include "millrace/base/dates.h"
#include "millrace/base/text.h"
#include "objects/amazon.h"
#include "objects/documents.h"
#include "objects/requests.h"
#include "objects/responses.h"

namespace millrace::objects {
namespace {

constexpr int64_t kClockSkewMsMax = int64_t{15} * 60'000;
constexpr int64_t kRetryAfterSecondsMax = 600;

struct StoreError {
    int status = 0;
    std::string code;
    std::string message;
    std::string region;
    std::string text;  // for the operator

    bool is(std::initializer_list<std::string_view> codes) const {
        return std::ranges::count(codes, code) > 0;
    }
    bool mentions(std::string_view part) const {
        return lower_case(message).find(part) != std::string::npos;
    }
};

StoreError store_error_of(const Asked& asked, const HttpResponse& http) {
    DocumentFields fields = fields_of(http.body);
    const auto first_word = [](std::initializer_list<std::string_view> texts, const char* others,
                               size_t size_max) {
        for (const std::string_view text : texts) {
            if (is_word(text, others, size_max)) return std::string(text);
        }
        return std::string();
    };
    StoreError error;
    error.status = http.status;
    error.code = first_word({http.header("x-ms-error-code"), fields["Code"]}, ".", 64);
    error.region = first_word({http.header("x-amz-bucket-region"), fields["Region"]}, "-_", 64);
    // Google and Azure have the cause in a second text.
    std::string message = fields["Message"].substr(0, fields["Message"].find('\n'));
    for (const char* name : {"Details", "AuthenticationErrorDetail"}) {
        if (fields.contains(name)) message += " " + fields[name];
    }
    if (http.body.find_first_of("<{") == std::string::npos) message = http.body;
    error.message = quoted_message(message, asked.secrets);
    const std::string id =
        first_word({http.header("x-amz-request-id"), http.header("x-ms-request-id"),
                    http.header("x-guploader-uploadid"), fields["RequestId"]},
                   "-_=+/.", 200);
    error.text = fmt::format("HTTP {}{}{}{}{}", error.status, error.code.empty() ? "" : " ",
                             error.code, error.message.empty() ? "" : ": ", error.message);
    if (!id.empty()) error.text += fmt::format(" (request id {})", id);
    return error;
}

struct VerbPermissions {
    const char* s3;
    const char* sas;
    const char* google;
};

VerbPermissions permissions_of(env::ObjectVerb verb) {
    switch (verb) {
        case env::ObjectVerb::Put: return {"s3:PutObject", "w (write)", "create"};
        case env::ObjectVerb::Remove: return {"s3:DeleteObject", "d (delete)", "delete"};
        case env::ObjectVerb::List: return {"s3:ListBucket", "l (list)", "list"};
        case env::ObjectVerb::Get:
        case env::ObjectVerb::Head: break;
    }
    return {"s3:GetObject", "r (read)", "get"};
}

std::string permission_fix(const Asked& asked, const StoreError& error) {
    const VerbPermissions needed = permissions_of(asked.request.verb);
    const StoreUrl& url = asked.url;
    if (asked.signed_by == StoreAuth::Sas) {
        return fmt::format("Use a SAS token with the permission {}.", needed.sas);
    }
    if (url.is_onelake()) {
        return fmt::format("Give the identity the role Contributor in the workspace {}.",
                           url.bucket);
    }
    if (url.kind == StoreKind::Azure) {
        return fmt::format("Give the identity the role Storage Blob Data Contributor on {}.",
                           url.bucket);
    }
    if (url.kind == StoreKind::Google) {
        return fmt::format(
            "Give the identity the role Storage Object User on {}, which has storage.objects.{}.",
            url.bucket, needed.google);
    }
    if (error.mentions("kms:")) {
        return "Allow kms:GenerateDataKey and kms:Decrypt on the KMS key, also in the key's "
               "policy.";
    }
    for (const char* policy :
         {"vpc endpoint policy", "service control policy", "resource control policy",
          "permissions boundary", "session policy"}) {
        if (error.mentions(policy))
            return fmt::format("Allow {} in the {} that the message names.", needed.s3, policy);
    }
    if (error.mentions("explicit deny")) {
        return asked.request.verb == env::ObjectVerb::Put
                   ? "A policy denies the request. If it demands encryption, put sse=aws:kms and "
                     "kms_key=ARN in the URL. Otherwise change the policy that the message names."
                   : "Change the policy that the message names.";
    }
    const bool on_bucket = asked.request.verb == env::ObjectVerb::List;
    return fmt::format("Allow {} on arn:{}:s3:::{}{}.", needed.s3, amazon_partition(url.region),
                       url.bucket, on_bucket ? "" : "/" + url.prefix + "*");
}

/// For codes that have one cause. Empty for others.
const char* fix_of_code(const StoreError& error) {
    if (error.code.starts_with("KMS.") || error.code.starts_with("KeyVault") ||
        error.code.starts_with("CustomerEncryption")) {
        return "Check that the encryption key exists and is enabled, and that the store may use "
               "it.";
    }
    if (error.code.starts_with("EncryptionScope") ||
        error.is({"RequestForbiddenByContainerEncryptionPolicy"})) {
        return "Put an enabled scope that the container allows in the URL's encryption_scope.";
    }
    if (error.is({"SnapshotsPresent"})) {
        return "Delete the blob's snapshots, and exclude this prefix from the job that takes them.";
    }
    if (error.code.starts_with("Lease"))
        return "Break the lease that another program has on the blob.";
    if (error.code.starts_with("BlobImmutable") ||
        error.is({"ObjectLocked", "RetentionPolicyNotMet", "ObjectUnderActiveHold"})) {
        return "Use a container or bucket without a retention policy, or remove the object's hold.";
    }
    if (error.is({"BlobArchived", "BlobBeingRehydrated", "InvalidObjectState"})) {
        return "Restore the object from the archive tier, and exclude this prefix from the "
               "lifecycle rule.";
    }
    if (error.is({"KeyBasedAuthenticationNotPermitted"})) {
        return "The account forbids keys. Use a managed identity or a service principal.";
    }
    if (error.is({"AuthorizationSourceIPMismatch"})) {
        return "Use a SAS token whose address range admits this machine.";
    }
    if (error.is({"AccountRequiresHttps"})) return "Use an https endpoint.";
    if (error.is({"AccountIsDisabled", "AllAccessDisabled"})) return "Enable the account again.";
    if (error.status == 407) return "Put the proxy's user and password in https_proxy.";
    return "";
}

std::string denial_fix(const Asked& asked, const HttpResponse& http, const StoreError& error) {
    const auto date = parse_http_time(http.header("date"));
    if (error.is({"RequestTimeTooSkewed"}) ||
        (date && std::abs(date->value - asked.at.value) > kClockSkewMsMax)) {
        return "Set this machine's clock. It differs from the store's by more than 15 minutes.";
    }
    if (error.is({"AccessDenied", "AuthorizationPermissionMismatch"})) {
        return permission_fix(asked, error);
    }
    if (asked.url.kind == StoreKind::S3) {
        return "Check that the access key, the secret key and any session token belong together "
               "and have not expired.";
    }
    if (asked.url.kind == StoreKind::Google) {
        return "Check that the token has not expired, and that the machine's access scopes allow "
               "writes to Cloud Storage.";
    }
    if (asked.signed_by == StoreAuth::Sas && error.mentions("expiry")) {
        return "Renew the SAS token. In the URL's credentials=FILE, that needs no restart.";
    }
    const char* what = asked.signed_by == StoreAuth::Key
                           ? "the connection string's key or AZURE_STORAGE_KEY is a key of"
                       : asked.signed_by == StoreAuth::Sas ? "AZURE_STORAGE_SAS_TOKEN is valid for"
                                                           : "the identity is in the tenant of";
    return fmt::format(
        "Check that {} the account {}, and that its network rules admit this machine.", what,
        asked.url.account);
}

const char* rejection_fix(const Asked& asked, const StoreError& error) {
    if (asked.url.kind == StoreKind::S3 && error.mentions("checksum")) {
        return "Set AWS_REQUEST_CHECKSUM_CALCULATION=when_required for a server without "
               "checksum headers.";
    }
    if (error.mentions("encryption") || error.mentions("kms")) {
        return "Put encryption parameters that this store supports in the URL, or leave them out.";
    }
    if (error.status == 501 && asked.request.conditional()) {
        return "Use a store that supports conditional writes.";
    }
    if (asked.url.kind == StoreKind::Google && !asked.url.endpoint.empty()) {
        return "Check that the server has the XML API of Cloud Storage. Some emulators lack it.";
    }
    return "Check the URL, and the store's documentation of this error.";
}

bool is_throttling(const StoreError& error) {
    return error.status == 429 ||
           ((error.status == 503 || error.status == 400) &&
            (error.code.find("Throttl") != std::string::npos ||
             error.is({"SlowDown", "ServerBusy", "TooManyRequestsException", "RequestLimitExceeded",
                       "BandwidthLimitExceeded", "LimitExceededException",
                       "PriorRequestNotComplete"})));
}

/// Retry-After is a number of seconds, or a date by the server's clock.
Duration asked_pause_of(const Asked& asked, const HttpResponse& http) {
    const std::string_view text = http.header("retry-after");
    auto count =
        static_cast<int64_t>(std::min<uint64_t>(whole_number(text).value_or(0), INT32_MAX));
    if (const auto until = parse_http_time(text)) {
        count =
            (until->value - parse_http_time(http.header("date")).value_or(asked.at).value) / 1000;
    }
    return seconds(std::clamp<int64_t>(count, 0, kRetryAfterSecondsMax));
}

Verdict not_found_verdict(const Asked& asked, const StoreError& error) {
    using env::ObjectOutcome;
    const env::ObjectRequest& request = asked.request;
    const auto end = [&](ObjectOutcome outcome, std::string fix = {}) {
        return failed(asked, Verdict::Next::Finish, outcome, error.text, std::move(fix));
    };
    if (asked.form.size_only && error.code.empty())
        return damaged(asked, "it was deleted meanwhile");
    if (error.is({"NoSuchUpload"})) return end(ObjectOutcome::Unavailable);
    if (error.is({"NoSuchKey", "BlobNotFound", "PathNotFound"})) {
        if (request.verb == env::ObjectVerb::Remove) return {};
        if (!request.if_match.empty()) return end(ObjectOutcome::Conflict);
        if (request.verb == env::ObjectVerb::Get || request.verb == env::ObjectVerb::Head) {
            return end(ObjectOutcome::NotFound);
        }
    }
    const char* what = asked.url.is_onelake()               ? "lakehouse in the workspace"
                       : asked.url.kind == StoreKind::Azure ? "container"
                                                            : "bucket";
    return end(ObjectOutcome::NoStore,
               fmt::format("Create the {} {}, or correct the URL.", what, asked.url.bucket));
}

}  // namespace

Verdict error_verdict(const Asked& asked, const HttpResponse& http) {
    using env::ObjectOutcome;
    using Next = Verdict::Next;
    const env::ObjectRequest& request = asked.request;
    const StoreError error = store_error_of(asked, http);
    const int status = error.status;
    const auto verdict_with = [&](Next next, ObjectOutcome outcome, const std::string& fix) {
        const std::string known = fix_of_code(error);
        return failed(asked, next, outcome, error.text,
                      known.empty() || outcome == ObjectOutcome::Throttled ? fix : known);
    };

    if ((status / 100 == 3 || status == 400) && asked.url.kind == StoreKind::S3 &&
        !error.region.empty() && error.region != asked.url.region) {
        return verdict_with(
            Next::Finish, ObjectOutcome::Invalid,
            fmt::format("The bucket is in another region. Put region={} in the URL.",
                        error.region));
    }
    if (status == 401 || status == 403 ||
        error.is({"ExpiredToken", "InvalidToken", "TokenRefreshRequired",
                  "InvalidAuthenticationInfo"})) {
        return verdict_with(Next::Renew, ObjectOutcome::Denied, denial_fix(asked, http, error));
    }
    if (status == 404) return not_found_verdict(asked, error);
    if (request.conditional() &&
        ((status == 412 && !error.code.starts_with("Lease")) ||
         (status == 409 && error.is({"BlobAlreadyExists", "PathAlreadyExists"})))) {
        return verdict_with(Next::Finish, ObjectOutcome::Conflict, "");
    }
    if (status == 416 && !asked.form.size_only && range_of(request, asked.url.kind)) {
        return verdict_with(Next::AskSize, ObjectOutcome::Unavailable, "");
    }
    if (status == 400 && !asked.form.from_first_key && starts_at_key(asked.url, request)) {
        return verdict_with(Next::ListFromFirstKey, ObjectOutcome::Unavailable, "");
    }

    // The store says that it rejected these. After other errors a write may have been applied.
    const bool throttled = is_throttling(error);
    const bool rejected =
        throttled ||
        (status / 100 == 4 &&
         error.is({"ConditionalRequestConflict", "OperationAborted", "RequestTimeout",
                   "RequestTimeoutException", "IncompleteBody", "BadDigest", "Crc64Mismatch",
                   "XAmzContentChecksumMismatch", "XAmzContentSHA256Mismatch"}));
    const bool passing = status == 408 || (status >= 500 && status != 501 && status != 505);
    if (!rejected && !passing) {
        return verdict_with(Next::Finish, ObjectOutcome::Invalid, rejection_fix(asked, error));
    }
    Verdict verdict = throttled
                          ? verdict_with(Next::Repeat, ObjectOutcome::Throttled, kThrottledFix)
                          : verdict_with(Next::Repeat, ObjectOutcome::Unavailable, "");
    verdict.may_be_applied = !rejected && http.delivered;
    verdict.asked_pause = asked_pause_of(asked, http);
    return verdict;
}

}  // namespace millrace::objects
