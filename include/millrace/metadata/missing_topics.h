// include/millrace/metadata/missing_topics.h: tells a deleted topic from one that the metadata may
// have lost.
//
// An image that lacks a topic is no proof of a deletion: a controller may have been restored from
// an older copy. The proof is a RemoveTopic record that this process has applied. Without it, the
// topic's remote segments, group offsets and share state stay for a while, so that an operator can
// restore the metadata.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <optional>
#include <set>

#include "millrace/metadata/delta.h"

namespace millrace::metadata {

class MissingTopics {
  public:
    /// The data of earlier deletions only stays longer.
    static constexpr size_t kDeletionsMax = 16'384;

    explicit MissingTopics(int64_t retention_ms) : retention_ms_(retention_ms) {}

    void on_image(Instant now, const ImageLoader::Published& published) {
        if (!watched_since_ || published.changes.from_snapshot) watched_since_ = now;
        for (const Uuid& topic : published.removed_topics) {
            if (deleted_.insert(topic).second) order_.push_back(topic);
        }
        for (; order_.size() > kDeletionsMax; order_.pop_front())
            deleted_.erase(order_.front());
    }

    /// For a topic that the image lacks. `found` is when the caller first saw its data.
    bool may_be_lost(const Uuid& topic, Instant now, Instant found = {}) const {
        return (now - std::max(found, watched_since_.value_or(now))).millis() < retention_ms_ &&
               !deleted_.contains(topic);
    }

  private:
    int64_t retention_ms_;
    std::optional<Instant> watched_since_;  // no topic has vanished without its record since then
    std::set<Uuid> deleted_;
    std::deque<Uuid> order_;
};

}  // namespace millrace::metadata
