// tests/sim/tiered/watch.cc: the replicas of tiered topics, after each event.
#include "sim/tiered/watch.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "millrace/broker/partition.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/storage/log_damage.h"
#include "sim/read_committed.h"

namespace millrace::sim::tiered {

Watch::Watch(World& world, Cluster& cluster, ClusterWatch& nodes, History& history, Store& store,
             Coverage& coverage)
    : world_(world),
      cluster_(cluster),
      nodes_(nodes),
      history_(history),
      store_(store),
      coverage_(coverage) {}

void Watch::fail(const char* invariant, const Story& story, const std::string& text) {
    world_.fail(kExitSafety, invariant,
                fmt::format("{} (log start {}, local start {}): {}", story.name.to_string(),
                            story.log_start, story.local_start, text));
}

const metadata::PartitionImage* Watch::image_of(const Story& story) {
    return nodes_.newest_image()->topics.partition(story.name.topic_id, story.name.index);
}

bool Watch::is_live(const Story& story) { return image_of(story) != nullptr; }

std::vector<Story*> Watch::live_stories() {
    std::vector<Story*> live;
    for (auto& [id, story] : history_.stories) {
        if (is_live(story)) live.push_back(&story);
    }
    return live;
}

broker::Partition* Watch::replica(int node, const Story& story) {
    Process& process = cluster_.node(node);
    if (!process.started() || process.state() == Process::State::Down) return nullptr;
    broker::Partition* partition = process.partition(story.name.topic_id, story.name.index);
    const bool online = partition != nullptr && !partition->offline() &&
                        !partition->log().failed() && !partition->log().damaged();
    return online ? partition : nullptr;
}

broker::Partition* Watch::leader(const Story& story) {
    const metadata::PartitionImage* image = image_of(story);
    if (image == nullptr || !image->has_leader()) return nullptr;
    broker::Partition* partition = replica(image->leader.value, story);
    return partition != nullptr && partition->is_leader() ? partition : nullptr;
}

void Watch::after_event() {
    if (std::exchange(removals_, store_.removals()) != store_.removals()) {
        for (const Story* story : live_stories()) {
            for (const auto& [id, segment] : story->segments) {
                if (segment.remote.finished()) check_whole(*story, segment);
            }
        }
    }
    const int node = static_cast<int>(world_.running() >> 32U);
    if (node < 1 || node > cluster_.size()) return;
    Process& process = cluster_.node(node);
    const ShardId shard{world_.running_shard()};
    if (!process.started() || process.state() == Process::State::Down) return;
    if (!process.node().has_shard(shard)) return;
    const metadata::Image& image = process.node().shard(shard).image();
    follow_switches(image);
    process.node().shard(shard).for_each_partition([&](broker::Partition& partition) {
        if (partition.offline() || partition.log().damaged()) return;
        if (partition.name().topic != tiering::kMetadataTopic) {
            return look_at(node, partition, image.provenance.offset.value);
        }
        if (partition.is_leader()) follow_metadata(node, partition);
    });
}

void Watch::follow_switches(const metadata::Image& image) {
    const int64_t offset = image.provenance.offset.value;
    if (!followed_images_.insert(offset).second) return;
    for (auto& [id, story] : history_.stories) {
        if (image.topics.find(id.topic_id) == nullptr) continue;
        const metadata::ConfigMap& configs = image.configs.topic(story.name.topic);
        const auto key = configs.find("remote.storage.enable");
        Switches& switches = switches_[id];
        const bool was_off = switches.last_off > switches.last_on;
        const bool is_off = key != configs.end() && key->second == "false";
        int64_t& last = is_off ? switches.last_off : switches.last_on;
        if (offset <= last) continue;
        last = offset;
        if (!is_off && !was_off) continue;
        switches.end_when_on = std::max(switches.end_when_on, story.newest().end());
        if (is_off) story.forfeited = std::max(story.forfeited, switches.local_start);
    }
}

/// A replica that has not seen the last switch-off still depends on the earlier segments. So does
/// one that begins where such a leader tells it to. Neither may lose a record of after the
/// switch-on.
void Watch::forfeit(Story& story, const Seen& seen, bool is_leader, bool opened, bool begun) {
    Switches& switches = switches_[story.name.id()];
    switches.local_start = std::max(switches.local_start, seen.local_start);
    const bool missed_it = seen.tiered_since <= switches.last_off;
    if (is_leader) switches.leader_missed_it = missed_it;
    // What a replica did just before its node died shows when it is opened.
    if (!missed_it && !opened && !(begun && switches.leader_missed_it)) return;
    const int64_t limit = switches.last_off > switches.last_on ? INT64_MAX : switches.end_when_on;
    story.forfeited = std::max(story.forfeited, std::min(seen.local_start, limit));
}

/// Visits the batches from the one with the offset `next` up to the high watermark.
void Watch::read_committed(int node, broker::Partition& partition, int64_t& next,
                           const Visit& visit) {
    sim::read_committed(cluster_.node(node).disk(), partition, next, visit);
}

void Watch::look_at(int node, broker::Partition& partition, int64_t image_offset) {
    const tiering::PartitionId id{partition.topic_id(), partition.name().partition};
    const auto known = history_.stories.find(id);
    Story* story = known != history_.stories.end()
                       ? &known->second
                       : history_.story({partition.name().topic, id.topic_id, id.index});
    if (story == nullptr) return;
    const storage::Log& log = partition.log();
    Seen& seen = seen_[{node, id}];
    const Owner process = cluster_.node(node).incarnation();
    const bool opened = seen.process != process || seen.log != &log;
    const int64_t tiered_since = seen.process == process ? seen.tiered_since : -1;
    if (opened) seen = {process, &log};
    seen.tiered_since = tiered_since < 0 ? image_offset : tiered_since;
    if (!partition.is_tiered()) seen.tiered_since = -1;
    const int32_t led_before = seen.led_epoch;
    if (partition.is_leader()) add_committed(node, partition, *story, seen);
    if (log.failed() || cluster_.node(node).disk().halted()) return;

    const int64_t start = log.log_start_offset().value;
    const int64_t local_start = log.local_start_offset().value;
    const int64_t end_before = std::exchange(seen.end, log.log_end_offset().value);
    const bool same = start == seen.log_start && local_start == seen.local_start;
    if (same && !opened && led_before == seen.led_epoch) return;
    seen.log_start = start;
    const int64_t local_before = std::exchange(seen.local_start, local_start);
    if (world_.trace) {
        world_.say(fmt::format("watch: {} has {}/{}..{}, epoch {}{}", story->name.to_string(),
                               start, local_start, seen.end, partition.leader_epoch().value,
                               partition.is_leader() ? ", leads" : ""));
    }
    const bool begun = !opened && local_start > std::max(start, end_before);
    if (begun) coverage_.add(Covered::ReplicaBegun);
    forfeit(*story, seen, partition.is_leader(), opened, begun);
    if (!is_live(*story)) return;
    if (start > story->log_start) check_log_start(node, *story, start);
    story->log_start = std::max(story->log_start, start);
    if (!opened && !begun) check_deleted_locally(node, *story, local_before, local_start);
    if (!story->topic->unclean) {
        story->local_start = std::max(story->local_start, local_start);
    } else if (partition.is_leader() && &story->branch(seen.led_epoch) == &story->newest()) {
        story->local_start = local_start;
    }
    check_stored(*story);
    check_replica(node, partition, *story);
}

void Watch::add_committed(int node, broker::Partition& partition, Story& story, Seen& seen) {
    const int32_t epoch = partition.leader_epoch().value;
    const bool begins = std::exchange(seen.led_epoch, epoch) != epoch;
    if (!begins && seen.next >= partition.high_watermark().value) return;
    const Branch& before = story.newest();
    Branch& branch = story.branch(epoch);
    if (begins) {
        check_continued(partition, story);
        seen.next = partition.log().local_start_offset().value;
        if (Batch* last = batch_before(seen.next, partition, story)) branch.reach(last);
    }
    read_committed(node, partition, seen.next, [&](const record::BatchView& view) {
        Batch* batch = story.find(view.next_offset().value, view.leader_epoch().value);
        if (batch == nullptr) {
            Batch* previous = batch_before(view.base_offset().value, partition, story);
            batch = &history_.add(story, view, previous);
            check_resent(story, *batch);
        }
        branch.reach(batch);
    });
    if (begins && &branch == &story.newest() && &branch != &before) {
        const int64_t end = partition.log().log_end_offset().value;
        const Batch* lost = before.at(end);
        if (lost != nullptr && lost->copies > 0) coverage_.add(Covered::DeadBranch);
    }
}

/// By the replica's epochs. Null where nobody knows it: at or below the log start.
Batch* Watch::batch_before(int64_t offset, broker::Partition& partition, const Story& story) {
    const auto epoch = partition.log().leader_epochs().epoch_at(Offset(offset - 1));
    if (epoch && offset > partition.log().log_start_offset().value) {
        if (Batch* batch = story.find(offset, epoch->value)) return batch;
        if (offset <= story.log_start) return nullptr;
        fail("T6", story,
             fmt::format("a leader has epoch {} at offset {}, and no such batch was committed",
                         epoch->value, offset - 1));
    }
    // A batch of a later epoch that ends here is on another branch.
    const LeaderEpoch own =
        partition.log().leader_epochs().epoch_at(Offset(offset)).value_or(partition.leader_epoch());
    auto last = story.batches.upper_bound({offset, own.value});
    if (last == story.batches.begin()) return nullptr;
    --last;
    return last->first.first == offset ? last->second : nullptr;
}

void Watch::check_resent(const Story& story, const Batch& batch) {
    const record::BatchView view = batch.view();
    if (!view.has_producer_id() || batch.commit) return;
    for (const Batch* older = batch.before; older != nullptr && older->base >= story.log_start;
         older = older->before) {
        const record::BatchView first = older->view();
        if (first.producer_id() == view.producer_id() && !older->commit &&
            first.producer_epoch() == view.producer_epoch() &&
            first.base_sequence() == view.base_sequence()) {
            fail("T6", story, batch.text() + " repeats " + older->text());
        }
    }
}

/// DeleteRecords, retention or a switch-off must allow it.
void Watch::check_log_start(int node, Story& story, int64_t start) {
    const Topic& topic = *story.topic;
    const bool expires = topic.retention_ms >= 0 || topic.retention_bytes >= 0;
    const auto asked = topic.delete_asked.find(story.name.index.value);
    const int64_t from = std::max(
        {story.log_start, story.forfeited, asked == topic.delete_asked.end() ? 0 : asked->second});
    // Another branch may have expired.
    if (start <= from || (topic.unclean && expires)) return;
    const Branch& branch = story.newest();
    if (topic.retention_ms >= 0) {
        const int64_t oldest_kept = world_.wall().value + wall_ahead_ms - topic.retention_ms + 1;
        if (!branch.first_at_time(oldest_kept, from, start)) return;
    }
    if (topic.retention_bytes >= 0) {
        int64_t kept = 0;
        for (const Batch* batch : branch.batches()) {
            if (batch->next > start) kept += static_cast<int64_t>(batch->bytes.size());
        }
        // Uncommitted batches count for the total, and parts of segments are estimated.
        if (kept * 2 >= topic.retention_bytes) return;
    }
    const Batch* last = branch.at(start - 1);
    if (topic.unclean && (last == nullptr || last->written_off)) return;
    fail("T3", story, fmt::format("node {} starts the log at {}", node, start));
}

/// What is on no disk, or not on all, must be in the store.
void Watch::check_stored(Story& story) {
    if (catalog_lags || story.local_start <= story.log_start || !is_live(story)) return;
    for (const Batch* batch : story.newest().batches()) {
        if (batch->base >= story.local_start) break;
        if (batch->next <= std::max(story.log_start, story.forfeited)) continue;
        if (batch->copies > 0 || batch->written_off) continue;
        fail("T1", story, batch->text() + " is below a local start and in no finished segment");
    }
}

void Watch::check_replica(int node, broker::Partition& partition, Story& story) {
    const storage::Log& log = partition.log();
    const Branch& branch = story.newest();
    const int64_t end = log.log_end_offset().value;
    const Batch* last = branch.at(end - 1);
    const auto epoch_at = [&log](int64_t offset) {
        return log.leader_epochs().epoch_at(Offset(offset)).value_or(kNoLeaderEpoch).value;
    };
    // Its last local batch may be uncommitted, or of another branch.
    const bool has_records = end > log.local_start_offset().value;
    if (last == nullptr || last->next != end) return;
    if ((has_records || story.topic->unclean) && epoch_at(end - 1) != last->epoch) return;
    std::set<ProducerId> checked;
    for (const Batch* batch = last; batch != nullptr && batch->base >= story.log_start;
         batch = batch->before) {
        if (epoch_at(batch->base) != batch->epoch) {
            fail("T6", story,
                 fmt::format("node {} has epoch {} for {}", node, epoch_at(batch->base),
                             batch->text()));
        }
        // Until its repair has replayed the producers, it refuses their batches.
        if (storage::damage_of(log).unreplayed.next(storage::kOffsetMax - 1)) continue;
        const record::BatchView view = batch->view();
        if (!view.has_producer_id() || !checked.insert(view.producer_id()).second) continue;
        const bool open = view.is_transactional() && !batch->commit;
        const int64_t first = open ? branch.transaction_start(*batch) : -1;
        const std::optional<storage::ProducerView> producer = log.producer(view.producer_id());
        const bool right = batch->commit
                               ? !producer || producer->current_txn_first_offset == kNoOffset
                               : producer && producer->epoch == view.producer_epoch() &&
                                     producer->last_sequence == view.last_sequence() &&
                                     (producer->current_txn_first_offset.value == first ||
                                      (open && first < story.log_start));
        if (right) continue;
        fail("T6", story,
             fmt::format("node {} has producer {} at sequence {}, transaction {}, after {}", node,
                         view.producer_id().value, producer ? producer->last_sequence : -1,
                         producer ? producer->current_txn_first_offset.value : -1, batch->text()));
    }
}

void Watch::check_replicas() {
    for (Story* story : live_stories()) {
        check_stored(*story);
        for (int node = 1; node <= cluster_.size(); ++node) {
            if (broker::Partition* copy = replica(node, *story)) check_replica(node, *copy, *story);
        }
    }
}

}  // namespace millrace::sim::tiered
