// src/broker/coordinator_runner.h: drives the machines of one coordinator topic.
//
// Driver: elections load a machine from its log, slice by slice; every event's output is carried
// out from top to bottom; the watermark is told after the event that moved it. See
// coordinator::CoordinatorMachine for what it owes the machines.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/coordinator_log.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/log.h"
#include "millrace/base/reply.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/disk.h"
#include "millrace/coordinator/coordinator.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"
#include "millrace/storage/log_damage.h"

namespace millrace::broker {

template <class Machine>
class CoordinatorRunner {
  public:
    using Output = typename Machine::Output;
    using Response =
        decltype(std::declval<typename decltype(Output::replies)::value_type>().response);
    using Tick = coordinator::Tick;
    using RequestId = coordinator::RequestId;

    struct Hooks {
        MoveFunction<std::unique_ptr<Machine>(PartitionIndex, LeaderEpoch)> make;
        /// What an output holds beyond batches, replies and the timer.
        MoveFunction<void(PartitionIndex, Output&)> carry_out_rest;
        record::CompressionType compression = record::CompressionType::None;
    };

    CoordinatorRunner(Shard& shard, std::string topic, size_t load_bytes, Hooks hooks)
        : shard_(shard), topic_(std::move(topic)), load_bytes_(load_bytes), hooks_(std::move(hooks)) {}
    ~CoordinatorRunner() {
        alive_.end();
        for (auto& [index, led] : led_) {
            shard_.env().timers.cancel(led->timer);
            for (auto& [id, reply] : led->waiting) reply.abandon();
        }
    }

    /// Elections and resignations, from what the shard's partitions lead now.
    void on_image() {
        const metadata::TopicImage* topic = shard_.image().topics.find(std::string_view(topic_));
        std::vector<LedPtr> lost;
        for (auto& [index, led] : led_) {
            const Partition* partition = leading(topic, index);
            if (partition == nullptr || partition->topic_id() != led->topic_id || !partition->leads_since(led->epoch)) {
                lost.push_back(led);
            }
        }
        for (const LedPtr& led : lost) resign(led);
        if (topic == nullptr) return;
        for (const auto& [index, state] : topic->partitions) {
            Partition* partition = leading(topic, index);
            if (partition == nullptr) continue;
            const auto found = led_.find(index);
            if (found == led_.end()) {
                elect(*partition);
            } else {
                describe_log(*found->second->machine, *partition);
            }
        }
    }
    void stop() {
        const std::map<PartitionIndex, LedPtr> all = led_;
        for (const auto& [index, led] : all) resign(led);
        stopped_ = true;
    }
    /// Gives every machine an event.
    template <class Event>
    void for_each(Event event) {
        const std::map<PartitionIndex, LedPtr> all = led_;
        for (const auto& [index, led] : all) drive(led, event);
    }

    template <class Visit>
    void for_each_machine(Visit visit) {
        for (auto& [index, led] : led_) visit(*led->machine);
    }

    bool leads(PartitionIndex index) const { return led_.contains(index); }
    const Machine* machine(PartitionIndex index) const {
        const auto found = led_.find(index);
        return found == led_.end() ? nullptr : found->second->machine.get();
    }
    std::vector<PartitionIndex> partitions() const {
        std::vector<PartitionIndex> result;
        for (const auto& [index, led] : led_) result.push_back(index);
        return result;
    }

    /// A command: `call(machine, tick, request id, output)`. REQUIRES: leads(index).
    template <class Call>
    void run(PartitionIndex index, Call call, Reply<Response> reply,
             storage::VerificationGuard guard = {}) {
        const LedPtr led = led_.at(index);
        const RequestId id = next_request_++;
        led->waiting.emplace(id, std::move(reply));
        drive(led, [&](Machine& machine, const Tick& tick,
                       Output& out) { call(machine, tick, id, out); },
              guard);
    }
    /// News for a machine; nothing when the leadership is gone.
    template <class Event>
    void tell(PartitionIndex index, Event event) {
        const auto found = led_.find(index);
        if (found == led_.end()) return;
        const LedPtr led = found->second;
        drive(led, std::move(event));
    }

