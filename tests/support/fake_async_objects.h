// tests/support/fake_async_objects.h: one node's way to a FakeObjectStore, on virtual time.
//
// A request takes three events: it is sent, the bucket performs it, and the answer arrives. The
// bucket draws the faults of single requests. The link has those of one node: delay and outage.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/rng.h"
#include "millrace/env/async_objects.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"
#include "support/fake_object_store.h"

namespace millrace::support {

/// Between one node and its buckets. It outlives the node's restarts.
struct ObjectLink {
    /// Each of a request's three steps takes up to so long.
    Duration delay_max{};
    /// The same for compute().
    Duration compute_max{};
    /// While set, this node's requests end so, and nothing is applied.
    std::optional<env::ObjectOutcome> away;
    /// While set, requests are not sent. They wait, and can be cancelled.
    bool hung = false;
    /// A Put that was sent and is then cancelled, or whose node dies, becomes a late write of the
    /// bucket. Otherwise it is lost.
    bool cancelled_puts_land = false;
    /// Sees each request that reached a bucket, with its whole key. It may alter the response.
    std::function<void(const env::ObjectRequest&, env::ObjectResponse&)> on_performed;
    /// Sees the bytes of each Get as the node receives them.
    std::function<void(const Buffer&)> on_received;
};

class FakeAsyncObjects final : public env::AsyncObjects {
  public:
    /// All arguments outlive this object.
    FakeAsyncObjects(FakeObjectStore& bucket, ObjectLink& link, env::Clock& clock,
                     env::Timers& timers, uint64_t seed = 1)
        : bucket_(bucket), link_(link), clock_(clock), timers_(timers), rng_(seed) {}

    /// Of the node's own store.
    std::string prefix;
    /// What open() finds, by URL.
    std::map<std::string, FakeObjectStore*, std::less<>> other_buckets;
    std::shared_ptr<const env::SegmentCipher> segment_cipher;

    std::unique_ptr<env::AsyncObjectStore> open_own() override {
        return std::make_unique<Store>(*this, bucket_, prefix);
    }
    Result<std::unique_ptr<env::AsyncObjectStore>> open(std::string_view url) override {
        const auto found = other_buckets.find(url);
        if (found == other_buckets.end()) return Status(Errc::InvalidInput, "no such fake store");
        return std::unique_ptr<env::AsyncObjectStore>(
            std::make_unique<Store>(*this, *found->second, ""));
    }
    void limit_uploads(int64_t bytes_per_second) override { upload_rate_ = bytes_per_second; }
    void compute(bool /*bulk*/, MoveFunction<void()> work, MoveFunction<void()> done) override {
        timers_.arm(soon(link_.compute_max),
                    [this, work = std::move(work), done = std::move(done)]() mutable {
                        work();
                        work = nullptr;
                        timers_.arm(soon(link_.compute_max), std::move(done));
                    });
    }
    std::shared_ptr<const env::SegmentCipher> cipher() const override { return segment_cipher; }

    /// Requests that have not ended.
    size_t in_flight() const { return calls_.size(); }
    /// The node was killed, and none of its timers will fire.
    void abandon() {
        for (auto& [ticket, call] : calls_) {
            let_go(call);
        }
    }

  private:
    enum class Step : uint8_t { Waiting, Sent, Performed };
    class Store;
    struct Call {
        Store* store = nullptr;
        env::ObjectRequest request;
        size_t prefix_size = 0;
        std::optional<uint32_t> crc;
        env::ObjectDone done;
        Step step = Step::Waiting;
        env::TimerId timer = env::kNoTimer;
        env::ObjectResponse response;
    };

    class Store final : public env::AsyncObjectStore {
      public:
        Store(FakeAsyncObjects& owner, FakeObjectStore& of, std::string prefix)
            : bucket(of), owner_(owner), prefix_(std::move(prefix)) {}
        ~Store() override { owner_.close(*this); }
        Store(const Store&) = delete;
        Store& operator=(const Store&) = delete;

        env::ObjectTicket submit(env::ObjectRequest request, env::ObjectOptions options,
                                 env::ObjectDone done) override {
            MILLRACE_ASSERT(request.sink == nullptr, "an asynchronous Get has no sink");
            const std::string before = options.prefix.value_or(prefix_);
            request.key.insert(0, before);
            if (!request.start_after.empty()) request.start_after.insert(0, before);
            Call call;
            call.store = this;
            call.request = std::move(request);
            call.prefix_size = before.size();
            call.crc = options.crc32c;
            call.done = std::move(done);
            return owner_.begin(std::move(call));
        }
        void cancel(env::ObjectTicket ticket) override { owner_.cancel(ticket); }
        std::string location(std::string_view key) const override {
            return "fake://" + prefix_ + std::string(key);
        }

        FakeObjectStore& bucket;

