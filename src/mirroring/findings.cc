// src/mirroring/findings.cc: the rules of a verification, and their words.
#include "millrace/mirroring/findings.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "millrace/base/internal_topics.h"
#include "millrace/base/text.h"
#include "millrace/metadata/topic_name.h"

namespace millrace::mirroring {
namespace {

using Grade = Finding::Grade;
using metadata::MirrorState;

constexpr const char* kCopyAgain =
    "If the topic is not stopped, and the source has all that you need, delete the topic here. "
    "The mirror then copies it again.";

class EndsJudge {
  public:
    EndsJudge(const PartitionFacts& facts, Findings& findings)
        : facts_(facts),
          findings_(findings),
          mirror_(facts.target.mirror),
          name_(TopicPartition{facts.target.topic->name, facts.index}.to_string()) {}

    std::optional<ComparisonGoal> run() {
        const PartitionReport* report = facts_.report;
        if (report == nullptr) {
            add(Obstacle::Unread, Grade::Unknown,
                "no leader of " + name_ + " has reported in this cluster",
                "Check this cluster: millrace health");
            return std::nullopt;
        }
        if (report->last_stable < 0) {
            add(Obstacle::Unread, Grade::Unknown,
                "the leader of " + name_ + " cannot compare records", "Upgrade its broker.");
        }
        const Offset copied = mirror_.state == MirrorState::Stopped
                                  ? mirror_.stop_offset(facts_.index).value_or(Offset(0))
                                  : Offset(report->high_watermark);
        judge_copy(*report, copied);
        judge_source_end(copied);
        const SourceOffsetsSeen& source = facts_.offsets;
        if (source.start < 0 || source.high_watermark < 0) return std::nullopt;
        judge_start(*report, copied);
        if (report->damaged_from >= 0 || report->last_stable < 0) return std::nullopt;
        ComparisonGoal goal;
        goal.start = Offset(std::max(source.start, report->log_start));
        goal.end = Offset(std::min({copied.value, report->last_stable, source.high_watermark}));
        goal.is_whole =
            report->is_doubted || facts_.target.topic->name == internal_topics::kSchemas;
        return goal;
    }

  private:
    void add(Obstacle obstacle, Grade grade, std::string text, std::string fix) {
        findings_.add(
            {obstacle, grade, facts_.target.topic->name, std::move(text), std::move(fix)});
    }

    void judge_copy(const PartitionReport& report, Offset copied) {
        if (report.damaged_from >= 0) {
            add(Obstacle::Records, Grade::Differs,
                fmt::format("{} is damaged here from offset {} on", name_, report.damaged_from),
                "Wait until it is repaired from the replicas or the source: millrace log status");
        }
        // Both logs are read with read_committed.
        const int64_t first = std::max(report.last_stable, report.log_start);
        const bool has_unstable = report.last_stable >= 0 && first < copied.value;
        const std::string unstable = fmt::format("offsets {}-{}", first, copied.value - 1);
        if (report.transactions.empty() || mirror_.is_writable()) {
            if (has_unstable)
                findings_.note(fmt::format("{} of {}, which are not stable yet", unstable, name_));
            return;
        }
        add(Obstacle::Transactions, Grade::Behind,
            fmt::format("a transaction is open in {} since offset {}{}", name_,
                        report.transactions.front(),
                        has_unstable ? ", so " + unstable + " are not compared" : ""),
            "Let the source's producer commit or abort it.");
    }

