// src/services/tier/tier_reads.cc: deadlines, budgets and the quota of reads from the store.
#include "services/tier/tier_reads.h"

#include <algorithm>
#include <utility>

#include "millrace/broker/shard.h"
#include "millrace/env/timer.h"
#include "services/tier/tier_read_jobs.h"

namespace millrace::services {

struct TierReads::Call {
    virtual ~Call() = default;
    /// Starts jobs that have not begun. False: some may not begin before `retry_at`.
    virtual bool begin_jobs(TierReads& /*reads*/, Instant& /*retry_at*/) { return true; }
    virtual bool has_records() const { return false; }
    virtual void answer(TierReads& reads) = 0;

    uint64_t id = 0;
    std::vector<std::shared_ptr<ReadJob>> jobs;
    Instant deadline;
    Instant deadline_with_records = Instant::never();
    env::Timer timer{};
    bool is_lookup = false;
    bool queued = false;
    bool awaits_views = false;  // after the last begin_jobs()
};

struct TierReads::FetchCall final : Call {
    ~FetchCall() override { reply.abandon(); }

    bool begin_jobs(TierReads& reads, Instant& retry_at) override {
        if (!by_read.empty()) return true;
        // A job needs its view to tell how much of the budget it takes.
        awaits_views = false;
        for (size_t i = 0; i < std::min(fetch.reads.size(), kFetchJobsMax); ++i) {
            const broker::RemoteSpan& span = fetch.reads[i].span;
            if (reads.loader_->view({span.topic_id, span.partition}, id) == nullptr)
                awaits_views = true;
        }
        if (awaits_views) return false;
        reads.loader_->note_fetching();
        const int64_t allowed = reads.quota_allowance(retry_at);
        if (allowed == 0) return false;
        by_read.resize(fetch.reads.size());
        int64_t promised = 0;
        size_t running = 0;
        size_t stalled = 0;
        for (size_t i = 0; i < fetch.reads.size() && running < kFetchJobsMax; ++i) {
            const broker::RemoteRead& read = fetch.reads[i];
            const int64_t left =
                std::min(fetch.max_bytes - read.local_bytes_before, allowed) - promised;
            if (left <= 0 && (running > 0 || read.local_bytes_before > 0)) break;
            const auto job =
                std::make_shared<FetchJob>(*reads.loader_, read, std::min(left, read.max_bytes));
            by_read[i] = job;
            reads.adopt(*this, job);
            job->advance();
            // A partition that cannot be read leaves its share to the others.
            if (job->is_done()) continue;
            if (job->wait.stalled) {
                if (++stalled == kStalledJobsMax) break;
                continue;
            }
            promised += job->expected_bytes();
            ++running;
        }
        return true;
    }

    bool has_records() const override {
        return fetch.has_local_records ||
               std::ranges::any_of(by_read, [](const auto& job) { return job && job->size() > 0; });
    }

    void answer(TierReads& reads) override {
        std::vector<broker::RemoteRecords> answers(fetch.reads.size());
        const bool is_late = reads.loader_->time_now() >= deadline && !has_records();
        int64_t bytes = 0;
        for (size_t i = 0; i < by_read.size(); ++i) {
            if (!by_read[i]) continue;
            FetchJob& job = *by_read[i];
            answers[i].error = job.error();
            answers[i].lacks_until = job.lacks_until();
            if (job.waits_for_catalog() && is_late)
                answers[i].error = ErrorCode::ReplicaNotAvailable;
            const auto size = static_cast<int64_t>(job.size());
            const int64_t before = bytes + fetch.reads[i].local_bytes_before;
            const bool fits = size <= fetch.reads[i].max_bytes && before + size <= fetch.max_bytes;
            if (size == 0 || (before > 0 && !fits)) continue;
            answers[i] = job.deliver();
            bytes += size;
        }
        reads.quota_debt_ += static_cast<double>(bytes);
        reply.send(std::move(answers));
    }

    broker::RemoteFetch fetch;
    std::vector<std::shared_ptr<FetchJob>> by_read;  // null: it was left out
    Reply<std::vector<broker::RemoteRecords>> reply;
};

template <class Job, class Answer>
struct TierReads::LookupCall final : Call {
    LookupCall(std::shared_ptr<Job> only, Instant until, Reply<Answer> to)
        : job(std::move(only)), reply(std::move(to)) {
        jobs.push_back(job);
        deadline = until;
        is_lookup = true;
    }
    ~LookupCall() override { reply.abandon(); }
    void answer(TierReads& /*reads*/) override { reply.send(job->answer()); }

