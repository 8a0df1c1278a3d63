// include/millrace/mirroring/refresh.h: the differences in topics, partitions, configs and ACLs.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "millrace/metadata/mirror_change.h"
#include "millrace/mirroring/progress.h"
#include "millrace/mirroring/settings.h"
#include "millrace/mirroring/source_view.h"

namespace millrace::mirroring {

/// A topic fails only if it is missing, or has fewer partitions, so often and for so long.
inline constexpr int kAbsencesOfDeletedTopic = 3;
inline constexpr Duration kAbsenceOfDeletedTopic = seconds(10);

/// Whether a refresh looks at this topic of the source: it is a running topic of the mirror, or is
/// to become one.
bool concerns(const metadata::Image& image, const metadata::MirrorLink& link,
              const Settings& settings, const std::string& name, const SourceTopic& topic);

/// The source's topic is a running copy of one of this cluster's, as in a cycle of two mirrors.
bool is_copy_of(const std::string& cluster_id, const SourceTopic& topic);

struct CopiedConfigs {
    metadata::ConfigMap values;
    std::vector<std::string> skipped;  // unknown keys, and keys with invalid values
};
CopiedConfigs copied_configs(const std::string& name, const SourceTopic& topic,
                             const Settings& settings);

/// What the copy's configs lack or have in excess. Nothing if they are equal or were not read.
std::optional<metadata::MirrorStep> configure_step(const metadata::Image& image,
                                                   const metadata::TopicImage& topic,
                                                   const SourceTopic& source,
                                                   const Settings& settings);

/// The step that creates the target's topic. Nothing until the source has described it.
std::optional<metadata::MirrorStep> add_topic_step(const metadata::MirrorLink& link,
                                                   const Settings& settings,
                                                   const std::string& name,
                                                   const SourceTopic& topic);

struct RefreshOutput {
    std::vector<metadata::MirrorStep> steps;
    std::vector<std::string> warnings;
    bool is_complete = true;  // false: the source could not describe all topics yet
};

/// The topics whose configs the steps change, although the source has no topic ids.
std::vector<Uuid> topics_to_confirm(const metadata::Image& image, const RefreshOutput& out);
/// Such configs may belong to a topic that was created again, and its retention would delete the
/// copy. They are taken only if all partitions have passed their check. `reports` are later than
/// the configs.
void hold_back_unconfirmed(const metadata::Image& image, const Reports& reports,
                           RefreshOutput& out);
/// The target's topic that keeps one of this name from being created: its own, or one that differs
/// only in '.' and '_'.
const metadata::TopicImage* topic_in_the_way(const metadata::Image& image, const std::string& name);

struct RefreshInput {
    Instant now;
    std::string cluster_id;         // the target's
    bool is_schemas_empty = false;  // the target has an ordinary topic _schemas without records
    bool adds_topics = true;        // false while their ACLs are not in force
};

/// Counts the refreshes in which a topic was unknown or smaller.
class TopicRefresh {
  public:
    void on_source(const metadata::Image& image, const metadata::MirrorLink& link,
                   const Settings& settings, const SourceTopics& source, const RefreshInput& input,
                   RefreshOutput& out);

  private:
    struct Absence {
        int count = 0;
        Instant since{};
    };
    std::map<Uuid, Absence> absences_;
};

/// The change that follows from a complete listing of the source's ACLs; nothing if there is none.
/// `topics`: those that the mirror copies or is about to. `groups`: the source's selected groups.
/// Bindings that apply to a stopped topic stay as they are, and so do those on groups and
/// transactional ids of the principals that may use it.
std::optional<metadata::MirrorStep> acl_step(const metadata::Image& image,
                                             const metadata::MirrorLink& link,
                                             const Settings& settings,
                                             const std::vector<metadata::AclImage>& source,
                                             const std::set<std::string>& topics,
                                             const std::set<std::string>& groups);

/// For a failback: the ids of this cluster's bindings that the reversed mirror has copied. The new
/// mirror removes those that were revoked there. A denial that the source lacks is left out.
std::vector<Uuid> acls_to_adopt(const metadata::Image& image, const Settings& reversed,
                                const std::vector<metadata::AclImage>& source,
                                const std::set<std::string>& topics);
/// Such as "allow Read for User:a on the topic orders". REQUIRES: this cluster has stored it.
std::string acl_text(const metadata::AclImage& acl);

}  // namespace millrace::mirroring
