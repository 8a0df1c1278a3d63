// src/broker/repair/log_walk.cc: the steps of a walk on three threads, and their pace.
#include "broker/repair/log_walk.h"

#include <algorithm>

#include "millrace/base/log.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/background.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kWalkLog{"scrubber"};
constexpr uint64_t kScrubStepBytes = 256U << 10;
/// What a visit of a log or a segment counts for at least.
constexpr uint64_t kScrubVisitBytes = 16U << 10;
}  // namespace

Duration scrub_time(uint64_t bytes, int64_t bytes_per_second) {
    return Duration{static_cast<int64_t>(std::max(bytes, kScrubVisitBytes)) * 1'000'000'000 /
                    bytes_per_second};
}

void LogWalk::begin(const Key& key, Offset from, Planner planner,
                    MoveFunction<void(Outcome)> done) {
    cancel();
    at_ = {key, from, std::move(planner)};
    done_ = std::move(done);
    next_segment();
}

void LogWalk::cancel() {
    alive_.renew();
    timer_.cancel();
    // It may have a million keys to free.
    if (at_.digester)
        shard_.env().background.run([at = std::move(at_)]() mutable { at = {}; }, [] {});
    at_ = {};
    read_bytes_ = 0;
    has_skipped_ = false;
}

int8_t LogWalk::percent() const {
    return static_cast<int8_t>(read_bytes_ * 100 / (std::max(read_bytes_, at_.log_bytes) + 1));
}

LogWalk::Position LogWalk::advance(Shard& owner, Position at) {
    const std::shared_ptr<storage::SegmentScrub> ended = std::exchange(at.segment, nullptr);
    Partition* partition = owner.partition(at.key.first, at.key.second);
    if (partition == nullptr || partition->offline()) {
        if (at.digester) at.digester->spoil();
        return at;
    }
    storage::Log& log = partition->log();
    if (at.planner) {
        const Plan plan = std::exchange(at.planner, nullptr)(owner, *partition);
        at.until = std::min(plan.until, log.log_end_offset());
        at.ends_with_digest = plan.ends_with_digest;
        at.log_bytes = log.size_bytes();
        if (plan.goal && plan.goal->is_valid())
            at.digester = std::make_shared<storage::LogDigester>(*plan.goal);
    }
    if (ended) {
        const Result<Offset> next = ended->finish();
        at.unreadable = !next.ok();
        if (!next.ok())
            log_error(kWalkLog, "{}: {}", partition->name().to_string(), next.status().to_string());
        at.offset = next.ok() ? *next : ended->end();
    }
    at.local = {log.local_start_offset(), log.log_end_offset()};
    if (at.digester && (log.failed() || storage::damage_of(log).needs_repair()))
        at.digester->spoil();
    if (at.digester && storage::may_be_compacted(log)) at.digester->note_cleaned();
    if (at.ends_with_digest && !at.digester->wants_more()) return at;
    if (at.offset < at.until) at.segment = storage::plan_scrub(log, at.offset, at.digester);
    return at;
}

void LogWalk::next_segment() {
    shard_.shards().call<Position>(
        shard_.shards().owner(at_.key.first, at_.key.second),
        [at = at_](Shard& owner) { return advance(owner, at); },
        [this, alive = alive_.watch()](Position next) {
            if (!alive) return;
            at_ = std::move(next);
            has_skipped_ = has_skipped_ || at_.unreadable;
            health_.unreadable_segments += std::exchange(at_.unreadable, false) ? 1 : 0;
            if (on_segment_) on_segment_(at_.offset);
            at_.segment ? read() : finish();
        });
}

void LogWalk::read() {
    auto bytes = std::make_shared<uint64_t>(0);
    shard_.env().background.run(
        [segment = at_.segment, bytes] { *bytes = segment->run(kScrubStepBytes); },
        [this, alive = alive_.watch(), bytes, began = shard_.env().clock.now()] {
            if (!alive) return;
            health_.scrubbed_bytes += *bytes;
            read_bytes_ += *bytes;
            const auto next = [this] { on_read(); };
            if (bytes_per_second_ == 0) return next();
            timer_.arm(
                shard_.env().timers,
                std::max(began + scrub_time(*bytes, bytes_per_second_), shard_.env().clock.now()),
                next);
        });
}

void LogWalk::on_read() {
    if (!at_.segment->done()) {
        // The end of a segment's scrub notes why a digest has failed, so that the next one may not.
        if (!at_.ends_with_digest || !at_.digester->is_complete()) return read();
        at_.segment.reset();
    }
    next_segment();
}

void LogWalk::finish() {
    if (!at_.digester) return std::exchange(done_, nullptr)({});
    const auto outcome = std::make_shared<Outcome>(Outcome{true, std::nullopt, at_.local.end});
    shard_.env().background.run([digester = std::move(at_.digester), start = at_.local.begin,
                                 outcome] { outcome->digest = digester->finish(start); },
                                [this, alive = alive_.watch(), outcome] {
                                    if (alive) std::exchange(done_, nullptr)(std::move(*outcome));
                                });
}

}  // namespace millrace::broker