    std::shared_ptr<Job> job;
    Reply<Answer> reply;
};

TierReads::TierReads(broker::Shard& shard, const ReadShardSetup& setup)
    : shard_(shard),
      loader_(
          std::make_unique<TierLoader>(shard, setup, [this](uint64_t call) { advance(call); })) {}

TierReads::~TierReads() = default;

void TierReads::stop() {
    stopped_ = true;
    queued_lookups_.clear();
    while (!calls_.empty())
        end(calls_.begin()->first);
    loader_->stop();
}

void TierReads::fetch(broker::RemoteFetch fetch, Reply<std::vector<broker::RemoteRecords>> reply) {
    if (stopped_) {
        return reply.send(std::vector<broker::RemoteRecords>(
            fetch.reads.size(), {ErrorCode::NotLeaderOrFollower, {}, {}}));
    }
    auto call = std::make_unique<FetchCall>();
    call->deadline = fetch.deadline;
    call->deadline_with_records = fetch.deadline_with_records;
    call->fetch = std::move(fetch);
    call->reply = std::move(reply);
    begin(std::move(call));
}

void TierReads::find_offset(broker::RemoteLookup lookup, Reply<broker::OffsetLookup> reply) {
    const Duration usual =
        milliseconds(shard_.dynamic_settings().remote_list_offsets_request_timeout_ms);
    const Instant deadline =
        std::min(lookup.deadline, loader_->time_now() + std::max(usual, kLookupTimeoutMax));
    begin(std::make_unique<LookupCall<TimeJob, broker::OffsetLookup>>(
        std::make_shared<TimeJob>(*loader_, std::move(lookup)), deadline, std::move(reply)));
}

void TierReads::find_replica_start(const broker::ReplicaStartQuery& query,
                                   Reply<broker::ReplicaStart> reply) {
    begin(std::make_unique<LookupCall<ReplicaStartJob, broker::ReplicaStart>>(
        std::make_shared<ReplicaStartJob>(*loader_, query),
        loader_->time_now() + kReplicaStartTimeout, std::move(reply)));
}

void TierReads::adopt(Call& call, std::shared_ptr<ReadJob> job) {
    job->wait.call = call.id;
    job->wake = [this, id = call.id] { advance(id); };
    call.jobs.push_back(std::move(job));
}

void TierReads::begin(std::unique_ptr<Call> call) {
    if (stopped_) return call->answer(*this);
    const uint64_t id = call->id = ++last_call_;
    for (std::shared_ptr<ReadJob>& job : std::exchange(call->jobs, {}))
        adopt(*call, std::move(job));
    call->queued = call->is_lookup && running_lookups_ >= kLookupsMax;
    if (call->queued) {
        queued_lookups_.push_back(id);
    } else if (call->is_lookup) {
        ++running_lookups_;
    }
    calls_[id] = std::move(call);
    advance(id);
}

void TierReads::advance(uint64_t id) {
    const auto found = calls_.find(id);
    if (found == calls_.end()) return;
    Call& call = *found->second;
    Instant retry_at = Instant::never();
    const bool is_held = call.queued || !call.begin_jobs(*this, retry_at);
    bool computes = false;
    bool waits = is_held;
    bool is_promising = call.awaits_views;  // some job is likely to end soon
    for (const std::shared_ptr<ReadJob>& job : call.jobs) {
        if (is_held) break;
        job->advance();
        if (job->is_done()) continue;
        waits = true;
        computes = computes || job->is_computing();
        is_promising = is_promising || !job->wait.stalled;
        retry_at = std::min(retry_at, job->wait.retry_at);
    }
    const Instant now = loader_->time_now();
    Instant limit = call.deadline;
    if (call.has_records()) limit = is_promising ? call.deadline_with_records : now;
    if (computes) limit = call.deadline + kComputeGrace;
    if (!waits || now >= limit) return end(id);
    call.timer.arm(shard_.env().timers, std::min(limit, retry_at),
                   [this, id, alive = alive_.watch()] {
                       if (alive) advance(id);
                   });
}

void TierReads::end(uint64_t id) {
    const std::unique_ptr<Call> call = std::move(calls_.extract(id).mapped());
    call->timer.cancel();
    if (call->is_lookup && !call->queued) --running_lookups_;
    call->answer(*this);
    admit_lookups();
}

void TierReads::admit_lookups() {
    if (std::exchange(admitting_, true)) return;
    while (running_lookups_ < kLookupsMax && !queued_lookups_.empty()) {
        const uint64_t id = queued_lookups_.front();
        queued_lookups_.pop_front();
        const auto found = calls_.find(id);
        if (found == calls_.end()) continue;
        found->second->queued = false;
        ++running_lookups_;
        advance(id);
    }
    admitting_ = false;
}

/// A token bucket that saves up for one quota window, or for a moment if reads only yield.
int64_t TierReads::quota_allowance(Instant& free_at) {
    constexpr double kYieldWindowSeconds = 0.05;
    const int64_t quota = shard_.dynamic_settings().remote_log_manager_fetch_max_bytes_per_second;
    const bool yields = quota == INT64_MAX;
    const int64_t limit = yields ? yield_rate_ : quota;
    const Instant now = loader_->time_now();
    const double elapsed = static_cast<double>((now - std::exchange(quota_at_, now)).nanos) / 1e9;
    const auto rate = static_cast<double>(std::max<int64_t>(limit / sharers_, 1));
    const double saved_max =
        rate *
        (yields ? kYieldWindowSeconds
                : std::max(shard_.config().remote_log_manager_fetch_quota_window_size_seconds, 1));
    quota_debt_ = std::max(quota_debt_ - rate * elapsed, -saved_max);
    if (limit == INT64_MAX) quota_debt_ = 0;
    if (quota_debt_ <= 0) return static_cast<int64_t>(std::min<double>(saved_max, INT32_MAX));
    free_at =
        now + milliseconds(static_cast<int64_t>(std::min(quota_debt_ / rate, 60.0) * 1e3) + 1);
    return 0;
}

void TierReads::outdate(const tiering::PartitionId& id) { loader_->views().outdate(id); }

void TierReads::set_share(int64_t yield_rate, int64_t sharers) {
    yield_rate_ = yield_rate;
    sharers_ = sharers;
}

}  // namespace millrace::services
