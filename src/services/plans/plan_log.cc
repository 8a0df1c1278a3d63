// src/services/plans/plan_log.cc: the plan topic as its leader reads and writes it in one leader
// epoch.
#include "services/plans/plan_log.h"

#include <utility>
#include <vector>

#include "millrace/broker/shard.h"
#include "millrace/env/background.h"
#include "millrace/env/clock.h"

namespace millrace::services {
namespace {

constexpr size_t kPlanSliceBytes = size_t{128} << 10;  // parsed in one turn, or one record
constexpr size_t kPlanQueueBytesMax = size_t{8} << 20;
constexpr size_t kPlanBatchBytes = size_t{512} << 10;  // or one record
constexpr size_t kPlanRecordOverhead = 64;
constexpr Duration kPlanAppendTimeout = seconds(10);
constexpr std::string_view kMemoryKey = "balancer/memory";
/// The value is no JSON, so earlier releases do not take it for a part of a plan.
constexpr std::string_view kMemoryHead = "millrace balancer memory 1\n";

TopicPartition plan_partition() { return {placement::kPlansTopic, PartitionIndex(0)}; }

size_t weight_of(const broker::TopicRecord& record) {
    return kPlanRecordOverhead + (record.key ? record.key->size() : 0) +
           (record.value ? record.value->size() : 0);
}

}  // namespace

PlanLog::PlanLog(const ServiceContext& context, LeaderEpoch epoch, Events events)
    : context_(context), epoch_(epoch), events_(std::move(events)) {
    follow();
}

plans::Record PlanLog::memory_record(const std::string& memory) {
    return {std::string(kMemoryKey), std::string(kMemoryHead) + memory};
}

void PlanLog::follow() {
    follower_ = context_.cluster.follow(plan_partition(), arrived_,
                                        [this](auto update) { on_update(std::move(update)); });
}

void PlanLog::on_update(broker::FollowUpdate update) {
    if (update.restarted && arrived_ > Offset(0)) {
        lost_ = true;
        complete_at_.reset();
        events_.lost();
        follower_.reset();
        return;
    }
    for (broker::TopicRecord& record : update.records) {
        queued_bytes_ += weight_of(record);
        queue_.push_back(std::move(record));
    }
    arrived_ = std::max(arrived_, update.next);
    if (update.caught_up && update.leader_epoch >= epoch_ && !complete_at_) complete_at_ = arrived_;
    arm();
    if (queued_bytes_ > kPlanQueueBytesMax) follower_.reset();
}

void PlanLog::arm() {
    if (timer_.is_armed() || readers_ > 0 || lost_) return;
    env::Env& env = context_.shard.env();
    timer_.arm(env.timers, env.clock.now() + milliseconds(1), [this] {
        if (readers_ == 0 && !lost_) take_slice();
    });
}

void PlanLog::take_slice() {
    for (size_t bytes = 0; !queue_.empty() && bytes < kPlanSliceBytes; queue_.pop_front()) {
        bytes += weight_of(queue_.front());
        queued_bytes_ -= weight_of(queue_.front());
        take(queue_.front());
    }
    taken_ = queue_.empty() ? arrived_ : queue_.front().offset;
    if (queue_.empty() && !follower_) follow();
    while (!waiting_.empty() && waiting_.begin()->first <= taken_)
        waiting_.extract(waiting_.begin()).mapped()();
    events_.progress();
    if (!queue_.empty()) arm();
}

void PlanLog::take(const broker::TopicRecord& record) {
    if (!record.key) return;
    std::optional<std::string_view> value;
    if (record.value) value = *record.value;
    if (*record.key == kMemoryKey) {
        memory_.reset();
        if (value && value->starts_with(kMemoryHead)) memory_ = value->substr(kMemoryHead.size());
        return;
    }
    if (!book_->take(*record.key, value))
        log_debug(kPlansLog, "ignoring the record at offset {}", record.offset.value);
    events_.record(*record.key, value);
}

void PlanLog::when_taken(Offset next, MoveFunction<void()> then) {
    waiting_.emplace(next, std::move(then));
    arm();
}

void PlanLog::read(MoveFunction<void(const plans::PlanBook&)> work, MoveFunction<void()> done) {
    when_taken(arrived_, [this, work = std::move(work), done = std::move(done)]() mutable {
        ++readers_;
        context_.shard.env().background.run(
            [book = book_, task = std::move(work)]() mutable { task(*book); },
            [this, guard = alive_.watch(), then = std::move(done)]() mutable {
                if (!guard) return;
                --readers_;
                if (taken_ < arrived_ || !queue_.empty() || !waiting_.empty()) arm();
                if (!lost_) then();
            });
    });
}

void PlanLog::append(plans::Records records, MoveFunction<void(const Status&)> done) {
    MILLRACE_ASSERT(!records.empty(), "an append has records");
    append_from(std::make_shared<plans::Records>(std::move(records)), 0, std::move(done));
}

void PlanLog::append_from(const std::shared_ptr<plans::Records>& records, size_t first,
                          MoveFunction<void(const Status&)> done) {
    std::vector<broker::TopicRecord> batch;
    size_t end = first;
    for (size_t bytes = 0; end < records->size(); ++end) {
        auto& [key, value] = (*records)[end];
        bytes += kPlanRecordOverhead + key.size() + (value ? value->size() : 0);
        if (bytes > kPlanBatchBytes && !batch.empty()) break;
        batch.push_back({std::move(key), std::move(value)});
    }
    context_.cluster.append(
        plan_partition(), batch, {kPlanAppendTimeout, epoch_},
        [this, guard = alive_.watch(), records, first, end,
         done = std::move(done)](broker::Appended appended) mutable {
            if (!guard || lost_) return;
            if (appended.error != ErrorCode::None) {
                done(Status(Errc::IoError,
                            fmt::format("cannot write to {}: {}", placement::kPlansTopic,
                                        error_code_name(appended.error))));
            } else if (end < records->size()) {
                append_from(records, end, std::move(done));
            } else {
                const Offset next(appended.base_offset.value + static_cast<int64_t>(end - first));
                when_taken(next, [then = std::move(done)]() mutable { then(Status()); });
            }
        });
}

}  // namespace millrace::services
