// include/millrace/metadata/mirror_state.h: mirrors and their topics, as configs store them.
//
// Only a MirrorChange (mirror_change.h) writes these configs. docs/formats.md lists the keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/metadata/image.h"

namespace millrace::metadata {

inline constexpr size_t kMirrorsMax = 16;
inline constexpr size_t kMirrorNameBytesMax = 64;

enum class MirrorState : uint8_t { Mirroring, Paused, Failed, Truncating, Stopping, Stopped };
const char* mirror_state_name(MirrorState state);

/// The topic in the source.
struct MirrorOrigin {
    std::string cluster_id;
    Uuid topic_id;  // zero if the source has no topic ids

    std::string to_text() const { return cluster_id + ":" + topic_id.to_string(); }
    friend bool operator==(const MirrorOrigin&, const MirrorOrigin&) = default;
};

struct MirrorFailure {
    std::string reason;  // diverged, recreated, deleted, stale or unreadable
    std::string cause;
    std::vector<int64_t> partitions;  // empty: all

    friend bool operator==(const MirrorFailure&, const MirrorFailure&) = default;
};

struct MirrorTopic {
    std::string link;
    MirrorState state = MirrorState::Mirroring;
    MirrorOrigin origin;
    /// A failback sets it above that of its source's topic, and never goes back to a lower one.
    int64_t generation = 1;
    MirrorFailure failure;
    /// Of each partition. Truncating: where its log is cut, or -1. Stopping and stopped: where the
    /// copy ends; empty until the leaders have reported that.
    std::vector<int64_t> stop_offsets;
    int64_t offset_gap = 0;

    bool is_writable() const { return state == MirrorState::Stopped; }
    std::optional<Offset> stop_offset(PartitionIndex partition) const;
    ConfigMap to_configs() const;
    friend bool operator==(const MirrorTopic&, const MirrorTopic&) = default;
};

/// Nothing for an ordinary topic. An unknown state counts as paused.
std::optional<MirrorTopic> mirror_of(const ConfigMap& topic_configs);

struct MirrorLink {
    std::string name;
    std::string source;  // HOST:PORT,...
    std::string source_cluster_id;
    bool has_cluster_id = true;  // false: the source reports none, and this one is random
    bool finds_topics = true;
    ConfigMap settings;        // of --set
    std::string login;         // secret; see security/source_login.h
    std::vector<Uuid> acls{};  // the bindings that the mirror has added

    ConfigMap to_configs() const;
    /// Whether connections of `other` can stay.
    bool connects_like(const MirrorLink& other) const;
    friend bool operator==(const MirrorLink&, const MirrorLink&) = default;
};

std::vector<std::string> mirror_names(const Image& image);
std::optional<MirrorLink> find_mirror(const Image& image, std::string_view name);

struct MirroredTopic {
    const TopicImage* topic = nullptr;
    MirrorTopic mirror;
};
/// In the order of their names.
std::vector<MirroredTopic> topics_of_mirror(const Image& image, std::string_view name);

/// Whether clients are refused a change of this config.
bool is_mirror_key(ConfigResource resource, std::string_view key);
/// Empty if the name can be used.
std::string mirror_name_fault(std::string_view name);

}  // namespace millrace::metadata
