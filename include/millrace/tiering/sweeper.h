// include/millrace/tiering/sweeper.h: deletes the segments of topics that were deleted, or whose
// tiering was switched off. It runs on the leader of their metadata partition.
//
// An image that lacks a topic may only be old. So the segments are noted first, and deleted if the
// topic is still missing in an image that is proven to be newer than the note. The proof is a block
// of producer ids: the controller commits a record for it, and an image shows whether it has that.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "millrace/tiering/expiry.h"

namespace millrace::metadata {
struct Image;
}

namespace millrace::tiering {

enum class TopicFate : uint8_t { Kept, SwitchedOff, Deleted };
/// SwitchedOff needs remote.log.delete.on.disable.
TopicFate fate_of(const metadata::Image& image, const RemotePartition& partition);

struct SweptSegments {
    RemotePartition partition;
    Garbage garbage;
};

struct SweeperOutput {
    std::vector<SweptSegments> doomed;
    bool ask_for_proof = false;
};

class Sweeper {
  public:
    /// Partitions that one proof is for.
    static constexpr size_t kNotedMax = 64;
    static constexpr size_t kListingsMax = 100'000;
    /// Tiering may be switched on again, and replicas then rely on the segments that are left.
    static constexpr Duration kSwitchedOffProofTime = seconds(5);

    explicit Sweeper(Duration settle) : settle_(settle) {}

    /// Whether on_unwanted() would note a partition.
    bool has_room() const { return !asked_at_ && noted_.size() < kNotedMax; }
    /// The image does not keep the partition. `deleter` is its own, if it has one.
    void on_unwanted(WallMs wall, const RemotePartition& partition, const Catalog& catalog,
                     const Deleter* deleter);
    /// The first producer id of the block, or nothing after a failure.
    void on_proof(std::optional<int64_t> first_producer_id);
    /// Follows the other events, and each new image.
    void on_turn(Instant now, const metadata::Image& image, SweeperOutput& out);

    /// A deleted partition whose folder is to be listed and emptied now: once after its segments
    /// are deleted, and once more after the settle time.
    std::optional<RemotePartition> due_listing(
        WallMs wall, const std::function<bool(const PartitionId&)>& is_deleting) const;
    void on_listed(WallMs wall, const PartitionId& id, bool emptied);
    bool has_listings() const { return !listings_.empty(); }

  private:
    struct Listing {
        RemotePartition partition;
        std::optional<WallMs> first_done;
    };

    Duration settle_;
    std::vector<SweptSegments> noted_;
    std::optional<Instant> asked_at_;
    std::optional<int64_t> proof_;
    std::map<PartitionId, Listing> listings_;
    PartitionId last_listed_;
};

}  // namespace millrace::tiering
