// src/services/mirror/mirror_verification.h: one comparison of a mirror's copy with its source.
//
// It gathers the facts, and mirroring/findings judges them. Owner: MirrorRunner.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "services/mirror/mirror_runner.h"
#include "services/mirror/record_check.h"

namespace millrace::services {

struct VerifyOptions {
    enum class Scope : uint8_t {
        Ends,
        Samples,
        Full,
        Failures,  // the last records of failed topics, whatever their ids in the source
    };
    Scope scope = Scope::Samples;
    std::set<std::string> topics{};  // empty: all, and those that the mirror has not created
    bool is_for_promotion = false;   // it leaves out the stopped topics
    bool restarts = false;           // a full one ignores what earlier ones have read
    uint64_t seed = 0;
    int64_t throttle = -1;  // bytes per second for each broker
};

class Verification final : public PolledJob {
  public:
    Verification(const MirrorContext& context, MirrorRunner& runner, VerifyOptions options)
        : context_(context), runner_(runner), options_(std::move(options)) {}

    void start(MoveFunction<void()> on_done) override;
    MirrorJson state() const override;
    /// For the topics whose failures are disproved. REQUIRES: it is done, with Scope::Failures.
    std::vector<metadata::MirrorStep> recoveries() const;

  private:
    struct Check {
        const metadata::MirroredTopic* target;
        CheckTask task;
        mirroring::ComparisonResult result{};
        bool is_from_suspect = false;  // nothing has compared the records before it
    };
    /// The checks of one call of mirror.compare.
    struct Part {
        NodeId leader;
        std::vector<size_t> checks;
    };

    /// Calls the method unless this object is gone.
    template <class Value>
    auto then(void (Verification::*method)(Value)) {
        return [this, alive = alive_.watch(), method](Value value) {
            if (alive) (this->*method)(std::forward<Value>(value));
        };
    }

    void read_source(mirroring::Reports reports);
    void read_starts(Result<mirroring::SourceView> view);
    void read_ends(SourceEnds starts);
    void read_log_ends(SourceEnds ends);
    void read_retained(SourceEnds log_ends);
    void plan_checks(SourceEnds retained);
    void plan_check(const metadata::MirroredTopic& target, PartitionIndex index,
                    const metadata::MirrorNotes& notes, const SourceEnds& retained);
    void run_next_part(NodeId leader);
    void call_leader(const Part& part, MirrorJson body);
    void on_part(const Part& part, const Result<ServiceResponse>& response);
    void judge_checks();
    void note_result(const Check& check, const metadata::TopicImage& topic,
                     metadata::MirrorNotes& notes) const;
    /// `done` gets whether all is stored.
    void store_progress(MoveFunction<void(bool)> done);
    void store_results(int attempts);
    void store_periodically();
    void read_acls();
    void judge_acls(Result<std::vector<metadata::AclImage>> acls);
    void copy_groups();
    void judge_groups(const RoundResult& round);
    void finish();
    MirrorJson summary() const;
    void add(mirroring::Obstacle obstacle, mirroring::Finding::Grade grade, std::string text,
             std::string fix);

    MirrorContext context_;
    MirrorRunner& runner_;
    VerifyOptions options_;
    MoveFunction<void()> on_done_;  // empty once it is called

    metadata::ImagePtr image_;  // of the start; `targets_` point into it
    std::vector<metadata::MirroredTopic> targets_;
    mirroring::Reports reports_;
    mirroring::SourceView view_;  // after read_starts(), with the comparable topics only
    SourceEnds starts_;
    SourceEnds ends_;
    SourceEnds log_ends_;
    std::vector<Check> checks_;
    std::map<NodeId, std::vector<Part>> parts_;  // the running one is last
    std::set<std::string> running_;              // topics that are not stopped

    mirroring::Findings findings_;
    DifferingOffsets differing_;
    int64_t group_offsets_ = -1;  // -1: not compared
    int64_t acls_ = -1;
    int64_t configs_ = 0;   // topics
    int group_rounds_ = 0;  // that this cluster has refused
    bool is_connected_ = true;
    env::Timer store_timer_;
    Lifetime alive_;
};

}  // namespace millrace::services
