// src/services/mirror/mirror_actions.cc: from an operator's command to the controller's steps.
#include "services/mirror/mirror_actions.h"

#include <fmt/core.h>

#include <algorithm>

#include "services/mirror/mirror_setup.h"
#include "services/mirror/mirror_survey.h"

namespace millrace::services {
namespace {

using metadata::MirrorState;
using metadata::MirrorStep;

constexpr int64_t kOffsetGapMax = int64_t{1} << 50;

/// `later` follows when `steps` have succeeded.
void commit_action(broker::Shard& shard, const std::string& link, std::vector<MirrorStep> steps,
                   std::vector<MirrorStep> later, Respond respond) {
    submit_mirror_steps(shard, link, std::move(steps),
                        [&shard, link, next = std::move(later), then = std::move(respond)](
                            const std::vector<StepOutcome>& outcomes) mutable {
                            for (const StepOutcome& outcome : outcomes) {
                                if (outcome.error != ErrorCode::None)
                                    return then(step_refusal(outcome));
                            }
                            if (next.empty()) return then({ErrorCode::None, mirror_body({})});
                            commit_action(shard, link, std::move(next), {}, std::move(then));
                        });
}

struct ResyncPlan {
    std::vector<MirrorStep> steps;
    std::vector<MirrorStep> creations;
    MirrorJson discarded = MirrorJson::array();
};

/// The copy may be the last one, so the source must have the topic.
std::optional<ServiceResponse> plan_resync(const MirrorRunner& runner,
                                           const metadata::MirroredTopic& target,
                                           const mirroring::SourceTopics& source,
                                           const mirroring::Reports& reports, ResyncPlan& plan) {
    const metadata::TopicImage& topic = *target.topic;
    const auto there = source.find(topic.name);
    auto creation = there == source.end()
                        ? std::nullopt
                        : mirroring::add_topic_step(runner.link(), runner.settings(), topic.name,
                                                    there->second);
    if (!creation) {
        return mirror_refusal(
            ErrorCode::PolicyViolation,
            fmt::format("the source does not have {}, so this copy may be the last one",
                        topic.name),
            fmt::format("To keep it: millrace mirror failover {} {}. Otherwise delete the topic.",
                        runner.link().name, topic.name));
    }
    const metadata::MirrorFailure& failure = target.mirror.failure;
    std::vector<int64_t> cuts;
    for (const auto& [index, state] : topic.partitions)
        cuts.push_back(failure.partitions.empty() ||
                               std::ranges::count(failure.partitions, index.value) > 0
                           ? 0
                           : -1);
    if (const std::string why = why_not_cut(topic, cuts, reports); !why.empty()) {
        return mirror_refusal(
            ErrorCode::PolicyViolation, why,
            "If it has a leader, delete the topic here. The mirror then copies it whole.");
    }
    for (const auto& [index, state] : topic.partitions) {
        const mirroring::PartitionReport& report = *mirroring::report_of(reports, topic, index);
        if (cuts[static_cast<size_t>(index.value)] < 0 || report.log_start == report.log_end)
            continue;
        plan.discarded.push_back(
            offsets_json(topic.name, index.value, report.log_start, report.log_end));
    }
    if (failure.reason != "recreated" && failure.reason != "deleted") {
        plan.steps.push_back(MirrorStep::of(MirrorStep::Kind::Resync, topic));
        return std::nullopt;
    }
    // Its brokers keep the directories with the suffix -stray.
    plan.steps.push_back(MirrorStep::of(MirrorStep::Kind::RemoveTopic, topic));
    creation->names = {topic.name};
    plan.creations.push_back(*std::move(creation));
    return std::nullopt;
}

void resync_topics(const MirrorContext& context, const std::weak_ptr<MirrorRunner>& owner,
                   const std::vector<Uuid>& ids, const std::set<std::string>& names,
                   const MirrorJson& body, Respond respond) {
    auto with_reports = [context, owner, names, body,
                         then = std::move(respond)](mirroring::Reports reports) mutable {
        const std::shared_ptr<MirrorRunner> alive = owner.lock();
        if (!alive) return;
        auto with_source =
            [context, &runner = *alive, names, body, known = std::move(reports),
             last = std::move(then)](const Result<mirroring::SourceView>& source) mutable {
                if (!source.ok()) return last(source_refusal(source.status()));
                ResyncPlan plan;
                for (const auto& target :
                     metadata::topics_of_mirror(context.shard.image(), runner.link().name)) {
                    if (!names.contains(target.topic->name) ||
                        target.mirror.state != MirrorState::Failed)
                        continue;
                    if (auto refusal = plan_resync(runner, target, source->topics, known, plan))
                        return last(*std::move(refusal));
                }
                if (field_in(body, "dryRun") == true)
                    return last({ErrorCode::None, mirror_body({{"removed", plan.discarded}})});
                if (auto refusal = refuse_unlisted(plan.discarded, field_in(body, "removed")))
                    return last(*std::move(refusal));
                commit_action(context.shard, runner.link().name, std::move(plan.steps),
                              std::move(plan.creations), std::move(last));
            };
        read_source_topics(alive->client(),
                           {{},
                            [names](const std::string& name, const mirroring::SourceTopic&) {
                                return names.contains(name);
                            }},
                           std::move(with_source));
    };
    survey_mirror_topics(context, ids, std::move(with_reports));
}

/// A resync may create a topic, which nobody must read before its denials are in force.
void resync_after_acls(const MirrorContext& context, const std::shared_ptr<MirrorRunner>& runner,
                       std::vector<Uuid> ids, std::set<std::string> names, const MirrorJson& body,
                       Respond respond) {
    runner->refresh([context, owner = std::weak_ptr(runner), topic_ids = std::move(ids),
                     topics = std::move(names), body,
                     then = std::move(respond)](const RoundResult& round) mutable {
        if (!round.connection.ok()) return then(source_refusal(round.connection));
        if (round.are_acls_in_force)
            return resync_topics(context, owner, topic_ids, topics, body, std::move(then));
        then(mirror_conflict("the source's ACLs are not in force here: " + round.obstacle,
                             "Allow the mirror's principal Describe on the source's cluster, "
                             "and repeat the command."));
    });
}

}  // namespace

void serve_mirror_change(const MirrorContext& context, const std::shared_ptr<MirrorRunner>& runner,
                         const MirrorJson& body, Respond respond) {
    const std::string action = text_in(body, "action");
    const std::string link = runner->link().name;
    if (action == "delete") {
        return commit_action(context.shard, link, {{MirrorStep::Kind::DeleteLink}}, {},
                             std::move(respond));
    }
    const int64_t gap = number_in(field_in(body, "offsetGap"));
    const std::map<std::string, MirrorStep::Kind> kinds = {{"pause", MirrorStep::Kind::Pause},
                                                           {"resume", MirrorStep::Kind::Resume},
                                                           {"stop", MirrorStep::Kind::Stop},
                                                           {"resync", MirrorStep::Kind::Resync}};
    if (!kinds.contains(action) || gap < 0 || gap > kOffsetGapMax) {
        return respond(mirror_refusal(ErrorCode::InvalidRequest,
                                      "the action or the offset gap is invalid",
                                      fmt::format("Use a gap from 0 to {}.", kOffsetGapMax)));
    }
    std::set<std::string> names;
    for (const MirrorJson& name : array_in(body, "topics")) {
        if (name.is_string()) names.insert(name.get<std::string>());
    }
    std::vector<MirrorStep> steps;
    std::vector<Uuid> ids;
    // First, so that no topic is added after the command has looked for the last time.
    if (field_in(body, "closes") == true) steps.push_back({MirrorStep::Kind::CloseLink});
    for (const auto& [topic, mirror] : metadata::topics_of_mirror(context.shard.image(), link)) {
        if (!names.contains(topic->name)) continue;
        steps.push_back(MirrorStep::of(kinds.at(action), *topic));
        steps.back().number = gap;
        ids.push_back(topic->id);
    }
    if (ids.size() < names.size()) {
        return respond(
            mirror_refusal(ErrorCode::RequestTimedOut,
                           "this broker does not know all of these topics as part of the mirror",
                           "Repeat the command."));
    }
    if (action == "resync" && runner->settings().acls) {
        return resync_after_acls(context, runner, std::move(ids), std::move(names), body,
                                 std::move(respond));
    }
    if (action == "resync") {
        return resync_topics(context, runner, ids, names, body, std::move(respond));
    }
    commit_action(context.shard, link, std::move(steps), {}, std::move(respond));
}

}  // namespace millrace::services
