// src/broker/partition_logs.h: the logs of a shard's partitions: taken over, made and taken away.
//
// What an image assigns here gets a log, what it takes away loses it: a few with the image, the
// others in turns of their own, so that a topic of thousands of partitions keeps nobody waiting.
// Owner: broker/shard, whose table of partitions it fills. Sources: kafka.log.LogManager,
// ReplicaManager.applyDelta; KAFKA.md 3.3.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "millrace/base/ids.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/time.h"
#include "millrace/base/uuid.h"
#include "millrace/metadata/image.h"

namespace millrace::broker {

class FullDisks;
struct LogDir;
class Partition;
class Shard;

class PartitionLogs {
  public:
    PartitionLogs(Shard& shard, FullDisks& full_disks);
    ~PartitionLogs() { alive_.end(); }
    PartitionLogs(const PartitionLogs&) = delete;
    PartitionLogs& operator=(const PartitionLogs&) = delete;

    /// All folders are loaded: the shard hosts what the image assigns here, strays are set aside.
    void adopt();
    /// Brings every partition of the image to what it says, at once.
    void apply_all();
    /// An image comes: some logs may be made and taken away with it.
    void on_image(bool from_snapshot);
    /// Brings one partition to what the image says: there, gone, or waiting for its turn. Other
    /// shards' are no business of ours.
    void apply(const metadata::TopicImage& topic, PartitionIndex index);
    void drop(const Uuid& topic_id, PartitionIndex index);
    /// The image deleted the topic. Every shard calls it: any of them may own the next topic of that name.
    void on_topic_deleted(const std::string& name);
    /// Before the partitions go: what waits for its turn has it now.
    void stop();
    /// The directory in which a partition is to be made when it comes here.
    void prefer(const TopicPartition& name, const std::string& path);
    /// Replaces a replica in an offline directory by an empty one in this directory, which then follows the
    /// leader. False if the replica is elsewhere, or if no other replica leads.
    bool rebuild(const metadata::TopicImage& topic, PartitionIndex index, const std::string& path);

  private:
    void adopt_logs(LogDir& dir);
    void adopt_futures(LogDir& dir);
    void work_later();
    void work();
    Partition* create(const metadata::TopicImage& topic, PartitionIndex index,
                      const metadata::PartitionImage& state, bool fresh);
    bool give_up_log(Partition& hosted, const metadata::PartitionImage& state);
    void withhold_tiered(const metadata::TopicImage& topic, PartitionIndex index, Partition* hosted);
    void hold(const Uuid& topic_id, PartitionIndex index, bool fresh);
    void wait_for_space(const metadata::TopicImage& topic, PartitionIndex index, bool fresh);
    void retry_held();
    bool wait_for_folder(const Uuid& topic_id, PartitionIndex index, bool fresh);
    LogDir* preferred_dir(const TopicPartition& name, const metadata::PartitionImage& state);

    Shard& shard_;
    FullDisks& full_disks_;
    std::map<TopicPartition, std::string> preferred_dirs_;  // of partitions not here yet
    /// Partitions of the image whose logs wait for their turn; until then clients and followers
    /// hear NOT_LEADER_OR_FOLLOWER, as from a broker whose image is older. True: the partition was
    /// new when it came, whatever became of its epochs since.
    std::map<std::pair<Uuid, PartitionIndex>, bool> waiting_;
    /// Their folders still belong to deleted topics of the same names, which are other shards'.
    struct Blocked {
        bool fresh;
        Instant since;
    };
    std::map<std::pair<Uuid, PartitionIndex>, Blocked> blocked_;
    bool unblock_armed_ = false;
    /// Logs that wait for stale checkpoint lines to go, or for free space. The values are as in waiting_.
    std::map<std::pair<Uuid, PartitionIndex>, bool> held_;
    /// Hosted partitions that a snapshot lacks. It may be of another history, so it is no order to delete them.
    std::set<std::pair<Uuid, PartitionIndex>> absent_;
    bool held_at_start_ = false;  // they are all created at once
    bool retry_armed_ = false;
    size_t turns_left_ = 0;  // logs that this event may make or take away
    bool work_posted_ = false;
    Lifetime alive_;
};

}  // namespace millrace::broker
