// include/millrace/tiering/audit.h: whether the store has intact objects of one segment.
//
// The first round of requests reads the manifest, and compares the sizes of the two other objects
// with it. Further rounds read their content, one range at a time. Bytes may also be damaged on
// their way, so an object counts as damaged only if two passes have read the same bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/env/object_store.h"
#include "millrace/tiering/keys.h"
#include "millrace/tiering/stored_bytes.h"

namespace millrace::tiering {

/// S3 and Azure keep checksums of what they store. A directory does not.
bool store_checks_content(std::string_view location);
/// Whether a directory has found the object, and its device has then refused to read the bytes.
bool is_unreadable(const env::ObjectResponse& response);

struct AuditResult {
    enum class Kind : uint8_t {
        Intact,
        Missing,
        Damaged,
        Unknown,  // the store did not answer, or this broker cannot open the segment
    };
    Kind kind = Kind::Intact;
    std::string problem{};  // Damaged and Unknown
    std::string fix{};
    /// Damaged: changes when one of the objects is written.
    std::string stamp{};
};

class SegmentAudit {
  public:
    /// Of one read. A compressed or encrypted chunk that is larger is read whole.
    static constexpr uint64_t kRangeBytes = kChunkBytes;
    static constexpr int kPassesMax = 5;

    struct Options {
        bool reads_content = false;
        /// An earlier result. It stands without a read of the content while its stamp is the same.
        std::optional<AuditResult> damage{};
        std::shared_ptr<const env::SegmentCipher> cipher{};
    };

    SegmentAudit(RemotePartition partition, RemoteSegment segment, Options options);

    const RemoteSegment& segment() const { return segment_; }
    bool reads_content() const { return options_.reads_content; }
    /// Nothing while another round is needed.
    const std::optional<AuditResult>& result() const { return result_; }

    /// The requests of the next round.
    std::vector<env::ObjectRequest> begin_round();
    /// `index` is the request's place in its round. True: all of them have ended.
    bool on_response(size_t index, env::ObjectResponse response, Buffer data);
    /// Linear in the bytes of the round, so callers do it off the shard.
    void end_round();

  private:
    struct Exchange {
        env::ObjectRequest request;
        env::ObjectResponse response{};
        Buffer data{};
    };

    uint64_t range_bytes() const;
    void check_sizes(const std::vector<Exchange>& round);
    void check_indexes(const Buffer& stored);
    void check_range(const Buffer& stored);
    void suspect(ObjectKind kind, std::string_view problem);
    void begin_pass();

    RemotePartition partition_;
    RemoteSegment segment_;
    Options options_;
    std::optional<AuditResult> result_;
    std::vector<Exchange> round_;
    size_t awaited_ = 0;
    int passes_ = 1;
    std::optional<uint32_t> suspected_crc_;  // `read_crc_` of the last pass that found damage

    // Of this pass:
    ObjectKind next_ = ObjectKind::Manifest;
    std::string stamp_;
    std::optional<OpenedSegment> opened_;
    std::optional<FileCheck> file_;
    uint32_t read_crc_ = 0;  // of all that the store has sent
};

}  // namespace millrace::tiering
