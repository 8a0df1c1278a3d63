// src/services/mirror/mirror_runner.h: one mirror's connection to its source, and its periodic
// work.
//
// No callback is called after the runner is destroyed. Owner: the mirror service.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "millrace/env/timer.h"
#include "services/mirror/mirror_groups.h"
#include "services/mirror/mirror_status.h"
#include "services/mirror/polled_jobs.h"
#include "services/mirror/source_groups.h"

namespace millrace::services {

struct RoundResult {
    Status connection{};
    bool has_new_partitions = false;
    std::string obstacle{};  // something was not copied
    std::vector<std::string> warnings{};
    DifferingOffsets differing{};
    int64_t offsets = 0;  // of groups, that were compared
    SourceGroups gaps{};  // what is unknown about the source's groups; without the offsets
    bool are_acls_in_force = false;  // after a refresh; also if none are to be copied
};

class Verification;

class MirrorRunner {
  public:
    using RoundDone = MoveFunction<void(const RoundResult&)>;

    MirrorRunner(MirrorContext context, metadata::MirrorLink link);
    ~MirrorRunner();
    MirrorRunner(const MirrorRunner&) = delete;
    MirrorRunner& operator=(const MirrorRunner&) = delete;

    const metadata::MirrorLink& link() const { return link_; }
    const mirroring::Settings& settings() const { return settings_; }
    broker::SourceClient& client() { return client_; }
    const std::set<std::string>& source_groups() const { return source_groups_; }
    /// Null unless this broker does the periodic work.
    const MirrorView* last_view() const { return leads_ && view_ ? &*view_ : nullptr; }

    /// REQUIRES: the link connects like the present one.
    void on_image(metadata::MirrorLink link, bool leads);

    /// Each runs once more, from the start. `copy_groups` then includes paused topics.
    void refresh(RoundDone done) { begin(refreshes_, std::move(done)); }
    void copy_groups(RoundDone done) { begin(group_copies_, std::move(done)); }
    /// For a promotion: in the next requested copy, their offsets wait for no other topic.
    void release_offsets(const std::set<std::string>& topics) {
        to_release_.insert(topics.begin(), topics.end());
    }

    enum class Source : uint8_t { NotAsked, ForIdleFetchers, ForAll };
    void look(Source source, MoveFunction<void(const MirrorView&)> done);

    /// The calls mirror.verify and mirror.compare.
    void serve_verify(const MirrorJson& body, Respond respond);
    void serve_compare(const MirrorJson& body, Respond respond);
    /// For the status.
    void on_verified(MirrorJson summary) { last_verification_ = std::move(summary); }

  private:
    /// Work that runs periodically and on request, one round at a time.
    struct Rounds {
        void (MirrorRunner::*run)();
        Duration mirroring::Settings::*interval;
        std::vector<RoundDone> waiting{};
        std::vector<RoundDone> served{};
        bool is_running = false;
        int64_t obstacles = 0;  // in a row
        RoundResult last{};
        env::Timer timer{};
    };
    struct Look;
    /// Offsets that wait until the copy has the transactions that committed them.
    struct HeldOffsets {
        SourceGroups groups;
        mirroring::SourceView view{};
        SourceEnds ends{};  // read after the offsets
        Instant since{};
        bool is_outdated = false;
    };

    void begin(Rounds& rounds, RoundDone done);
    void end(Rounds& rounds, RoundResult result);
    bool has_work() const;
    std::vector<Uuid> topic_ids() const;

    void run_refresh();
    void refresh_acls(mirroring::SourceView view);
    void refresh_topics(mirroring::SourceTopics topics, RoundResult result, bool adds_topics);
    void confirm_refresh(mirroring::RefreshOutput out, RoundResult result);
    void submit_refresh(mirroring::RefreshOutput out, RoundResult result);

    // mirror_group_rounds.cc
    std::map<std::string, const metadata::TopicImage*> topics_with_groups() const;
    void run_group_copy();
    void hold_groups(SourceGroups groups, const mirroring::Reports& reports);
    void await_transactions(Instant limit);
    void deliver_held(const std::string& delay, const mirroring::Reports& reports);
    /// Nothing if the held offsets can be delivered.
    std::optional<TopicPartition> awaited_partition(const mirroring::Reports& reports) const;
    /// Partitions that are behind, and may end with their topic's first transaction.
    std::vector<TopicPartition> unread_tails(const mirroring::Reports& reports) const;
    void read_tails(const std::vector<TopicPartition>& names, Instant limit);
    void deliver_groups(SourceGroups groups, const mirroring::Reports& reports);

    // mirror_proofs.cc
    void probe_failures(const mirroring::SourceTopics& source);
    void store_notes(const mirroring::Reports& reports);

    // mirror_watch.cc
    void note_existing(const mirroring::SourceTopics& topics);
    void ask_source(const std::shared_ptr<Look>& look);
    void ask_ends(const std::shared_ptr<Look>& look, mirroring::SourceTopics topics);
    void end_look(Look& look, const SourceEnds& ends);
    void look_periodically();
    void advance_transitions();

    MirrorContext context_;
    metadata::MirrorLink link_;
    mirroring::Settings settings_;
    broker::SourceClient client_;
    bool leads_ = false;

    Rounds refreshes_{&MirrorRunner::run_refresh, &mirroring::Settings::refresh_interval};
    Rounds group_copies_{&MirrorRunner::run_group_copy, &mirroring::Settings::groups_interval};
    mirroring::TopicRefresh topic_refresh_;
    mirroring::SourceOffsets source_offsets_;
    std::set<std::string> source_groups_;
    std::set<std::string> existing_;
    std::set<std::string> own_copies_;  // the source's topics that it copies from this cluster
    Instant renews_offsets_at_{};
    std::set<Uuid> transactional_;  // topics
    SourceEnds plain_ends_;         // the source's batch before this offset is in no transaction
    std::optional<HeldOffsets> held_;
    env::Timer held_timer_;
    std::set<std::string> to_release_;  // topics
    std::set<std::string> released_;    // in the running round

    Status connection_;
    SourceEnds known_ends_;
    mirroring::CatchUpEstimate estimate_;
    std::optional<MirrorView> view_;
    bool is_looking_ = false;
    bool is_advancing_ = false;
    std::string cut_obstacle_;  // why the offsets of groups are not lowered yet
    int64_t idle_advances_ = 0;
    size_t truncating_ = 0;  // topics
    env::Timer look_timer_;
    env::Timer transition_timer_;

    bool is_noting_ = false;
    MirrorJson last_verification_;
    Instant probes_at_{};
    int64_t probes_ = 0;                   // since a topic has last failed
    std::unique_ptr<Verification> probe_;  // of failed topics
    PolledJobs verifications_{context_.shard};
    PolledJobs comparisons_{context_.shard};
    Lifetime alive_;
};

}  // namespace millrace::services
