// src/services/mirror/polled_jobs.h: work that takes longer than one service call.
//
// A call starts a job, and further calls ask for its state. A job that nobody asks for is dropped,
// so an interrupted command leaves nothing running.
#pragma once

#include <map>
#include <memory>
#include <utility>

#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "services/mirror/mirror_context.h"

namespace millrace::services {

class PolledJob {
  public:
    virtual ~PolledJob() = default;
    /// `on_done` is called once. It may be called inside this call, and does not destroy the job.
    virtual void start(MoveFunction<void()> on_done) = 0;
    /// An object with the field "done".
    virtual MirrorJson state() const = 0;
};

class PolledJobs {
  public:
    static constexpr size_t kJobsMax = 8;

    explicit PolledJobs(broker::Shard& shard) : shard_(shard) {}

    void start(std::unique_ptr<PolledJob> job, Respond respond) {
        if (jobs_.size() >= kJobsMax) {
            return respond(mirror_refusal(ErrorCode::ThrottlingQuotaExceeded,
                                          "too many verifications of this mirror are running",
                                          "Try again in a minute."));
        }
        // An id of an earlier run of the broker must not name another job.
        const auto id = static_cast<int64_t>(shard_.rng().next() >> 12);
        PolledJob& started = *(jobs_[id].job = std::move(job));
        poll(id, std::move(respond));
        started.start([this, id] {
            Entry& entry = jobs_.at(id);
            entry.is_done = true;
            if (entry.waiting) answer_after(id, Duration());
        });
    }

    /// Responds when the job is done, or after a short time. Responses of one connection keep their
    /// order, so a longer wait would delay other calls.
    void poll(int64_t id, Respond respond) {
        const auto found = jobs_.find(id);
        if (found == jobs_.end()) {
            return respond(mirror_refusal(ErrorCode::UnknownMemberId,
                                          "the verification was interrupted",
                                          "Repeat the command."));
        }
        found->second.waiting = std::move(respond);
        answer_after(id, found->second.is_done ? Duration() : kWait);
    }

  private:
    static constexpr Duration kWait = milliseconds(250);
    static constexpr Duration kAbandonedAfter = seconds(10);

    struct Entry {
        std::unique_ptr<PolledJob> job;
        Respond waiting;
        bool is_done = false;
        env::Timer timer;
    };

    void answer_after(int64_t id, Duration wait) {
        const env::Env& env = shard_.env();
        jobs_.at(id).timer.arm(env.timers, env.clock.now() + wait, [this, id, &env] {
            Entry& entry = jobs_.at(id);
            MirrorJson state = entry.job->state();
            state["job"] = id;
            Respond respond = std::exchange(entry.waiting, nullptr);
            entry.timer.arm(env.timers,
                            env.clock.now() + (entry.is_done ? Duration() : kAbandonedAfter),
                            [this, id] { jobs_.erase(id); });
            respond({ErrorCode::None, mirror_body(std::move(state))});
        });
    }

    broker::Shard& shard_;
    std::map<int64_t, Entry> jobs_;
};

}  // namespace millrace::services