    void judge_source_end(Offset copied) {
        const SourceOffsetsSeen& source = facts_.offsets;
        const auto place = static_cast<size_t>(facts_.index.value);
        const auto& partitions = facts_.source.partitions;
        const char* doubt = nullptr;
        if (place >= partitions.size() || source.high_watermark < 0 || source.start < 0) {
            doubt = "the source does not report the end of {}";
        } else if (!partitions[place].is_confirmed) {
            doubt = "no second broker of the source confirms the leader of {}";
        } else if (source.log_end < 0) {
            doubt = "not all in-sync replicas of the source report the end of {}";
        }
        if (doubt != nullptr) {
            add(Obstacle::Ends, Grade::Unknown, fmt::format(fmt::runtime(doubt), name_),
                "Check the source's brokers. This cluster must reach all of them.");
        }
        if (source.high_watermark < 0) return;
        if (source.high_watermark > copied.value) {
            const bool is_late = mirror_.is_writable();
            add(Obstacle::Lag, is_late ? Grade::Differs : Grade::Behind,
                fmt::format("offsets {}-{} of {} are not copied", copied.value,
                            source.high_watermark - 1, name_),
                is_late ? "Stop the source's producers, and produce these records here again."
                : mirror_.state == MirrorState::Paused
                    ? "Resume the topic: millrace mirror resume " + mirror_.link
                    : "Stop the source's producers, and wait until the lag is 0.");
        } else if (source.high_watermark < copied.value) {
            add(Obstacle::Ends, Grade::Unknown,
                fmt::format("{} ends at offset {} here, but at {} in the source", name_,
                            copied.value, source.high_watermark),
                "Check whether the source has lost records. A new leader may only be late.");
        }
        const int64_t known = std::max(source.high_watermark, copied.value);
        if (source.log_end <= known) return;
        add(Obstacle::Uncommitted, mirror_.is_writable() ? Grade::Differs : Grade::Behind,
            fmt::format("the source has offsets {}-{} of {} above its high watermark", known,
                        source.log_end - 1, name_),
            "Stop its producers, and bring its replicas back in sync.");
    }

    /// Segments end at other offsets here, so the same retention may delete records earlier.
    void judge_start(const PartitionReport& report, Offset copied) {
        const SourceOffsetsSeen& source = facts_.offsets;
        const int64_t start = std::min(report.log_start, copied.value);
        if (start <= source.start) return;
        const std::string offsets =
            fmt::format("offsets {}-{} of {}", source.start, start - 1, name_);
        const int64_t bytes = source_retention(facts_.source, "retention.bytes");
        const int64_t ms = source_retention(facts_.source, "retention.ms");
        const bool keeps_as_long =
            facts_.retention_ms < 0 || (ms >= 0 && facts_.retention_ms >= ms);
        const bool has_size =
            bytes >= 0 && facts_.retention_bytes >= bytes && keeps_as_long && !report.is_doubted;
        if (source.first_retained >= start || has_size)
            return findings_.note(offsets + " have expired");
        if (mirror_.is_writable()) return findings_.note(offsets + ", which were deleted here");
        add(Obstacle::Start, Grade::Differs, offsets + " were deleted here, but not in the source",
            std::string("Check the topic's retention here. ") + kCopyAgain);
    }

