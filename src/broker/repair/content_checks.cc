// src/broker/repair/content_checks.cc: asks the replicas for each round, and reports the verdict.
#include "broker/repair/content_checks.h"

#include <algorithm>

#include "broker/follow_rules.h"
#include "broker/repair/log_repair.h"
#include "millrace/base/backoff.h"
#include "millrace/base/internal_topics.h"
#include "millrace/base/log.h"
#include "millrace/base/text.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/storage/record_removal.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kContentLog{"repair"};
constexpr Backoff kDigestPollPause{milliseconds(2), milliseconds(500)};
constexpr const char* kNotLeading = "the broker does not lead the partition";

std::optional<storage::DigestGoal> committed_offsets(Shard& owner, const ContentChecks::Key& key) {
    Partition* partition = owner.log_repair().online(key);
    if (partition == nullptr || !partition->is_leader()) return std::nullopt;
    const storage::Log& log = partition->log();
    const Offset end = partition->high_watermark();
    return storage::DigestGoal{{log.local_start_offset(), end}, log.config().cleanup_compact, end};
}

using Expiry = storage::PrefixRounds::Expiry;

struct ServedStart {
    storage::OffsetRange offsets;
    Expiry expiry = Expiry::Never;
};

/// The leader's offsets below a follower's log start, unless its own retention will delete them.
ServedStart served_below(Shard& owner, const ContentChecks::Key& key, Offset start) {
    Partition* partition = owner.log_repair().online(key);
    // Later records of that topic replace the earlier ones.
    if (partition == nullptr || partition->name().topic == internal_topics::kShareState) return {};
    storage::Log& log = partition->log();
    if (storage::retention_explains(log, start, log.log_end_offset(), owner.env().clock.wall()))
        return {};
    ServedStart served{{log.log_start_offset(), std::min(start, log.log_end_offset())}};
    if (has_retention_limit(log.config()))
        served.expiry =
            log.log_start_offset() < log.local_start_offset() ? Expiry::Remote : Expiry::Local;
    return served;
}
}  // namespace

ContentCheck ContentChecks::ask(const Key& key, int64_t id) {
    auto job =
        std::ranges::find_if(jobs_, [&](const Job& one) { return one.key == key && one.id == id; });
    if (!run_) wait({}, &ContentChecks::begin_next);
    if (job == jobs_.end() && jobs_.size() == kJobsMax) {
        ++counts_.not_compared;
        return {.state = ContentCheck::State::NotCompared, .reason = "too many comparisons wait"};
    }
    if (job == jobs_.end()) job = jobs_.insert(job, {key, id});
    job->asked_at = shard_.env().clock.now();
    ContentCheck check = job->check;
    if (check.state != ContentCheck::State::Running) jobs_.erase(job);
    return check;
}

void ContentChecks::forget_absent() {
    std::erase_if(unfinished_, [this](const auto& entry) {
        return shard_.image().topics.find(entry.first.first) == nullptr;
    });
}

bool ContentChecks::is_abandoned(const Job& job) const {
    if (kind_ != DigestRequest::Kind::Urgent)
        return job.check.state != ContentCheck::State::Running;
    return shard_.env().clock.now() >= job.asked_at + kDigestInterestLasts;
}

void ContentChecks::wait(Duration time, void (ContentChecks::*step)()) {
    timer_.arm_if_earlier(shard_.env().timers, shard_.env().clock.now() + time,
                          [this, step] { (this->*step)(); });
}

void ContentChecks::begin_next() {
    MILLRACE_ASSERT(!run_, "one check runs at a time");
    jobs_.remove_if([this](const Job& job) { return is_abandoned(job); });
    const auto job = std::ranges::find_if(
        jobs_, [](const Job& one) { return one.check.state == ContentCheck::State::Running; });
    if (job == jobs_.end()) return;
    const Key key = job->key;
    run_.emplace(Run{&*job});
    const auto* state = shard_.image().topics.partition(key.first, key.second);
    if (state == nullptr || state->leader != shard_.config().node_id)
        return end(ContentCheck::State::NotCompared, kNotLeading);
    run_->name =
        TopicPartition{shard_.image().topics.find(key.first)->name, key.second}.to_string();
    run_->request = {kind_, key, state->leader_epoch};
    for (const NodeId id : state->replicas) {
        if (state->in_isr(id)) run_->replicas.emplace(id, Replica());
        if (!state->in_isr(id)) job->check.left_out[id] = "it is not in sync";
    }
    shard_.shards().call<std::optional<storage::DigestGoal>>(
        shard_.shards().owner(key.first, key.second),
        [key](Shard& owner) { return committed_offsets(owner, key); },
        [this, alive = alive_.watch()](std::optional<storage::DigestGoal> whole) {
            if (!alive) return;
            if (!whole) return end(ContentCheck::State::NotCompared, kNotLeading);
            if (const auto rest = unfinished_.extract(run_->job->key); !rest.empty())
                whole->offsets.begin = std::max(whole->offsets.begin, rest.mapped());
            run_->rounds.emplace(
                *whole, kind_ == DigestRequest::Kind::Paced ? kPacedRoundsMax : kUrgentRoundsMax);
            if (whole->end == Offset(0)) return end(ContentCheck::State::Same);
            kind_ == DigestRequest::Kind::Prefix ? begin_prefix_round() : begin_round();
        });
}