  private:
    struct Led {
        PartitionIndex index;
        Uuid topic_id;
        LeaderEpoch epoch;                 // of the election; the machine stays while the leader does
        std::unique_ptr<Machine> machine;
        std::map<RequestId, Reply<Response>> waiting;
        env::TimerId timer = env::kNoTimer;
        Offset load_at = kNoOffset;        // while loading: where the next slice starts
        Instant load_started;
        Offset told_high_watermark = kNoOffset;  // none before it is loaded
        int depth = 0;                     // outputs being carried out
        bool told_later = false;           // a task that tells the watermark is under way
        bool gone = false;
    };
    using LedPtr = std::shared_ptr<Led>;
    using ReadyReplies = std::vector<std::pair<Reply<Response>, Response>>;
    static constexpr LogChannel kLog{"coordinator"};

    Tick tick() { return {shard_.env().clock.now(), shard_.env().clock.wall()}; }

    Partition* leading(const metadata::TopicImage* topic, PartitionIndex index) {
        if (topic == nullptr) return nullptr;
        Partition* partition = shard_.partition(topic->id, index);
        return partition != nullptr && partition->is_leader() ? partition : nullptr;
    }

    /// Whether another replica can take over and, for a machine that gathers, what the topic takes.
    void describe_log(Machine& machine, const Partition& partition) {
        const metadata::PartitionImage* state =
            shard_.image().topics.partition(partition.topic_id(), partition.name().partition);
        machine.set_replicated(state == nullptr || state->replicas.size() > 1);
        if constexpr (requires { machine.set_message_bytes_max(size_t{}); }) {
            machine.set_message_bytes_max(
                static_cast<size_t>(partition.settings().topic.max_message_bytes));
        }
    }

    void elect(Partition& partition) {
        if (stopped_) return;
        auto led = std::make_shared<Led>();
        led->index = partition.name().partition;
        led->topic_id = partition.topic_id();
        led->epoch = partition.leader_epoch();
        led->machine = hooks_.make(led->index, led->epoch);
        describe_log(*led->machine, partition);
        led->load_at = partition.log().log_start_offset();
        led->load_started = shard_.env().clock.now();
        led_[led->index] = led;
        partition.set_high_watermark_listener(
            [this, alive = alive_.watch(), weak = std::weak_ptr(led)] {
                if (const LedPtr strong = weak.lock(); strong && alive) note_high_watermark(strong);
            });
        drive(led, [&](Machine& machine, const Tick& now, Output& out) {
            machine.on_elected(now, led->epoch, out);
        });
        if constexpr (requires(Machine& m, Tick t, Output& o) {
                          m.on_image(t, shard_.image_pointer(), o);
                      }) {
            led->machine->set_missing_topics(shard_.missing_topics());
            drive(led, [&](Machine& machine, const Tick& now, Output& out) {
                machine.on_image(now, shard_.image_pointer(), out);
            });
        }
        post_slice(led);
    }

    void resign(const LedPtr& led) {
        led_.erase(led->index);
        shard_.env().timers.cancel(led->timer);
        led->timer = env::kNoTimer;
        Output out;
        led->machine->on_resign(tick(), out);
        led->gone = true;
        ReadyReplies ready = take_replies(led, out);
        MILLRACE_ASSERT(led->waiting.empty(), "a machine that resigns answers everybody");
        for (auto& [reply, response] : ready) reply.send(std::move(response));
    }

    // --- loading

    void post_slice(const LedPtr& led) {
        shard_.env().timers.post([this, alive = alive_.watch(), led] {
            if (alive && !led->gone) load_slice(led);
        });
    }

