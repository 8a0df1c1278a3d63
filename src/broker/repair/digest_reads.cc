// src/broker/repair/digest_reads.cc: the queue of requested digests.
#include "broker/repair/digest_reads.h"

#include <algorithm>

#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"

namespace millrace::broker {

namespace {
constexpr Duration kCatchUpPause = milliseconds(50);

LogWalk::Plan plan_requested(const DigestRequest& request, Shard& owner, Partition& partition) {
    const auto* state =
        owner.image().topics.partition(request.partition.first, request.partition.second);
    const storage::Log& log = partition.log();
    // Any other replica may still have to truncate.
    if (state == nullptr || !state->in_isr(owner.config().node_id) ||
        partition.leader_epoch() != request.leader_epoch ||
        std::min(partition.high_watermark(), log.written_end_offset()) < request.goal.end ||
        storage::damage_of(log).needs_repair() || !storage::prepare_digest(partition.log()))
        return {};
    return {request.goal.read_end(), request.goal, true};
}
}  // namespace

DigestResponse DigestReads::ask(const DigestRequest& request) {
    auto job = std::ranges::find(jobs_, request, &Job::request);
    if (job == jobs_.end() && jobs_.size() == kJobsMax) return {};
    if (job == jobs_.end()) job = jobs_.insert(job, {request});
    job->asked_at = shard_.env().clock.now();
    DigestResponse response = job->response;
    if (&*job == running_) response.percent = walk_.percent();
    if (response.state != DigestResponse::State::Reading) jobs_.erase(job);
    begin_next();
    return response;
}

void DigestReads::drop_abandoned() {
    const auto is_abandoned = [now = shard_.env().clock.now()](const Job& job) {
        return now >= job.asked_at + kDigestInterestLasts;
    };
    if (running_ != nullptr && is_abandoned(*running_)) {
        running_ = nullptr;
        walk_.cancel();
        retry_timer_.cancel();
    }
    jobs_.remove_if(is_abandoned);
    begin_next();
}

void DigestReads::begin_next() {
    if (jobs_.empty()) return drop_timer_.cancel();
    const Instant now = shard_.env().clock.now();
    drop_timer_.arm_if_earlier(shard_.env().timers, now + kDigestInterestLasts,
                               [this] { drop_abandoned(); });
    const auto next = std::ranges::find_if(
        jobs_, [](const Job& job) { return job.response.state == DigestResponse::State::Reading; });
    if (running_ != nullptr || next == jobs_.end()) return;
    running_ = &*next;
    began_ = now;
    retry_timer_.arm(shard_.env().timers, now, [this] { walk(); });
}

void DigestReads::walk() {
    const DigestRequest& request = running_->request;
    walk_.begin(
        request.partition, request.goal.offsets.begin,
        [request](Shard& owner, Partition& partition) {
            return plan_requested(request, owner, partition);
        },
        [this](LogWalk::Outcome outcome) { on_walked(std::move(outcome)); });
}

void DigestReads::on_walked(LogWalk::Outcome outcome) {
    const Instant now = shard_.env().clock.now();
    if (!outcome.had_goal && now < began_ + kCatchUpMax)
        return retry_timer_.arm(shard_.env().timers, now + kCatchUpPause, [this] { walk(); });
    DigestResponse& response = std::exchange(running_, nullptr)->response;
    response = {};
    if (outcome.digest)
        response = {DigestResponse::State::Done, 100, outcome.log_end, *std::move(outcome.digest)};
    begin_next();
}

}  // namespace millrace::broker
