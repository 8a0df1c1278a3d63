// src/objects/part_upload.cc: the multipart upload of S3 and Google, and Azure's block list.
#include "millrace/objects/part_upload.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/assert.h"
#include "objects/documents.h"
#include "objects/requests.h"

namespace millrace::objects {

PartUpload::PartUpload(const StoreUrl& url, const env::ObjectRequest& whole,
                       std::optional<uint32_t> crc32c, uint64_t seed, uint64_t part_bytes)
    : url_(url), whole_(whole), expected_crc32c_(crc32c), part_bytes_(part_bytes) {
    MILLRACE_ASSERT(whole.file.size > 0 && part_bytes > 0, "there is a part");
    if (url.kind != StoreKind::Azure) {
        enter(UploadStage::Kind::Begin);
        return;
    }
    // Azure has no upload id. The names of the blocks keep two writers of one key apart.
    stage_.upload_id = fmt::format("{:016x}", seed);
    next_part();
}

Result<RequestForm> PartUpload::form() {
    if (stage_.kind != UploadStage::Kind::Part) {
        return RequestForm{{.crc32c = checksums_.crc32c_so_far}, stage_};
    }
    MILLRACE_TRY_ASSIGN(checksums_, checksums_of(request_, url_, checksums_.crc32c_so_far));
    return RequestForm{checksums_, stage_};
}

void PartUpload::take(env::ObjectResponse response) {
    using Kind = UploadStage::Kind;
    MILLRACE_ASSERT(!result_, "no request follows the result");
    if (stage_.kind == Kind::Abort) {
        result_ = std::move(failure_);
    } else if (!response.ok()) {
        fail(std::move(response));
    } else if (stage_.kind == Kind::Complete) {
        result_ = std::move(response);
    } else {
        if (stage_.kind == Kind::Begin) stage_.upload_id = response.tag;
        if (stage_.kind == Kind::Part) add_to_list(response.tag);
        next_part();
    }
}

void PartUpload::enter(UploadStage::Kind stage) {
    stage_.kind = stage;
    request_ = env::ObjectRequest::put(whole_.key, {});
}

void PartUpload::next_part() {
    const uint64_t sent = stage_.part * part_bytes_;
    if (sent < whole_.file.size) {
        enter(UploadStage::Kind::Part);
        ++stage_.part;
        request_.file = whole_.file;
        request_.file.offset += sent;
        request_.file.size = std::min(part_bytes_, whole_.file.size - sent);
        return;
    }
    if (expected_crc32c_ && checksums_.crc32c_so_far != *expected_crc32c_) {
        return fail(env::ObjectResponse::failure(
            env::ObjectOutcome::Unavailable,
            fmt::format("cannot write {}: the file does not match its checksum",
                        url_.location(whole_.key))));
    }
    enter(UploadStage::Kind::Complete);
    request_.bytes =
        fmt::format("<{0}>{1}</{0}>",
                    url_.kind == StoreKind::Azure ? "BlockList" : "CompleteMultipartUpload", list_);
}

void PartUpload::add_to_list(const std::string& tag) {
    if (url_.kind == StoreKind::Azure) {
        list_ += fmt::format("<Latest>{}</Latest>", stage_.block_id());
        return;
    }
    const bool has_checksum = url_.kind == StoreKind::S3 && url_.sends_checksums;
    list_ += fmt::format(
        "<Part><PartNumber>{}</PartNumber><ETag>{}</ETag>{}</Part>", stage_.part, xml_escaped(tag),
        has_checksum
            ? fmt::format("<ChecksumCRC32C>{}</ChecksumCRC32C>", crc32c_text(checksums_.crc32c))
            : "");
}

void PartUpload::fail(env::ObjectResponse response) {
    using env::ObjectOutcome;
    const bool has_parts = !list_.empty();
    was_refused_ = !has_parts && (response.outcome == ObjectOutcome::Invalid ||
                                  response.outcome == ObjectOutcome::Denied ||
                                  response.outcome == ObjectOutcome::NoStore);
    // Azure discards blocks after a week. The others bill parts until the upload is aborted.
    if (url_.kind == StoreKind::Azure || stage_.upload_id.empty()) {
        result_ = std::move(response);
        return;
    }
    failure_ = std::move(response);
    enter(UploadStage::Kind::Abort);
}

}  // namespace millrace::objects
