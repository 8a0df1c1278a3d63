// src/net/object_threads.cc: runs the blocking object store client beside the shards.
//
// Reads, uploads and other requests have threads of their own, so none waits behind another kind.
#include "millrace/net/object_threads.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include "millrace/base/lifetime.h"
#include "millrace/net/runtime.h"
#include "millrace/objects/pacing.h"
#include "millrace/transport/object_transfer.h"
#include "net/event_loop.h"
#include "net/task_threads.h"

namespace millrace::net {
namespace {

constexpr uint32_t kObjectReadThreadsMax = 48;
constexpr uint32_t kObjectUploadThreadsMax = 64;
constexpr uint32_t kObjectOtherThreadsMax = 16;
constexpr uint32_t kObjectComputeThreadsMax = 8;
/// Clients for the prefixes that custom metadata names. Each has its own connections.
constexpr size_t kOtherPrefixesMax = 8;

class ObjectThreads final : public env::AsyncObjects {
  public:
    ObjectThreads(EventLoop& loop, objects::StoreSettings settings,
                  std::shared_ptr<const env::SegmentCipher> cipher, uint32_t cores)
        : control_loop_(loop),
          settings_(std::move(settings)),
          cipher_(std::move(cipher)),
          quick_("tier-compute", std::clamp(cores, 1U, kObjectComputeThreadsMax), kBehind),
          bulk_("tier-bulk", std::clamp(cores / 2, 1U, kObjectComputeThreadsMax), kBehind) {}

    std::unique_ptr<env::AsyncObjectStore> open_own() override {
        return std::make_unique<Store>(*this, settings_);
    }

    Result<std::unique_ptr<env::AsyncObjectStore>> open(std::string_view url) override {
        MILLRACE_TRY_ASSIGN(objects::StoreSettings settings,
                            objects::mounted_store_settings(settings_, url));
        return std::unique_ptr<env::AsyncObjectStore>(
            std::make_unique<Store>(*this, std::move(settings)));
    }

    void limit_uploads(int64_t bytes_per_second) override {
        const std::lock_guard lock(pace_mutex_);
        pace_.set_rate(bytes_per_second);
    }

    void compute(bool bulk, MoveFunction<void()> work, MoveFunction<void()> done) override {
        (bulk ? bulk_ : quick_)
            .run(
                [&loop = calling_loop(), job = std::move(work), after = std::move(done)]() mutable {
                    job();
                    job = nullptr;
                    loop.post_from_any_thread(std::move(after));
                });
    }

    std::shared_ptr<const env::SegmentCipher> cipher() const override { return cipher_; }

    std::vector<env::ObjectRequestCount> request_counts() const override {
        const std::lock_guard lock(counts_mutex_);
        std::vector<env::ObjectRequestCount> all;
        all.reserve(counts_.size());
        for (const auto& [kind, count] : counts_)
            all.push_back({kind.first, kind.second, count});
        return all;
    }

  private:
    static constexpr auto kBehind = TaskThreads::Precedence::BehindShards;

    /// Shared by the shard and one thread. Whoever sets `taken` first gives the response.
    struct Job {
        std::shared_ptr<transport::TransferStore> client;
        env::ObjectRequest request;
        transport::ObjectTransfer transfer;
        env::ObjectResponse response;
        std::atomic<bool> taken = false;
    };

    class Store final : public env::AsyncObjectStore {
      public:
        Store(ObjectThreads& threads, objects::StoreSettings settings)
            : threads_(threads),
              loop_(threads.calling_loop()),
              settings_(std::move(settings)),
              client_(transport::open_transfer_store(settings_)) {}
        ~Store() override {
            alive_.end();
            client_->cancel();
            for (const auto& [ticket, call] : calls_)
                call.job->client->cancel();
            for (const auto& [ticket, call] : calls_)
                call.job->transfer.cancelled = true;
        }
        Store(const Store&) = delete;
        Store& operator=(const Store&) = delete;

        env::ObjectTicket submit(env::ObjectRequest request, env::ObjectOptions options,
                                 env::ObjectDone done) override {
            const env::ObjectTicket ticket = ++last_ticket_;
            auto job = std::make_shared<Job>();
            job->client = options.prefix ? client_for(*options.prefix) : client_;
            job->request = std::move(request);
            job->transfer.crc32c = options.crc32c;
            job->transfer.into_buffer = true;
            job->transfer.single_writer = true;
            TaskThreads* pool = &threads_.others_;
            if (job->request.verb == env::ObjectVerb::Get) pool = &threads_.reads_;
            if (job->request.file.file) {
                pool = &threads_.uploads_;
                job->transfer.pace = [&threads = threads_, &its = job->transfer](size_t wanted) {
                    return threads.pace(wanted, its.cancelled);
                };
            }
            calls_.emplace(ticket, Call{job, std::move(done)});
            pool->run([&loop = loop_, job, after = finisher(ticket)]() mutable {
                if (job->taken.exchange(true)) return;
                job->response = job->client->transfer(job->request, job->transfer);
                // The shard releases the job, and with it the file of a log.
                loop.post_from_any_thread(
                    [held = std::move(job), then = std::move(after)]() mutable { then(); });
            });
            return ticket;
        }

