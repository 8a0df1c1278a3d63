// src/services/tier/tier_metadata_topic.h: creates __remote_log_metadata.
#pragma once

#include <string>

#include "millrace/base/lifetime.h"
#include "millrace/env/timer.h"
#include "millrace/services/service.h"

namespace millrace::services {

class TierMetadataTopic {
  public:
    explicit TierMetadataTopic(broker::Shard& shard) : shard_(shard) {}
    ~TierMetadataTopic() { set_wanted(false); }
    TierMetadataTopic(const TierMetadataTopic&) = delete;
    TierMetadataTopic& operator=(const TierMetadataTopic&) = delete;

    /// While it is wanted, the controller is asked for it again and again.
    void set_wanted(bool wanted);
    /// Why the topic is missing.
    std::string problem() const;

  private:
    void create_after(Duration delay);
    void create();

    broker::Shard& shard_;
    bool wanted_ = false;
    env::Timer timer_;
    std::string refusal_;
    Lifetime alive_;
};

}  // namespace millrace::services
