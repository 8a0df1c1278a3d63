// src/services/tier/tier_read_jobs.h: one partition's part of a request that needs the store.
//
// A job is advanced again and again. Each time it takes the replica and its catalog anew, goes as
// far as the read buffer allows, and leaves in `wait` what it needs.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/broker/tier_port.h"
#include "millrace/broker/tier_reads.h"
#include "millrace/tiering/keys.h"
#include "services/tier/tier_loader.h"

namespace millrace::services {

class ReadJob : public std::enable_shared_from_this<ReadJob> {
  public:
    /// Segments that one call of advance() passes.
    static constexpr size_t kSegmentsInARowMax = 512;
    /// Times that one job drops a segment's bytes and reads them again.
    static constexpr uint32_t kRereadsMax = 3;

    ReadJob(TierLoader& loader, tiering::PartitionId id)
        : loader_(loader), id_(id), older_views_(loader.views().serial()) {}
    virtual ~ReadJob() = default;
    ReadJob(const ReadJob&) = delete;
    ReadJob& operator=(const ReadJob&) = delete;

    void advance();
    bool is_done() const { return done_; }
    /// Its bytes are being checked, and its call is woken afterwards.
    bool is_computing() const { return computing_; }
    /// After the last advance(): the catalog was not ready, or lacked what it needs.
    bool waits_for_catalog() const { return waits_for_catalog_; }
    ErrorCode error() const { return error_; }

    ReadWait wait;
    std::function<void()> wake;

  protected:
    virtual void go_on(const ReplicaView& replica) = 0;
    /// Once, when it is done.
    virtual void on_done() {}
    /// The problem after the object's location.
    static std::string object_problem(const ReadTarget& target, tiering::ObjectKind kind,
                                      std::string_view problem);
    void finish() { done_ = true; }
    void fail(const ReplicaView& replica, std::string problem);
    /// No segment has the offset. A view that is older than the job is renewed first.
    void fail_for_lack_of(const ReplicaView& replica, Offset offset);
    /// False if the view is not older than the job. Otherwise go_on() gets a new one.
    bool renews(const ReplicaView& replica);
    void wait_for_catalog();
    void yield() { wait.retry_at = loader_.time_now() + milliseconds(1); }
    /// `work` owns what it uses. `done` runs unless the job has ended.
    void compute(MoveFunction<void()> work, MoveFunction<void()> done);
    /// The segment's bytes have a problem. False: they are read again.
    bool recurs(const ReadTarget& target, uint64_t fingerprint);
    /// The same, and the objects are checked if it does.
    bool is_confirmed(const ReadTarget& target, uint64_t fingerprint);

    TierLoader& loader_;
    size_t kept_pins_ = 0;  // so many of wait.pinned outlast an advance()
    bool again_ = false;    // go_on() is to be called once more

  private:
    tiering::PartitionId id_;
    uint64_t older_views_;  // the highest serial from before the job
    ErrorCode error_ = ErrorCode::None;
    uint32_t rereads_ = 0;
    bool done_ = false;
    bool computing_ = false;
    bool waits_for_catalog_ = false;
};

/// A job that looks into the records of segments.
class ScanJob : public ReadJob {
  protected:
    ScanJob(TierLoader& loader, broker::RemoteSpan span);
    tiering::Lineage lineage() const { return {span_.epochs, span_.log_end}; }
    /// The end of what the replica has in that segment from `at_` on.
    virtual Offset stretch_end(const tiering::RemoteSegment& segment) const;
    /// Null until a scan from `at_` has ended as Found, TooLarge or Exhausted.
    tiering::Scan* scan(const ReadTarget& target);
    /// `place` is in the segment of the last scan.
    void move_to(Offset offset, std::optional<tiering::ScanPlace> place = std::nullopt);
    /// For a place in any segment.
    void move_to(Offset offset, const ReadTarget& target, std::optional<tiering::ScanPlace> place);
    /// Tells the node's health whether the offsets could be read.
    void on_done() override;