    /// True: the slice is on its way to memory, and loading goes on when it is there.
    bool wait_for_slice(const LedPtr& led, storage::Log& log) {
        if (led->load_at >= log.log_end_offset()) return false;
        const storage::MissingBytes missing = log.missing_from(led->load_at, load_bytes_);
        if (missing.file == nullptr) return false;
        auto done = shard_.shards().template await<Status>([this, alive = alive_.watch(), led](const Status& loaded) {
            if (!alive || led->gone) return;
            Partition* partition = shard_.partition(led->topic_id, led->index);
            if (!loaded.ok() && partition != nullptr && !partition->on_read_failed(loaded)) return;
            load_slice(led, true);
        });
        missing.file->load_async(missing.offset, missing.size, std::move(done));
        return true;
    }

    void load_slice(const LedPtr& led, bool may_wait = false) {
        Partition* partition = shard_.partition(led->topic_id, led->index);
        if (partition == nullptr || !partition->is_leader()) return;
        storage::Log& log = partition->log();
        // Reads end where the file does; what an earlier epoch appended may still be on its way there.
        if (partition->is_writing()) {
            return partition->when_written([this, alive = alive_.watch(), led] {
                if (alive) post_slice(led);
            });
        }
        if (!may_wait && wait_for_slice(led, log)) return;
        const Status status = load_part(*led, *partition);
        if (!status.ok() && storage::damage_of(log).impairs()) {
            // Another replica takes over, or this one is repaired.
            constexpr Duration kRepairWait = milliseconds(200);
            shard_.env().timers.arm(shard_.env().clock.now() + kRepairWait, [this, alive = alive_.watch(), led] {
                if (alive) post_slice(led);
            });
            return;
        }
        if (!status.ok()) {
            log_error(kLog, "{}: loading stopped: {}", partition->name().to_string(),
                      status.to_string());
            return drive(led, [](Machine& machine, const Tick& now,
                                 Output& out) { machine.on_load_failed(now, out); });
        }
        if (led->load_at < log.log_end_offset()) {
            log_debug(kLog, "{}: loaded up to offset {} of {}", partition->name().to_string(),
                      led->load_at.value, log.log_end_offset().value);
            return post_slice(led);
        }
        if (led->load_at.value > 0) {  // most partitions of a small cluster are empty
            log_info(kLog, "{}: loaded to offset {} in {} ms", partition->name().to_string(),
                     led->load_at.value,
                     (shard_.env().clock.now() - led->load_started).millis());
        }
        led->told_high_watermark = partition->high_watermark();
        drive(led, [&](Machine& machine, const Tick& now, Output& out) {
            machine.on_loaded(now, log.log_end_offset(), partition->high_watermark(), out);
        });
    }

    Status load_part(Led& led, Partition& partition) {
        storage::Log& log = partition.log();
        if (led.load_at >= log.log_end_offset()) return {};
        MILLRACE_TRY_ASSIGN(const LogSlice slice, read_slice(log, led.load_at, load_bytes_));
        record::BatchIterator walk(slice.bytes);
        Output out;  // loading asks for nothing
        while (walk.next()) {
            const record::BatchView view = walk.batch();
            DecodedBatch batch;
            MILLRACE_TRY(decode_batch(view, batch));
            if (view.last_offset() < led.load_at) continue;
            while (true) {
                MILLRACE_TRY(led.machine->on_load_batch(tick(), batch.loaded,
                                                        partition.high_watermark(), out));
                if (!batch.has_more) break;
                MILLRACE_TRY(decode_more(view, batch));
            }
        }
        // Compaction may leave nothing behind in front of the log's end.
        led.load_at = slice.next > led.load_at ? slice.next : log.log_end_offset();
        return {};
    }

    // --- events and their outputs

    template <class Event>
    void drive(const LedPtr& led, Event&& event, storage::VerificationGuard guard = {}) {
        if (led->gone) return;
        Output out;
        event(*led->machine, tick(), out);
        carry_out(led, out, guard);
    }

