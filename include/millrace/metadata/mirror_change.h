// include/millrace/metadata/mirror_change.h: what a broker asks the controller to do for a mirror.
//
// A change travels in a tagged field of IncrementalAlterConfigs, and is accepted only from a node.
// The controller checks each step against the stored state, so a step that comes late or twice does
// no harm. All steps see the state before the change. The response has an entry for each step.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "millrace/metadata/mirror_state.h"
#include "millrace/wire/gen/incremental_alter_configs_request.h"

namespace millrace::metadata {

inline constexpr uint32_t kMirrorChangeTag = 19'870;
/// The most metadata records that a caller should cause with one change.
inline constexpr size_t kMirrorChangeRecordsMax = 4'000;

struct MirrorStep {
    enum class Kind : uint8_t {
        CreateLink,  // `values`: MirrorLink::to_configs()
        AlterLink,   // the same; `number` 1 resumes the search for new topics; any `names`:
                     // also for those that were stopped by name
        CloseLink,   // ends the search for new topics
        DeleteLink,
        ChangeAcls,   // adds `acls`; removes the mirror's own bindings whose ids are in `names`
        AddTopic,     // `origin`; `number` partitions; configs in `values`; any `names`: by resync
        AdoptTopic,   // an ordinary, empty topic; `origin`
        RemoveTopic,  // a failed one
        Grow,         // to `number` partitions
        Configure,    // sets `values`; deletes `names`
        Pause,
        Resume,
        Fail,         // `failure`; with one partition, `epochs` has its leader's epoch
        Stop,         // `number`: the offset gap
        RecordStops,  // `offsets`; `epochs`: in which the leaders reported them
        FinishStop,   // `epochs`
        FailBack,     // cuts at `offsets`; `origin`; `number`: the new generation;
                      // `values`: fields of MirrorNotes
        Resync,       // cuts the failed partitions at 0
        FinishCut,    // `epochs`
        // Release 1.0.0 refuses a change that has one of the following.
        Note,             // `values`: fields of MirrorNotes; `epochs`
        Recover,          // a failure has proved false; `origin`; `failure`: which one; `epochs`
        KeepingFailBack,  // FailBack, whose notes every node must obey
        AdoptAcls,        // the bindings whose ids are in `names` become the mirror's own
    };
    Kind kind = Kind::Pause;
    std::string topic{};
    Uuid topic_id{};
    int64_t number = 0;
    MirrorOrigin origin{};
    MirrorFailure failure{};
    std::vector<int64_t> offsets{};
    std::vector<int64_t> epochs{};
    ConfigMap values{};
    std::vector<std::string> names{};
    std::vector<AclImage> acls{};

    static MirrorStep of(Kind kind, const TopicImage& topic) {
        return {kind, topic.name, topic.id};
    }
    /// With the present leader epochs of all partitions.
    static MirrorStep in_epochs(Kind kind, const TopicImage& topic);
    friend bool operator==(const MirrorStep&, const MirrorStep&) = default;
};

struct MirrorChange {
    std::string link;
    std::vector<MirrorStep> steps;
    friend bool operator==(const MirrorChange&, const MirrorChange&) = default;
};

/// Sets only the fields that differ, because others may change meanwhile. Nothing if none does.
std::optional<MirrorStep> note_step(const TopicImage& topic, const MirrorNotes& before,
                                    const MirrorNotes& after);

/// A controller that does not know the field changes nothing, and responds for a broker resource.
wire::IncrementalAlterConfigsRequest mirror_request(const MirrorChange& change);
bool has_mirror_change(const wire::IncrementalAlterConfigsRequest& request);
/// Nothing if the field is missing or malformed.
std::optional<MirrorChange> read_mirror_change(const wire::IncrementalAlterConfigsRequest& request);

}  // namespace millrace::metadata
