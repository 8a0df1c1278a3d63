// src/broker/repair/log_scrubber.cc: passes, their pace, and the file scrub-position.
#include "broker/repair/log_scrubber.h"

#include <algorithm>
#include <array>

#include "broker/repair/replica_digests.h"
#include "millrace/base/crc32c.h"
#include "millrace/base/log.h"
#include "millrace/broker/log_dirs.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/tier_port.h"
#include "millrace/env/background.h"
#include "millrace/storage/set_aside.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kScrubberLog{"scrubber"};
constexpr int8_t kScrubPositionVersion = 1;
constexpr size_t kScrubPositionBytes = 38;  // without the checksum
constexpr Duration kScrubSaveInterval = seconds(60);
constexpr Duration kExpiryInterval = seconds(60);
constexpr Duration kExpiryDelay = seconds(1);

LogWalk::Plan plan_log_scrub(Offset from, Shard& owner, Partition& partition) {
    const storage::Log& log = partition.log();
    const auto* state =
        owner.image().topics.partition(partition.topic_id(), partition.name().partition);
    if (state == nullptr || state->replicas.size() < 2) return {log.log_end_offset()};
    const Offset end = std::min(partition.high_watermark(), log.written_end_offset());
    // Another replica's later scrub may find an open transaction aborted.
    const Offset stable =
        log.config().cleanup_compact ? end : std::min(end, log.last_stable_offset());
    return {log.log_end_offset(),
            storage::DigestGoal{{std::max(from, log.local_start_offset()), stable},
                                log.config().cleanup_compact,
                                end,
                                ReplicaDigests::kScrubbedBucketsMax}};
}
}  // namespace

LogScrubber::LogScrubber(Shard& control, LogHealth& health, ReplicaDigests& digests)
    : shard_(control),
      health_(health),
      digests_(digests),
      bytes_per_second_(control.config().number("log.scrub.bytes.per.second")),
      walk_(control, health, bytes_per_second_, [this](Offset next) { on_segment(next); }),
      interval_(milliseconds(control.config().number("log.scrub.interval.ms"))),
      path_(control.config().log_dirs.front() + "/scrub-position") {
    expire_set_aside_soon();
    if (bytes_per_second_ == 0) return;
    const WallMs now = shard_.env().clock.wall();
    health_.scrubbed_at = now;
    load();
    const bool rests = health_.has_scrubbed && at_.key.first.is_zero();
    const int64_t rest_ms = rests ? health_.scrubbed_at.value + interval_.millis() - now.value : 0;
    const int64_t delay_ms = std::max<int64_t>(rest_ms, control.config().log_initial_task_delay_ms);
    wait(milliseconds(std::min(delay_ms, interval_.millis())), &LogScrubber::begin_pass);
}

LogScrubber::~LogScrubber() { alive_.end(); }

/// Without a readable file, the pass begins anew.
void LogScrubber::load() {
    if (!shard_.log_dirs().dirs().front()->online) return;
    std::array<uint8_t, kScrubPositionBytes + 4> bytes{};
    const auto file = shard_.env().files.open(path_, env::OpenMode::ReadOnly);
    if (!file.ok() || !(*file)->read_at(0, {bytes.data(), bytes.size()}).ok()) return;
    wire::Reader reader(ByteView(bytes.data(), bytes.size()));
    const bool known = reader.i8() == kScrubPositionVersion;
    const bool has_scrubbed = reader.boolean();
    const WallMs scrubbed_at{reader.i64()};
    const Position stored{{reader.uuid(), PartitionIndex(reader.i32())}, Offset(reader.i64())};
    if (!known || reader.u32() != crc32c({bytes.data(), kScrubPositionBytes})) return;
    health_.has_scrubbed = has_scrubbed;
    health_.scrubbed_at = scrubbed_at;
    at_ = stored;
}

void LogScrubber::save() {
    save_at_ = shard_.env().clock.now() + kScrubSaveInterval;
    const LogDir& dir = *shard_.log_dirs().dirs().front();
    if (!dir.online || !dir.space.takes(storage::SpaceUse::Records) || std::exchange(saving_, true))
        return;
    wire::Writer fields;
    fields.i8(kScrubPositionVersion);
    fields.boolean(health_.has_scrubbed);
    fields.i64(health_.scrubbed_at.value);
    fields.uuid(at_.key.first);
    fields.i32(at_.key.second.value);
    fields.i64(at_.offset.value);
    const Buffer body = fields.finish_flat();
    wire::Writer whole;
    whole.raw(body.view());
    whole.u32(crc32c(body.view()));
    auto status = std::make_shared<Status>();
    shard_.env().background.run(
        [&files = shard_.env().files, path = path_, bytes = whole.finish_flat(), status] {
            const auto file = files.open(path, env::OpenMode::CreateOrOpen);
            *status = file.ok() ? (*file)->write_at(0, bytes.view()) : file.status();
        },
        [this, alive = alive_.watch(), status] {
            if (!alive) return;
            saving_ = false;
            if (status->errc() == Errc::IoError) return shard_.log_dirs().fail(path_, *status);
            if (!status->ok()) log_warn(kScrubberLog, "{}", status->to_string());
        });
}