    void carry_out(const LedPtr& led, Output& out, storage::VerificationGuard guard) {
        ++led->depth;
        arm(led, out.wake_at);
        // Taken first: an append may end the leadership, and with it everything that still waits.
        ReadyReplies ready = take_replies(led, out);
        for (const coordinator::CoordinatorBatch& batch : out.append) {
            if (!append(led, batch, guard)) break;
        }
        for (auto& [reply, response] : ready) reply.send(std::move(response));
        if (hooks_.carry_out_rest) hooks_.carry_out_rest(led->index, out);
        if (--led->depth == 0) tell_high_watermark(led);
    }

    /// False: the log did not take it, and nothing after it may be appended.
    bool append(const LedPtr& led, const coordinator::CoordinatorBatch& batch,
                storage::VerificationGuard guard) {
        Partition* partition = shard_.partition(led->topic_id, led->index);
        CoordinatorAppend done{ErrorCode::NotLeaderOrFollower, kNoOffset};
        if (partition != nullptr && !led->gone && partition->leads_since(led->epoch)) {
            done = append_coordinator_batch(*partition, batch, guard, builder_, hooks_.compression);
        }
        if (done.error != ErrorCode::None) {
            drive(led, [&](Machine& machine, const Tick& now, Output& out) {
                machine.on_append_failed(now, batch.base_offset, done.error, out);
            });
            return false;
        }
        if (done.base_offset == batch.base_offset) return true;
        // Somebody else wrote into the topic: what was replayed is not where the log has it.
        log_error(kLog, "{}: batch appended at offset {} instead of {}; loading again",
                  partition->name().to_string(), done.base_offset.value, batch.base_offset.value);
        resign(led);
        elect(*partition);
        return false;
    }

    ReadyReplies take_replies(const LedPtr& led, Output& out) {
        ReadyReplies ready;
        ready.reserve(out.replies.size());
        for (auto& reply : out.replies) {
            auto found = led->waiting.extract(reply.id);
            MILLRACE_ASSERT(!found.empty(), "a coordinator's reply nobody waits for");
            ready.emplace_back(std::move(found.mapped()), std::move(reply.response));
        }
        out.replies.clear();
        return ready;
    }

    void arm(const LedPtr& led, Instant when) {
        shard_.env().timers.cancel(led->timer);
        led->timer = env::kNoTimer;
        if (when == Instant::never() || led->gone) return;
        led->timer = shard_.env().timers.arm(when, [this, alive = alive_.watch(), led] {
            if (!alive) return;
            led->timer = env::kNoTimer;
            drive(led, [](Machine& machine, const Tick& now, Output& out) {
                machine.on_tick(now, out);
            });
        });
    }

    void note_high_watermark(const LedPtr& led) {
        // The output that is being carried out tells it at its end.
        if (led->depth > 0 || std::exchange(led->told_later, true)) return;
        shard_.env().timers.post([this, alive = alive_.watch(), led] {
            if (!alive) return;
            led->told_later = false;
            if (led->depth == 0) tell_high_watermark(led);
        });
    }

    void tell_high_watermark(const LedPtr& led) {
        if (led->gone || led->told_high_watermark == kNoOffset) return;
        const Partition* partition = shard_.partition(led->topic_id, led->index);
        // The watermark of another leadership says nothing about our records (KAFKA-20634).
        if (partition == nullptr || !partition->leads_since(led->epoch)) return;
        const Offset high_watermark = partition->high_watermark();
        if (high_watermark <= led->told_high_watermark) return;
        led->told_high_watermark = high_watermark;
        drive(led, [&](Machine& machine, const Tick& now, Output& out) {
            machine.on_high_watermark(now, high_watermark, out);
        });
    }

    Shard& shard_;
    std::string topic_;
    size_t load_bytes_;
    Hooks hooks_;
    std::map<PartitionIndex, LedPtr> led_;
    RequestId next_request_ = 1;
    record::BatchBuilder builder_;
    Lifetime alive_;
    bool stopped_ = false;
};

}  // namespace millrace::broker
