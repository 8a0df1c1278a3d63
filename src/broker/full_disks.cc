// src/broker/full_disks.cc: who has room, and when the controller is told.
#include "broker/full_disks.h"

#include <algorithm>

#include "broker/directory_reports.h"
#include "millrace/broker/log_dirs.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"

namespace millrace::broker {

namespace {
/// Until a controller that did not take it is told again.
constexpr Duration kGiveWayPause = seconds(1);

/// Full directories are cordoned in the metadata (Registration::send_heartbeat). A broker that tells no
/// cordons may be as full as this one, and the last in sync would be left alone for nothing.
bool has_room(const metadata::Image& image, const metadata::PartitionImage& state, NodeId replica) {
    const metadata::BrokerImage* broker = image.cluster.broker(replica);
    if (broker == nullptr || !broker->active() || !broker->cordoned_directories) return false;
    const std::optional<Uuid> directory = state.directory_of(replica);
    const std::vector<Uuid>& cordoned = *broker->cordoned_directories;
    return directory.has_value() && broker->directory_online(*directory) &&
           std::find(cordoned.begin(), cordoned.end(), *directory) == cordoned.end();
}
}  // namespace

void FullDisks::give_way(const Partition& partition) {
    give_way({partition.topic_id(), partition.name().partition}, partition.settings().topic.min_insync_replicas);
}

void FullDisks::on_no_room_for_log(const metadata::TopicImage& topic, PartitionIndex index) {
    give_way({topic.id, index}, shard_.settings_for(topic.name)->topic.min_insync_replicas);
}

/// Not where that leaves fewer in sync than a write needs: nobody would gain.
void FullDisks::give_way(const std::pair<Uuid, PartitionIndex>& key, int32_t min_insync_replicas) {
    const metadata::PartitionImage* state = shard_.image().topics.partition(key.first, key.second);
    const NodeId self = shard_.config().node_id;
    const auto needed = static_cast<size_t>(std::max(min_insync_replicas, 1));
    if (state == nullptr || state->isr.size() <= needed) return;
    bool in_sync = false;
    bool other = false;
    for (const NodeId id : state->isr) {
        in_sync = in_sync || id == self;
        other = other || (id != self && has_room(shard_.image(), *state, id));
    }
    if (!in_sync || !other) return;
    const Instant now = shard_.env().clock.now();
    Told& told = told_[key];
    if (told.partition_epoch == state->partition_epoch && now < told.again_at) return;
    told = {state->partition_epoch, now + kGiveWayPause, false};
    shard_.directory_reports().add(key.first, key.second, metadata::kDirectoryLost);
    shard_.directory_reports().send_later();
}

void FullDisks::on_no_room(const Partition& partition) {
    LogDirs& dirs = shard_.log_dirs();
    if (LogDir* dir = dirs.find(partition.directory_id())) dirs.measure(*dir);
    told_[{partition.topic_id(), partition.name().partition}].waits = true;
    give_way(partition);
}

/// Records may be refused before the image comes in which this replica is in sync, or in which
/// others are: a follower asks again only after seconds, and acks=all would wait for it.
void FullDisks::on_image(const Partition& partition) {
    const auto refused = told_.find({partition.topic_id(), partition.name().partition});
    if (refused == told_.end() || !refused->second.waits) return;
    const bool full = shard_.log_dirs().room_for(partition.directory_id(),
                                                 storage::SpaceUse::Records, 0) ==
                      storage::Room::None;
    if (full) give_way(partition);
}

void FullDisks::on_space_changed() {
    if (!shard_.log_dirs().any_full()) told_.clear();
}

}  // namespace millrace::broker