    const PartitionFacts& facts_;
    Findings& findings_;
    const metadata::MirrorTopic& mirror_;
    std::string name_;
};

}  // namespace

const char* grade_name(Finding::Grade grade) {
    return std::array{"behind", "unknown", "different"}.at(static_cast<size_t>(grade));
}

void Findings::add(Finding finding) {
    worst_ = std::max(worst_.value_or(finding.grade), finding.grade);
    if (++counts_[finding.obstacle] <= kListedMax) listed_.push_back(std::move(finding));
}

void Findings::note(std::string text) {
    if (std::ssize(notes_) < kListedMax) notes_.push_back(std::move(text));
}

std::optional<ComparisonGoal> judge_ends(const PartitionFacts& facts, Findings& findings) {
    return EndsJudge(facts, findings).run();
}

void judge_records(const TopicPartition& partition, const ComparisonResult& result,
                   Findings& findings) {
    const std::string name = partition.to_string() + ": ";
    if (!result.difference.empty()) {
        findings.add({Obstacle::Records, Grade::Differs, partition.topic, name + result.difference,
                      std::string("Read that offset in both clusters. ") + kCopyAgain});
    } else if (!result.problem.empty() || !result.is_done) {
        findings.add({Obstacle::Unread, Grade::Unknown, partition.topic,
                      name + (result.is_done ? result.problem : "the comparison has not ended"),
                      "Repeat the command. If this lasts, check both clusters."});
    }
}

void judge_undecided(const TopicPartition& partition, const ComparisonResult& result,
                     Findings& findings) {
    if (result.undecided == 0) return;
    findings.add({Obstacle::Unread, Grade::Behind, partition.topic,
                  fmt::format("{}: {} keys have other last records so far, and the log still grows",
                              partition.to_string(), result.undecided),
                  "Stop the source's producers, and repeat the command."});
}

bool judge_topic(const metadata::MirroredTopic& target, const SourceTopics& source,
                 Findings& findings) {
    const std::string& name = target.topic->name;
    const auto add = [&](Grade grade, const std::string& text, const char* fix) {
        findings.add({Obstacle::Topics, grade, name, text,
                      fix != nullptr ? fix : "See: millrace mirror status " + target.mirror.link});
        return false;
    };
    if (target.mirror.state == MirrorState::Failed) {
        add(Grade::Differs,
            fmt::format("the topic {} has failed: {}", name, target.mirror.failure.cause), nullptr);
    } else if (is_in_transition(target.mirror.state)) {
        return add(Grade::Behind,
                   fmt::format("the topic {} is {}", name, mirror_state_name(target.mirror.state)),
                   nullptr);
    }
    const auto found = source.find(name);
    if (found == source.end() || found->second.partitions.empty()) {
        const bool is_denied = found != source.end() && found->second.is_denied;
        return add(Grade::Unknown, "the source does not describe the topic " + name,
                   is_denied ? "Allow the mirror's principal Read on it." : nullptr);
    }
    const SourceTopic& there = found->second;
    const Uuid& origin = target.mirror.origin.topic_id;
    if (!origin.is_zero() && !there.id.is_zero() && origin != there.id)
        return add(Grade::Differs, fmt::format("{}: {}", name, kAnotherTopicId), nullptr);
    if (there.partitions.size() > target.topic->partitions.size()) {
        add(target.mirror.is_writable() ? Grade::Differs : Grade::Behind,
            fmt::format("{} has {} partitions in the source, and {} here", name,
                        there.partitions.size(), target.topic->partitions.size()),
            nullptr);
    }
    return true;
}

void judge_configs(const metadata::Image& image, const metadata::TopicImage& topic,
                   const SourceTopic& source, const Settings& settings, Findings& findings) {
    if (topic.name == internal_topics::kSchemas) return;
    if (source.configs_state != SourceTopic::Configs::Read) {
        return findings.add({Obstacle::Configs, Grade::Unknown, topic.name,
                             "the source does not show the configs of " + topic.name +
                                 ", such as cleanup.policy and retention.ms",
                             "Allow the mirror's principal DescribeConfigs on the topic."});
    }
    std::vector<std::string> apart = copied_configs(topic.name, source, settings).skipped;
    for (std::string& key : metadata::mirror_notes_of(image.configs.topic(topic.name)).kept_keys)
        apart.push_back(std::move(key));
    if (!apart.empty())
        findings.note(fmt::format("the configs {} of {}", joined(apart, ", "), topic.name));
    std::optional<metadata::MirrorStep> step = configure_step(image, topic, source, settings);
    if (!step) return;
    for (const auto& [key, value] : step->values)
        step->names.push_back(key);
    findings.add({Obstacle::Configs, Grade::Behind, topic.name,
                  fmt::format("{} has other values of {} in the source", topic.name,
                              joined(step->names, ", ")),
                  "Wait for the next refresh. `millrace mirror status` warns of refused values."});
}

void judge_missing_topics(const metadata::Image& image, const metadata::MirrorLink& link,
                          const Settings& settings, const SourceTopics& source,
                          const std::string& cluster_id, Findings& findings) {
    int64_t excluded = 0;
    for (const auto& [name, topic] : source) {
        if (name == internal_topics::kSchemas && !settings.schemas)
            findings.note("schemas, because the mirror has schemas=false");
        const auto mirror = metadata::mirror_of(image.configs.topic(name));
        if ((mirror && mirror->link == link.name) || is_copy_of(cluster_id, topic)) continue;
        if (topic.is_denied && concerns(image, link, settings, name, SourceTopic())) {
            findings.add({Obstacle::Topics, Grade::Unknown, name,
                          fmt::format("the source's ACLs hide the topic {} from the mirror", name),
                          "Allow the mirror's principal Read on it, or remove it from topics."});
        }
        if (!concerns(image, link, settings, name, topic)) {
            excluded += topic.is_denied || topic.is_internal || name.starts_with('_') ? 0 : 1;
            continue;
        }
        const bool is_taken = topic_in_the_way(image, name) != nullptr;
        findings.add({Obstacle::Topics, is_taken ? Grade::Differs : Grade::Behind, name,
                      fmt::format("the topic {} is not copied{}", name,
                                  is_taken ? ", because this cluster has its own" : " yet"),
                      "See: millrace mirror status " + link.name});
    }
    if (excluded > 0)
        findings.note(fmt::format("{} of the source's topics, which are not mirrored", excluded));
}

std::set<std::string> named_topics(const metadata::MirrorLink& link) {
    std::set<std::string> names;
    const auto setting = link.settings.find("topics");
    if (setting == link.settings.end() || setting->second.find_first_of("([{") != std::string::npos)
        return names;
    const std::string_view text = setting->second;
    for (size_t begin = 0, end = 0; begin < text.size(); begin = end + 1) {
        end = std::min(text.find(',', begin), text.size());
        std::string name(trimmed(text.substr(begin, end - begin)));
        std::erase(name, '\\');
        if (!metadata::topic_name_fault(name)) names.insert(std::move(name));
    }
    return names;
}

void note_exclusions(const metadata::MirrorLink& link, Findings& findings) {
    for (const auto& [key, what] : {std::pair{"groups", "groups that do not match"},
                                    {"groups.exclude", "groups that match"},
                                    {"configs.exclude", "configs that match"}}) {
        const auto setting = link.settings.find(key);
        if (setting == link.settings.end() || setting->second.empty()) continue;
        if (setting->first != "groups" || setting->second != ".*")
            findings.note(fmt::format("{} {}", what, setting->second));
    }
}

int64_t source_limit(const SourceTopic& source, const char* key) {
    int64_t limit = -1;
    if (const auto found = source.configs.find(key); found != source.configs.end()) {
        const std::string& text = found->second.value;
        std::from_chars(text.data(), text.data() + text.size(), limit);
    }
    return limit;
}

bool source_has_policy(const SourceTopic& source, const char* policy) {
    const auto found = source.configs.find("cleanup.policy");
    return found != source.configs.end() && found->second.value.find(policy) != std::string::npos;
}

int64_t source_retention(const SourceTopic& source, const char* key) {
    return source_has_policy(source, "delete") ? source_limit(source, key) : -1;
}

bool has_reversed(const SourceTopic& source, const metadata::MirroredTopic& target,
                  const std::string& cluster_id) {
    const metadata::MirrorOrigin here{cluster_id, target.topic->id};
    if (const auto there = mirror_at_source(source))
        return there->origin == here && there->generation > target.mirror.generation;
    // Its notes outlive its mirror.
    metadata::ConfigMap configs;
    for (const auto& [key, config] : source.configs)
        configs[key] = config.value;
    const metadata::MirrorNotes notes = metadata::mirror_notes_of(configs);
    return notes.reversed_origin == here.to_text() &&
           notes.reversed_generation > target.mirror.generation;
}

bool may_be_false(const metadata::MirrorFailure& failure) {
    return failure.reason != "stale" && failure.cause.find("no marker") == std::string::npos;
}

bool disproves_failure(const metadata::MirrorTopic& mirror, const Uuid& source_id, int64_t copy_end,
                       const ComparisonResult& result) {
    if (!result.is_done || !result.difference.empty() || !result.problem.empty()) return false;
    const bool has_same_id = source_id == mirror.origin.topic_id;
    const std::string& reason = mirror.failure.reason;
    // Without a common record, the source's topic may be any other.
    return result.records > 0 || copy_end == 0 ||
           (has_same_id &&
            (reason == "unreadable" || (!source_id.is_zero() && reason != "diverged")));
}

const HostedService* hosted_service(const std::string& host) {
    static constexpr HostedService kEventHubs{"Azure Event Hubs", false, "role assignments"};
    static constexpr HostedService kConfluent{"Confluent Cloud", true, "role bindings"};
    static constexpr HostedService kMsk{"Amazon MSK", true, "IAM policies"};
    if (host.find(".servicebus.") != std::string::npos) return &kEventHubs;
    if (host.ends_with(".confluent.cloud")) return &kConfluent;
    const bool is_msk =
        host.find(".kafka") != std::string::npos && host.ends_with(".amazonaws.com");
    return is_msk ? &kMsk : nullptr;
}

}  // namespace millrace::mirroring
