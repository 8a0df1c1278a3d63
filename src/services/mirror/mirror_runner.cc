// src/services/mirror/mirror_runner.cc: the rounds of a mirror, and its topics, configs and ACLs.
#include "services/mirror/mirror_runner.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/backoff.h"
#include "millrace/base/internal_topics.h"
#include "millrace/base/log.h"
#include "millrace/env/clock.h"
#include "services/mirror/mirror_survey.h"
#include "services/mirror/mirror_verification.h"

namespace millrace::services {
namespace {

using metadata::MirrorState;
using metadata::MirrorStep;

constexpr LogChannel kMirrorRunnerLog{"mirror"};
constexpr Backoff kMirrorRoundBackoff{milliseconds(250), seconds(30)};
constexpr size_t kMirrorWarningsMax = 100;

}  // namespace

MirrorRunner::MirrorRunner(MirrorContext context, metadata::MirrorLink link)
    : context_(context), link_(std::move(link)), client_(context.shard, link_) {
    if (auto parsed = mirroring::Settings::parse(link_.settings); parsed.ok()) {
        settings_ = *std::move(parsed);
    }
}

MirrorRunner::~MirrorRunner() = default;

void MirrorRunner::on_image(metadata::MirrorLink link, bool leads) {
    const bool is_altered =
        link.settings != link_.settings || link.finds_topics != link_.finds_topics;
    link_ = std::move(link);
    if (is_altered) {
        existing_.clear();
        if (auto parsed = mirroring::Settings::parse(link_.settings); parsed.ok()) {
            settings_ = *std::move(parsed);
        }
    }
    // Another broker copies newer offsets meanwhile, which the held ones must not replace.
    if (held_ && leads != leads_) held_->is_outdated = true;
    leads_ = leads;
    if (!leads_) return;
    const env::Env& env = context_.shard.env();
    for (Rounds* rounds : {&refreshes_, &group_copies_}) {
        if (!is_altered && (rounds->is_running || rounds->timer.is_armed())) continue;
        rounds->timer.arm(env.timers, env.clock.now(), [this, rounds] { begin(*rounds, nullptr); });
    }
    idle_advances_ = 0;
    transition_timer_.arm_if_earlier(env.timers, env.clock.now(),
                                     [this] { advance_transitions(); });
    look_timer_.arm_if_earlier(env.timers, env.clock.now() + seconds(1),
                               [this] { look_periodically(); });
}

bool MirrorRunner::has_work() const {
    return link_.finds_topics ||
           std::ranges::any_of(metadata::topics_of_mirror(context_.shard.image(), link_.name),
                               [](const auto& topic) { return !topic.mirror.is_writable(); });
}

std::vector<Uuid> MirrorRunner::topic_ids() const {
    std::vector<Uuid> ids;
    for (const auto& [topic, mirror] :
         metadata::topics_of_mirror(context_.shard.image(), link_.name))
        ids.push_back(topic->id);
    return ids;
}

// --- rounds

void MirrorRunner::begin(Rounds& rounds, RoundDone done) {
    constexpr size_t kWaitingMax = 256;
    if (done && rounds.waiting.size() < kWaitingMax) rounds.waiting.push_back(std::move(done));
    if (&rounds == &group_copies_ && !rounds.is_running && !leads_) held_.reset();
    if (rounds.is_running || (rounds.waiting.empty() && !(leads_ && has_work()))) return;
    rounds.is_running = true;
    rounds.timer.cancel();
    rounds.served = std::exchange(rounds.waiting, {});
    (this->*rounds.run)();
}

void MirrorRunner::end(Rounds& rounds, RoundResult result) {
    result.warnings.resize(std::min(result.warnings.size(), kMirrorWarningsMax));
    if (!result.obstacle.empty() && rounds.obstacles > 0 &&
        std::ranges::count(result.warnings, result.obstacle) == 0)
        result.warnings.push_back(result.obstacle);
    for (const std::string& warning : result.warnings) {
        if (std::ranges::count(rounds.last.warnings, warning) > 0) continue;
        log_warn(kMirrorRunnerLog, "mirror {}: {}", link_.name, warning);
    }
    if (!result.connection.ok()) result.warnings = rounds.last.warnings;
    rounds.obstacles = result.connection.ok() && result.obstacle.empty() ? 0 : rounds.obstacles + 1;
    Duration pause = settings_.*rounds.interval;
    if (rounds.obstacles > 0 || result.has_new_partitions) {
        pause = std::min(pause, kMirrorRoundBackoff.after(rounds.obstacles));
    }
    rounds.last = result;
    rounds.is_running = false;
    const env::Env& env = context_.shard.env();
    rounds.timer.arm(env.timers, env.clock.now() + (rounds.waiting.empty() ? pause : Duration()),
                     [this, &rounds] { begin(rounds, nullptr); });
    for (RoundDone& done : std::exchange(rounds.served, {}))
        done(result);
}

// --- topics, configs and ACLs

void MirrorRunner::run_refresh() {
    std::vector<std::string> expected;
    for (const auto& [topic, mirror] :
         metadata::topics_of_mirror(context_.shard.image(), link_.name)) {
        if (!mirror.is_writable()) expected.push_back(topic->name);
    }
    const auto concerns = [this](const std::string& name, const mirroring::SourceTopic& topic) {
        return mirroring::concerns(context_.shard.image(), link_, settings_, name, topic);
    };
    read_source_topics(client_, {std::move(expected), concerns},
                       [this](Result<mirroring::SourceView> view) {
                           if (!view.ok()) return end(refreshes_, {view.status()});
                           settings_.acls ? refresh_acls(*std::move(view))
                                          : refresh_topics(std::move(view->topics), {}, true);
                       });
}

/// Before the topics, so that none can be read without its denials.
void MirrorRunner::refresh_acls(mirroring::SourceView view) {
    read_source_acls(
        client_, view.witnesses,
        [this, source = std::move(view.topics)](
            const Result<std::vector<metadata::AclImage>>& acls) mutable {
            RoundResult result;
            if (!acls.ok()) {
                const std::string text = "cannot copy ACLs: " + acls.status().message();
                const bool has_none = acls.status().errc() == Errc::Unsupported;
                if (acls.status().errc() != Errc::Busy) result.warnings.push_back(text);
                if (!has_none) result.obstacle = text;
                return refresh_topics(std::move(source), std::move(result), has_none);
            }
            if (!enforces_acls(context_.shard)) result.warnings.emplace_back(kAclsNotEnforced);
            const metadata::Image& image = context_.shard.image();
            std::set<std::string> names;
            for (const auto& [name, topic] : source) {
                const auto mirror = metadata::mirror_of(image.configs.topic(name));
                const bool is_taken = image.topics.find(std::string_view(name)) != nullptr &&
                                      (!mirror || mirror->link != link_.name);
                if (!is_taken && mirroring::concerns(image, link_, settings_, name, topic))
                    names.insert(name);
            }
            auto step = mirroring::acl_step(image, link_, settings_, *acls, names, source_groups_);
            if (!step) return refresh_topics(std::move(source), std::move(result), true);
            if (std::max(step->acls.size(), step->names.size()) >=
                metadata::kMirrorChangeRecordsMax / 2) {
                result.obstacle = "more ACLs are still to be copied";
            }
            submit_mirror_steps(
                context_.shard, link_.name, {*std::move(step)},
                [this, alive = alive_.watch(), read = std::move(source),
                 so_far = std::move(result)](const std::vector<StepOutcome>& outcomes) mutable {
                    if (!alive) return;
                    if (outcomes.front().error != ErrorCode::None) {
                        so_far.obstacle = "cannot copy ACLs: " + outcomes.front().message;
                    }
                    const bool are_in_force = so_far.obstacle.empty();
                    refresh_topics(std::move(read), std::move(so_far), are_in_force);
                });
        });
}

void MirrorRunner::note_existing(const mirroring::SourceTopics& topics) {
    const metadata::Image& image = context_.shard.image();
    existing_.clear();
    for (const auto& [name, topic] : topics) {
        if (mirroring::concerns(image, link_, settings_, name, topic) &&
            !own_copies_.contains(name) && mirroring::topic_in_the_way(image, name) != nullptr) {
            existing_.insert(name);
        }
    }
}

void MirrorRunner::refresh_topics(mirroring::SourceTopics topics, RoundResult result,
                                  bool adds_topics) {
    result.are_acls_in_force = adds_topics;
    own_copies_.clear();
    for (const auto& [name, topic] : topics) {
        if (mirroring::is_copy_of(context_.shard.cluster_id(), topic)) own_copies_.insert(name);
    }
    note_existing(topics);
    probe_failures(topics);
    std::vector<Uuid> schemas;
    const auto* topic =
        context_.shard.image().topics.find(std::string_view(internal_topics::kSchemas));
    if (topic != nullptr && settings_.schemas && topic->partitions.size() == 1)
        schemas.push_back(topic->id);
    survey_mirror_topics(
        context_, schemas,
        [this, alive = alive_.watch(), adds_topics, source = std::move(topics),
         so_far = std::move(result)](const mirroring::Reports& reports) mutable {
            if (!alive) return;
            const bool is_empty = !reports.empty() && reports.begin()->second.log_end == 0;
            mirroring::RefreshOutput out;
            topic_refresh_.on_source(context_.shard.image(), link_, settings_, source,
                                     {context_.shard.env().clock.now(), context_.shard.cluster_id(),
                                      is_empty, adds_topics},
                                     out);
            confirm_refresh(std::move(out), std::move(so_far));
        });
}

void MirrorRunner::confirm_refresh(mirroring::RefreshOutput out, RoundResult result) {
    const std::vector<Uuid> ids = mirroring::topics_to_confirm(context_.shard.image(), out);
    survey_mirror_topics(context_, ids,
                         [this, alive = alive_.watch(), planned = std::move(out),
                          so_far = std::move(result)](const mirroring::Reports& reports) mutable {
                             if (!alive) return;
                             mirroring::hold_back_unconfirmed(context_.shard.image(), reports,
                                                              planned);
                             submit_refresh(std::move(planned), std::move(so_far));
                         });
}

void MirrorRunner::submit_refresh(mirroring::RefreshOutput out, RoundResult result) {
    result.warnings.insert(result.warnings.end(), out.warnings.begin(), out.warnings.end());
    if (!out.is_complete && result.obstacle.empty())
        result.obstacle = "the source has not described all its topics";
    std::vector<std::pair<MirrorStep::Kind, std::string>> asked;
    for (const MirrorStep& step : out.steps) {
        asked.emplace_back(step.kind, step.topic);
        if (step.kind != MirrorStep::Kind::Fail) continue;
        log_error(kMirrorRunnerLog, "mirror {}: the topic {} has failed ({}): {}", link_.name,
                  step.topic, step.failure.reason, step.failure.cause);
    }
    auto done = [this, alive = alive_.watch(), steps = std::move(asked),
                 all = std::move(result)](const std::vector<StepOutcome>& outcomes) mutable {
        if (!alive) return;
        for (size_t i = 0; i < steps.size(); ++i) {
            const auto& [kind, topic] = steps[i];
            const StepOutcome& outcome = outcomes[i];
            const std::string text = fmt::format(
                "{}: {}", topic,
                outcome.message.empty() ? error_code_name(outcome.error) : outcome.message);
            if (outcome.error != ErrorCode::None &&
                outcome.error != ErrorCode::TopicAlreadyExists) {
                all.obstacle = text;
                continue;
            }
            if (kind != MirrorStep::Kind::Configure) all.has_new_partitions = true;
            if (outcome.error == ErrorCode::None && !outcome.message.empty())
                all.warnings.push_back(text);
        }
        end(refreshes_, std::move(all));
    };
    submit_mirror_steps(context_.shard, link_.name, std::move(out.steps), std::move(done));
}

}  // namespace millrace::services
