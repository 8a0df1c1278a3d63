// src/services/tier/tier_unrecorded.cc: lists a partition's objects, and writes their records.
#include "services/tier/tier_unrecorded.h"

#include <algorithm>

#include "millrace/env/clock.h"
#include "millrace/tiering/continuation.h"
#include "millrace/tiering/presence.h"

namespace millrace::services {

void TierUnrecorded::stop() {
    alive_.end();
    reuse_.stop();
    timer_.cancel();
    silence_.cancel();
    waiting_.clear();
}

void TierUnrecorded::search_later_segments(const tiering::PartitionId& id,
                                           MoveFunction<void(Listing)> done) {
    waiting_[id] = std::move(done);
    if (waiting_.size() == 1) watch_silence();
    look();
}

void TierUnrecorded::search_afterwards(const TierReplica& replica) {
    reuse_.on_wait_ended(replica, false);
    look_later(replica.name.id());
}

void TierUnrecorded::watch_silence() {
    silence_.cancel();
    if (waiting_.empty()) return;
    const env::Env& env = context_.shard().env();
    silence_.arm(env.timers, env.clock.now() + kSilenceMax, [this] {
        while (!waiting_.empty())
            end_wait(tiering::PartitionId(waiting_.begin()->first), false);
    });
}

void TierUnrecorded::end_wait(const tiering::PartitionId& id, bool is_complete) {
    const auto waiter = waiting_.extract(id);
    const bool has_found = search_ && search_->name.id() == id && search_->has_found;
    const Listing failure = has_found ? Listing::Interrupted : Listing::Failed;
    if (waiter.empty()) return;
    if (is_complete) reuse_.on_wait_ended(*context_.replica(id), true);
    waiter.mapped()(is_complete ? Listing::Complete : failure);
}

std::optional<tiering::LeaderView> TierUnrecorded::view_of(const tiering::PartitionId& id) const {
    const TierReplica* replica = context_.replica(id);
    if (replica == nullptr || !replica->ready || replica->catalog->is_in_sweep())
        return std::nullopt;
    const bool is_awaited = search_ && search_->is_awaited;
    if (is_awaited ? !replica->state.awaits_store || !waiting_.contains(id)
                   : !leads_tiered(*replica))
        return std::nullopt;
    return leader_view(*replica, replica->state);
}

void TierUnrecorded::on_replica(const TierReplica& replica) {
    if (leads_tiered(replica) && replica.state.log_start < replica.state.local_start)
        look_later(replica.name.id());
    reuse_.on_replica(replica);
    // Later attempts wait for the timer.
    if (replica.ready && reuse_.take_first_turn(replica.name.id())) {
        due_.add(replica.name.id());
        look();
    }
}

void TierUnrecorded::look_later(const tiering::PartitionId& id) {
    changed_.insert(id);
    const env::Env& env = context_.shard().env();
    timer_.arm_if_earlier(env.timers, env.clock.now() + kLookDelay, [this] {
        for (const tiering::PartitionId& changed : std::exchange(changed_, {}))
            due_.add(changed);
        look();
    });
}

void TierUnrecorded::look() {
    const Instant now = context_.shard().env().clock.now();
    if (!search_ && !waiting_.empty()) {
        search_.emplace(context_.replica(waiting_.begin()->first)->name).is_awaited = true;
        list({});
    }
    while (!search_ && !due_.empty()) {
        const tiering::PartitionId id = due_.take();
        const auto view = view_of(id);
        if (reuse_.needs_listing(id)) look_later(id);
        if (reuse_.needs_listing(id) && view) {
            search_.emplace(context_.replica(id)->name).unlisted = true;
            return list({});
        }
        if (!view || !tiering::has_unrecorded_offsets(*view, {})) {
            paused_until_.erase(id);
            continue;
        }
        look_later(id);
        const auto [pause, is_first] = paused_until_.try_emplace(id, now);
        // The catalog may only lag behind the topic.
        if (is_first) context_.catch_up(id);
        if (is_first || now < pause->second) continue;
        search_.emplace(context_.replica(id)->name);
        list({});
    }
}

void TierUnrecorded::list(std::string page) {
    auto request = env::ObjectRequest::list(tiering::partition_folder(search_->name));
    request.page = std::move(page);
    auto listed = [this, alive = alive_.watch()](env::ObjectResponse response, const Buffer&) {
        if (!alive) return;
        const auto view = view_of(search_->name.id());
        if (!view || !response.ok()) return end_search(false);
        watch_silence();
        for (const env::ObjectEntry& entry : response.entries)
            note_listed(*view, entry);
        if (search_->unlisted) search_->next_page = response.next_page;
        if (response.next_page.empty() || search_->found.size() >= kFoundMax) return read_next();
        list(std::move(response.next_page));
    };
    context_.store().submit(std::move(request), std::move(listed));
}

void TierUnrecorded::note_listed(const tiering::LeaderView& view, const env::ObjectEntry& entry) {
    const auto key = tiering::parse_key(entry.key);
    if (!key || key->partition != search_->name) return;
    if (!search_->is_awaited && !search_->unlisted && key->start >= view.local_start) return;
    const auto same = std::ranges::equal_range(view.catalog.segments(), key->start, {},
                                               &tiering::RemoteSegment::start);
    const auto known = std::ranges::find(same, key->segment_id, &tiering::RemoteSegment::id);
    if (known != same.end() && known->state != tiering::SegmentState::CopyStarted) return;
    tiering::StoredSegment& stored = search_->found[{key->start, key->segment_id}];
    search_->has_found = true;
    stored.partition = key->partition;
    stored.start = key->start;
    stored.id = key->segment_id;
    stored.sizes[static_cast<size_t>(key->kind)] = entry.size;
}

void TierUnrecorded::read_next() {
    watch_silence();
    if (search_->found.empty())
        return search_->next_page.empty() ? end_search(true) : list(search_->next_page);
    // The last segment shows whether the store continues the log at all.
    const auto next =
        search_->is_awaited ? std::prev(search_->found.end()) : search_->found.begin();
    const auto stored =
        std::make_shared<tiering::StoredSegment>(std::move(search_->found.extract(next).mapped()));
    auto request = env::ObjectRequest::get(stored->key(tiering::ObjectKind::Manifest));
    request.length = tiering::kManifestBytesMax;
    auto got = [this, alive = alive_.watch(), stored](const env::ObjectResponse& response,
                                                      const Buffer& data) {
        if (!alive) return;
        if (response.outcome == env::ObjectOutcome::NotFound) return read_next();
        if (!response.ok()) return end_search(false);
        context_.objects().compute(
            false, [stored, data] { tiering::take_stored_manifest(*stored, data.text()); },
            [this, alive, stored] {
                if (alive) record(*stored);
            });
    };
    context_.store().submit(std::move(request), std::move(got));
}

void TierUnrecorded::record(const tiering::StoredSegment& stored) {
    const auto view = view_of(search_->name.id());
    if (!view) return end_search(false);
    const auto is_needed =
        search_->is_awaited ? tiering::is_needed_to_continue : tiering::is_needed;
    if (!stored.manifest || !stored.manifest->has_segment) return read_next();
    const tiering::RemoteSegment& segment = stored.manifest->segment;
    if (search_->unlisted) reuse_.on_segment(*context_.replica(search_->name.id()), segment);
    if (!is_needed(*view, segment)) return read_next();
    const auto finish = [this, segment](WriteOutcome started) {
        if (started != WriteOutcome::Accepted) return end_search(false);
        broker::Shard& shard = context_.shard();
        context_.write(
            tiering::update_record(search_->name, segment, tiering::SegmentState::CopyFinished,
                                   shard.config().node_id, shard.env().clock.wall()),
            [this](WriteOutcome finished) {
                if (finished != WriteOutcome::Accepted) return end_search(false);
                ++search_->recorded;
                read_next();
            });
    };
    silence_.cancel();
    context_.write(tiering::started_record(search_->name, segment), finish);
}

void TierUnrecorded::end_search(bool is_complete) {
    const std::string name = search_->name.to_string();
    const auto pause = paused_until_.find(search_->name.id());
    if (search_->recorded > 0) {
        log_warn(kLeadingLog, "{}: recorded {} segments of the store that {} lacked", name,
                 search_->recorded, tiering::kMetadataTopic);
    } else if (is_complete && !search_->is_awaited && pause != paused_until_.end()) {
        log_warn(kLeadingLog, "{}: the store has no segment for the offsets that {} lacks", name,
                 tiering::kMetadataTopic);
        pause->second = context_.shard().env().clock.now() + kSearchPause;
    }
    if (search_->unlisted) reuse_.on_listing_ended(search_->name.id(), is_complete);
    if (!silence_.is_armed()) watch_silence();
    // A listing may have ended at kFoundMax, so one that has found something is repeated.
    if (search_->is_awaited && search_->recorded == 0) end_wait(search_->name.id(), is_complete);
    search_.reset();
    look();
}

}  // namespace millrace::services
