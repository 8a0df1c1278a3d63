// src/mirroring/refresh.cc: compares the source's topics with the target's.
#include "millrace/mirroring/refresh.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "millrace/base/internal_topics.h"
#include "millrace/base/text.h"
#include "millrace/metadata/config_def.h"
#include "millrace/metadata/topic_name.h"

namespace millrace::mirroring {
namespace {

using metadata::MirrorState;
using metadata::MirrorStep;

/// They keep or admit records, so the target's defaults must not take their place.
constexpr std::array<std::string_view, 10> kEffectiveKeys = {"cleanup.policy",
                                                             "retention.ms",
                                                             "retention.bytes",
                                                             "delete.retention.ms",
                                                             "min.compaction.lag.ms",
                                                             "max.compaction.lag.ms",
                                                             "max.message.bytes",
                                                             "message.timestamp.type",
                                                             "message.timestamp.before.max.ms",
                                                             "message.timestamp.after.max.ms"};
/// Kafka before 3.6 has only this limit. Up to 3.9, it applies while a later key has its default.
constexpr const char* kTimestampDifferenceKey = "message.timestamp.difference.max.ms";
constexpr const char* kUnlimited = "9223372036854775807";
constexpr std::array<std::string_view, 10> kTargetKeyPrefixes = {"flush.",
                                                                 "remote.",
                                                                 "local.",
                                                                 "table.",
                                                                 "mirror.",
                                                                 "placement.",
                                                                 "min.insync.replicas",
                                                                 "unclean.leader.election.enable",
                                                                 "leader.replication.throttled.",
                                                                 "follower.replication.throttled."};

bool is_copied_key(std::string_view key, const Settings& settings) {
    const auto begins = [key](std::string_view prefix) { return key.starts_with(prefix); };
    return std::ranges::none_of(kTargetKeyPrefixes, begins) &&
           !settings.excluded_configs.matches(key);
}

const metadata::ConfigKey* topic_key(std::string_view key) {
    return metadata::find_config_key(metadata::ConfigResource::Topic, key);
}

bool is_running(MirrorState state) {
    return state == MirrorState::Mirroring || state == MirrorState::Paused;
}

void fail_topic(const metadata::TopicImage& topic, const char* reason, std::string cause,
                RefreshOutput& out) {
    MirrorStep& step = out.steps.emplace_back(MirrorStep::of(MirrorStep::Kind::Fail, topic));
    step.failure = {reason, std::move(cause), {}};
}

void note_configs(const std::string& name, const SourceTopic& source, const Settings& settings,
                  RefreshOutput& out) {
    if (source.configs_state == SourceTopic::Configs::NotRead) out.is_complete = false;
    if (source.configs_state == SourceTopic::Configs::Denied) {
        out.warnings.push_back(name +
                               ": the source does not show its configs, so its retention is "
                               "unlimited and its cleanup.policy may differ");
    }
    const std::vector<std::string> skipped = copied_configs(name, source, settings).skipped;
    if (skipped.empty()) return;
    out.warnings.push_back(fmt::format("{}: unknown or invalid configs are not copied: {}", name,
                                       joined(skipped, ", ")));
}

void find_new_topic(const metadata::Image& image, const metadata::MirrorLink& link,
                    const Settings& settings, const SourceTopics::value_type& source,
                    const RefreshInput& input, RefreshOutput& out) {
    const auto& [name, topic] = source;
    if (is_copy_of(input.cluster_id, topic)) return;
    std::optional<MirrorStep> step;
    if (const metadata::TopicImage* here = image.topics.find(std::string_view(name))) {
        if (name != internal_topics::kSchemas || !input.is_schemas_empty ||
            metadata::mirror_of(image.configs.topic(name))) {
            return;
        }
        step = MirrorStep::of(MirrorStep::Kind::AdoptTopic, *here);
        step->origin = {link.source_cluster_id, topic.id};
    } else if (topic_in_the_way(image, name) != nullptr) {
        return;
    } else {
        step = add_topic_step(link, settings, name, topic);
        note_configs(name, topic, settings, out);
    }
    if (!step) {
        out.is_complete = false;
    } else if (input.adds_topics) {
        out.steps.push_back(*std::move(step));
    } else {
        out.warnings.push_back(name + " is not copied until its ACLs are in force here");
    }
}

}  // namespace

bool concerns(const metadata::Image& image, const metadata::MirrorLink& link,
              const Settings& settings, const std::string& name, const SourceTopic& topic) {
    if (topic.is_denied) return false;
    const auto mirror = metadata::mirror_of(image.configs.topic(name));
    if (mirror && mirror->link == link.name) return !mirror->is_writable();
    return link.finds_topics && !link.ended.contains(name) &&
           settings.why_not_copied(name, topic.is_internal).empty() &&
           !metadata::topic_name_fault(name);
}

bool is_copy_of(const std::string& cluster_id, const SourceTopic& topic) {
    const auto there = mirror_at_source(topic);
    return there && !there->is_writable() && there->origin.cluster_id == cluster_id;
}

CopiedConfigs copied_configs(const std::string& name, const SourceTopic& topic,
                             const Settings& settings) {
    CopiedConfigs copied;
    if (name == internal_topics::kSchemas) return copied;  // its configs are fixed
    for (const auto& [key, config] : topic.configs) {
        if (!config.is_own && std::ranges::count(kEffectiveKeys, key) == 0) continue;
        if (!is_copied_key(key, settings) || key == kTimestampDifferenceKey) continue;
        const metadata::ConfigKey* known = topic_key(key);
        if (known != nullptr && metadata::parse_config_value(*known, config.value).ok()) {
            copied.values[key] = config.value;
        } else {
            copied.skipped.push_back(key);
        }
    }
    const auto difference = topic.configs.find(kTimestampDifferenceKey);
    for (const char* key : {"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"}) {
        if (difference == topic.configs.end() || !is_copied_key(key, settings)) continue;
        std::string& limit = copied.values[key];
        if (limit.empty() || limit == kUnlimited) limit = difference->second.value;
    }
    for (const char* key : {"retention.ms", "retention.bytes"}) {
        if (is_copied_key(key, settings)) copied.values.try_emplace(key, "-1");
    }
    return copied;
}

std::optional<MirrorStep> configure_step(const metadata::Image& image,
                                         const metadata::TopicImage& topic,
                                         const SourceTopic& source, const Settings& settings) {
    if (source.configs_state == SourceTopic::Configs::NotRead) return std::nullopt;
    const metadata::ConfigMap& stored = image.configs.topic(topic.name);
    const std::vector<std::string> kept = metadata::mirror_notes_of(stored).kept_keys;
    const CopiedConfigs wanted = copied_configs(topic.name, source, settings);
    MirrorStep step = MirrorStep::of(MirrorStep::Kind::Configure, topic);
    for (const auto& [key, value] : wanted.values) {
        const auto present = stored.find(key);
        if (std::ranges::count(kept, key) > 0) continue;
        if (present == stored.end() || present->second != value) step.values[key] = value;
    }
    const bool deletes = source.configs_state == SourceTopic::Configs::Read &&
                         topic.name != internal_topics::kSchemas;
    for (const auto& [key, value] : stored) {
        if (deletes && is_copied_key(key, settings) && !wanted.values.contains(key) &&
            std::ranges::count(wanted.skipped, key) + std::ranges::count(kept, key) == 0) {
            step.names.push_back(key);
        }
    }
    if (step.values.empty() && step.names.empty()) return std::nullopt;
    return step;
}

std::optional<MirrorStep> add_topic_step(const metadata::MirrorLink& link, const Settings& settings,
                                         const std::string& name, const SourceTopic& topic) {
    if (topic.partitions.empty() || topic.configs_state == SourceTopic::Configs::NotRead) {
        return std::nullopt;
    }
    MirrorStep step{MirrorStep::Kind::AddTopic, name};
    step.number =
        std::min<int64_t>(std::ssize(topic.partitions), metadata::kMirrorChangeRecordsMax);
    step.origin = {link.source_cluster_id, topic.id};
    step.values = copied_configs(name, topic, settings).values;
    if (name == internal_topics::kSchemas) {
        step.values = {{"unclean.leader.election.enable", "false"},
                       {"max.message.bytes", "4194304"}};
    } else if (is_copied_key("cleanup.policy", settings)) {
        step.values.try_emplace("cleanup.policy", "delete");
    }
    return step;
}

const metadata::TopicImage* topic_in_the_way(const metadata::Image& image,
                                             const std::string& name) {
    const metadata::TopicImage* const own = image.topics.find(std::string_view(name));
    if (own != nullptr || name.find_first_of("._") == std::string::npos) return own;
    const auto plain = [](char c) { return c == '.' ? '_' : c; };
    for (const auto& [id, topic] : image.topics.by_id) {
        if (std::ranges::equal(topic->name, name, {}, plain, plain)) return &*topic;
    }
    return nullptr;
}

std::vector<Uuid> topics_to_confirm(const metadata::Image& image, const RefreshOutput& out) {
    std::vector<Uuid> ids;
    for (const MirrorStep& step : out.steps) {
        if (step.kind != MirrorStep::Kind::Configure) continue;
        const auto mirror = metadata::mirror_of(image.configs.topic(step.topic));
        if (!mirror || mirror->origin.topic_id.is_zero()) ids.push_back(step.topic_id);
    }
    return ids;
}

void hold_back_unconfirmed(const metadata::Image& image, const Reports& reports,
                           RefreshOutput& out) {
    const std::vector<Uuid> ids = topics_to_confirm(image, out);
    const std::set<Uuid> doubted(ids.begin(), ids.end());
    std::erase_if(out.steps, [&](const MirrorStep& step) {
        if (step.kind != MirrorStep::Kind::Configure || !doubted.contains(step.topic_id))
            return false;
        const metadata::TopicImage* const topic = image.topics.find(step.topic_id);
        if (topic == nullptr) return true;
        for (const auto& [index, state] : topic->partitions) {
            const PartitionReport* const report = report_of(reports, *topic, index);
            if (report != nullptr && report->is_fetching) continue;
            out.is_complete =
                out.is_complete && report != nullptr && report->state == MirrorState::Paused;
            return true;
        }
        return false;
    });
}

void TopicRefresh::on_source(const metadata::Image& image, const metadata::MirrorLink& link,
                             const Settings& settings, const SourceTopics& source,
                             const RefreshInput& input, RefreshOutput& out) {
    const std::map<Uuid, Absence> before = std::exchange(absences_, {});
    const auto is_lasting = [&](const Uuid& id) {
        Absence& absence = absences_[id] =
            before.contains(id) ? before.at(id) : Absence{0, input.now};
        return ++absence.count >= kAbsencesOfDeletedTopic &&
               input.now - absence.since >= kAbsenceOfDeletedTopic;
    };
    for (const metadata::MirroredTopic& target : metadata::topics_of_mirror(image, link.name)) {
        const metadata::TopicImage& topic = *target.topic;
        const bool runs = is_running(target.mirror.state);
        if (!runs && target.mirror.state != MirrorState::Failed) continue;
        const auto found = source.find(topic.name);
        if (found == source.end()) {
            if (is_lasting(topic.id) && runs)
                fail_topic(topic, "deleted", "the source no longer has the topic", out);
            continue;
        }
        const SourceTopic& there = found->second;
        if (there.is_denied || there.partitions.empty()) continue;
        const Uuid& origin = target.mirror.origin.topic_id;
        const bool is_news = target.mirror.failure.reason != "recreated";
        if (!origin.is_zero() && !there.id.is_zero() && origin != there.id) {
            if (is_news) fail_topic(topic, "recreated", kAnotherTopicId, out);
            continue;
        }
        if (origin.is_zero() && there.partitions.size() < topic.partitions.size()) {
            if (!is_lasting(topic.id) || !is_news) continue;
            fail_topic(topic, "recreated",
                       fmt::format("the source's topic has {} partitions, and the copy has {}",
                                   there.partitions.size(), topic.partitions.size()),
                       out);
            continue;
        }
        if (!runs) continue;
        if (there.partitions.size() > topic.partitions.size()) {
            out.steps.push_back(MirrorStep::of(MirrorStep::Kind::Grow, topic));
            out.steps.back().number = std::ssize(there.partitions);
        }
        note_configs(topic.name, there, settings, out);
        if (auto step = configure_step(image, topic, there, settings))
            out.steps.push_back(*std::move(step));
    }
    for (const auto& entry : source) {
        if (!concerns(image, link, settings, entry.first, entry.second)) continue;
        find_new_topic(image, link, settings, entry, input, out);
    }
}

}  // namespace millrace::mirroring
