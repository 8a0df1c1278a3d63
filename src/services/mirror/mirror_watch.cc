// src/services/mirror/mirror_watch.cc: MirrorRunner's looks at the leaders: status, stops and cuts.
#include <algorithm>

#include "millrace/base/backoff.h"
#include "millrace/env/clock.h"
#include "services/mirror/mirror_runner.h"
#include "services/mirror/mirror_survey.h"

namespace millrace::services {
namespace {

constexpr Duration kMirrorLookPause = seconds(5);
/// A look visits every partition, so a larger mirror gets fewer of them.
constexpr int64_t kMirrorLookPartitionsPerSecond = 700;
/// A status does not wait longer for the source.
constexpr Duration kMirrorSourceWait = seconds(4);
constexpr Backoff kMirrorTransitionBackoff{milliseconds(10), milliseconds(500)};

}  // namespace

struct MirrorRunner::Look {
    Source source;
    MoveFunction<void(const MirrorView&)> done;  // empty once it is called
    mirroring::Reports reports{};
    bool has_metadata = false;
    env::Timer deadline{};
};

void MirrorRunner::look(Source source, MoveFunction<void(const MirrorView&)> done) {
    const auto look = std::make_shared<Look>(Look{source, std::move(done)});
    survey_mirror_topics(
        context_, topic_ids(), [this, alive = alive_.watch(), look](mirroring::Reports reports) {
            if (!alive) return;
            store_notes(reports);
            look->reports = std::move(reports);
            look->source == Source::NotAsked ? end_look(*look, {}) : ask_source(look);
        });
}

void MirrorRunner::ask_source(const std::shared_ptr<Look>& look) {
    std::map<std::string, Uuid> wanted;  // with their ids in the source
    for (const auto& [topic, mirror] :
         metadata::topics_of_mirror(context_.shard.image(), link_.name)) {
        bool asks = look->source == Source::ForAll;
        for (const auto& [index, state] : topic->partitions) {
            const auto* report = mirroring::report_of(look->reports, *topic, index);
            asks = asks || (!mirror.is_writable() && (report == nullptr || !report->is_fetching));
        }
        if (asks) wanted[topic->name] = mirror.origin.topic_id;
    }
    std::optional<std::vector<std::string>> names;
    if (look->source != Source::ForAll) {
        names.emplace();
        for (const auto& [name, id] : wanted)
            names->push_back(name);
    }
    const env::Env& env = context_.shard.env();
    // The client's callbacks own the look, and end with the runner.
    look->deadline.arm(env.timers, env.clock.now() + kMirrorSourceWait, [this, &late = *look] {
        if (!late.has_metadata) connection_ = {Errc::TimedOut, "the source does not respond"};
        end_look(late, {});
    });
    client_.survey(names, kSourceWitnesses,
                   [this, look, wanted](Result<mirroring::SourceView> view) {
                       connection_ = view.status();
                       look->has_metadata = true;
                       if (!view.ok()) return end_look(*look, {});
                       mirroring::SourceTopics& topics = view->topics;
                       if (look->source == Source::ForAll) note_existing(topics);
                       std::erase_if(topics, [&](const auto& entry) {
                           const auto origin = wanted.find(entry.first);
                           return origin == wanted.end() ||
                                  (!origin->second.is_zero() && origin->second != entry.second.id);
                       });
                       ask_ends(look, std::move(topics));
                   });
}

/// A stopped topic that the source has failed back has no lag.
void MirrorRunner::ask_ends(const std::shared_ptr<Look>& look, mirroring::SourceTopics topics) {
    std::vector<std::string> stopped;
    for (const auto& [topic, mirror] :
         metadata::topics_of_mirror(context_.shard.image(), link_.name)) {
        if (mirror.is_writable() && topics.contains(topic->name)) stopped.push_back(topic->name);
    }
    auto ask = [this, look](mirroring::SourceTopics read) {
        for (const auto& target : metadata::topics_of_mirror(context_.shard.image(), link_.name)) {
            const auto there = read.find(target.topic->name);
            if (there != read.end() &&
                mirroring::has_reversed(there->second, target, context_.shard.cluster_id()))
                read.erase(there);
        }
        read_source_offsets(client_, read, OffsetQuestion::of_all(OffsetQuestion::kEnd),
                            [this, look](const SourceEnds& ends) { end_look(*look, ends); });
    };
    read_source_configs(client_, std::move(topics), std::move(stopped), std::move(ask));
}

void MirrorRunner::end_look(Look& look, const SourceEnds& ends) {
    if (!look.done) return;
    look.deadline.cancel();
    MirrorView view =
        make_mirror_view(context_.shard.image(), link_, look.reports, ends, known_ends_, existing_);
    view.connection = connection_;
    view.verification = last_verification_;
    for (MirrorView::Topic& topic : view.topics) {
        if (topic.mirror.state == metadata::MirrorState::Truncating && topic.problem.empty())
            topic.problem = cut_obstacle_;
    }
    for (const Rounds* rounds : {&refreshes_, &group_copies_})
        view.warnings.insert(view.warnings.end(), rounds->last.warnings.begin(),
                             rounds->last.warnings.end());
    if (look.source != Source::NotAsked)
        estimate_.on_lag(context_.shard.env().clock.now(), view.lag());
    view.remaining = estimate_.remaining();
    std::exchange(look.done, nullptr)(view_.emplace(std::move(view)));
}

void MirrorRunner::look_periodically() {
    if (!leads_ || std::exchange(is_looking_, true)) return;
    const bool goes_on = has_work();
    look(goes_on ? Source::ForIdleFetchers : Source::NotAsked,
         [this, goes_on](const MirrorView& view) {
             is_looking_ = false;
             if (!goes_on) return;
             const env::Env& env = context_.shard.env();
             int64_t partitions = 0;
             for (const MirrorView::Topic& topic : view.topics)
                 partitions += std::ssize(topic.partitions);
             const Duration pause =
                 std::max(kMirrorLookPause, seconds(partitions / kMirrorLookPartitionsPerSecond));
             look_timer_.arm_if_earlier(env.timers, env.clock.now() + pause,
                                        [this] { look_periodically(); });
         });
}

void MirrorRunner::advance_transitions() {
    std::vector<Uuid> ids;
    size_t truncating = 0;
    for (const auto& [topic, mirror] :
         metadata::topics_of_mirror(context_.shard.image(), link_.name)) {
        if (mirroring::is_in_transition(mirror.state)) ids.push_back(topic->id);
        truncating += mirror.state == metadata::MirrorState::Truncating ? 1 : 0;
    }
    // The records that arrive after a cut need the source's present retention.
    if (std::exchange(truncating_, truncating) > truncating && leads_)
        refresh([](const RoundResult&) {});
    if (!leads_ || ids.empty() || std::exchange(is_advancing_, true)) return;
    const auto again = [this, alive = alive_.watch()](const std::vector<StepOutcome>&) {
        if (!alive) return;
        is_advancing_ = false;
        const env::Env& env = context_.shard.env();
        transition_timer_.arm(env.timers,
                              env.clock.now() + kMirrorTransitionBackoff.after(++idle_advances_),
                              [this] { advance_transitions(); });
    };
    survey_mirror_topics(
        context_, ids, [this, alive = alive_.watch(), again](const mirroring::Reports& reports) {
            if (!alive) return;
            std::vector<metadata::MirrorStep> steps;
            std::vector<std::string> cut;
            for (const auto& topic :
                 metadata::topics_of_mirror(context_.shard.image(), link_.name)) {
                auto step = mirroring::next_transition(topic, reports);
                if (!step) continue;
                if (step->kind == metadata::MirrorStep::Kind::FinishCut) cut.push_back(step->topic);
                steps.push_back(*std::move(step));
            }
            lower_group_offsets(
                context_, cut,
                [this, alive, again,
                 ready = std::move(steps)](const std::string& obstacle) mutable {
                    if (!alive) return;
                    cut_obstacle_ = obstacle;
                    const bool is_lowered = obstacle.empty();
                    std::erase_if(ready, [is_lowered](const metadata::MirrorStep& step) {
                        return !is_lowered && step.kind == metadata::MirrorStep::Kind::FinishCut;
                    });
                    submit_mirror_steps(context_.shard, link_.name, std::move(ready), again);
                });
        });
}

}  // namespace millrace::services
