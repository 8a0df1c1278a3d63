// src/tiering/audit.cc: the sizes and the content of a segment's objects.
#include "millrace/tiering/audit.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/crc32c.h"

namespace millrace::tiering {

bool store_checks_content(std::string_view location) {
    return location.starts_with("s3://") || location.starts_with("abfss://") ||
           location.starts_with("gs://");
}

bool is_unreadable(const env::ObjectResponse& response) {
    return response.outcome == env::ObjectOutcome::Unavailable && !response.tag.empty();
}

SegmentAudit::SegmentAudit(RemotePartition partition, RemoteSegment segment, Options options)
    : partition_(std::move(partition)), segment_(std::move(segment)), options_(std::move(options)) {
    if (options_.damage) options_.reads_content = true;
}

uint64_t SegmentAudit::range_bytes() const {
    const uint64_t grain = opened_->grain();
    return std::min(std::max(grain, kRangeBytes / grain * grain),
                    static_cast<uint64_t>(segment_.size) - file_->position());
}

std::vector<env::ObjectRequest> SegmentAudit::begin_round() {
    std::vector<env::ObjectRequest> requests{
        env::ObjectRequest::get(object_key(partition_, segment_, next_))};
    if (next_ == ObjectKind::Manifest) {
        requests.front().length = kManifestBytesMax + 1;
        for (const ObjectKind kind : {ObjectKind::Log, ObjectKind::Indexes})
            requests.push_back(env::ObjectRequest::head(object_key(partition_, segment_, kind)));
    } else if (next_ == ObjectKind::Log) {
        const StoredRange range = opened_->stored_range(file_->position(), range_bytes());
        requests.front().offset = range.position;
        requests.front().length = range.size;
    }
    for (const env::ObjectRequest& request : requests)
        round_.push_back({request});
    awaited_ = requests.size();
    return requests;
}

bool SegmentAudit::on_response(size_t index, env::ObjectResponse response, Buffer data) {
    round_[index].response = std::move(response);
    round_[index].data = std::move(data);
    return --awaited_ == 0;
}

void SegmentAudit::end_round() {
    const std::vector<Exchange> round = std::exchange(round_, {});
    for (const Exchange& exchange : round) {
        const env::ObjectResponse& response = exchange.response;
        if (response.outcome == env::ObjectOutcome::NotFound) {
            result_ = {AuditResult::Kind::Missing};
        } else if (!response.ok() && !is_unreadable(response)) {
            result_ = {AuditResult::Kind::Unknown, response.problem, response.fix};
            return;
        }
    }
    if (result_) return;
    const auto& [request, response, data] = round.front();
    if (!response.ok()) {
        // The device may recover without a write, so no stamp of the objects may match this one.
        stamp_ = "unreadable";
        return suspect(next_, response.problem);
    }
    const uint64_t rest = response.size - std::min(response.size, request.offset);
    if (data.size() != std::min(rest, request.length.value_or(rest))) return begin_pass();
    read_crc_ = crc32c_extend(read_crc_, data);
    switch (next_) {
        case ObjectKind::Manifest: return check_sizes(round);
        case ObjectKind::Indexes: return check_indexes(data);
        case ObjectKind::Log: return check_range(data);
    }
}

void SegmentAudit::check_sizes(const std::vector<Exchange>& round) {
    for (const Exchange& exchange : round) {
        const env::ObjectResponse& response = exchange.response;
        stamp_ += fmt::format("{} {} {};", response.size, response.modified.value, response.tag);
    }
    if (options_.damage && options_.damage->stamp == stamp_) {
        result_ = options_.damage;
        return;
    }
    const auto refuse = [this](const Status& status) {
        if (status.errc() != Errc::Unsupported)
            return suspect(ObjectKind::Manifest, status.message());
        result_ = {
            AuditResult::Kind::Unknown,
            fmt::format("cannot check {}: {}",
                        object_key(partition_, segment_, ObjectKind::Manifest), status.message())};
    };
    // The sizes need no key.
    const Result<Manifest> manifest = parse_manifest(round[0].data.text());
    if (!manifest.ok()) return refuse(manifest.status());
    if (!manifest->describes(segment_))
        return suspect(ObjectKind::Manifest, "it describes another segment");
    const auto differs = [this](ObjectKind kind, uint64_t found, uint64_t expected) {
        if (found != expected)
            suspect(kind, fmt::format("it has {} bytes instead of {}", found, expected));
        return found != expected;
    };
    if (differs(ObjectKind::Log, round[1].response.size, manifest->log_object_bytes()) ||
        differs(ObjectKind::Indexes, round[2].response.size, manifest->indexes_object_bytes())) {
        return;
    }
    if (!options_.reads_content) {
        result_ = {AuditResult::Kind::Intact};
        return;
    }
    Result<OpenedSegment> opened =
        OpenedSegment::open(round[0].data.view(), segment_, options_.cipher);
    if (!opened.ok()) return refuse(opened.status());
    opened_ = *std::move(opened);
    file_.emplace(*manifest, segment_);
    next_ = ObjectKind::Indexes;
}

void SegmentAudit::check_indexes(const Buffer& stored) {
    for (size_t kind = 0; kind < kIndexKinds; ++kind) {
        const Result<Buffer> index = opened_->index(static_cast<IndexKind>(kind), stored);
        if (!index.ok()) return suspect(ObjectKind::Indexes, index.status().message());
    }
    next_ = ObjectKind::Log;
    if (file_->has_passed()) result_ = {AuditResult::Kind::Intact};
}

void SegmentAudit::check_range(const Buffer& stored) {
    const Result<Buffer> bytes = opened_->records(file_->position(), range_bytes(), stored);
    if (!bytes.ok()) return suspect(ObjectKind::Log, bytes.status().message());
    file_->add(bytes->view());
    if (!file_->status().ok()) return suspect(ObjectKind::Log, file_->status().message());
    if (file_->has_passed()) result_ = {AuditResult::Kind::Intact};
}

void SegmentAudit::suspect(ObjectKind kind, std::string_view problem) {
    if (std::exchange(suspected_crc_, read_crc_) != read_crc_) return begin_pass();
    result_ = {AuditResult::Kind::Damaged,
               fmt::format("{} is damaged: {}", object_key(partition_, segment_, kind), problem),
               {},
               stamp_};
}

void SegmentAudit::begin_pass() {
    if (++passes_ > kPassesMax) {
        result_ = {AuditResult::Kind::Unknown,
                   fmt::format("each read of {} gives other bytes",
                               object_key(partition_, segment_, next_)),
                   "Check the store and the network."};
    }
    next_ = ObjectKind::Manifest;
    stamp_.clear();
    opened_.reset();
    file_.reset();
    read_crc_ = 0;
}

}  // namespace millrace::tiering