void LogScrubber::wait(Duration time, void (LogScrubber::*next)()) {
    timer_.arm(shard_.env().timers, shard_.env().clock.now() + time,
               [this, next] { (this->*next)(); });
}

/// Empty logs are left out: each visit would wake two shards.
void LogScrubber::begin_pass() {
    shard_.shards().call_all<std::vector<Key>>(
        [](Shard& owner) {
            std::vector<Key> empty;
            owner.for_each_partition([&empty](Partition& partition) {
                if (partition.offline()) return;
                const storage::Log& log = partition.log();
                if (log.log_start_offset() == log.log_end_offset())
                    empty.emplace_back(partition.topic_id(), partition.name().partition);
            });
            return empty;
        },
        [this, alive = alive_.watch()](const std::vector<std::vector<Key>>& by_shard) {
            if (!alive) return;
            std::set<Key> empty;
            for (const std::vector<Key>& keys : by_shard)
                empty.insert(keys.begin(), keys.end());
            begin_pass_without(empty);
        });
}

void LogScrubber::begin_pass_without(const std::set<Key>& empty) {
    for (const auto& [id, topic] : shard_.image().topics.by_id) {
        for (const auto& [index, state] : topic->partitions) {
            if (Key(id, index) >= at_.key && state->has_replica(shard_.config().node_id) &&
                !empty.contains({id, index}))
                left_.emplace_back(id, index);
        }
    }
    std::ranges::reverse(left_);
    save_at_ = shard_.env().clock.now() + kScrubSaveInterval;
    next_log();
}

void LogScrubber::next_log() {
    if (left_.empty()) {
        left_.shrink_to_fit();
        at_ = {};
        digests_.on_pass_ended();
        ++health_.scrubs;
        health_.has_scrubbed = true;
        health_.scrubbed_at = shard_.env().clock.wall();
        save();
        return wait(interval_, &LogScrubber::begin_pass);
    }
    if (at_.key != left_.back()) at_ = {left_.back()};
    left_.pop_back();
    walk_.begin(
        at_.key, at_.offset,
        [from = at_.offset](Shard& owner, Partition& partition) {
            return plan_log_scrub(from, owner, partition);
        },
        [this](LogWalk::Outcome outcome) {
            if (outcome.had_goal) digests_.on_scrubbed(at_.key, std::move(outcome.digest));
            digests_.compare_prefixes(at_.key);
            wait(scrub_time(0, bytes_per_second_), &LogScrubber::next_log);
        });
}

void LogScrubber::on_segment(Offset next) {
    at_.offset = next;
    if (shard_.env().clock.now() >= save_at_) save();
}

void LogScrubber::expire_set_aside_soon() {
    const Instant when = shard_.env().clock.now() + kExpiryDelay;
    expiry_timer_.arm_if_earlier(shard_.env().timers, when, [this] { expire_set_aside(); });
}

void LogScrubber::expire_set_aside() {
    struct OfDirectory {
        std::string path;
        uint64_t bytes_max;
        Result<std::vector<storage::SetAsideFile>> kept{std::vector<storage::SetAsideFile>()};
    };
    expiry_timer_.cancel();
    const auto percent = static_cast<uint64_t>(shard_.config().number("log.set.aside.max.percent"));
    // While a log is damaged, a file that was set aside may be the last copy of its records.
    const bool is_whole = health_.damaged.empty() && health_.unconfirmed.empty() &&
                          (shard_.tier == nullptr || shard_.tier->unreadable_partitions().empty());
    const WallMs oldest{is_whole ? shard_.env().clock.wall().value -
                                       shard_.config().number("log.set.aside.retention.ms")
                                 : 0};
    auto all = std::make_shared<std::vector<OfDirectory>>();
    for (const auto& dir : shard_.log_dirs().dirs()) {
        const uint64_t total = dir->space.measured().total_bytes;
        if (dir->online)
            all->push_back({dir->path, total == 0 ? UINT64_MAX : total / 100 * percent});
    }
    shard_.env().background.run(
        [&files = shard_.env().files, all, oldest] {
            for (OfDirectory& dir : *all)
                dir.kept = storage::expire_set_aside(files, dir.path, oldest, dir.bytes_max);
        },
        [this, alive = alive_.watch(), all] {
            if (!alive) return;
            health_.set_aside.clear();
            for (const OfDirectory& dir : *all) {
                if (dir.kept.status().errc() == Errc::IoError)
                    shard_.log_dirs().fail(dir.path, dir.kept.status());
                if (!alive) return;
                if (!dir.kept.ok()) continue;
                for (const auto& file : *dir.kept)
                    health_.set_aside.push_back({file.topic, file.path, file.bytes});
            }
            if (health_.set_aside.empty() || expiry_timer_.is_armed()) return;
            const Instant when = shard_.env().clock.now() + kExpiryInterval;
            expiry_timer_.arm(shard_.env().timers, when, [this] { expire_set_aside(); });
        });
}

}  // namespace millrace::broker
