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

namespace millrace::services {

struct RoundResult {
    Status connection{};
    bool has_new_partitions = false;
    std::string obstacle{};  // something was not copied
    std::vector<std::string> warnings{};
    DifferingOffsets differing{};
};

class MirrorRunner {
  public:
    using RoundDone = MoveFunction<void(const RoundResult&)>;

    MirrorRunner(MirrorContext context, metadata::MirrorLink link);

    const metadata::MirrorLink& link() const { return link_; }
    const mirroring::Settings& settings() const { return settings_; }
    broker::SourceClient& client() { return client_; }
    /// Null unless this broker does the periodic work.
    const MirrorView* last_view() const { return leads_ && view_ ? &*view_ : nullptr; }

    /// REQUIRES: the link connects like the present one.
    void on_image(metadata::MirrorLink link, bool leads);

    /// Each runs once more, from the start. `copy_groups` then includes paused topics.
    void refresh(RoundDone done) { begin(refreshes_, std::move(done)); }
    void copy_groups(RoundDone done) { begin(group_copies_, std::move(done)); }

    enum class Source : uint8_t { NotAsked, ForIdleFetchers, ForAll };
    void look(Source source, MoveFunction<void(const MirrorView&)> done);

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

    void begin(Rounds& rounds, RoundDone done);
    void end(Rounds& rounds, RoundResult result);
    bool has_work() const;
    std::vector<Uuid> topic_ids() const;

    void run_refresh();
    void refresh_acls(mirroring::SourceTopics topics);
    void refresh_topics(mirroring::SourceTopics topics, RoundResult result);
    void confirm_refresh(mirroring::RefreshOutput out, RoundResult result);
    void submit_refresh(mirroring::RefreshOutput out, RoundResult result);
    void run_group_copy();
    void deliver_groups(SourceGroups groups);
    void note_existing(const mirroring::SourceTopics& topics);
    void ask_source(const std::shared_ptr<Look>& look);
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
    Instant renews_offsets_at_{};

    Status connection_;
    SourceEnds known_ends_;
    mirroring::CatchUpEstimate estimate_;
    std::optional<MirrorView> view_;
    bool is_looking_ = false;
    bool is_advancing_ = false;
    std::string cut_obstacle_;  // why the offsets of groups are not lowered yet
    int64_t idle_advances_ = 0;
    env::Timer look_timer_;
    env::Timer transition_timer_;
    Lifetime alive_;
};

}  // namespace millrace::services
