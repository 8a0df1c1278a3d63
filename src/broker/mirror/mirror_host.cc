// src/broker/mirror/mirror_host.cc: from the states of mirror topics to the work of their leaders.
#include "broker/mirror/mirror_host.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/control/controller_link.h"
#include "millrace/env/clock.h"
#include "millrace/env/disk.h"
#include "millrace/wire/gen/incremental_alter_configs_response.h"

namespace millrace::broker {
namespace {

using metadata::MirrorState;

constexpr LogChannel kMirrorHostLog{"mirror"};
constexpr Duration kMirrorUpkeepPause = milliseconds(20);
constexpr Duration kMirrorSlowUpkeepPause = seconds(1);
constexpr size_t kMirrorFailuresPerChange = 500;
/// The largest response that links accept is twice this.
constexpr size_t kMirrorLaneBytesMax = size_t{128} << 20;

/// For a topic of release 1.0.0, until it has notes. Records carry the source's times, which may be
/// of any age.
WallMs last_written(Shard& shard, const storage::Log& log) {
    const auto info = shard.env().files.stat(
        fmt::format("{}/{:020}.log", log.directory(), log.active_segment_base().value));
    const std::optional<env::FileInfo> file = info.ok() ? *info : std::nullopt;
    return file ? file->modified : shard.env().clock.wall();
}

mirroring::PartitionCopy copy_from_notes(Shard& shard, Partition& partition,
                                         const metadata::MirrorNotes& notes) {
    const WallMs wall = shard.env().clock.wall();
    const WallMs noted{std::min(notes.current_ms, wall.value)};
    WallMs current = notes.is_behind ? noted : wall;
    if (partition.log().config().cleanup_compact)
        current = noted.value >= 0 ? noted : last_written(shard, partition.log());
    const int32_t index = partition.name().partition.value;
    return {shard.env().clock.now() + milliseconds(notes.is_behind ? noted.value - wall.value : 0),
            current,
            {Offset(metadata::noted_at(notes.last_ends, index)),
             WallMs{metadata::noted_at(notes.last_times, index, -1)}}};
}

/// The leader at the stop cannot abort a transaction whose batches were deleted before it became a
/// replica. A later leader may still have it open, and no coordinator knows its mapped producer id.
/// False if it must be tried again.
bool abort_left_transactions(Shard& shard, Partition& partition) {
    std::vector<mirroring::OpenTransaction> open = open_transactions_of(partition);
    std::erase_if(open, [](const auto& one) { return one.producer.value < mirroring::kMappedIds; });
    if (open.empty() || partition.offline()) return true;
    if (partition.is_writing()) return false;
    const BufferChain markers = mirroring::abort_markers(
        open, partition.log().log_end_offset(), partition.leader_epoch(), shard.env().clock.wall());
    if (!partition.append_mirrored(*markers.flatten()).ok()) return false;
    log_warn(kMirrorHostLog, "{}: aborting {} copied transactions that stayed open at the stop",
             partition.name().to_string(), open.size());
    return true;
}

/// This broker is to lead the partition, but its cut waits for disk space or for a repair.
bool awaits_cut(Shard& shard, const Partition& partition) {
    const auto& mirror = partition.settings().mirror;
    if (!mirror || mirror->state != MirrorState::Truncating || partition.is_leader() ||
        partition.offline())
        return false;
    const metadata::PartitionImage* state =
        shard.image().topics.partition(partition.topic_id(), partition.name().partition);
    return state != nullptr && state->leader == shard.config().node_id;
}

}  // namespace

Partition* MirroredPartition::find(Shard& shard) const {
    Partition* partition = shard.partition(key.first, key.second);
    const bool is_same =
        partition != nullptr && partition->is_leader() && partition->leader_epoch() == epoch;
    if (!is_same) return nullptr;
    const auto& present = partition->settings().mirror;
    return present == mirror || (present && *present == *mirror) ? partition : nullptr;
}

bool MirroredPartition::is_to_fetch() const {
    if (mirror->state == MirrorState::Mirroring) return true;
    const std::vector<int64_t>& failed = mirror->failure.partitions;
    return mirror->state == MirrorState::Failed && mirror->failure.reason == "diverged" &&
           std::ranges::count(failed, key.second.value) == 0;
}

mirroring::TargetLog target_log_of(Partition& partition) {
    const storage::Log& log = partition.log();
    const bool is_in_store = log.local_start_offset() >= log.log_end_offset();
    return {is_in_store ? log.log_start_offset() : log.local_start_offset(),
            log.log_end_offset(),
            partition.high_watermark(),
            partition.leader_epoch(),
            log.first_unstable_offset(),
            log.config().cleanup_compact,
            log.config().delete_retention_ms};
}

std::vector<mirroring::OpenTransaction> open_transactions_of(Partition& partition) {
    std::vector<mirroring::OpenTransaction> open;
    if (!partition.log().first_unstable_offset()) return open;
    for (const storage::ActiveProducer& one : partition.log().active_producers()) {
        if (one.current_txn_first_offset == kNoOffset) continue;
        open.push_back({one.producer_id, one.producer_epoch, one.coordinator_epoch,
                        one.current_txn_first_offset});
    }
    std::ranges::sort(open, {}, &mirroring::OpenTransaction::first_offset);
    return open;
}

MirrorHost::MirrorHost(Shard& shard)
    : shard_(shard),
      memory_bytes_(static_cast<size_t>(shard.config().number("mirror.fetch.memory.bytes")) /
                    shard.shards().count()) {}

MirrorHost::~MirrorHost() { alive_.end(); }

void MirrorHost::on_partition(const Partition& partition) {
    const MirroredKey key(partition.topic_id(), partition.name().partition);
    if (!partition.settings().mirror && !partitions_.contains(key)) return;
    noted_.insert(key);
    update_soon();
}

void MirrorHost::on_links() {
    links_changed_ = true;
    update_soon();
}

void MirrorHost::update_soon() {
    update_timer_.arm_if_earlier(shard_.env().timers, shard_.env().clock.now(), [this] {
        if (std::exchange(links_changed_, false)) update_links();
        // Keys are in the order of their topics, whose notes may be long.
        Uuid topic_id;
        metadata::MirrorNotes notes;
        for (const MirroredKey& key : std::exchange(noted_, {})) {
            const metadata::TopicImage* topic = shard_.image().topics.find(key.first);
            if (std::exchange(topic_id, key.first) != key.first && topic != nullptr)
                notes = metadata::mirror_notes_of(shard_.image().configs.topic(topic->name));
            update(key, notes);
        }
    });
}

void MirrorHost::update_links() {
    for (auto at = fetchers_.begin(); at != fetchers_.end();) {
        const auto link = metadata::find_mirror(shard_.image(), at->first);
        if (link && link->connects_like(at->second->link())) {
            (at++)->second->set_link(*link);
            continue;
        }
        for (auto& [key, partition] : partitions_) {
            if (partition.mirror->link != at->first) continue;
            at->second->stop(partition);
            partition.epoch = kNoLeaderEpoch;
            noted_.insert(key);
        }
        at = fetchers_.erase(at);
    }
}

void MirrorHost::stop_fetching(MirroredPartition& partition) {
    const auto fetcher = fetchers_.find(partition.mirror->link);
    if (fetcher != fetchers_.end()) fetcher->second->stop(partition);
    partition.upkeep.cancel();
}

void MirrorHost::update(const MirroredKey& key, const metadata::MirrorNotes& notes) {
    Partition* partition = shard_.partition(key.first, key.second);
    const auto mirror =
        partition != nullptr && partition->is_leader() ? partition->settings().mirror : nullptr;
    if (partition != nullptr && awaits_cut(shard_, *partition)) update_later(key);
    auto known = partitions_.find(key);
    if (known != partitions_.end()) {
        MirroredPartition& old = known->second;
        if (mirror && old.epoch == partition->leader_epoch() && *old.mirror == *mirror) {
            old.mirror = mirror;
            return;
        }
        stop_fetching(old);
        // A cut makes all that is known about the copy void.
        if (!mirror || mirror->state == MirrorState::Truncating ||
            mirror->origin != old.mirror->origin) {
            partitions_.erase(std::exchange(known, partitions_.end()));
        }
    }
    if (!mirror || mirror->state == MirrorState::Truncating) return;
    if (mirror->state == MirrorState::Stopped && !abort_left_transactions(shard_, *partition))
        update_later(key);
    if (known == partitions_.end()) {
        if (mirror->is_writable()) return;
        known = partitions_.try_emplace(key, *partition, copy_from_notes(shard_, *partition, notes))
                    .first;
        known->second.skipped_before = metadata::noted_at(notes.skipped, key.second.value);
    }
    MirroredPartition& mirrored = known->second;
    mirrored.mirror = mirror;
    mirrored.epoch = partition->leader_epoch();
    mirrored.failure.reset();
    mirrored.keeps_start = notes.keeps_start;
    mirrored.is_filling = false;
    mirrored.problem.clear();
    mirrored.failures = 0;
    if (mirror->state == MirrorState::Stopping) return end_log(mirrored);
    if (!mirrored.is_to_fetch()) return;
    if (!fetchers_.contains(mirror->link)) {
        const auto link = metadata::find_mirror(shard_.image(), mirror->link);
        if (!link) return;
        fetchers_[mirror->link] = std::make_unique<MirrorFetcher>(*this, shard_, *link);
    }
    fetchers_.at(mirror->link)->start(mirrored);
}

void MirrorHost::update_later(const MirroredKey& key) {
    unfinished_.insert(key);
    const Instant when = shard_.env().clock.now() + kMirrorSlowUpkeepPause;
    retry_timer_.arm_if_earlier(shard_.env().timers, when, [this] {
        for (const auto& [topic_id, index] : std::exchange(unfinished_, {})) {
            Partition* partition = shard_.partition(topic_id, index);
            if (partition == nullptr) continue;
            on_partition(*partition);
            if (!awaits_cut(shard_, *partition)) continue;
            shard_.take_role(*partition, *shard_.image().topics.partition(topic_id, index));
        }
    });
}

/// Aborts the open transactions and adds the gap. It can be repeated, also by the next leader.
void MirrorHost::end_log(MirroredPartition& mirrored) {
    Partition* partition = mirrored.find(shard_);
    const std::optional<Offset> stop = mirrored.mirror->stop_offset(mirrored.key.second);
    if (partition == nullptr || !stop) return;
    const std::vector<mirroring::OpenTransaction> open = open_transactions_of(*partition);
    const Offset end = partition->log().log_end_offset();
    BufferChain batches =
        mirroring::abort_markers(open, end, mirrored.epoch, shard_.env().clock.wall());
    const Offset next = end + std::ssize(open);
    const Offset wanted = *stop + mirrored.mirror->offset_gap;
    if (next < wanted) batches.append(mirroring::empty_batch(next, wanted, mirrored.epoch));
    if (batches.empty()) return;
    for (const mirroring::OpenTransaction& one : open) {
        if (std::ranges::count(mirrored.aborted, one.first_offset.value) > 0) continue;
        mirrored.aborted.push_back(one.first_offset.value);
        log_warn(kMirrorHostLog, "mirror {}: {}: aborting the transaction that began at offset {}",
                 mirrored.mirror->link, mirrored.name.to_string(), one.first_offset.value);
    }
    const Status status =
        partition->is_writing() ? Status() : partition->append_mirrored(*batches.flatten());
    mirrored.problem = status.message();
    mirrored.upkeep.arm(
        shard_.env().timers,
        shard_.env().clock.now() + (status.ok() ? kMirrorUpkeepPause : kMirrorSlowUpkeepPause),
        [this, &mirrored] { end_log(mirrored); });
}

void MirrorHost::follow_start(MirroredPartition& mirrored) {
    Partition* partition = mirrored.find(shard_);
    const Offset start = mirrored.copy.source_start();
    if (partition == nullptr || mirrored.keeps_start ||
        start <= partition->log().log_start_offset())
        return;
    if (partition->follow_source_start(start)) return;
    const bool is_near =
        partition->high_watermark() < start && partition->log().log_end_offset() >= start &&
        partition->leader() != nullptr && partition->leader()->check_acks_all() == ErrorCode::None;
    mirrored.upkeep.arm_if_earlier(
        shard_.env().timers,
        shard_.env().clock.now() + (is_near ? kMirrorUpkeepPause : kMirrorSlowUpkeepPause),
        [this, &mirrored] { follow_start(mirrored); });
}

MirroredPartition* MirrorHost::find(const MirroredKey& key) {
    const auto found = partitions_.find(key);
    return found == partitions_.end() ? nullptr : &found->second;
}

void MirrorHost::on_missing(const MirroredKey& key, storage::OffsetRange missing) {
    MirroredPartition* partition = find(key);
    if (partition == nullptr || partition->mirror->state != MirrorState::Mirroring) return;
    const auto fetcher = fetchers_.find(partition->mirror->link);
    if (fetcher != fetchers_.end()) fetcher->second->fill(*partition, missing);
}

size_t MirrorHost::bytes_per_lane() const {
    size_t lanes = 0;
    for (const auto& [name, fetcher] : fetchers_)
        lanes += fetcher->lane_count();
    return std::clamp<size_t>(memory_bytes_ / std::max<size_t>(lanes, 1), 1, kMirrorLaneBytesMax);
}

void MirrorHost::charge(const std::string& link, size_t bytes) {
    for (uint32_t i = 0; i < shard_.shards().count(); ++i) {
        shard_.shards().tell(ShardId{i}, [link, bytes](Shard& shard) {
            const MirrorHost* host = shard.mirrors();
            if (host != nullptr && host->fetchers_.contains(link))
                host->fetchers_.at(link)->pay(bytes);
        });
    }
}

void MirrorHost::fail(MirroredPartition& partition, metadata::MirrorFailure failure) {
    log_error(kMirrorHostLog, "mirror {}: the topic {} has failed ({}): {}", partition.mirror->link,
              partition.name.topic, failure.reason, failure.cause);
    partition.problem = failure.cause;
    partition.failure = std::move(failure);
    failed_.insert(partition.key);
    report_timer_.arm_if_earlier(shard_.env().timers, shard_.env().clock.now(),
                                 [this] { report_failures(); });
}

/// Until an image changes the topic's state. A change has one step for each topic.
void MirrorHost::report_failures() {
    std::erase_if(failed_, [this](const MirroredKey& key) {
        const auto found = partitions_.find(key);
        return found == partitions_.end() || !found->second.failure;
    });
    if (failed_.empty() || is_reporting_) return;
    metadata::MirrorChange change{partitions_.at(*failed_.begin()).mirror->link, {}};
    for (const MirroredKey& key : failed_) {
        const MirroredPartition& partition = partitions_.at(key);
        if (partition.mirror->link != change.link ||
            change.steps.size() == kMirrorFailuresPerChange ||
            (!change.steps.empty() && change.steps.back().topic_id == key.first)) {
            continue;
        }
        auto& step = change.steps.emplace_back(metadata::MirrorStep{
            metadata::MirrorStep::Kind::Fail, partition.name.topic, key.first});
        step.failure = partition.failure.value_or(metadata::MirrorFailure());
        step.epochs = {partition.epoch.value};
    }
    is_reporting_ = true;
    using Response = wire::IncrementalAlterConfigsResponse;
    control::call_controller(shard_.controller(), metadata::mirror_request(change), {},
                             Reply<Response>([this, alive = alive_.watch()](const Response&) {
                                 if (!alive) return;
                                 is_reporting_ = false;
                                 report_timer_.arm(
                                     shard_.env().timers,
                                     shard_.env().clock.now() + kMirrorSlowUpkeepPause,
                                     [this] { report_failures(); });
                             }));
}

void MirrorHost::add_to_report(const Partition& partition,
                               mirroring::PartitionReport& report) const {
    const auto found = partitions_.find({partition.topic_id(), partition.name().partition});
    if (found == partitions_.end()) return;
    const MirroredPartition& mirrored = found->second;
    const Instant now = shard_.env().clock.now();
    const SourceLane* lane = mirrored.lane;
    const auto contact = lane != nullptr ? lane->last_contact(mirrored) : std::nullopt;
    report.is_fetching = contact && mirrored.copy.is_checked() && !lane->is_overdue(now);
    Instant caught_up = mirrored.copy.caught_up_at();
    if (contact && mirrored.copy.is_caught_up()) caught_up = report.is_fetching ? now : contact->at;
    report.lag_ms = (now - caught_up).millis();
    report.source_end = mirrored.copy.source_end().value;
    report.skipped = mirrored.skipped_before + mirrored.copy.skipped();
    report.problem = mirrored.problem;
    if (const std::string still = lane != nullptr ? lane->why_still(mirrored, now) : "";
        !still.empty()) {
        report.problem = still;
        report.lag_ms = std::max(report.lag_ms, contact ? (now - contact->at).millis() : 0);
    }
    report.current_ms =
        (contact && mirrored.copy.is_caught_up() ? contact->wall : mirrored.copy.current_at())
            .value;
    report.last_end = mirrored.copy.last_batch().end.value;
    report.last_time = mirrored.copy.last_batch().max_timestamp.value;
    report.is_transactional = mirrored.copy.is_transactional();
    if (report.transactions.empty()) report.transactions = mirrored.aborted;
}

}  // namespace millrace::broker