      private:
        FakeAsyncObjects& owner_;
        std::string prefix_;
    };

    static constexpr Duration kHungLook = milliseconds(100);

    Instant soon(Duration max) {
        const auto nanos = static_cast<int64_t>(rng_.below(static_cast<uint64_t>(max.nanos) + 1));
        return clock_.now() + Duration{nanos};
    }
    void step_at(Instant when, env::ObjectTicket ticket) {
        calls_.at(ticket).timer = timers_.arm(when, [this, ticket] { step(ticket); });
    }

    env::ObjectTicket begin(Call call) {
        Instant when = soon(link_.delay_max);
        if (call.request.file.file != nullptr && upload_rate_ < kNoLimit) {
            const auto size = static_cast<int64_t>(call.request.file.size);
            paced_until_ = std::max(paced_until_, clock_.now()) +
                           milliseconds(size * 1000 / std::max<int64_t>(upload_rate_, 1));
            when = std::max(when, paced_until_);
        }
        calls_.emplace(++tickets_, std::move(call));
        step_at(when, tickets_);
        return tickets_;
    }

    void step(env::ObjectTicket ticket) {
        Call& call = calls_.at(ticket);
        if (call.step == Step::Performed) return answer(ticket);
        if (call.step == Step::Waiting && link_.hung) {
            return step_at(clock_.now() + kHungLook, ticket);
        }
        if (call.step == Step::Waiting) {
            send(call);
        } else {
            perform(call);
        }
        step_at(soon(link_.delay_max), ticket);
    }

    static void fail(Call& call, env::ObjectOutcome outcome, const char* why) {
        call.response = env::ObjectResponse::failure(outcome, why + (": " + call.request.key));
        call.step = Step::Performed;
    }

    void send(Call& call) const {
        if (link_.away) return fail(call, *link_.away, "the fake store is away");
        call.step = Step::Sent;
        if (call.request.verb != env::ObjectVerb::Put) return;
        std::string& bytes = call.request.bytes;
        if (const FileSlice slice = std::exchange(call.request.file, {}); slice.file != nullptr) {
            bytes.resize(slice.size);
            const Result<size_t> read = slice.file->read_at(
                slice.offset, {reinterpret_cast<uint8_t*>(bytes.data()), bytes.size()});
            if (!read.ok() || *read != bytes.size()) {
                return fail(call, env::ObjectOutcome::Unavailable, "cannot read the file");
            }
        }
        if (call.crc && *call.crc != crc32c(ByteView(bytes))) {
            fail(call, env::ObjectOutcome::Invalid, "the checksum does not match");
        }
    }

    void perform(Call& call) {
        call.store->bucket.now = clock_.wall();
        call.response = call.store->bucket.perform(call.request);
        call.step = Step::Performed;
        if (link_.on_performed) link_.on_performed(call.request, call.response);
        for (env::ObjectEntry& entry : call.response.entries) {
            entry.key.erase(0, call.prefix_size);
        }
    }

    void answer(env::ObjectTicket ticket) {
        Call call = std::move(calls_.extract(ticket).mapped());
        Buffer data;
        if (!call.response.bytes.empty()) {
            data = Buffer::copy_of(std::string_view(call.response.bytes));
            call.response.bytes.clear();
            if (link_.on_received) link_.on_received(data);
        }
        call.done(std::move(call.response), std::move(data));
    }

    /// Nobody waits for the request any more.
    void let_go(Call& call) const {
        if (call.step == Step::Performed) return;
        const bool lands = call.step == Step::Sent && call.request.verb == env::ObjectVerb::Put &&
                           link_.cancelled_puts_land;
        if (lands) call.store->bucket.delay(call.request);
        fail(call, lands ? env::ObjectOutcome::Unclear : env::ObjectOutcome::Cancelled, "given up");
    }

    void cancel(env::ObjectTicket ticket) {
        const auto found = calls_.find(ticket);
        if (found == calls_.end()) return;
        let_go(found->second);
        timers_.cancel(found->second.timer);
        step_at(clock_.now(), ticket);
    }

    void close(const Store& store) {
        for (auto at = calls_.begin(); at != calls_.end();) {
            if (at->second.store != &store) {
                ++at;
                continue;
            }
            let_go(at->second);
            timers_.cancel(at->second.timer);
            at = calls_.erase(at);
        }
    }

    static constexpr int64_t kNoLimit = std::numeric_limits<int64_t>::max();

    FakeObjectStore& bucket_;
    ObjectLink& link_;
    env::Clock& clock_;
    env::Timers& timers_;
    Rng rng_;
    std::map<env::ObjectTicket, Call> calls_;
    env::ObjectTicket tickets_ = 0;
    int64_t upload_rate_ = kNoLimit;
    Instant paced_until_{};
};

}  // namespace millrace::support
