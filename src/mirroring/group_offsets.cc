// src/mirroring/group_offsets.cc: raising and lowering copied offsets.
#include "millrace/mirroring/group_offsets.h"

#include <algorithm>
#include <set>
#include <utility>

namespace millrace::mirroring {

void SourceOffsets::on_listing_complete(bool has_all_topics) {
    knows_all_ = has_all_topics;
    std::set<Uuid> listed;
    for (const auto& [key, seen] : seen_) {
        if (seen.is_recent) listed.insert(std::get<1>(key));
    }
    for (auto at = seen_.begin(); at != seen_.end();) {
        const bool is_gone = !std::exchange(at->second.is_recent, false) &&
                             (has_all_topics || listed.contains(std::get<1>(at->first)));
        at = is_gone ? seen_.erase(at) : std::next(at);
    }
}

void SourceOffsets::on_offset(const std::string& group, int64_t high_watermark,
                              GroupOffset& offset) {
    const auto [place, is_new] = seen_.try_emplace({group, offset.topic_id, offset.partition});
    Seen& seen = place->second;
    seen = {offset.offset, is_new ? knows_all_ : seen.has_changed || offset.offset != seen.offset,
            true};
    offset.may_lower = seen.has_changed;
    offset.offset = std::min(offset.offset, high_watermark);
}

void SourceOffsets::on_delivered(const std::string& group) {
    for (auto at = seen_.lower_bound({group, Uuid(), 0});
         at != seen_.end() && std::get<0>(at->first) == group; ++at) {
        at->second.has_changed = false;
    }
}

bool is_to_commit(const GroupOffset& wanted, const std::optional<CommittedOffset>& present,
                  bool renews) {
    if (!present || wanted.offset > present->offset) return true;
    if (wanted.offset < present->offset) return wanted.may_lower || present->is_copied;
    return renews || wanted.metadata != present->metadata;
}

}  // namespace millrace::mirroring
