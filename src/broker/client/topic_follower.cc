// src/broker/client/topic_follower.cc: a position in a log, and one request at a time.
//
// A step is a read, or a lookup that a read made necessary: of the log's start when the position is
// not in the log, and of its end once per leader epoch, which proves that the high watermark is
// complete.
#include "broker/client/topic_follower.h"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/client/leader_reads.h"
#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "millrace/record/record_reader.h"

namespace millrace::broker {

namespace {

constexpr LogChannel kFollowLog{"services"};
/// A failure that lasts is logged this often.
constexpr Duration kFollowWarningInterval = seconds(60);

std::optional<std::string> copy_of_field(const std::optional<ByteView>& bytes) {
    if (!bytes) return std::nullopt;
    return std::string(bytes->text());
}

/// Adds the batch's records from `update.next` on, and advances it. False if the update was full
/// before the end of the batch. `bytes` counts the memory that the update has used.
bool take_batch(const record::BatchView& batch, FollowUpdate& update, size_t& bytes) {
    const size_t before = update.records.size();
    if (!batch.valid_crc()) {
        update.damaged = batch.base_offset();
    } else if (!batch.is_control()) {
        record::RecordReader records;
        const bool fits = records.start_whole(batch, ClusterClient::kFollowedBatchBytesMax);
        record::RecordView one;
        while (fits && records.next(one)) {
            const Offset offset = record::record_offset(batch, one);
            if (offset < update.next || offset > batch.last_offset()) continue;
            if (bytes >= ClusterClient::kFollowUpdateBytes) return false;
            bytes += sizeof(TopicRecord) + one.size_bytes;
            update.records.push_back({copy_of_field(one.key), copy_of_field(one.value), offset,
                                      record::record_timestamp(batch, one)});
            update.next = offset + 1;
        }
        if (!fits || !records.status().ok()) {
            update.records.resize(before);
            update.damaged = batch.base_offset();
            bytes = ClusterClient::kFollowUpdateBytes;  // decompressing it may have taken long
        }
    }
    update.next = batch.next_offset();
    return true;
}

class Following : public std::enable_shared_from_this<Following> {
  public:
    Following(LeaderReads& reads, TopicPartition partition, Offset from,
              MoveFunction<void(FollowUpdate)> on_update)
        : reads_(reads),
          client_alive_(reads.watch()),
          partition_(std::move(partition)),
          next_(std::max(from, Offset(0))),
          on_update_(std::move(on_update)) {}

    void start() {
        if (active()) reads_.shard().env().timers.post(resume(&Following::step));
    }
    void end() { ended_ = true; }

  private:
    bool active() const { return !ended_ && client_alive_; }

    /// A callback that calls `method` unless following has ended.
    template <class... Answer>
    MoveFunction<void(Answer...)> resume(void (Following::*method)(const Answer&...)) {
        return [weak = weak_from_this(), method](const Answer&... answer) {
            const std::shared_ptr<Following> self = weak.lock();
            if (self != nullptr && self->active()) ((*self).*method)(answer...);
        };
    }

    void step();
    void step_later(ErrorCode why);
    void start_over();
    void on_records(const LeaderRecords& read);
    void on_start(const LeaderOffset& found);
    void on_end(const LeaderOffset& found);
    FollowUpdate take(const LeaderRecords& read);

