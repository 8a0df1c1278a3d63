// src/tiering/sweeper.cc: marks, proofs and listings of the sweep.
#include "millrace/tiering/sweeper.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "millrace/metadata/image.h"
#include "millrace/metadata/recovery_marks.h"

namespace millrace::tiering {

namespace {

/// Whether the key is set to `word`. A boolean may have capitals, and spaces around it.
bool topic_key_is(const metadata::ConfigMap& configs, std::string_view key, std::string_view word) {
    const auto found = configs.find(key);
    if (found == configs.end()) return false;
    std::string value;
    for (const char c : found->second) {
        if (c > ' ') value += static_cast<char>(c | 0x20);
    }
    return value == word;
}

/// No replica will ever depend on it again.
bool is_given_up(const RemoteSegment& segment) {
    return segment.sweep == SweepStage::Confirmed || segment.state == SegmentState::DeleteStarted;
}

}  // namespace

TopicFate fate_of(const metadata::Image& image, const RemotePartition& partition) {
    const metadata::TopicImage* topic = image.topics.find(partition.topic_id);
    if (topic == nullptr)
        return topic_key_is(image.configs.broker(""), metadata::kKeepUnknownTopicsKey, "true")
                   ? TopicFate::Kept
                   : TopicFate::Deleted;
    const metadata::ConfigMap& configs = image.configs.topic(topic->name);
    const bool is_off = !configs.contains("remote.storage.enable") ||
                        topic_key_is(configs, "remote.storage.enable", "false");
    return is_off && topic_key_is(configs, "remote.log.delete.on.disable", "true")
               ? TopicFate::SwitchedOff
               : TopicFate::Kept;
}

bool sweeps_without_proof(const metadata::Image& image) {
    return topic_key_is(image.configs.broker(""), metadata::kKeepUnknownTopicsKey, "false");
}

void Sweeper::on_unwanted(WallMs wall, const RemotePartition& partition, TopicFate fate,
                          const Catalog& catalog, const Deleter* deleter, SweeperOutput& out) {
    if (!has_room()) return;
    const std::optional<Offset> mark = catalog.open_mark();
    if (mark && fate == TopicFate::Kept) {
        out.writes.push_back({partition, {SweepStep::Kind::Release}});
    } else if (mark && fate == TopicFate::SwitchedOff) {
        noted_.push_back({{partition, {}}, mark});
    } else if (fate == TopicFate::SwitchedOff &&
               !std::ranges::all_of(catalog.segments(), is_given_up)) {
        out.writes.push_back({partition, {SweepStep::Kind::Mark}});
    }
    if (deleter != nullptr && deleter->queued() >= Garbage::kSegmentsMax) return;
    const bool is_deleted = fate == TopicFate::Deleted && !may_be_lost_(partition);
    Garbage garbage;
    for (const RemoteSegment& segment : catalog.segments()) {
        if (!is_deleted && !is_given_up(segment)) continue;
        if (deleter == nullptr || !deleter->handles(segment.id, wall)) {
            garbage.add(segment, wall, settle_);
        }
        if (garbage.more_segments > 0) break;
    }
    if (garbage.segments.empty()) return;
    if (is_deleted) {
        noted_.push_back({{partition, std::move(garbage)}, std::nullopt});
    } else {
        out.doomed.push_back({partition, std::move(garbage)});
    }
}

void Sweeper::on_proof(std::optional<int64_t> first_producer_id) {
    proof_ = first_producer_id;
    if (proof_) return;
    asked_ = false;
    noted_.clear();
}

void Sweeper::on_turn(const metadata::Image& image, SweeperOutput& out) {
    if (!asked_) {
        asked_ = out.ask_for_proof = !noted_.empty();
        return;
    }
    if (!proof_ || image.producer_ids.next_producer_id <= *proof_) return;
    for (auto& [swept, mark] : noted_) {
        const TopicFate fate = fate_of(image, swept.partition);
        if (mark && fate == TopicFate::SwitchedOff) {
            out.writes.push_back({swept.partition, {SweepStep::Kind::Confirm, *mark}});
        }
        if (mark || fate != TopicFate::Deleted || may_be_lost_(swept.partition)) continue;
        if (swept.garbage.more_segments == 0 && listings_.size() < kListingsMax) {
            listings_[swept.partition.id()] = {swept.partition, std::nullopt};
        }
        out.doomed.push_back(std::move(swept));
    }
    on_proof(std::nullopt);
}

std::optional<RemotePartition> Sweeper::due_listing(
    WallMs wall, const std::function<bool(const PartitionId&)>& is_deleting) const {
    const auto is_due = [&](const auto& entry) {
        const std::optional<WallMs>& done = entry.second.first_done;
        return (!done || has_passed(settle_, *done, wall)) && !is_deleting(entry.first);
    };
    // From the last one on: a round over all of them is linear.
    const auto last = listings_.upper_bound(last_listed_);
    auto due = std::find_if(last, listings_.end(), is_due);
    if (due == listings_.end()) {
        due = std::find_if(listings_.begin(), last, is_due);
        if (due == last) return std::nullopt;
    }
    return due->second.partition;
}

void Sweeper::on_listed(WallMs wall, const PartitionId& id, bool emptied) {
    last_listed_ = id;
    const auto found = listings_.find(id);
    if (!emptied || found == listings_.end()) return;
    if (found->second.first_done) {
        listings_.erase(found);
    } else {
        found->second.first_done = wall;
    }
}

}  // namespace millrace::tiering
