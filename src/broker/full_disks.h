// src/broker/full_disks.h: replicas on a full disk give way to those that have room.
//
// Told to the controller as directory LOST, as a damaged log is: it takes the replica out of the
// ISR and elects another leader, and this broker follows. Its next image brings the true directory
// back. Without room the replica falls behind and stays out; with room it is soon in sync again.
// Owner: broker/shard.
#pragma once

#include <map>
#include <utility>

#include "millrace/base/ids.h"
#include "millrace/base/time.h"
#include "millrace/base/uuid.h"

namespace millrace::metadata {
struct TopicImage;
}

namespace millrace::broker {

class Partition;
class Shard;

class FullDisks {
  public:
    explicit FullDisks(Shard& shard) : shard_(shard) {}
    /// Records were refused for want of space.
    void on_no_room(const Partition& partition);
    /// A new replica's log cannot be created yet.
    void on_no_room_for_log(const metadata::TopicImage& topic, PartitionIndex index);
    /// It has its role by a new image.
    void on_image(const Partition& partition);
    /// A directory takes records no more, or again.
    void on_space_changed();

  private:
    struct Told {
        int32_t partition_epoch = -1;
        Instant again_at{};
        bool waits = false;  // records were refused since, and nobody was told
    };
    void give_way(const Partition& partition);
    void give_way(const std::pair<Uuid, PartitionIndex>& key, int32_t min_insync_replicas);

    Shard& shard_;
    std::map<std::pair<Uuid, PartitionIndex>, Told> told_;  // while a directory is full
};

}  // namespace millrace::broker
