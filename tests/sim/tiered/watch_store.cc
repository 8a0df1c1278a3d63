// tests/sim/tiered/watch_store.cc: the metadata topic against the bucket.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "millrace/broker/partition.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/tiering/keys.h"
#include "sim/tiered/watch.h"

namespace millrace::sim::tiered {

namespace {

using tiering::ObjectKind;
using tiering::SegmentState;

std::string text_of(const tiering::RemoteSegment& segment) {
    return fmt::format("segment {}-{} {} of node {} in state {}", segment.start.value,
                       segment.end.value, segment.id.to_string(), segment.broker.value,
                       static_cast<int>(segment.state));
}

/// Kafka's rule, without repeats.
bool may_follow(SegmentState from, SegmentState to) {
    return static_cast<int>(to) == static_cast<int>(from) + 1 ||
           (from == SegmentState::CopyStarted && to == SegmentState::DeleteStarted);
}

}  // namespace

void Watch::follow_metadata(int node, broker::Partition& partition) {
    const int32_t index = partition.name().partition.value;
    int64_t& next = metadata_next_[index];
    if (next >= partition.high_watermark().value) return;
    read_committed(node, partition, next, [this, index](const record::BatchView& batch) {
        Result<record::BatchRecords> records =
            record::BatchRecords::open(batch, record::kInflatedBytesMax);
        for (record::RecordView record; records->next(record);) {
            const std::string_view value = record.value.value_or(ByteView()).text();
            const Result<tiering::SegmentRecord> decoded = tiering::decode_record(value);
            world_.check(decoded.ok(), "T2", "the metadata topic has a record that Kafka rejects");
            last_records[index] = value;
            apply(*decoded);
        }
    });
}

void Watch::apply(const tiering::SegmentRecord& record) {
    Story* story = history_.story(record.partition);
    world_.check(story != nullptr, "T2", "a record names " + record.partition.to_string());
    const SegmentState state = record.segment.state;
    const auto found = story->segments.find(record.segment.id);
    const bool known = found != story->segments.end() &&
                       found->second.remote.state != SegmentState::DeleteFinished;
    if (world_.trace) {
        world_.say(fmt::format("watch: {} record {} by node {}: {}", story->name.to_string(),
                               static_cast<int>(state), record.segment.broker.value,
                               text_of(known ? found->second.remote : record.segment)));
    }
    if (!record.is_update && !known) {
        Segment& segment = story->segments[record.segment.id];
        segment.remote = record.segment;
        if (std::exchange(segment.disowned, false)) segment.doomed_at.reset();
    } else if (record.is_update && known && may_follow(found->second.remote.state, state)) {
        Segment& segment = found->second;
        const bool abandoned = segment.remote.state == SegmentState::CopyStarted;
        segment.remote.state = state;
        if (state == SegmentState::CopyFinished) finish(*story, segment);
        if (state == SegmentState::DeleteStarted) {
            coverage_.add(abandoned ? Covered::UploadAbandoned : Covered::SegmentDeleted);
            doom(*story, segment);
        }
    }
}

void Watch::check_whole(const Story& story, const Segment& segment) {
    for (const ObjectKind kind : {ObjectKind::Log, ObjectKind::Indexes, ObjectKind::Manifest}) {
        const std::string key = tiering::object_key(story.name, segment.remote, kind);
        if (!store_.bucket.has(key)) fail("T2", story, text_of(segment.remote) + " lacks " + key);
    }
}

std::optional<std::vector<Batch*>> Watch::stored_batches(const Story& story,
                                                         const tiering::RemoteSegment& segment) {
    const std::optional<std::string> file =
        store_.segment_file(tiering::object_key(story.name, segment, ObjectKind::Log),
                            tiering::object_key(story.name, segment, ObjectKind::Manifest));
    if (!file || std::ssize(*file) != segment.size) return std::nullopt;
    std::vector<Batch*> batches;
    int64_t next = segment.start.value;
    for (record::BatchIterator walk{ByteView(*file)}; walk.next();) {
        const record::BatchView view = walk.batch();
        const int64_t base = view.base_offset().value;
        Batch* batch = story.find(view.next_offset().value, view.leader_epoch().value);
        const bool follows = std::exchange(next, view.next_offset().value) == base;
        // Below the log start a deposed leader's own batches may stand.
        if (batch == nullptr && next <= story.log_start) continue;
        if (batch == nullptr || batch->bytes != view.bytes().text() ||
            (!follows && base > story.log_start)) {
            fail("T2", story, fmt::format("{} has a wrong batch at {}", text_of(segment), base));
        }
        const auto epoch = tiering::epoch_at(segment.epochs.view(), Offset(base));
        if (epoch != view.leader_epoch() && base >= story.log_start) {
            fail("T2", story, text_of(segment) + " names another epoch for " + batch->text());
        }
        batches.push_back(batch);
    }
    if (next != segment.end.value + 1) return std::nullopt;
    return batches;
}

void Watch::finish(Story& story, Segment& segment) {
    coverage_.add(Covered::SegmentUploaded);
    if (!is_live(story)) return;  // the sweep also deletes by listing
    check_whole(story, segment);
    auto batches = stored_batches(story, segment.remote);
    if (!batches) fail("T2", story, text_of(segment.remote) + " is not whole");
    if (std::ranges::find_first_of(*batches, lost_batches(story)) != batches->end()) {
        coverage_.add(Covered::UploadedAgain);
    }
    segment.batches = *std::move(batches);
    if (!segment.batches.empty() && segment.batches.front()->copies > 0) {
        coverage_.add(Covered::SegmentsOverlap);
    }
    for (Batch* batch : segment.batches) {
        ++batch->copies;
    }
}

void Watch::doom(Story& story, Segment& segment) {
    if (!segment.doomed_at) segment.doomed_at = world_.wall();
    for (Batch* batch : std::exchange(segment.batches, {})) {
        --batch->copies;
        check_doomed(story, *batch);
        // The record may be committed after its writer was deposed.
        batch->written_off |= std::ranges::any_of(story.branches, [batch](const auto& entry) {
            return entry.first > batch->epoch && !entry.second.has(*batch);
        });
    }
    check_stored(story);
}

std::string Watch::upload_lag() {
    for (Story* story : live_stories()) {
        broker::Partition* partition = leader(*story);
        const std::string name = story->name.to_string();
        if (partition == nullptr) return name + " has no leader";
        if (!partition->is_tiered()) continue;
        const int64_t start = partition->log().log_start_offset().value;
        const int64_t closed_end = partition->log().active_segment_base().value;
        for (const Batch* batch : story->newest().batches()) {
            if (batch->next <= start || batch->base >= closed_end || batch->copies > 0) continue;
            return fmt::format("{}: {} is not in the store; the leader has {}/{}..{}", name,
                               batch->text(), start, partition->log().local_start_offset().value,
                               closed_end);
        }
    }
    return {};
}

void Watch::roll_past_unfinished_uploads() {
    for (Story* story : live_stories()) {
        broker::Partition* partition = leader(*story);
        if (partition == nullptr || !partition->is_tiered()) continue;
        storage::Log& log = partition->log();
        const bool waits = std::ranges::any_of(story->segments, [&log](const auto& entry) {
            const tiering::RemoteSegment& segment = entry.second.remote;
            return segment.state == SegmentState::CopyStarted &&
                   segment.end >= log.active_segment_base() && segment.end < log.log_end_offset();
        });
        if (waits && !log.roll(world_.wall()).ok()) fail("T9", *story, "the leader cannot roll");
    }
}

/// REQUIRES: the wall clock has passed every time limit of the topic.
std::string Watch::leftover_of(Story& story) {
    const Topic& topic = *story.topic;
    broker::Partition* partition = leader(story);
    if (is_live(story) && partition == nullptr) return "no leader";
    const bool tiered = partition != nullptr && partition->is_tiered();
    const int64_t start = tiered ? partition->log().log_start_offset().value : INT64_MAX;
    for (const auto& [id, segment] : story.segments) {
        if (segment.remote.state == SegmentState::DeleteFinished) continue;
        // On a dead branch it may never be covered.
        const bool stays = segment.remote.finished() ||
                           (topic.unclean && segment.remote.state == SegmentState::CopyStarted);
        if (!stays || segment.remote.end.value < start) return text_of(segment.remote);
    }
    if (!tiered) return {};
    const int64_t end = partition->log().log_end_offset().value;
    if (topic.retention_ms >= 0 && start < end) return fmt::format("offsets {}..{}", start, end);
    if (topic.retention_bytes >= 0) {
        int64_t kept = 0;
        for (const Batch* batch : story.newest().batches()) {
            if (batch->base >= start) kept += static_cast<int64_t>(batch->bytes.size());
        }
        const int64_t most = topic.retention_bytes + 2 * topic.segment_bytes;
        if (kept > most) return fmt::format("{} bytes", kept);
    }
    for (int node = 1; topic.local_retention_ms >= 0 && node <= cluster_.size(); ++node) {
        broker::Partition* copy = replica(node, story);
        if (copy == nullptr || copy->log().local_start_offset().value >= end) continue;
        return fmt::format("offsets {}..{} on the disk of node {}",
                           copy->log().local_start_offset().value, end, node);
    }
    return {};
}

std::string Watch::leftover(Duration patience) {
    for (auto& [id, story] : history_.stories) {
        const std::string left = leftover_of(story);
        if (left.empty()) continue;
        return fmt::format("{}{} has {}", is_live(story) ? "" : "the deleted ",
                           story.name.to_string(), left);
    }
    uint64_t late = 0;
    for (const auto& [key, object] : store_.bucket.objects) {
        if (key.starts_with(tiering::kOwnFolder)) continue;
        const std::optional<tiering::ParsedKey> parsed = tiering::parse_key(key);
        const Story* story = parsed ? history_.story(parsed->partition) : nullptr;
        if (story == nullptr || !story->segments.contains(parsed->segment_id)) {
            return "no record ever named " + key;
        }
        const Segment& segment = story->segments.at(parsed->segment_id);
        if (segment.remote.state != SegmentState::DeleteFinished || segment.disowned) continue;
        if (object.modified.value < segment.doomed_at.value().value + patience.millis()) {
            return "the bucket has " + key;
        }
        ++late;
    }
    for (; late > 0; --late) {
        coverage_.add(Covered::LateObject);
    }
    return {};
}

}  // namespace millrace::sim::tiered