    broker::RemoteSpan span_;
    Offset at_;
    tiering::ScanRequest wanted_;  // its limits and time
    uint32_t window_ = 0;
    bool waited_ = false;  // for records

  private:
    void restart();
    void follow(const ReadTarget& target);
    void check_file(const ReadTarget& target,
                    const std::shared_ptr<const tiering::OpenedSegment>& stored);
    void find_place(const ReadTarget& target,
                    const std::shared_ptr<const tiering::OpenedSegment>& stored);
    void judge(const ReadTarget& target);
    void locate(const ReadTarget& target, std::shared_ptr<const tiering::OpenedSegment> stored,
                Buffer indexes);
    void scan_from_place(const ReadTarget& target,
                         const std::shared_ptr<const tiering::OpenedSegment>& stored);

    Uuid segment_id_;
    uint64_t generation_ = 0;
    std::optional<tiering::ScanPlace> place_;
    uint64_t needed_bytes_ = 0;
    uint64_t passed_bytes_ = 0;  // since the last restart
    std::optional<tiering::Scan> scan_;
    bool index_failed_ = false;
    bool checks_file_ = false;
    std::optional<tiering::FileCheck> checked_;  // after the last range
};

/// Reads on until the markers of a segment's transactions below `wanted` are known, or the local
/// segments begin. The result is the segment's CachedSegment::derived, which all readers share.
class TransactionJob final : public ScanJob {
  public:
    TransactionJob(TierLoader& loader, broker::RemoteSpan span, tiering::RemoteSegment segment,
                   Offset upper, Offset wanted);

  private:
    void go_on(const ReplicaView& replica) override;
    void on_done() override {}
    Offset stretch_end(const tiering::RemoteSegment& segment) const override;

    tiering::RemoteSegment segment_;
    Offset upper_;
    Offset wanted_offset_;
    Uuid scanned_id_;
};

class FetchJob final : public ScanJob {
  public:
    FetchJob(TierLoader& loader, broker::RemoteRead read, int64_t max_bytes);
    /// What the answer will have at most, but for one large batch.
    int64_t expected_bytes() const;
    size_t size() const { return answer_.records.size(); }
    std::optional<Offset> lacks_until() const { return answer_.lacks_until; }
    /// The records go to the consumer, so its next fetch is prepared for.
    broker::RemoteRecords deliver();

  private:
    void go_on(const ReplicaView& replica) override;
    void on_done() override;
    bool collect_aborts(const ReadTarget& target, const tiering::Scan& found);
    bool search_indexes(const ReadTarget& target, const tiering::Scan& found);
    void await_transactions();
    void note_absence(const ReplicaView& replica);

    bool read_committed_;
    bool of_repair_;
    Instant began_;
    broker::RemoteRecords answer_;  // `aborted` begins as the local ones
    uint64_t segment_bytes_ = 0;
    std::optional<tiering::RemoteSegment> answered_from_;
    tiering::ReadCursor cursor_;
    std::shared_ptr<TransactionJob> transactions_;
};

class TimeJob final : public ScanJob {
  public:
    TimeJob(TierLoader& loader, broker::RemoteLookup lookup);
    broker::OffsetLookup answer() const;

  private:
    void go_on(const ReplicaView& replica) override;
    void pass_expired(const ReplicaView& replica);

    broker::OffsetLookup answer_;
    int64_t local_largest_;
    /// While the largest timestamp is sought: the best so far, and where its segment begins.
    WallMs largest_ = kNoTimestamp;
    Offset largest_at_ = kNoOffset;
};

class ReplicaStartJob final : public ReadJob {
  public:
    ReplicaStartJob(TierLoader& loader, broker::ReplicaStartQuery query);
    broker::ReplicaStart answer() const;

  private:
    void go_on(const ReplicaView& replica) override;
    const tiering::RemoteSegment* choose(const tiering::Catalog& catalog) const;

    broker::ReplicaStartQuery query_;
    Uuid opened_id_;
    std::optional<broker::ReplicaStart> opened_;
};

}  // namespace millrace::services
