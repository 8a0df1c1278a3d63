// include/millrace/mirroring/findings.h: what a verification concludes from both clusters' answers.
//
// An answer that is missing is a finding too. No finding means that the copy was seen to be equal.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "millrace/mirroring/obstacles.h"
#include "millrace/mirroring/record_comparison.h"
#include "millrace/mirroring/refresh.h"

namespace millrace::mirroring {

struct Finding {
    /// `Behind` ends by itself when the source's clients have stopped.
    enum class Grade : uint8_t { Behind, Unknown, Differs };

    Obstacle obstacle;
    Grade grade;
    std::string topic;
    std::string text;
    std::string fix;
};
const char* grade_name(Finding::Grade grade);

class Findings {
  public:
    /// Of each obstacle. Further ones are only counted.
    static constexpr int64_t kListedMax = 100;

    void add(Finding finding);
    /// What was left out on purpose, and is no obstacle.
    void note(std::string text);

    const std::vector<Finding>& listed() const { return listed_; }
    const std::map<Obstacle, int64_t>& counts() const { return counts_; }
    const std::vector<std::string>& notes() const { return notes_; }
    /// Nothing without findings.
    std::optional<Finding::Grade> worst() const { return worst_; }

  private:
    std::vector<Finding> listed_;
    std::map<Obstacle, int64_t> counts_;
    std::vector<std::string> notes_;
    std::optional<Finding::Grade> worst_;
};

/// Offsets of one partition in the source. -1: not reported.
struct SourceOffsetsSeen {
    int64_t start = -1;
    int64_t high_watermark = -1;
    /// The highest of the in-sync replicas, if all have reported theirs. The next leader is one of
    /// them.
    int64_t log_end = -1;
    /// The first record that the source's retention.ms keeps. Asked only if the copy starts later.
    int64_t first_retained = -1;
};

struct PartitionFacts {
    const metadata::MirroredTopic& target;
    PartitionIndex index;
    const PartitionReport* report;  // null if the target's leader has not reported
    const SourceTopic& source;
    SourceOffsetsSeen offsets;
    int64_t retention_bytes = -1;  // of the copy
    int64_t retention_ms = -1;
};

/// Adds the findings about the starts and ends. Returns the offsets whose records can be compared.
std::optional<ComparisonGoal> judge_ends(const PartitionFacts& facts, Findings& findings);
void judge_records(const TopicPartition& partition, const ComparisonResult& result,
                   Findings& findings);

/// For a comparison that was to follow all keys.
void judge_undecided(const TopicPartition& partition, const ComparisonResult& result,
                     Findings& findings);

/// False if the source's topic is not the copy's origin, or cannot be described.
bool judge_topic(const metadata::MirroredTopic& target, const SourceTopics& source,
                 Findings& findings);
void judge_configs(const metadata::Image& image, const metadata::TopicImage& topic,
                   const SourceTopic& source, const Settings& settings, Findings& findings);
/// The source's topics that the mirror is to copy and has not.
void judge_missing_topics(const metadata::Image& image, const metadata::MirrorLink& link,
                          const Settings& settings, const SourceTopics& source,
                          const std::string& cluster_id, Findings& findings);

/// The entries of the setting `topics` that are plain names.
std::set<std::string> named_topics(const metadata::MirrorLink& link);
/// The groups and configs that the mirror's settings leave out.
void note_exclusions(const metadata::MirrorLink& link, Findings& findings);

/// The source's effective value; -1 if it has no such limit or does not show it.
int64_t source_limit(const SourceTopic& source, const char* key);
bool source_has_policy(const SourceTopic& source, const char* policy);
/// source_limit(), or -1 if the source's topic deletes nothing by retention.
int64_t source_retention(const SourceTopic& source, const char* key);

/// The source has failed back from this copy, so its later records are from here.
bool has_reversed(const SourceTopic& source, const metadata::MirroredTopic& target,
                  const std::string& cluster_id);

/// Whether the topic's records can show that its failure was false.
bool may_be_false(const metadata::MirrorFailure& failure);
/// For one partition. The source has at least its offsets, and its topic has the id `source_id`.
bool disproves_failure(const metadata::MirrorTopic& mirror, const Uuid& source_id, int64_t copy_end,
                       const ComparisonResult& result);

/// What the protocol does not show of a hosted service, which its host names reveal.
struct HostedService {
    const char* name;
    bool lists_all_groups;
    const char* other_permissions;  // that are not ACLs
};
const HostedService* hosted_service(const std::string& host);

}  // namespace millrace::mirroring
