// src/broker/window_rebuild.cc: the shard finds each slice, and a background thread hashes its ids.
#include "broker/window_rebuild.h"

#include <algorithm>
#include <utility>

#include "millrace/broker/partition.h"
#include "millrace/env/background.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/segment_age.h"

namespace millrace::broker {

namespace {
// The ids of a range enter the window in one event.
constexpr int64_t kRangeOffsetsMin = 4096;
constexpr int64_t kRangeOffsetsMax = 32'768;
constexpr size_t kRebuildSliceBytes = size_t{1} << 20;
}  // namespace

/// Offsets of one segment, or the batches that are not in a file yet.
struct WindowRebuild::Range {
    dedup::Rules rules;
    uint64_t seed = 0;
    Offset from;
    Offset next;       // where the next slice begins
    std::string path;  // empty: the batches are in memory
    Instant began;
    WallMs began_wall;

    BufferChain slice;
    Status status;
    std::optional<Duration> age;  // of its records at `began`, at least
    dedup::StoredIds stored;

    /// On a background thread.
    Status read(env::FileSystem& files) {
        if (!age) {
            MILLRACE_TRY_ASSIGN(const WallMs appended,
                                storage::last_append_time(files, path, began_wall));
            age = milliseconds(began_wall.value - appended.value);
        }
        if (*age > rules.time) return {};
        MILLRACE_TRY_ASSIGN(const Buffer bytes, slice.flatten());
        dedup::read_stored_ids(bytes, rules.header, seed, stored);
        return {};
    }
};

WindowRebuild::WindowRebuild(const env::Env& env, Partition& partition, dedup::Filter& filter,
                             std::function<void()> on_range)
    : env_(env),
      partition_(partition),
      filter_(filter),
      on_range_(std::move(on_range)),
      end_(partition.log().written_end_offset()) {
    const std::span<const Buffer> deferred = partition.log().deferred_batches();
    unwritten_.assign(deferred.begin(), deferred.end());
}

bool WindowRebuild::is_complete() const {
    if (!unwritten_.empty()) return false;
    const storage::Log& log = partition_.log();
    return too_old_ || filter_.window().size() >= filter_.rules().ids ||
           end_ <= log.log_start_offset() || end_ <= storage::segment_holding(log, end_ - 1).base;
}

void WindowRebuild::read_range() {
    range_ = std::make_shared<Range>();
    Range& range = *range_;
    range.rules = filter_.rules();
    range.seed = filter_.seed();
    range.began = env_.clock.now();
    range.began_wall = env_.clock.wall();
    range.from = range.next = end_;
    if (!unwritten_.empty()) {
        for (Buffer& batches : std::exchange(unwritten_, {})) {
            range.slice.append(std::move(batches));
        }
        range.age = Duration();
        return run_in_background();
    }
    storage::SegmentPath segment = storage::segment_holding(partition_.log(), end_ - 1);
    const auto lacking = static_cast<int64_t>(range.rules.ids - filter_.window().size());
    const int64_t offsets = std::clamp(lacking, kRangeOffsetsMin, kRangeOffsetsMax);
    range.from = range.next = std::max(end_ - offsets, segment.base);
    range.path = std::move(segment.path);
    read_slice();
}

void WindowRebuild::read_slice() {
    storage::Log& log = partition_.log();
    range_->next = std::max(range_->next, log.local_start_offset());
    if (range_->next >= end_) return end_range();
    storage::ReadInput input;
    input.start_offset = range_->next;
    input.max_bytes = kRebuildSliceBytes;
    input.upper_bound = end_;
    input.min_one_message = true;
    input.may_wait = loads_ >= log.loads_max();
    Result<storage::ReadOutcome> read = log.read(input);
    if (!read.ok()) return partition_.on_load_failed(read.status());
    if (const storage::MissingBytes& missing = read->missing; missing.file != nullptr) {
        ++loads_;
        auto loaded = [this, alive = alive_.watch()](const Status& status) {
            if (!alive) return;
            if (status.ok() || partition_.on_read_failed(status)) read_slice();
        };
        return missing.file->load_async(missing.offset, missing.size, std::move(loaded));
    }
    loads_ = 0;
    if (read->error != ErrorCode::None && storage::damage_of(log).impairs()) {
        // Another replica takes over, or this one is repaired.
        constexpr Duration kRepairWait = milliseconds(200);
        env_.timers.arm(env_.clock.now() + kRepairWait, [this, alive = alive_.watch()] {
            if (alive) read_slice();
        });
        return;
    }
    if (read->error != ErrorCode::None) ++unreadable_;
    if (read->records.empty()) return end_range();
    range_->slice = std::move(read->records);
    run_in_background();
}

void WindowRebuild::run_in_background() {
    env_.background.run(
        [range = range_, &files = env_.files] { range->status = range->read(files); },
        [this, alive = alive_.watch()] {
            if (alive) on_slice();
        });
}

void WindowRebuild::on_slice() {
    const std::shared_ptr<Range> range = range_;
    range->slice.clear();
    if (!range->status.ok()) {
        if (partition_.on_read_failed(range->status)) read_slice();
        return;
    }
    too_old_ = *range->age > range->rules.time;
    // No progress: damaged bytes, which spoil the rest of the range.
    if (too_old_ || range->stored.next <= range->next) return end_range();
    range->next = range->stored.next;
    read_slice();
}

void WindowRebuild::end_range() {
    const std::shared_ptr<Range> range = std::exchange(range_, nullptr);
    const dedup::StoredIds& stored = range->stored;
    filter_.restore(stored, range->began + range->age.value_or(Duration()) * -1);
    unreadable_ += stored.unreadable;
    end_ = range->from;
    // The first batch may begin before the range. The checksum does not cover its offset.
    const bool plausible = stored.first >= storage::segment_holding(partition_.log(), end_).base;
    if (plausible) end_ = std::min(end_, stored.first);
    const std::function<void()> on_range = on_range_;
    on_range();
}

}  // namespace millrace::broker
