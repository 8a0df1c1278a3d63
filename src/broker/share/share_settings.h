// src/broker/share/share_settings.h: the configs of a share group that its partitions need.
#pragma once

#include <cstdint>
#include <string>

#include "millrace/share/deliveries.h"

namespace millrace::broker {

class Shard;

struct ShareSettings {
    enum class Reset : uint8_t { Latest, Earliest, ByDuration };

    std::string group;
    share::Rules rules;
    bool read_committed = false;
    Reset reset = Reset::Latest;
    Duration reset_age;  // of ByDuration
    std::string dead_letter_topic;
    bool copies_dead_letters = false;
};

/// By the shard's image.
ShareSettings make_share_settings(const Shard& shard, const std::string& group);

}  // namespace millrace::broker
