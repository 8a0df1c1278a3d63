// src/broker/share/share_dead_letters.h: writes a share partition's discarded records to the
// group's dead-letter topic (KIP-1191), one batch at a time. It retries for as long as the group
// names a topic.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "broker/client/leader_route.h"
#include "broker/share/share_reader.h"
#include "broker/share/share_settings.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/cluster_client.h"

namespace millrace::broker {

class DeadLetterWriter {
  public:
    /// The references outlive this object. `wake` asks for another step(), and may only take a
    /// note.
    DeadLetterWriter(Shard& shard, const ShareSettings& settings, share::Deliveries& deliveries,
                     const std::function<void()>& wake);

    void step(Partition& source);
    /// Why dead letters wait. Empty if none do, or only for the usual time.
    const std::string& obstacle() const { return obstacle_; }
    void forget_unused_records() {
        size_t none = 0;
        reader_.forget_if_unused(none);
    }

  private:
    void create_topic();
    bool copy_records(Partition& source, size_t bytes_max, std::vector<TopicRecord>& records);
    void append(const TopicPartition& target, const std::vector<TopicRecord>& records,
                std::vector<share::DeadLetters> letters);
    void retry_later();
    void report(const std::string& obstacle);
    void finish(const std::vector<share::DeadLetters>& letters, bool written);

    Shard& shard_;
    const ShareSettings& settings_;
    share::Deliveries& deliveries_;
    std::function<void()> wake_;
    ShareReader reader_;
    bool busy_ = false;
    std::optional<Instant> overdue_at_;  // for the topic and the records of the next batch
    std::string obstacle_;
    Backoff delay_ = kRetryDelay;
    Instant next_creation_{};
    Instant next_warning_{};
    Lifetime alive_;
};

}  // namespace millrace::broker