void ContentChecks::begin_round() {
    using Verdict = storage::DigestRounds::Verdict;
    switch (run_->rounds->verdict()) {
        case Verdict::Same:
            return kind_ == DigestRequest::Kind::Paced ? end(ContentCheck::State::Same)
                                                       : begin_prefix_round();
        case Verdict::Different:
            return report(run_->rounds->offsets(), run_->rounds->differing(),
                          "with other contents");
        case Verdict::SameByKey:
            return end(ContentCheck::State::NotCompared,
                       "the batches differ, perhaps by an earlier compaction; each key has the "
                       "same last value");
        case Verdict::Undecided:
            if (kind_ == DigestRequest::Kind::Paced)
                unfinished_[run_->job->key] = run_->rounds->goal().offsets.begin;
            return end(ContentCheck::State::NotCompared,
                       "the log has too many keys, or keeps changing");
        case Verdict::Running: break;
    }
    run_->request.goal = run_->rounds->goal();
    ask_all();
}

void ContentChecks::ask_all() {
    run_->request.id = ++last_id_;
    run_->polls = 0;
    for (auto& [id, replica] : run_->replicas)
        replica = {.heard_at = shard_.env().clock.now()};
    on_polled();
}

void ContentChecks::poll() {
    std::vector<NodeId> waiting;
    for (const auto& [id, replica] : run_->replicas) {
        if (!replica.response.is_answer()) waiting.push_back(id);
    }
    run_->calls = waiting.size();
    const wire::ServiceRequest request{kLogDigestCall, run_->request.encode()};
    for (const NodeId id : waiting) {
        shard_.log_repair().client().call_service(
            id, request, kDigestCallTimeout,
            [this, alive = alive_.watch(), id](const Result<wire::ServiceResponse>& response) {
                if (!alive) return;
                on_response(id, response);
                if (--run_->calls == 0) on_polled();
            });
    }
}

void ContentChecks::on_response(NodeId id, const Result<wire::ServiceResponse>& response) {
    Replica& replica = run_->replicas.at(id);
    const bool has_answered = response.ok() && response->error == ErrorCode::None;
    const Instant now = shard_.env().clock.now();
    if (has_answered) replica.heard_at = now;
    replica.response = has_answered ? DigestResponse::decode(response->body) : DigestResponse();
    const bool is_of_prefix = run_->request.kind == DigestRequest::Kind::Prefix;
    const auto other_answer =
        is_of_prefix ? DigestResponse::State::Done : DigestResponse::State::Described;
    if (replica.response.state == other_answer ||
        (is_of_prefix && run_->polls > kPrefixPollsMax && !replica.response.is_answer()))
        replica.response = {};
    if (replica.response.state != DigestResponse::State::Unavailable) return;
    const bool is_unable = response.status().errc() == Errc::Unsupported;
    if (!is_unable &&
        (has_answered ? ++replica.failures < kFailuresMax : now < replica.heard_at + kSilenceMax))
        return;
    const char* const reason =
        has_answered ? "its log is damaged or behind, or a batch or transaction is too large"
                     : "it does not respond";
    run_->job->check.left_out[id] =
        is_unable ? "it runs Apache Kafka or an earlier release" : reason;
    run_->replicas.erase(id);
}

void ContentChecks::on_polled() {
    const NodeId self = shard_.config().node_id;
    const Key key = run_->job->key;
    const auto* state = shard_.image().topics.partition(key.first, key.second);
    const char* obstacle = nullptr;
    if (run_->replicas.size() < 2) obstacle = "no other replica gives a digest";
    if (!run_->replicas.contains(self)) obstacle = "the leader gives no digest";
    if (state == nullptr || state->leader_epoch != run_->request.leader_epoch)
        obstacle = "the leader epoch has changed";
    if (is_abandoned(*run_->job)) obstacle = "the client has stopped asking";
    if (obstacle != nullptr) return end(ContentCheck::State::NotCompared, obstacle);
    bool has_all = true;
    int32_t& percent = run_->job->check.percent = 100;
    for (const auto& [id, replica] : run_->replicas) {
        percent = std::min<int32_t>(percent, replica.response.percent);
        has_all = has_all && replica.response.is_answer();
    }
    has_all ? take_answers() : wait(kDigestPollPause.after(run_->polls++), &ContentChecks::poll);
}