    LeaderReads& reads_;
    Lifetime::Watch client_alive_;
    TopicPartition partition_;
    Offset next_;
    MoveFunction<void(FollowUpdate)> on_update_;
    LeaderRoute route_;                        // of the request in flight
    LeaderEpoch last_epoch_ = kNoLeaderEpoch;  // of the record before next_
    std::optional<Offset> proven_end_;         // a complete high watermark of this leader
    bool announced_ = false;                   // the last update was caught up with this leader
    bool restarted_ = false;                   // and no update has said so yet
    bool ended_ = false;
    Backoff delay_ = kRetryDelay;
    Instant warn_at_ = Instant::never();  // while steps fail
};

void Following::step() {
    const LeaderRoute route = find_route(reads_.shard().image(), partition_);
    if (route.leader == kNoNode) return step_later(ErrorCode::None);
    const bool recreated = route_.partition_exists() && route.topic_id != route_.topic_id;
    if (recreated) start_over();
    if (recreated || route.epoch != route_.epoch) {
        proven_end_.reset();
        announced_ = false;
    }
    route_ = route;
    reads_.read({partition_, route_, next_, last_epoch_, announced_},
                resume(&Following::on_records));
}

void Following::step_later(ErrorCode why) {
    const env::Env& env = reads_.shard().env();
    const Instant now = env.clock.now();
    if (why == ErrorCode::None) {
        warn_at_ = Instant::never();
    } else if (warn_at_ == Instant::never() || now >= warn_at_) {
        if (now >= warn_at_) {
            log_warn(kFollowLog, "cannot read {} from broker {} at offset {}: {}; retrying",
                     partition_.to_string(), route_.leader.value, next_.value,
                     error_code_name(why));
        }
        warn_at_ = now + kFollowWarningInterval;
    }
    env.timers.arm(now + delay_.take(), resume(&Following::step));
}

void Following::start_over() {
    restarted_ = true;
    announced_ = false;
    next_ = Offset(0);
    last_epoch_ = kNoLeaderEpoch;
}

FollowUpdate Following::take(const LeaderRecords& read) {
    FollowUpdate update;
    update.next = next_;
    update.leader_epoch = route_.epoch;
    size_t bytes = 0;
    record::BatchIterator walk(read.batches);
    while (bytes < ClusterClient::kFollowUpdateBytes && walk.next()) {
        if (walk.header().next_offset() <= update.next) continue;
        const Offset before = update.next;
        const bool whole = take_batch(walk.batch(), update, bytes);
        if (update.next != before) last_epoch_ = walk.header().leader_epoch();
        if (!whole) break;
    }
    update.caught_up = proven_end_ && update.next >= std::max(*proven_end_, read.high_watermark);
    return update;
}

void Following::on_records(const LeaderRecords& read) {
    if (read.error == ErrorCode::OffsetOutOfRange) {
        return reads_.find(partition_, route_, LeaderReads::Edge::Start,
                           resume(&Following::on_start));
    }
    if (read.error != ErrorCode::None) return step_later(read.error);
    if (read.diverged) {
        start_over();
        return step_later(ErrorCode::None);
    }
    FollowUpdate update = take(read);
    const bool advanced = std::exchange(next_, update.next) != update.next;
    const bool caught_up = update.caught_up;
    if (restarted_ || !update.records.empty() || update.damaged != kNoOffset ||
        (caught_up && (advanced || !announced_))) {
        update.restarted = std::exchange(restarted_, false);
        announced_ = caught_up;
        on_update_(std::move(update));
        if (!active()) return;
    }
    if (advanced || caught_up) {
        delay_.reset();
        warn_at_ = Instant::never();
    }
    if (!proven_end_ && next_ >= read.high_watermark) {
        return reads_.find(partition_, route_, LeaderReads::Edge::End, resume(&Following::on_end));
    }
    if (advanced || caught_up) return step();
    step_later(read.batches.empty() ? ErrorCode::None : ErrorCode::CorruptMessage);
}

void Following::on_start(const LeaderOffset& found) {
    if (found.error != ErrorCode::None) return step_later(found.error);
    const bool was_deleted = next_ < found.offset;  // otherwise the log ends before the position
    if (!was_deleted) start_over();
    next_ = std::max(found.offset, Offset(0));
    last_epoch_ = kNoLeaderEpoch;
    if (was_deleted) return step();
    step_later(ErrorCode::OffsetOutOfRange);
}

void Following::on_end(const LeaderOffset& found) {
    if (found.error != ErrorCode::None) return step_later(found.error);
    proven_end_ = found.offset;
    step();
}

/// Callbacks hold the follower only while they run.
class FollowerHandle final : public TopicFollower {
  public:
    explicit FollowerHandle(std::shared_ptr<Following> following)
        : following_(std::move(following)) {
        following_->start();
    }
    ~FollowerHandle() override { following_->end(); }

  private:
    std::shared_ptr<Following> following_;
};

}  // namespace

std::unique_ptr<TopicFollower> make_topic_follower(LeaderReads& reads, TopicPartition partition,
                                                   Offset from,
                                                   MoveFunction<void(FollowUpdate)> on_update) {
    return std::make_unique<FollowerHandle>(
        std::make_shared<Following>(reads, std::move(partition), from, std::move(on_update)));
}

}  // namespace millrace::broker
