// src/services/tier/tier_loader.h: brings the pieces of remote segments into the read buffer.
//
// One GET serves all who want a piece, and outlives them. Nothing here waits: a reader asks again
// when it is woken, or at its `retry_at`.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/env/timer.h"
#include "millrace/tiering/read_buffer.h"
#include "services/tier/tier_read_shards.h"
#include "services/tier/tier_read_views.h"

namespace millrace::services {

/// Why a reader cannot go on.
struct ReadWait {
    uint64_t call = 0;  // that is woken when a piece arrives
    tiering::PinnedPieces pinned;
    Instant retry_at = Instant::never();
    bool stalled = false;  // it may take long, so other records should not wait for it
    std::string problem;   // not empty: an object is missing or damaged
};

/// Valid during one event.
struct ReadTarget {
    const ReplicaView& replica;
    const tiering::RemoteSegment& segment;
    tiering::CachedSegment& cached;
};

class TierLoader {
  public:
    static constexpr size_t kLoadsMax = 64;
    static constexpr size_t kLoadsAheadMax = 32;  // no read-ahead begins beyond so many loads
    /// For room, for a free load and for a catalog.
    static constexpr Duration kRetryPause = milliseconds(20);
    static constexpr Duration kStalledAfter = seconds(1);

    /// The control shard gets the counts of a fetch at once. After a burst of so many reports it
    /// gets one after each pause.
    static constexpr int64_t kReportBurst = 32;
    static constexpr Duration kReportPause = milliseconds(100);

    TierLoader(broker::Shard& shard, const ReadShardSetup& setup,
               const std::function<void(uint64_t call)>& wake);
    ~TierLoader();
    TierLoader(const TierLoader&) = delete;
    TierLoader& operator=(const TierLoader&) = delete;
    void stop();

    ReplicaViews& views() { return views_; }
    /// ReplicaViews::current().
    const ReplicaView* view(const tiering::PartitionId& id, uint64_t call);
    Instant time_now() const;
    tiering::ReadBuffer& buffer() { return buffer_; }
    const tiering::ReadBuffer& buffer() const { return buffer_; }
    ReadTarget target(const ReplicaView& replica, const tiering::RemoteSegment& segment);

    // Each gives nothing until it has arrived; `wait` then says why.
    std::shared_ptr<const tiering::OpenedSegment> manifest(const ReadTarget& target,
                                                           ReadWait& wait);
    /// The object .indexes as it is stored. It needs no manifest.
    std::optional<Buffer> indexes(const ReadTarget& target, ReadWait& wait);
    /// The transaction index; empty if there is none.
    std::optional<Buffer> aborts(const ReadTarget& target, ReadWait& wait);
    /// The file from `from` to at least `to`.
    std::optional<BufferChain> records(const ReadTarget& target,
                                       const std::shared_ptr<const tiering::OpenedSegment>& stored,
                                       tiering::StoredRange range, bool widen, ReadWait& wait);
    /// Requests `window` ranges from `position` on, also of the following segments below `upper`.
    void read_ahead(const ReadTarget& target, uint64_t position, uint32_t window,
                    const tiering::Lineage& lineage, Offset offset, Offset upper);

    /// Runs `work` off the shard. `done` does not run after stop().
    void compute(MoveFunction<void()> work, MoveFunction<void()> done);
    /// Counts an error of that topic, and logs it unless another one was logged just before.
    void report(const tiering::RemotePartition& partition, const std::string& problem);
    void count_fetch(const tiering::RemotePartition& partition, uint64_t bytes);
    /// A fetch wants a share of the node's rate.
    void note_fetching();
    /// An object of the segment with this offset is missing or damaged.
    void suspect(const tiering::PartitionId& id, Offset offset);
    /// A client's read has failed at this offset. The node's health says so.
    void note_failure(const tiering::PartitionId& id, Offset offset, const std::string& problem);
    /// A client's read has passed the offsets from `first` to `last`.
    void note_success(const tiering::PartitionId& id, Offset first, Offset last);

  private:
    using StoredPtr = std::shared_ptr<const tiering::OpenedSegment>;
    struct Load {
        tiering::PiecePtr piece;
        tiering::RemotePartition partition;
        tiering::RemoteSegment segment;
        StoredPtr stored;
        std::shared_ptr<env::AsyncObjectStore> store;
        std::string key;
        env::ObjectTicket ticket = 0;
        Instant began;
        std::vector<uint64_t> calls;
    };
    struct Decoded {
        Status status;
        Buffer bytes;
        StoredPtr stored;
    };

    bool await(const ReadTarget& target, const tiering::PiecePtr& piece, const StoredPtr& stored,
               ReadWait& wait);
    bool start_ahead(const ReadTarget& target, const tiering::PiecePtr& piece,
                     const StoredPtr& stored);
    void start(const ReadTarget& target, const tiering::PiecePtr& piece, const StoredPtr& stored);
    void on_response(uint64_t id, const env::ObjectResponse& response, Buffer data);
    void on_decoded(uint64_t id, Decoded decoded);
    void fail(uint64_t id, tiering::ReadPiece::State state, const std::string& problem);
    void end(uint64_t id);
    void arm_expiry();
    void send_failure(const tiering::PartitionId& id, Offset offset, const std::string& problem);
    TopicReadCounts& counts_of(const tiering::RemotePartition& partition);
    void send_counts_soon();
    void send_counts();

    broker::Shard& shard_;
    ReadShardSetup setup_;
    std::function<void(uint64_t)> wake_;
    ReplicaViews views_;
    tiering::ReadBuffer buffer_;
    std::map<uint64_t, Load> loads_;
    std::map<tiering::PartitionId, Offset> failures_;  // the last one of partitions with a view
    uint64_t last_load_ = 0;
    ReadReport unsent_;
    Instant burst_free_at_{INT64_MIN};
    env::Timer counts_timer_;
    env::Timer expiry_;
    Instant next_report_{INT64_MIN};
    Lifetime alive_;
};

}  // namespace millrace::services