        void cancel(env::ObjectTicket ticket) override {
            const auto found = calls_.find(ticket);
            if (found == calls_.end()) return;
            Job& job = *found->second.job;
            if (job.taken.exchange(true)) return job.client->abort(job.transfer);
            job.request.file = {};
            job.response = env::ObjectResponse::failure(env::ObjectOutcome::Cancelled,
                                                        "the request was cancelled");
            loop_.post(finisher(ticket));
        }

        std::string location(std::string_view key) const override {
            return settings_.url.location(key);
        }

      private:
        struct Call {
            std::shared_ptr<Job> job;
            env::ObjectDone done;
        };

        MoveFunction<void()> finisher(env::ObjectTicket ticket) {
            return [this, alive = alive_.watch(), ticket] {
                if (!alive) return;
                Call call = std::move(calls_.extract(ticket).mapped());
                Job& job = *call.job;
                threads_.count(job.request.verb, job.response.outcome);
                call.done(std::move(job.response), std::move(job.transfer.data));
            };
        }

        std::shared_ptr<transport::TransferStore> client_for(const std::string& prefix) {
            objects::StoreSettings other = settings_;
            other.url = objects::with_prefix(settings_.url, prefix);
            if (other.url.location("x") == location("x")) return client_;
            if (!other_clients_.contains(prefix)) {
                if (other_clients_.size() == kOtherPrefixesMax) other_clients_.clear();
                other_clients_[prefix] = transport::open_transfer_store(other);
            }
            return other_clients_[prefix];
        }

        ObjectThreads& threads_;
        EventLoop& loop_;
        const objects::StoreSettings settings_;
        const std::shared_ptr<transport::TransferStore> client_;
        std::map<std::string, std::shared_ptr<transport::TransferStore>> other_clients_;
        std::map<env::ObjectTicket, Call> calls_;
        env::ObjectTicket last_ticket_ = 0;
        Lifetime alive_;
    };

    /// The control shard's, before the shards run.
    EventLoop& calling_loop() const {
        EventLoop* const current = EventLoop::current();
        return current == nullptr ? control_loop_ : *current;
    }

    void count(env::ObjectVerb verb, env::ObjectOutcome outcome) {
        const std::lock_guard lock(counts_mutex_);
        ++counts_[{verb, outcome}];
    }

    /// On an upload's thread.
    size_t pace(size_t wanted, const std::atomic<bool>& cancelled) {
        using Clock = std::chrono::steady_clock;
        constexpr std::chrono::milliseconds kSleepMax{100};
        const Clock::time_point now = Clock::now();
        std::unique_lock lock(pace_mutex_);
        const objects::BytePace::Grant grant =
            pace_.take(wanted, {std::chrono::nanoseconds(now.time_since_epoch()).count()});
        lock.unlock();
        const auto until = now + std::chrono::nanoseconds(grant.pause.nanos);
        while (!cancelled && Clock::now() < until)
            std::this_thread::sleep_until(std::min(until, Clock::now() + kSleepMax));
        return grant.bytes;
    }

    EventLoop& control_loop_;
    const objects::StoreSettings settings_;
    const std::shared_ptr<const env::SegmentCipher> cipher_;
    mutable std::mutex counts_mutex_;
    std::map<std::pair<env::ObjectVerb, env::ObjectOutcome>, uint64_t> counts_;
    std::mutex pace_mutex_;
    objects::BytePace pace_;
    // Last, so that they end before what they use.
    TaskThreads quick_;
    TaskThreads bulk_;
    TaskThreads reads_{"tier-read", kObjectReadThreadsMax, kBehind};
    TaskThreads uploads_{"tier-upload", kObjectUploadThreadsMax, kBehind};
    TaskThreads others_{"tier-request", kObjectOtherThreadsMax, kBehind};
};

}  // namespace

std::unique_ptr<env::AsyncObjects> make_object_threads(
    Runtime& runtime, objects::StoreSettings settings,
    std::shared_ptr<const env::SegmentCipher> cipher, uint32_t cores) {
    return std::make_unique<ObjectThreads>(runtime.loop(ShardId{0}), std::move(settings),
                                           std::move(cipher), cores);
}

}  // namespace millrace::net
