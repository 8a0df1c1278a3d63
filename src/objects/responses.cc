// src/objects/responses.cc: what the HTTP response of a cloud store means for an object request.
#include "objects/responses.h"

#include <fmt/core.h>

#include <algorithm>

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

constexpr const char* kCheckEndpoint = "Check that the URL's endpoint is the object store's API.";

const char* action_of(ObjectVerb verb) {
    if (verb == ObjectVerb::Put) return "write";
    if (verb == ObjectVerb::Remove) return "delete";
    return verb == ObjectVerb::List ? "list" : "read";
}

/// What a conditional put compares.
std::string tag_in(const HttpResponse& http, StoreKind kind) {
    const std::string_view generation = http.header("x-goog-generation");
    return std::string(kind == StoreKind::Google && !generation.empty() ? generation
                                                                        : http.header("etag"));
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
    if (asked.form.size_only || (asked.request.verb == ObjectVerb::Head && !range)) {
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
        // Some servers have that ending only in the ETag.
        const std::string_view stated = http.header(crc32c_header(asked.url));
        const bool of_parts = asked.url.kind == StoreKind::S3 &&
                              http.header("etag").find('-') != std::string_view::npos &&
                              http.header("x-amz-checksum-type") != "FULL_OBJECT";
        if (stated.size() == 8 && !of_parts && stated != crc32c_text(http.body_crc32c)) {
            return failed(asked, Next::Repeat, ObjectOutcome::Unavailable,
                          "the content does not match its checksum");
        }
    }
    if (!size) return damaged(asked, "the response has the wrong length or range");
    Verdict verdict;
    verdict.response.size = *size;
    verdict.response.modified = parse_http_time(http.header("last-modified")).value_or(WallMs{});
    verdict.response.tag = tag_in(http, asked.url.kind);
    if (asked.request.verb == ObjectVerb::Get) verdict.response.bytes = std::move(http.body);
    return verdict;
}

Verdict write_verdict(const Asked& asked, HttpResponse http) {
    using Stage = UploadStage::Kind;
    const Stage stage = asked.form.stage.kind;
    const bool azure = asked.url.kind == StoreKind::Azure;
    if (stage == Stage::Abort || (azure && stage == Stage::Part)) return {};
    Verdict verdict;
    verdict.response.tag =
        stage == Stage::Part ? std::string(http.header("etag")) : tag_in(http, asked.url.kind);
    if (!azure && (stage == Stage::Begin || stage == Stage::Complete)) {
        DocumentFields fields = fields_of(http.body);
        // S3 sends the status before it has joined the parts.
        if (fields.contains("Code")) {
            http.status = 500;
            return error_verdict(asked, http);
        }
        if (stage == Stage::Begin) {
            verdict.response.tag = fields["UploadId"];
            if (!verdict.response.tag.empty()) return verdict;
            return failed(asked, Next::Finish, ObjectOutcome::Invalid,
                          "the response has no UploadId");
        }
        if (verdict.response.tag.empty() || !fields.contains("ETag")) {
            verdict.response.tag = fields["ETag"];
        }
    }
    if (verdict.response.tag.empty()) {
        verdict = damaged(asked, "the response has no ETag");
        verdict.may_be_applied = true;
    }
    return verdict;
}

}  // namespace

Verdict failed(const Asked& asked, Next next, ObjectOutcome outcome, std::string_view why,
               std::string fix) {
    std::string problem = fmt::format("cannot {} {}: {}", action_of(asked.request.verb),
                                      asked.url.location(asked.request.key), why);
    return {next, ObjectResponse::failure(outcome, std::move(problem), std::move(fix))};
}

Verdict damaged(const Asked& asked, std::string_view why) {
    return failed(asked, Next::Repeat, ObjectOutcome::Unavailable, why, kCheckEndpoint);
}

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
    return write_verdict(asked, std::move(response));
}

}  // namespace millrace::objects
