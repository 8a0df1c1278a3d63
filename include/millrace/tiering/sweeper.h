// include/millrace/tiering/sweeper.h: deletes the segments of topics that were deleted, or whose
// tiering was switched off. It runs on the leader of their metadata partition.
//
// An image that lacks a topic may only be old. So the segments are noted first, and deleted if the
// topic is still missing in an image that is proven to be newer than the note. The proof is a block
// of producer ids: the controller commits a record for it, and an image shows whether it has that.
//
// Tiering that was switched off may be switched on again at any time, and a DELETE_STARTED may
// arrive at any later time. So the order of records in the metadata topic decides:
//
//  1. Mark covers the partition's segments. No replica depends on a marked segment.
//  2. Confirm follows if tiering is off in an image that is proven to be newer than the mark.
//     Release follows if an image has tiering on. The first of the two counts.
//  3. Only confirmed segments are deleted.
//
// A mark that is confirmed was thus committed before tiering was switched on again. A replica reads
// the topic to its end after it sees that switch, so it knows every segment that the sweep may
// delete. A mark that comes later cannot be confirmed without another switch-off.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "millrace/tiering/expiry.h"

namespace millrace::metadata {
struct Image;
}

namespace millrace::tiering {

enum class TopicFate : uint8_t { Kept, SwitchedOff, Deleted };
/// SwitchedOff needs remote.log.delete.on.disable.
TopicFate fate_of(const metadata::Image& image, const RemotePartition& partition);
/// An operator has ordered that every missing topic counts as deleted.
bool sweeps_without_proof(const metadata::Image& image);
/// A sweep that has begun is ended even if the topic is tiered again.
inline bool needs_sweep(TopicFate fate, const Catalog& catalog) {
    return fate == TopicFate::Kept ? catalog.is_in_sweep() : !catalog.empty();
}

struct SweptSegments {
    RemotePartition partition;
    Garbage garbage;
};

struct SweepWrite {
    RemotePartition partition;
    SweepStep step;
};

struct SweeperOutput {
    std::vector<SweptSegments> doomed;
    std::vector<SweepWrite> writes;  // one that fails is output again for the same catalog
    bool ask_for_proof = false;
};

class Sweeper {
  public:
    /// Partitions that one proof is for.
    static constexpr size_t kNotedMax = 64;
    static constexpr size_t kListingsMax = 100'000;

    /// Whether a missing topic must keep its segments for now; see metadata/missing_topics.h.
    using MayBeLost = std::function<bool(const RemotePartition&)>;

    Sweeper(Duration settle, MayBeLost may_be_lost)
        : settle_(settle), may_be_lost_(std::move(may_be_lost)) {}

    /// Whether on_unwanted() would note a partition.
    bool has_room() const { return !asked_ && noted_.size() < kNotedMax; }
    /// For a partition that needs_sweep(). `deleter` is its own, if it has one.
    void on_unwanted(WallMs wall, const RemotePartition& partition, TopicFate fate,
                     const Catalog& catalog, const Deleter* deleter, SweeperOutput& out);
    /// The first producer id of the block, or nothing after a failure.
    void on_proof(std::optional<int64_t> first_producer_id);
    /// Follows the other events, and each new image.
    void on_turn(const metadata::Image& image, SweeperOutput& out);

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

    struct Note {
        SweptSegments swept;         // has segments if the topic was missing
        std::optional<Offset> mark;  // is set if its tiering was off
    };

    Duration settle_;
    MayBeLost may_be_lost_;
    std::vector<Note> noted_;
    bool asked_ = false;
    std::optional<int64_t> proof_;
    std::map<PartitionId, Listing> listings_;
    PartitionId last_listed_;
};

}  // namespace millrace::tiering
