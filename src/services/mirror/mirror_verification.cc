// src/services/mirror/mirror_verification.cc: the steps of a verification, in their order.
//
// The copy is looked at first, so a record that arrives meanwhile counts as lag and not as a loss.
// The groups come last, because they change until the source's consumers have stopped.
#include "services/mirror/mirror_verification.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/internal_topics.h"
#include "services/mirror/mirror_survey.h"

namespace millrace::services {
namespace {

using mirroring::Obstacle;
using Grade = mirroring::Finding::Grade;
using Scope = VerifyOptions::Scope;

constexpr Duration kCompareCallTime = seconds(10);
constexpr Duration kProgressInterval = seconds(2);
constexpr Duration kStorePause = milliseconds(500);
constexpr int kStoreAttempts = 6;
/// They include what the overlap check compares.
constexpr int64_t kProbedOffsets = 1'000;

int64_t offset_in(const SourceEnds& offsets, const TopicPartition& name) {
    const auto found = offsets.find(name);
    return found == offsets.end() ? -1 : found->second;
}

/// After the stop, nothing would delete these records.
void judge_late_start(const TopicPartition& name, const mirroring::PartitionReport& report,
                      int64_t source_start, mirroring::Findings& findings) {
    const int64_t start = std::min(source_start, report.high_watermark);
    if (report.log_start >= start) return;
    findings.add({Obstacle::Start, Grade::Behind, name.topic,
                  fmt::format("offsets {}-{} of {} were deleted in the source, but not yet here",
                              report.log_start, start - 1, name.to_string()),
                  "Resume the topic if it is paused. If it has a table, wait until that has these "
                  "records. Then repeat the command."});
}

}  // namespace

void Verification::add(Obstacle obstacle, Grade grade, std::string text, std::string fix) {
    findings_.add({obstacle, grade, "", std::move(text), std::move(fix)});
}

void Verification::start(MoveFunction<void()> on_done) {
    on_done_ = std::move(on_done);
    image_ = context_.shard.image_pointer();
    targets_ = metadata::topics_of_mirror(*image_, runner_.link().name);
    std::set<std::string> unknown = options_.topics;
    std::erase_if(targets_, [&](const metadata::MirroredTopic& target) {
        const bool is_chosen = unknown.erase(target.topic->name) > 0 || options_.topics.empty();
        return !is_chosen || (options_.is_for_promotion && target.mirror.is_writable());
    });
    for (const std::string& name : unknown) {
        add(Obstacle::Topics, Grade::Unknown, "the mirror has no copy of the topic " + name,
            "See: millrace mirror status " + runner_.link().name);
    }
    std::vector<Uuid> ids;
    for (const auto& [topic, mirror] : targets_) {
        ids.push_back(topic->id);
        if (!mirror.is_writable()) running_.insert(topic->name);
    }
    survey_mirror_topics(context_, ids, then(&Verification::read_source));
}

void Verification::read_source(mirroring::Reports reports) {
    reports_ = std::move(reports);
    std::set<std::string> names;
    for (const metadata::MirroredTopic& target : targets_)
        names.insert(target.topic->name);
    const auto wants_configs = [names, &runner = runner_, image = image_,
                                all = options_.topics.empty()](
                                   const std::string& name, const mirroring::SourceTopic& topic) {
        return names.contains(name) ||
               (all && mirroring::concerns(*image, runner.link(), runner.settings(), name, topic));
    };
    // A list of all topics omits those that the source's ACLs hide.
    if (options_.topics.empty()) names.merge(mirroring::named_topics(runner_.link()));
    read_source_topics(runner_.client(),
                       {{names.begin(), names.end()}, wants_configs, kVerifyingWitnesses},
                       then(&Verification::read_starts));
}

void Verification::read_starts(Result<mirroring::SourceView> view) {
    if (!view.ok()) {
        is_connected_ = false;
        add(Obstacle::Ends, Grade::Unknown, "cannot reach the source: " + view.status().message(),
            "Without the source, use: millrace mirror failover " + runner_.link().name);
        return finish();
    }
    view_ = *std::move(view);
    const std::string& cluster_id = context_.shard.cluster_id();
    if (options_.topics.empty()) {
        mirroring::judge_missing_topics(*image_, runner_.link(), runner_.settings(), view_.topics,
                                        cluster_id, findings_);
    }
    mirroring::SourceTopics comparable;
    for (const metadata::MirroredTopic& target : targets_) {
        const std::string& name = target.topic->name;
        const auto there = view_.topics.find(name);
        if (there != view_.topics.end() &&
            mirroring::has_reversed(there->second, target, cluster_id)) {
            findings_.note(name + ", because the source has failed it back");
            continue;
        }
        const bool is_same = mirroring::judge_topic(target, view_.topics, findings_);
        if (there == view_.topics.end() || !(is_same || options_.scope == Scope::Failures))
            continue;
        comparable.insert(*there);
        if (options_.scope == Scope::Ends || target.mirror.is_writable()) continue;
        mirroring::judge_configs(*image_, *target.topic, there->second, runner_.settings(),
                                 findings_);
        configs_ += there->second.configs_state == mirroring::SourceTopic::Configs::Read ? 1 : 0;
    }
    view_.topics = std::move(comparable);
    read_source_offsets(runner_.client(), view_.topics,
                        OffsetQuestion::of_all(OffsetQuestion::kStart),
                        then(&Verification::read_ends));
}

void Verification::read_ends(SourceEnds starts) {
    starts_ = std::move(starts);
    read_source_offsets(runner_.client(), view_.topics,
                        OffsetQuestion::of_all(OffsetQuestion::kEnd),
                        then(&Verification::read_log_ends));
}

void Verification::read_log_ends(SourceEnds ends) {
    ends_ = std::move(ends);
    read_source_log_ends(runner_.client(), view_.topics, then(&Verification::read_retained));
}

void Verification::read_retained(SourceEnds log_ends) {
    log_ends_ = std::move(log_ends);
    const int64_t now = context_.shard.env().clock.wall().value;
    const auto timestamp = [&](const TopicPartition& name) -> std::optional<int64_t> {
        const int64_t retention =
            mirroring::source_retention(view_.topics.at(name.topic), "retention.ms");
        const auto report = reports_.find(
            {image_->topics.find(std::string_view(name.topic))->id, name.partition.value});
        if (retention < 0 || report == reports_.end() ||
            report->second.log_start <= offset_in(starts_, name))
            return std::nullopt;
        return std::max<int64_t>(0, now - retention);
    };
    read_source_offsets(runner_.client(), view_.topics, {timestamp},
                        then(&Verification::plan_checks));
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): then() passes values
void Verification::plan_checks(SourceEnds retained) {
    for (const metadata::MirroredTopic& target : targets_) {
        if (!view_.topics.contains(target.topic->name)) continue;
        const metadata::MirrorNotes notes =
            metadata::mirror_notes_of(image_->configs.topic(target.topic->name));
        for (const auto& [index, state] : target.topic->partitions)
            plan_check(target, index, notes, retained);
    }
    if (options_.scope == Scope::Ends) return finish();
    if (parts_.empty()) return read_acls();
    if (options_.scope == Scope::Full) store_periodically();
    std::vector<NodeId> leaders;
    leaders.reserve(parts_.size());
    for (const auto& [leader, parts] : parts_)
        leaders.push_back(leader);
    for (const NodeId leader : leaders)
        run_next_part(leader);
}

void Verification::plan_check(const metadata::MirroredTopic& target, PartitionIndex index,
                              const metadata::MirrorNotes& notes, const SourceEnds& retained) {
    const TopicPartition name{target.topic->name, index};
    const mirroring::SourceTopic& source = view_.topics.at(name.topic);
    const mirroring::PartitionReport* report = mirroring::report_of(reports_, *target.topic, index);
    const auto settings = context_.shard.settings_for(name.topic);
    const config::TopicConfig& own = settings->topic;
    const mirroring::SourceOffsetsSeen seen{offset_in(starts_, name), offset_in(ends_, name),
                                            offset_in(log_ends_, name), offset_in(retained, name)};
    const std::optional<mirroring::ComparisonGoal> goal = mirroring::judge_ends(
        {target, index, report, source, seen, own.retention_bytes, own.retention_ms}, findings_);
    if (options_.is_for_promotion && report != nullptr && !notes.keeps_start)
        judge_late_start(name, *report, seen.start, findings_);
    const auto place = static_cast<size_t>(index.value);
    if (!goal || report == nullptr || options_.scope == Scope::Ends ||
        place >= source.partitions.size())
        return;
    const auto address = view_.brokers.find(source.partitions[place].leader);
    CheckTask task{target.topic->id, index.value, report->leader_epoch,
                   address == view_.brokers.end() ? mirroring::HostPort() : address->second, *goal};
    task.goal.is_copy_compacted = own.cleanup_compact;
    task.goal.seed = options_.seed + checks_.size() * 2;
    task.is_source_compacted = mirroring::source_has_policy(source, "compact");
    task.goal.may_source_be_compacted =
        task.is_source_compacted || source.configs_state != mirroring::SourceTopic::Configs::Read;
    task.goal.follows_keys = options_.is_for_promotion;
    if (!options_.restarts && !goal->is_whole)
        task.goal.verified = Offset(metadata::noted_at(notes.verified, index.value));
    if (options_.scope == Scope::Failures) {
        task.goal.verified = std::max(goal->end - kProbedOffsets, Offset(0));
        task.reads_on = target.mirror.failure.reason == "unreadable";
    }
    task.goal.is_whole = goal->is_whole || options_.scope != Scope::Samples;
    task.goal.suspect = Offset(metadata::noted_at(notes.suspects, index.value) - 1);
    bool is_from_suspect = false;
    if (task.goal.suspect != kNoOffset && !task.goal.is_whole &&
        (task.goal.is_copy_compacted || task.goal.may_source_be_compacted)) {
        // Only all later records show how its key ends.
        task.goal.is_whole = true;
        is_from_suspect = task.goal.suspect > std::max(task.goal.verified, task.goal.start);
        task.goal.verified = task.goal.suspect;
    }
    const NodeId leader = target.topic->partition(index)->leader;
    std::vector<Part>& parts = parts_[leader];
    if (parts.empty() || parts.back().checks.size() == kCheckTasksMax)
        parts.push_back({leader, {}});
    parts.back().checks.push_back(checks_.size());
    mirroring::ComparisonResult at_first = mirroring::RecordComparison(task.goal).result();
    at_first.is_done = false;
    checks_.push_back({&target, std::move(task), std::move(at_first), is_from_suspect});
}

// --- records

void Verification::run_next_part(NodeId leader) {
    const Part& part = parts_.at(leader).back();
    MirrorJson tasks = MirrorJson::array();
    for (const size_t check : part.checks)
        tasks.push_back(check_task_json(checks_[check].task));
    call_leader(part, {{"tasks", std::move(tasks)}, {"throttle", options_.throttle}});
}

void Verification::call_leader(const Part& part, MirrorJson body) {
    body["name"] = runner_.link().name;
    context_.cluster.call_service(
        part.leader, {"mirror.compare", mirror_body(std::move(body))}, kCompareCallTime,
        [this, alive = alive_.watch(), &part](const Result<ServiceResponse>& response) {
            if (alive) on_part(part, response);
        });
}

void Verification::on_part(const Part& part, const Result<ServiceResponse>& response) {
    const bool has_answer = response.ok() && response->error == ErrorCode::None;
    const MirrorJson state = has_answer ? parse_mirror_body(response->body) : MirrorJson();
    const MirrorJson& results = array_in(state, "results");
    for (size_t i = 0; i < part.checks.size(); ++i) {
        mirroring::ComparisonResult& result = checks_[part.checks[i]].result;
        if (i < results.size()) result = check_result_in(results[i]);
        if (has_answer || std::exchange(result.is_done, true)) continue;
        result.problem =
            fmt::format("broker {} has not compared it: {}", part.leader.value,
                        response.ok() ? response->body.substr(0, response->body.find('\n'))
                                      : response.status().message());
    }
    if (field_in(state, "done") == false)
        return call_leader(part, {{"job", field_in(state, "job")}});
    const NodeId leader = part.leader;
    parts_.at(leader).pop_back();
    if (!parts_.at(leader).empty()) return run_next_part(leader);
    parts_.erase(leader);
    if (!parts_.empty()) return;
    judge_checks();
    store_timer_.cancel();
    options_.scope == Scope::Failures ? finish() : store_results(kStoreAttempts);
}

void Verification::judge_checks() {
    for (const Check& check : checks_) {
        const TopicPartition name{check.target->topic->name, PartitionIndex(check.task.partition)};
        mirroring::judge_records(name, check.result, findings_);
        const mirroring::ComparisonGoal& goal = check.task.goal;
        if ((goal.is_whole || goal.follows_keys) && running_.contains(name.topic))
            mirroring::judge_undecided(name, check.result, findings_);
    }
}

void Verification::store_periodically() {
    const env::Env& env = context_.shard.env();
    store_timer_.arm(env.timers, env.clock.now() + kProgressInterval, [this] {
        store_progress([this](bool) {
            if (!parts_.empty()) store_periodically();
        });
    });
}

/// The samples of the next verification would miss a difference that is not stored.
void Verification::store_results(int attempts) {
    store_progress([this, attempts](bool is_stored) {
        const auto has_suspect = [](const Check& one) {
            return one.result.differs_from != kNoOffset;
        };
        if (is_stored || std::ranges::none_of(checks_, has_suspect)) return read_acls();
        if (attempts == 1) {
            add(Obstacle::Unread, Grade::Unknown,
                "the controller has not stored the result, so a promotion may miss it",
                "Check this cluster's controllers and their release, and repeat the command.");
            return read_acls();
        }
        const env::Env& env = context_.shard.env();
        store_timer_.arm(env.timers, env.clock.now() + kStorePause,
                         [this, attempts] { store_results(attempts - 1); });
    });
}

void Verification::note_result(const Check& check, const metadata::TopicImage& topic,
                               metadata::MirrorNotes& notes) const {
    const int32_t index = check.task.partition;
    const mirroring::ComparisonResult& result = check.result;
    const mirroring::ComparisonGoal& goal = check.task.goal;
    // A cut raises the leader epoch. A suspect is only read again, so it is harmless after one.
    const bool is_current =
        topic.partition(PartitionIndex(index))->leader_epoch.value == check.task.epoch;
    if (is_current && options_.scope == Scope::Full &&
        (options_.restarts || result.verified.value > metadata::noted_at(notes.verified, index)))
        metadata::note_at(notes.verified, index, result.verified.value);
    const int64_t stored = metadata::noted_at(notes.suspects, index);
    const bool has_cleared = is_current && result.is_done && result.problem.empty() &&
                             goal.suspect < goal.end && stored == goal.suspect.value + 1;
    if (result.differs_from != kNoOffset &&
        (has_cleared || stored == 0 || !result.difference.empty())) {
        metadata::note_at(notes.suspects, index, result.differs_from.value + 1);
    } else if (has_cleared && result.undecided == 0) {
        metadata::note_at(notes.suspects, index, 0);
    }
}

void Verification::store_progress(MoveFunction<void(bool)> done) {
    const metadata::Image& image = context_.shard.image();
    std::vector<metadata::MirrorStep> steps;
    for (size_t i = 0, end = 0; i < checks_.size(); i = end) {
        while (end < checks_.size() && checks_[end].target == checks_[i].target)
            ++end;
        const metadata::TopicImage* topic = image.topics.find(checks_[i].task.topic_id);
        if (topic == nullptr) continue;
        const metadata::MirrorNotes before =
            metadata::mirror_notes_of(image.configs.topic(topic->name));
        metadata::MirrorNotes after = before;
        for (; i < end; ++i)
            note_result(checks_[i], *topic, after);
        if (auto step = metadata::note_step(*topic, before, after))
            steps.push_back(*std::move(step));
    }
    submit_mirror_steps(context_.shard, runner_.link().name, std::move(steps),
                        [alive = alive_.watch(),
                         next = std::move(done)](const std::vector<StepOutcome>& outcomes) mutable {
                            if (!alive) return;
                            next(std::ranges::all_of(outcomes, [](const StepOutcome& one) {
                                return one.error == ErrorCode::None;
                            }));
                        });
}

// --- ACLs and groups

void Verification::read_acls() {
    if (options_.scope == Scope::Failures) return finish();
    if (running_.empty()) {
        findings_.note("group offsets, configs and ACLs, because no topic is being copied");
        return finish();
    }
    mirroring::note_exclusions(runner_.link(), findings_);
    if (runner_.settings().acls)
        return read_source_acls(runner_.client(), view_.witnesses, then(&Verification::judge_acls));
    findings_.note("ACLs, because the mirror has acls=false");
    copy_groups();
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): then() passes values
void Verification::judge_acls(Result<std::vector<metadata::AclImage>> acls) {
    const auto* service = mirroring::hosted_service(runner_.client().any_broker().host);
    if (service != nullptr) {
        add(Obstacle::Acls, Grade::Unknown,
            fmt::format("the {} of {} are no ACLs, and are not copied", service->other_permissions,
                        service->name),
            "Add ACLs for them here: millrace acl add");
    }
    if (acls.status().errc() == Errc::Unsupported) {
        findings_.note("ACLs, because the source has no authorizer");
    } else if (!acls.ok()) {
        add(Obstacle::Acls, Grade::Unknown,
            "cannot list the source's ACLs: " + acls.status().message(),
            "Allow the mirror's principal Describe on the cluster.");
    } else {
        acls_ = std::ssize(*acls);
        const auto step =
            mirroring::acl_step(context_.shard.image(), runner_.link(), runner_.settings(), *acls,
                                running_, runner_.source_groups());
        if (step) {
            add(Obstacle::Acls, Grade::Behind,
                fmt::format("{} ACLs of the source are not copied, and {} revoked ones not removed",
                            step->acls.size(), step->names.size()),
                "Wait for the next refresh. `millrace mirror status` warns of refused ACLs.");
        }
        if (!enforces_acls(context_.shard))
            add(Obstacle::Acls, Grade::Differs, kAclsNotEnforced, "Set that key on all nodes.");
    }
    copy_groups();
}

/// Their coordinators compare each offset, and commit those that are behind.
void Verification::copy_groups() {
    if (options_.is_for_promotion) runner_.release_offsets(running_);
    runner_.copy_groups(then(&Verification::judge_groups));
}

void Verification::judge_groups(const RoundResult& round) {
    // This cluster may still be creating or loading __consumer_offsets.
    if (!round.obstacle.empty() && round.gaps.problem.empty() && round.offsets > 0 &&
        ++group_rounds_ < kStoreAttempts) {
        const env::Env& env = context_.shard.env();
        return store_timer_.arm(env.timers, env.clock.now() + kStorePause,
                                [this] { copy_groups(); });
    }
    const std::string look = "See: millrace mirror status " + runner_.link().name;
    if (!round.connection.ok())
        add(Obstacle::Groups, Grade::Unknown,
            "cannot list the groups: " + round.connection.message(), look);
    if (!round.obstacle.empty()) add(Obstacle::Groups, Grade::Unknown, round.obstacle, look);
    if (!round.gaps.doubt.empty())
        add(Obstacle::Groups, Grade::Unknown, round.gaps.doubt, round.gaps.fix);
    for (const auto& [topic, text] : round.gaps.unsettled) {
        if (!running_.contains(topic)) continue;
        findings_.add(
            {Obstacle::Groups, Grade::Behind, topic, text, "Stop the group's consumers."});
    }
    group_offsets_ = round.offsets;
    for (const auto& [group, topic] : round.differing) {
        if (!running_.contains(topic)) continue;
        differing_.emplace(group, topic);
        findings_.note(fmt::format("the group {} for {}, which has members or higher offsets here",
                                   group, topic));
    }
    finish();
}

// --- results

void Verification::finish() {
    MoveFunction<void()> done = std::exchange(on_done_, nullptr);
    // A result for some topics does not replace one for all, unless it is a difference.
    if ((options_.scope == Scope::Samples || options_.scope == Scope::Full) &&
        (options_.topics.empty() || findings_.worst() == Grade::Differs))
        runner_.on_verified(summary());
    done();
}

MirrorJson Verification::summary() const {
    constexpr size_t kSummarizedMax = 10;
    int64_t records = 0;
    int64_t bytes = 0;
    int64_t undecided = 0;
    int64_t whole = 0;
    int64_t schemas = -1;
    for (const Check& check : checks_) {
        records += check.result.records;
        bytes += check.result.bytes;
        undecided += check.result.undecided;
        if (check.result.is_done && check.result.verified >= check.task.goal.end)
            whole += check.is_from_suspect ? 0 : 1;
        if (check.target->topic->name == internal_topics::kSchemas) schemas = check.result.records;
    }
    size_t partitions = 0;
    for (const metadata::MirroredTopic& target : targets_)
        partitions += target.topic->partitions.size();
    const auto count = [](int64_t number) {
        return number < 0 ? MirrorJson() : MirrorJson(number);
    };
    MirrorJson shown = MirrorJson::array();
    for (const mirroring::Finding& finding : findings_.listed()) {
        if (shown.size() < kSummarizedMax) shown.push_back(finding.text);
    }
    const std::optional<Grade> worst = findings_.worst();
    return {{"result", worst ? mirroring::grade_name(*worst) : "equal"},
            {"timeMs", context_.shard.env().clock.wall().value},
            {"full", options_.scope == Scope::Full},
            {"seed", options_.seed},
            {"topics", targets_.size()},
            {"partitions", partitions},
            {"wholePartitions", whole},
            {"records", records},
            {"undecidedRecords", undecided},
            {"bytes", bytes},
            {"schemaRecords", count(schemas)},
            {"configuredTopics", configs_},
            {"groupOffsets", count(group_offsets_)},
            {"acls", count(acls_)},
            {"firstFindings", std::move(shown)}};
}

MirrorJson Verification::state() const {
    if (on_done_) {
        double all = 0;
        double left = 0;
        int64_t bytes = 0;
        for (const Check& check : checks_) {
            const mirroring::ComparisonGoal& goal = check.task.goal;
            const auto size = static_cast<double>(
                goal.is_whole ? std::max<int64_t>(1, goal.end - std::max(goal.start, goal.verified))
                              : 1);
            all += size;
            if (!check.result.is_done)
                left += goal.is_whole ? std::min(size, static_cast<double>(check.result.left)) : 1;
            bytes += check.result.bytes;
        }
        return {{"done", false}, {"progress", all == 0 ? 0 : 1 - left / all}, {"bytes", bytes}};
    }
    MirrorJson report = summary();
    report.erase("firstFindings");
    report["connected"] = is_connected_;
    report["obstacles"] = MirrorJson::object();
    for (const auto& [obstacle, count] : findings_.counts())
        report["obstacles"][mirroring::obstacle_name(obstacle)] = count;
    report["findings"] = MirrorJson::array();
    for (const mirroring::Finding& one : findings_.listed()) {
        report["findings"].push_back(
            {{"obstacle", mirroring::obstacle_name(one.obstacle)},
             {"result", mirroring::grade_name(one.grade)},
             {"topic", one.topic.empty() ? MirrorJson() : MirrorJson(one.topic)},
             {"text", one.text},
             {"fix", one.fix}});
    }
    report["notCompared"] = findings_.notes();
    int64_t gap = 0;
    for (const auto& [key, leader] : reports_) {
        const metadata::TopicImage* topic = image_->topics.find(key.first);
        if (topic == nullptr) continue;
        const TopicPartition name{topic->name, PartitionIndex(key.second)};
        gap = std::max(gap, std::max(offset_in(ends_, name), offset_in(log_ends_, name)) -
                                leader.high_watermark);
    }
    return {{"done", true},
            {"report", std::move(report)},
            {"differing", differing_},
            {"largestLag", gap}};
}

std::vector<metadata::MirrorStep> Verification::recoveries() const {
    std::map<Uuid, size_t> proven;  // partitions
    for (const Check& check : checks_) {
        const metadata::MirrorTopic& mirror = check.target->mirror;
        const Uuid& id = view_.topics.at(check.target->topic->name).id;
        const int64_t end = reports_.at({check.task.topic_id, check.task.partition}).high_watermark;
        const TopicPartition name{check.target->topic->name, PartitionIndex(check.task.partition)};
        if (offset_in(ends_, name) >= end &&
            mirroring::disproves_failure(mirror, id, end, check.result))
            ++proven[check.task.topic_id];
    }
    std::vector<metadata::MirrorStep> steps;
    for (const auto& [topic, mirror] : targets_) {
        if (proven[topic->id] < topic->partitions.size()) continue;
        steps.push_back(
            metadata::MirrorStep::in_epochs(metadata::MirrorStep::Kind::Recover, *topic));
        steps.back().origin = {mirror.origin.cluster_id, view_.topics.at(topic->name).id};
        steps.back().failure = mirror.failure;
    }
    return steps;
}

}  // namespace millrace::services
