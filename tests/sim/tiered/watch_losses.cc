// tests/sim/tiered/watch_losses.cc: the last copy, after the store or the disks have lost theirs.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/broker/partition.h"
#include "sim/tiered/watch.h"

namespace millrace::sim::tiered {

namespace {
/// After an unclean election, a replica may have another batch at that offset.
bool is_on_branch_of(broker::Partition& replica, const Batch& batch) {
    return replica.log().leader_epochs().epoch_at(Offset(batch.base)) == LeaderEpoch(batch.epoch);
}
}  // namespace

std::vector<const Batch*> Watch::lost_batches(Story& story, int node) {
    std::map<const Batch*, int> lost_copies;
    std::vector<const Batch*> lost;
    for (const auto& [id, segment] : story.segments) {
        if (!store_.is_lost(segment.lost_key) || store_.has_shown(node, segment.lost_key)) continue;
        for (const Batch* batch : segment.batches) {
            if (batch->next <= std::max(story.log_start, story.forfeited)) continue;
            if (++lost_copies[batch] == batch->copies) lost.push_back(batch);
        }
    }
    return lost;
}

void Watch::check_deleted_locally(int node, Story& story, int64_t from, int64_t until) {
    for (const Batch* batch : lost_batches(story, node)) {
        if (batch->base < from || batch->next > until) continue;
        if (story.topic->unclean && !is_on_branch_of(*replica(node, story), *batch)) continue;
        fail("T11", story,
             fmt::format("node {} has deleted {}, which the store has lost", node, batch->text()));
    }
}

std::string Watch::unrepaired() {
    for (Story* story : live_stories()) {
        for (const Batch* batch : lost_batches(*story)) {
            for (int node = 1; node <= cluster_.size(); ++node) {
                broker::Partition* copy = replica(node, *story);
                if (copy == nullptr || !copy->is_tiered()) continue;
                if (story->topic->unclean && !is_on_branch_of(*copy, *batch)) continue;
                const storage::Log& log = copy->log();
                const Offset closed_end = log.active_segment_base();
                if (batch->base < log.local_start_offset().value ||
                    batch->next > closed_end.value || log.last_stable_offset() < closed_end) {
                    continue;
                }
                return fmt::format("{}: the store has lost {}, and node {} does not upload it",
                                   story->name.to_string(), batch->text(), node);
            }
        }
    }
    return {};
}

void Watch::check_continued(broker::Partition& partition, const Story& story) {
    if (!story.emptied_in || partition.leader_epoch().value <= *story.emptied_in) return;
    if (story.topic->ever_off || !is_live(story)) return;
    const bool has_records = std::ranges::any_of(story.batches, [](const auto& entry) {
        return entry.second->outlived_disks && entry.second->copies > 0;
    });
    if (!has_records) return;
    coverage_.add(Covered::LogContinued);
    if (partition.log().log_end_offset() > Offset(0)) return;
    fail("T12", story, "an empty leader begins at offset 0, although the store has records");
}

void Watch::check_doomed(const Story& story, const Batch& batch) {
    if (!batch.outlived_disks || batch.copies > 0 || batch.next <= story.log_start) return;
    if (story.topic->ever_off || story.topic->retention_ms >= 0 || !is_live(story)) return;
    fail("T12", story, "the last copy of " + batch.text() + " is deleted from the store");
}

}  // namespace millrace::sim::tiered
