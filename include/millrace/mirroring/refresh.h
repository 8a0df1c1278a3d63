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

namespace millrace::mirroring {

inline constexpr int kAbsencesOfDeletedTopic = 3;

struct SourceConfig {
    std::string value;
    bool is_own = false;  // set on the topic
};

struct SourceTopic {
    enum class Configs : uint8_t { NotRead, Read, Denied };

    Uuid id;
    bool is_internal = false;
    bool is_denied = false;
    /// Of each partition; -1: none. Empty while the source cannot describe the topic.
    std::vector<int32_t> leaders{};
    Configs configs_state = Configs::NotRead;
    std::map<std::string, SourceConfig> configs{};
};

/// A topic that is missing does not exist at the source.
using SourceTopics = std::map<std::string, SourceTopic>;

/// Whether a refresh looks at this topic of the source: it is a running topic of the mirror, or is
/// to become one.
bool concerns(const metadata::Image& image, const metadata::MirrorLink& link,
              const Settings& settings, const std::string& name, const SourceTopic& topic);

struct CopiedConfigs {
    metadata::ConfigMap values;
    std::vector<std::string> skipped;  // unknown keys, and keys with invalid values
};
CopiedConfigs copied_configs(const std::string& name, const SourceTopic& topic,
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

/// Counts the refreshes in which a topic was unknown.
class TopicRefresh {
  public:
    /// `is_schemas_empty`: the target has an ordinary topic _schemas without records.
    void on_source(const metadata::Image& image, const metadata::MirrorLink& link,
                   const Settings& settings, const SourceTopics& source, bool is_schemas_empty,
                   RefreshOutput& out);

  private:
    std::map<Uuid, int> absences_;
};

/// The change that follows from a complete listing of the source's ACLs; nothing if there is none.
/// `topics`: those that the mirror copies or is about to. `groups`: the source's selected groups.
/// Bindings that apply to a stopped topic stay as they are.
std::optional<metadata::MirrorStep> acl_step(const metadata::Image& image,
                                             const metadata::MirrorLink& link,
                                             const Settings& settings,
                                             const std::vector<metadata::AclImage>& source,
                                             const std::set<std::string>& topics,
                                             const std::set<std::string>& groups);

}  // namespace millrace::mirroring