void ContentChecks::take_answers() {
    std::vector<storage::DigestRounds::Answer> digests;
    std::vector<storage::PrefixRounds::Answer> prefixes;
    for (auto& [id, replica] : run_->replicas) {
        const bool leads = id == shard_.config().node_id;
        DigestResponse& response = replica.response;
        digests.insert(leads ? digests.begin() : digests.end(),
                       {id, std::move(response.digest), response.log_end});
        prefixes.insert(leads ? prefixes.begin() : prefixes.end(),
                        {id, std::move(response.prefix)});
    }
    if (run_->request.kind == DigestRequest::Kind::Prefix) {
        run_->prefixes.on_round(prefixes);
        return begin_prefix_round();
    }
    run_->rounds->on_round(digests);
    begin_round();
}

void ContentChecks::begin_prefix_round() {
    const storage::PrefixRounds& prefixes = run_->prefixes;
    if (!prefixes.done()) {
        run_->request.kind = DigestRequest::Kind::Prefix;
        run_->request.goal.end = prefixes.end();
        return ask_all();
    }
    // A replica that has copied Apache Kafka lacks them too.
    for (const auto& [id, offset] : prefixes.lacking_producers()) {
        warn(fmt::format(
            "broker {} does not know the producer of offset {}, and would store its retry again",
            id.value, offset.value));
    }
    if (const auto& [offsets, replicas] = prefixes.transactions(); !replicas.empty())
        return report(offsets, replicas, "that only one of them hides from read_committed");
    prefixes.later_start().replicas.empty() ? end(ContentCheck::State::Same) : compare_starts();
}

void ContentChecks::compare_starts() {
    const Key key = run_->job->key;
    shard_.shards().call<ServedStart>(
        shard_.shards().owner(key.first, key.second),
        [key, start = run_->prefixes.later_start().offsets.end](Shard& owner) {
            return served_below(owner, key, start);
        },
        [this, alive = alive_.watch()](ServedStart served) {
            if (!alive) return;
            if (served.offsets.empty()) return end(ContentCheck::State::Same);
            const std::vector<NodeId>& later = run_->prefixes.later_start().replicas;
            if (run_->prefixes.is_start_wrong(served.expiry))
                return report(served.offsets, later, "that is below its log start");
            warn(fmt::format("broker {} has deleted offsets {}-{}, which the leader serves",
                             joined(later, ", ", &NodeId::value), served.offsets.begin.value,
                             served.offsets.end.value - 1));
            end(ContentCheck::State::Same);
        });
}

void ContentChecks::warn(std::string text) {
    log_warn(kContentLog, "{}: {}", run_->name, text);
    run_->job->check.warnings.push_back(std::move(text));
}

void ContentChecks::report(storage::OffsetRange offsets, std::vector<NodeId> differing,
                           const char* finding) {
    log_error(kContentLog,
              "{} differs from the replica on broker {}. The first offset {} is {}; see `millrace "
              "log status`",
              run_->name, joined(differing, ", ", &NodeId::value), finding, offsets.begin.value);
    run_->job->check.differing = std::move(differing);
    run_->job->check.begin = offsets.begin;
    run_->job->check.end = offsets.end;
    const Key key = run_->job->key;
    shard_.shards().call<ErrorCode>(
        shard_.shards().owner(key.first, key.second),
        [key, offsets](Shard& owner) {
            storage::UnconfirmedOffsets found;
            found.differing.add(offsets);
            return owner.log_repair().unconfirmed().take(key, found);
        },
        [this, alive = alive_.watch()](ErrorCode /*error*/) {
            // If the report is not stored, the next scrub finds the difference again.
            if (alive) end(ContentCheck::State::Different);
        });
}

void ContentChecks::end(ContentCheck::State state, const char* reason) {
    ContentCheck& check = run_->job->check;
    check.state = state;
    check.reason = reason;
    run_->replicas.erase(shard_.config().node_id);
    counts_.not_compared += check.left_out.size();
    if (state == ContentCheck::State::NotCompared) {
        counts_.not_compared += run_->replicas.size();
        if (!run_->name.empty() && kind_ != DigestRequest::Kind::Prefix)
            log_info(kContentLog, "{} is not compared with the other replicas: {}", run_->name,
                     reason);
    } else {
        if (!run_->rounds->offsets().empty()) counts_.compared += run_->replicas.size();
        check.by_key = run_->rounds->goal().by_key;
    }
    if (state == ContentCheck::State::Same) {
        check.begin = run_->rounds->offsets().begin;
        check.end = run_->rounds->offsets().end;
    }
    run_.reset();
    wait({}, &ContentChecks::begin_next);
}

}  // namespace millrace::broker
