// include/millrace/mirroring/group_offsets.h: which offsets of the source's groups are committed
// here.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "millrace/base/uuid.h"

namespace millrace::mirroring {

struct GroupOffset {
    std::string topic;
    Uuid topic_id;  // the target's
    int32_t partition = 0;
    int64_t offset = 0;
    std::string metadata{};
    bool may_lower = false;
};

/// Remembers the source's offsets. An offset that a client of the target has committed falls
/// only after the source's has changed, so that consumers can move to the target before the mirror
/// ends.
class SourceOffsets {
  public:
    /// Forgets the offsets that were not seen since the last call. Without `has_all_topics`, only
    /// those of topics that were seen: a paused topic keeps its own.
    void on_listing_complete(bool has_all_topics);
    /// Limits the offset to the target's high watermark, and sets `may_lower`.
    void on_offset(const std::string& group, int64_t high_watermark, GroupOffset& offset);
    /// The target's coordinator has taken the group's last offsets, or the group has members there.
    void on_delivered(const std::string& group);

  private:
    struct Seen {
        int64_t offset = 0;
        bool has_changed = false;
        bool is_recent = true;
    };
    std::map<std::tuple<std::string, Uuid, int32_t>, Seen> seen_;
    bool knows_all_ = false;  // an offset that is not in seen_ is new in the source
};

struct CommittedOffset {
    int64_t offset = 0;
    std::string metadata;
    bool is_copied = false;  // a mirror has committed it, and no client of this cluster
};

/// `renews`: an equal offset is committed again, so that it does not expire.
bool is_to_commit(const GroupOffset& wanted, const std::optional<CommittedOffset>& present,
                  bool renews);

}  // namespace millrace::mirroring
