// include/millrace/metadata/mirror_state.h: mirrors and their topics, as configs store them.
//
// Only a MirrorChange (mirror_change.h) writes these configs. docs/formats.md lists the keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/metadata/image.h"

namespace millrace::metadata {

inline constexpr size_t kMirrorsMax = 16;
inline constexpr size_t kMirrorNameBytesMax = 64;
/// The node knows MirrorNotes. It is announced like the features of pipeline_features.h.
inline constexpr const char* kMirrorNotesFeature = "millrace.mirrors.notes";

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

/// What is known about a topic's copy, so that it outlives the replicas and their leaders. It is
/// apart from MirrorTopic, because a change of that interrupts the copy. The lists have an entry
/// for each partition, and may be shorter.
struct MirrorNotes {
    /// The copy has all that the source had at this time. It may be too early. -1: unknown.
    int64_t current_ms = -1;
    bool is_behind = false;   // and has not been caught up since
    bool was_paused = false;  // when it failed
    std::vector<int64_t> skipped;
    std::vector<int64_t> verified;  // all records below it were compared with the source's
    /// The end and the largest timestamp of the last batch, before retention deletes it.
    std::vector<int64_t> last_ends;
    std::vector<int64_t> last_times;
    /// From a failback: the log start does not follow the source's, and these configs stay.
    bool keeps_start = false;
    std::vector<std::string> kept_keys;
    /// The source's topic and the generation of the last failback. They outlive the mirror.
    std::string reversed_origin;
    int64_t reversed_generation = 0;
    /// One more than an offset that has differed or was damaged, until it is seen to be equal.
    std::vector<int64_t> suspects;

    /// Each field as text. An empty text is the default.
    ConfigMap to_fields() const;
    static MirrorNotes from_fields(const ConfigMap& fields);
    friend bool operator==(const MirrorNotes&, const MirrorNotes&) = default;
};

MirrorNotes mirror_notes_of(const ConfigMap& topic_configs);
ConfigMap mirror_note_configs(const MirrorNotes& notes);
/// The partition's entry in a list of the notes.
int64_t noted_at(const std::vector<int64_t>& list, int32_t partition, int64_t otherwise = 0);
void note_at(std::vector<int64_t>& list, int32_t partition, int64_t value);

struct MirrorLink {
    std::string name;
    std::string source;  // HOST:PORT,...
    std::string source_cluster_id;
    bool has_cluster_id = true;  // false: the source reports none, and this one is random
    bool finds_topics = true;
    ConfigMap settings;        // of --set
    std::string login;         // secret; see security/source_login.h
    std::vector<Uuid> acls{};  // the bindings that the mirror has added
    /// Topics that were stopped by name. They are not copied again after their deletion.
    std::set<std::string> ended{};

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
