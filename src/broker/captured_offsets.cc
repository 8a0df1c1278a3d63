// src/broker/captured_offsets.cc: keeps the segments that a table does not have yet.
#include "millrace/broker/captured_offsets.h"

#include "broker/hosted_partition.h"
#include "millrace/base/crc32c.h"

namespace millrace::broker {

void SetCapturedOffsets::serve(
    Shard& owner, const std::shared_ptr<PartitionRequest<SetCapturedOffsets>>& request) {
    for (const Part& part : request->parts) {
        if (part.answered) continue;
        Partition* const partition = find_hosted(owner, part).partition;
        if (partition == nullptr || !partition->is_leader()) continue;
        if (partition->leader_epoch() != part.leader_epoch) continue;
        partition->set_captured(
            {part.offset.value, part.leader_epoch.value, crc32c(ByteView(part.table))});
    }
}

void Partition::set_captured(const wire::CapturedOffset& captured) {
    if (leader_ && captured.offset != captured_.offset) on_tier_change();
    follower_watches_.notify(0);
    captured_ = captured;
    hold_uncaptured();
}

/// An offset of an earlier epoch does not count: an unclean election may have replaced records
/// below it.
void Partition::hold_uncaptured() {
    const config::TopicConfig& topic = settings_->topic;
    if (!topic.table_enable) {
        log_->hold_from(std::nullopt);
        return;
    }
    const std::string& table = topic.table_name.empty() ? name_.topic : topic.table_name;
    const bool counts = captured_.offset >= 0 && captured_.leader_epoch == leader_epoch_.value &&
                        captured_.table == crc32c(ByteView(table));
    log_->hold_from(Offset(counts ? captured_.offset : 0));
}

}  // namespace millrace::broker
