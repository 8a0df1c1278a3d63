// include/millrace/mirroring/source_view.h: the source's topics, as several of its brokers see
// them.
//
// A broker that is cut off from its controller goes on answering with old metadata, and one that
// has just started may know no topics. So no decision rests on one broker's answer.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "millrace/metadata/mirror_state.h"
#include "millrace/mirroring/settings.h"
#include "millrace/wire/gen/metadata_response.h"

namespace millrace::mirroring {

inline constexpr const char* kAnotherTopicId =
    "the source's topic has another id: it was deleted and created again";

struct SourceConfig {
    std::string value;
    bool is_own = false;  // set on the topic
};

struct SourcePartition {
    int32_t leader = -1;
    int32_t epoch = -1;
    std::vector<int32_t> isr{};
    /// Two brokers name this leader and none contradicts, or no other broker can lead.
    bool is_confirmed = false;
};

struct SourceTopic {
    enum class Configs : uint8_t { NotRead, Read, Denied };

    Uuid id;
    bool is_internal = false;
    bool is_denied = false;
    /// Empty while the source cannot describe the topic.
    std::vector<SourcePartition> partitions{};
    Configs configs_state = Configs::NotRead;
    std::map<std::string, SourceConfig> configs{};
};

/// A topic that is missing does not exist at the source.
using SourceTopics = std::map<std::string, SourceTopic>;

struct SourceView {
    SourceTopics topics;
    std::map<int32_t, HostPort> brokers;  // as the most current broker lists them
    /// The brokers that have answered and are not behind. The most current one is first.
    std::vector<HostPort> witnesses;
};

struct MetadataAnswer {
    HostPort from;
    wire::MetadataResponse response;
};

/// The later leader epoch wins. REQUIRES: at least one answer.
SourceView merge_answers(const std::vector<MetadataAnswer>& answers);

/// The state that a Millrace source has for a topic that it mirrors itself.
std::optional<metadata::MirrorTopic> mirror_at_source(const SourceTopic& topic);

}  // namespace millrace::mirroring
