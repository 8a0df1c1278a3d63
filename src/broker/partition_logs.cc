// src/broker/partition_logs.cc: folders and images become logs, a few a turn.
#include "broker/partition_logs.h"

#include <algorithm>
#include <limits>
#include <vector>

#include "broker/directory_reports.h"
#include "broker/full_disks.h"
#include "broker/log_dir_moves.h"
#include "broker/repair/eligibility.h"
#include "millrace/base/log.h"
#include "millrace/broker/coordinator_host.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "millrace/env/shards.h"
#include "millrace/env/timers.h"
#include "millrace/metadata/mirror_state.h"
#include "millrace/storage/record_removal.h"
#include "millrace/storage/unconfirmed_offsets.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kLog{"shard"};
/// Logs that one image makes, or takes away, before its publication is over; the others have turns of
/// their own. A log costs 0.1 ms, and on a busy ext4 up to 3 ms: a topic of thousands of partitions
/// must not keep heartbeats, elections and clients waiting for all of them.
constexpr size_t kLogsAtOnceMax = 64;
constexpr size_t kLogsPerTurnMax = 16;
constexpr size_t kReportsAtOnce = 2000;
/// Directories remembered for partitions that are yet to come.
constexpr size_t kPreferredDirsMax = 100'000;
/// How often, and how long, a folder is looked at that another shard has yet to take away.
constexpr Duration kFolderPause = milliseconds(10);
constexpr Duration kFolderWaitMax = seconds(60);
constexpr Duration kSpacePause = seconds(1);
constexpr size_t kNoLimit = std::numeric_limits<size_t>::max();

/// A crash while a move changed over leaves two logs, and so does a directory that was left out for a start.
/// The one with more records counts, else the one that the controller names.
bool has_better_twin(LogDirs& dirs, const storage::Log& log, const Uuid& topic_id, const std::optional<Uuid>& assigned) {
    return std::ranges::any_of(dirs.dirs(), [&](const auto& dir) {
        const storage::Log* twin = dir->online ? dir->store->find(log.partition()) : nullptr;
        if (twin == nullptr || twin == &log || (twin->topic_id() != topic_id && !twin->topic_id().is_zero())) return false;
        const bool comparable = !twin->damaged() && !log.damaged() && twin->topic_id() == log.topic_id();
        if (comparable && metadata::holds_more(end_of(log), end_of(*twin))) return false;
        return dir->id == assigned || (comparable && metadata::holds_more(end_of(*twin), end_of(log)));
    });
}

/// For a replica that a reassignment has removed. The replicas differ, or the controller may not have waited
/// for a read of those that stay (metadata/kept_replicas.h).
bool may_be_last_good_copy(Shard& shard, Partition& removed) {
    if (!storage::unconfirmed_of(removed.log()).differing.empty()) return true;
    const auto* state = shard.image().topics.partition(removed.topic_id(), removed.name().partition);
    const metadata::BrokerImage* self = shard.image().cluster.broker(shard.config().node_id);
    return state != nullptr && self != nullptr && self->fenced &&
           std::ssize(state->replicas) < removed.settings().topic.min_insync_replicas;
}
}  // namespace

PartitionLogs::PartitionLogs(Shard& shard, FullDisks& full_disks) : shard_(shard), full_disks_(full_disks) {
    shard_.log_dirs().on_lines_removed([this, alive = alive_.watch()] {
        if (alive) retry_held();
    });
}

void PartitionLogs::adopt() {
    for (const auto& dir : shard_.log_dirs().dirs()) {
        if (dir->online) adopt_logs(*dir);
    }
    for (const auto& dir : shard_.log_dirs().dirs()) {
        if (dir->online) adopt_futures(*dir);
    }
}

void PartitionLogs::apply_all() {
    turns_left_ = kNoLimit;
    for (const auto& [id, topic] : shard_.image().topics.by_id) {
        for (const auto& [index, state] : topic->partitions) apply(*topic, index);
    }
    held_at_start_ = !held_.empty();
}

void PartitionLogs::adopt_logs(LogDir& dir) {
    const NodeId self = shard_.config().node_id;
    std::vector<TopicPartition> strays;
    dir.store->for_each([&](storage::Log& log) {
        const TopicPartition& name = log.partition();
        const metadata::TopicImage* topic = shard_.image().topics.find(name.topic);
        const metadata::PartitionImage* state =
            topic == nullptr ? nullptr : topic->partition(name.partition);
        const bool ours = state != nullptr && state->has_replica(self) &&
                          (log.topic_id().is_zero() || log.topic_id() == topic->id);
        if (!ours || shard_.partition(topic->id, name.partition) != nullptr) {
            strays.push_back(name);
            return;
        }
        if (has_better_twin(shard_.log_dirs(), log, topic->id, state->directory_of(self))) {
            strays.push_back(name);
            return;
        }
        if (log.damaged()) {
            shard_.add_partition(name, topic->id, log, dir).go_offline();
            return;
        }
        if (log.topic_id().is_zero()) {
            // A crash took its id, so it may be of a deleted topic of this name: its offsets and epochs
            // would pass for this one's. Kafka sets all such logs aside; here those that nobody relies on.
            if (!is_relied_on(*state, self)) {
                strays.push_back(name);
                return;
            }
            const Status status = log.set_topic_id(topic->id);
            if (!status.ok()) return shard_.log_dirs().fail(dir.path, status);
        }
        shard_.add_partition(name, topic->id, log, dir);
    });
    for (const TopicPartition& name : strays) {
        const char* why = dir.store->find(name)->topic_id().is_zero()
                              ? "has no topic id"
                              : "does not belong to a partition that is assigned to this broker";
        log_warn(kLog, "{} in {} {}; keeping its directory with the suffix -stray", name.to_string(), dir.path, why);
        const Status status = storage::remove_log(*dir.store, name, storage::RemovalReason::OneWitness);
        if (!status.ok()) shard_.log_dirs().fail(dir.path, status);
        shard_.log_dirs().remove_lines(name);
    }
}

/// Copies that an earlier run began: they go on, or go.
void PartitionLogs::adopt_futures(LogDir& dir) {
    LogDirMoves& moves = shard_.log_dir_moves();
    std::vector<TopicPartition> useless;
    dir.store->for_each_future([&](storage::Log& log) {
        const TopicPartition& name = log.partition();
        const metadata::TopicImage* topic = shard_.image().topics.find(name.topic);
        Partition* here = topic == nullptr ? nullptr : shard_.partition(topic->id, name.partition);
        if (here != nullptr && !here->offline() && here->directory_id() != dir.id &&
            log.topic_id() == topic->id && !moves.moving(*here)) {
            moves.resume(*here, dir, log);
        } else if (!shard_.log_dirs().any_offline()) {
            useless.push_back(name);  // with a directory offline its log may be there
        }
    });
    for (const TopicPartition& name : useless) {
        const Status status = moves.discard(dir, *dir.store->find_future(name));
        if (!status.ok()) shard_.log_dirs().fail(dir.path, status);
        shard_.log_dirs().remove_lines(name);
    }
}

void PartitionLogs::on_image(bool from_snapshot) {
    turns_left_ = kLogsAtOnceMax;
    if (!from_snapshot) return;
    shard_.for_each_partition([this](const Partition& hosted) {
        const auto* state = shard_.image().topics.partition(hosted.topic_id(), hosted.name().partition);
        if (state == nullptr || !state->has_replica(shard_.config().node_id))
            absent_.emplace(hosted.topic_id(), hosted.name().partition);
    });
}

void PartitionLogs::apply(const metadata::TopicImage& topic, PartitionIndex index) {
    if (shard_.shards().owner(topic.id, index) != shard_.shards().here()) return;
    const std::pair<Uuid, PartitionIndex> key{topic.id, index};
    const metadata::PartitionImage* state = topic.partition(index);
    Partition* hosted = shard_.partition(topic.id, index);
    if (const auto held = held_.extract(key); !held.empty()) waiting_.emplace(key, held.mapped());
    if (state == nullptr || !state->has_replica(shard_.config().node_id)) {
        waiting_.erase(key);
        blocked_.erase(key);
        if (hosted != nullptr) drop(topic.id, index);
        return;
    }
    absent_.erase(key);
    if ((hosted != nullptr ? hosted->settings() : *shard_.settings_for(topic.name)).log->withheld) {
        waiting_.erase(key);
        blocked_.erase(key);
        return withhold_tiered(topic, index, hosted);
    }
    if (hosted != nullptr && give_up_log(*hosted, *state)) hosted = nullptr;
    const auto waiting = waiting_.find(key);
    const bool fresh = waiting != waiting_.end()
                           ? waiting->second
                           : state->leader_epoch.value == 0 && state->partition_epoch == 0;
    // Coordinators look for their partitions when an image comes: those are made with it.
    const bool at_once = coordinator_kind(topic.name).has_value();
    if (hosted == nullptr && turns_left_ == 0 && !at_once) {
        waiting_.emplace(key, fresh);
        return work_later();
    }
    waiting_.erase(key);
    if (hosted == nullptr) hosted = create(topic, index, *state, fresh);
    if (hosted != nullptr) shard_.take_role(*hosted, *state);
}

/// What a log has lost of its remote segments cannot be derived, so the replica begins again from the leader.
/// So does one that an operator has rejected.
bool PartitionLogs::give_up_log(Partition& hosted, const metadata::PartitionImage& state) {
    LogDir* dir = shard_.log_dirs().find(hosted.directory_id());
    const NodeId self = shard_.config().node_id;
    const bool is_rejected = hosted.is_rejected();
    const bool goes = is_rejected ? !state.in_isr(self) : storage::needs_new_copy(hosted.log()) && !is_relied_on(state, self);
    if (!goes || dir == nullptr || !dir->online || !state.has_leader()) return false;
    const TopicPartition name = hosted.name();
    log_warn(kLog, "{}: copying it again from the leader; keeping its directory with the suffix -stray", name.to_string());
    shard_.silence(hosted);
    shard_.remove_partition(Uuid(hosted.topic_id()), name.partition);
    prefer(name, dir->path);
    const Status status = is_rejected ? storage::reject_log(*dir->store, name)
                                      : storage::remove_log(*dir->store, name, storage::RemovalReason::OneWitness);
    if (!status.ok()) shard_.log_dirs().fail(dir->path, status);
    shard_.log_dirs().remove_lines(name);
    return true;
}

/// Without tiered storage a replica of a tiered topic is offline, and its files stay as they are. The controller
/// hears that its directory is lost, takes it out of the ISR and elects a replica on another broker.
void PartitionLogs::withhold_tiered(const metadata::TopicImage& topic, PartitionIndex index, Partition* hosted) {
    const metadata::PartitionImage& state = *topic.partition(index);
    if (hosted != nullptr) {
        hosted->go_offline();
        shard_.silence(*hosted);
        return shard_.take_role(*hosted, state);
    }
    const NodeId self = shard_.config().node_id;
    const metadata::BrokerImage* broker = shard_.image().cluster.broker(self);
    if (broker != nullptr && !broker->directories.empty() && state.directory_of(self) != metadata::kDirectoryLost) {
        shard_.directory_reports().add(topic.id, index, metadata::kDirectoryLost);
    }
}

void PartitionLogs::hold(const Uuid& topic_id, PartitionIndex index, bool fresh) {
    blocked_.erase({topic_id, index});
    held_.emplace(std::pair(topic_id, index), fresh);
}

void PartitionLogs::wait_for_space(const metadata::TopicImage& topic, PartitionIndex index, bool fresh) {
    hold(topic.id, index, fresh);
    full_disks_.on_no_room_for_log(topic, index);
    if (std::exchange(retry_armed_, true)) return;
    shard_.env().timers.arm(shard_.env().clock.now() + kSpacePause, [this, alive = alive_.watch()] {
        if (!alive) return;
        retry_armed_ = false;
        retry_held();
    });
}

void PartitionLogs::retry_held() {
    if (held_.empty() || !shard_.logs_taken_over()) return;
    turns_left_ = std::exchange(held_at_start_, false) ? kNoLimit : kLogsAtOnceMax;
    for (const auto& [key, fresh] : std::exchange(held_, {})) {
        const metadata::TopicImage* topic = shard_.image().topics.find(key.first);
        if (topic == nullptr) continue;
        waiting_.emplace(key, fresh);
        apply(*topic, key.second);
    }
    shard_.coordinators().on_image();
    shard_.directory_reports().send();
}

void PartitionLogs::work_later() {
    if (std::exchange(work_posted_, true)) return;
    // A message, because posted tasks run many in a row before sockets have their turn.
    env::Shards& shards = shard_.env().shards;
    shards.post(shards.current(), [this, alive = alive_.watch()] {
        if (!alive) return;
        work_posted_ = false;
        work();
    });
}

/// Follows the image of now, not the one in which the partition came: that one may be history.
void PartitionLogs::work() {
    turns_left_ = kLogsPerTurnMax;
    while (!waiting_.empty() && turns_left_ > 0) {
        const auto [topic_id, index] = waiting_.begin()->first;
        const metadata::TopicImage* topic = shard_.image().topics.find(topic_id);
        if (topic == nullptr) {
            waiting_.erase(waiting_.begin());
            blocked_.erase({topic_id, index});
            drop(topic_id, index);
        } else {
            apply(*topic, index);  // takes it off, whether it makes the log or not
        }
    }
    DirectoryReports& reports = shard_.directory_reports();
    if (waiting_.empty() || reports.waiting() >= kReportsAtOnce) reports.send();
    if (!waiting_.empty()) work_later();
}

/// The controller does not know that this replica is in a failed directory, because none was ever
/// assigned to it. It would keep the replica in the ISR, perhaps as a leader without a log.
static void report_unplaced(Shard& shard, const Uuid& topic_id, PartitionIndex index,
                            const metadata::PartitionImage& state) {
    if (state.replicas.size() == 1 || state.directory_of(shard.config().node_id) != metadata::kDirectoryUnassigned) return;
    shard.directory_reports().add(topic_id, index, metadata::kDirectoryLost);
    shard.directory_reports().send_later();
}

Partition* PartitionLogs::create(const metadata::TopicImage& topic, PartitionIndex index,
                                 const metadata::PartitionImage& state, bool fresh) {
    LogDirs& dirs = shard_.log_dirs();
    if (turns_left_ > 0) --turns_left_;
    const TopicPartition name{topic.name, index};
    // Of a deleted topic with this name, whose turn has not come.
    for (const auto& dir : dirs.dirs()) {
        storage::Log* former = dir->online ? dir->store->find(name) : nullptr;
        if (former == nullptr) continue;
        turns_left_ = std::max<size_t>(turns_left_, 1);
        drop(former->topic_id(), index);
    }
    if (dirs.may_have_stale_lines(name)) {
        hold(topic.id, index, fresh);
        return nullptr;
    }
    LogDir* dir = preferred_dir(name, state);
    if (dir == nullptr) {
        // With a directory offline a partition that is not new may live there.
        const NodeId self = shard_.config().node_id;
        const bool added = std::ranges::count(state.adding, self) > 0 && !state.in_isr(self);
        if (dirs.any_offline() && !fresh && !added) {
            report_unplaced(shard_, topic.id, index, state);
            return nullptr;
        }
        dir = dirs.choose(shard_.dynamic_settings().cordoned_log_dirs);
    }
    if (dir == nullptr || !dir->online) return nullptr;
    // The log that it was copied from lies in a directory that is offline: an empty log must not
    // take the place of what may be the last copy.
    if (dir->store->find_future(name) != nullptr) {
        log_error(kLog,
                  "{} stays offline: its log directory is offline, and {} has only an incomplete future replica. "
                  "Restore the offline log directory, or delete the future replica's directory",
                  name.to_string(), dir->path);
        return nullptr;
    }
    const bool internal = coordinator_kind(topic.name).has_value();
    if (!dirs.has_files_for_log(*dir, internal ? storage::SpaceUse::Coordination : storage::SpaceUse::Records)) {
        wait_for_space(topic, index, fresh);
        return nullptr;
    }
    Result<storage::Log*> log = dir->store->create(
        name, topic.id, shard_.settings_for(topic.name)->log, shard_.env().clock.wall());
    const bool exists = log.status().errc() == Errc::AlreadyExists;
    if (exists && wait_for_folder(topic.id, index, fresh)) return nullptr;
    blocked_.erase({topic.id, index});
    if (log.status().errc() == Errc::NoSpace) {
        wait_for_space(topic, index, fresh);
        return nullptr;
    }
    if (!log.ok()) {
        log_error(kLog, "{}: cannot be created: {}", name.to_string(), log.status().to_string());
        dirs.fail(dir->path, log.status());
        report_unplaced(shard_, topic.id, index, state);
        return nullptr;
    }
    // Its folder has vanished since the last run.
    const NodeId self = shard_.config().node_id;
    if (!fresh && state.replicas.size() > 1 && is_relied_on(state, self) && !(state.has_leader() && state.in_isr(self))) {
        storage::LogDamage damage;
        damage.lost_end = true;
        if (const Status status = storage::store_damage(**log, damage); !status.ok()) {
            dirs.fail(dir->path, status);
            return nullptr;
        }
    }
    return &shard_.add_partition(name, topic.id, **log, *dir);
}

/// False: nobody will take it away.
bool PartitionLogs::wait_for_folder(const Uuid& topic_id, PartitionIndex index, bool fresh) {
    if (shard_.shards().count() == 1) return false;
    const Instant now = shard_.env().clock.now();
    const auto [at, first] = blocked_.try_emplace({topic_id, index}, Blocked{fresh, now});
    if (now - at->second.since > kFolderWaitMax) return false;
    if (std::exchange(unblock_armed_, true)) return true;
    shard_.env().timers.arm(now + kFolderPause, [this, alive = alive_.watch()] {
        if (!alive) return;
        unblock_armed_ = false;
        for (const auto& [key, blocked] : blocked_)
            waiting_.emplace(key, blocked.fresh);
        if (!waiting_.empty()) work_later();
    });
    return true;
}

void PartitionLogs::prefer(const TopicPartition& name, const std::string& path) {
    if (preferred_dirs_.size() < kPreferredDirsMax) preferred_dirs_[name] = path;
}

bool PartitionLogs::rebuild(const metadata::TopicImage& topic, PartitionIndex index, const std::string& path) {
    const NodeId self = shard_.config().node_id;
    const metadata::PartitionImage* state = topic.partition(index);
    if (state == nullptr || !state->has_replica(self) || !shard_.log_dirs().any_offline()) return false;
    // The leader has every committed record. The old log is not deleted.
    if (!state->has_leader() || state->leader == self || state->in_isr(self)) return false;
    const TopicPartition name{topic.name, index};
    for (const auto& dir : shard_.log_dirs().dirs()) {
        if (dir->online && dir->store->find(name) != nullptr) return false;
    }
    log_info(kLog, "{}: its log directory is offline; copying it from the leader into {}", name.to_string(), path);
    drop(topic.id, index);
    prefer(name, path);
    apply(topic, index);
    shard_.coordinators().on_image();
    shard_.directory_reports().send_later();
    return true;
}

/// Where an operator wants it, else where the controller has it; null: anywhere.
LogDir* PartitionLogs::preferred_dir(const TopicPartition& name,
                                     const metadata::PartitionImage& state) {
    if (const auto wanted = preferred_dirs_.extract(name); !wanted.empty()) {
        LogDir* dir = shard_.log_dirs().find_path(wanted.mapped());
        if (dir != nullptr && dir->online) return dir;
    }
    const std::optional<Uuid> assigned = state.directory_of(shard_.config().node_id);
    return assigned ? shard_.log_dirs().find(*assigned) : nullptr;
}

/// A resync deletes such a copy of a mirror on the source's word.
static bool has_outlived_source(const Partition& partition) {
    const auto& mirror = partition.settings().mirror;
    return mirror && (mirror->failure.reason == "recreated" || mirror->failure.reason == "deleted");
}

/// The partition is silent at once. Its folder costs a rename, and waits for its turn where one image
/// takes away thousands.
void PartitionLogs::drop(const Uuid& topic_id, PartitionIndex index) {
    Partition* hosted = shard_.partition(topic_id, index);
    if (hosted == nullptr) return;
    shard_.silence(*hosted);
    const bool deleted = shard_.image().topics.find(topic_id) == nullptr;
    if (turns_left_ == 0 && !hosted->offline()) {
        if (deleted) hosted->log().leave_checkpoints();
        waiting_.emplace(std::pair(topic_id, index), false);
        return work_later();
    }
    if (turns_left_ > 0) --turns_left_;
    const TopicPartition name = hosted->name();
    LogDir* dir = shard_.log_dirs().find(hosted->directory_id());
    const bool is_absent = absent_.erase({topic_id, index}) > 0;
    const bool is_kept =
        dir != nullptr && dir->online &&
        (is_absent || (deleted ? has_outlived_source(*hosted) : may_be_last_good_copy(shard_, *hosted)));
    if (is_kept && is_absent)
        log_warn(kLog, "the metadata snapshot lacks {} on this broker; keeping its directory with the suffix -stray",
                 name.to_string());
    const bool differs = is_kept && !storage::unconfirmed_of(hosted->log()).differing.empty();
    shard_.remove_partition(topic_id, index);
    if (dir == nullptr || !dir->online) return;
    const Duration delay = milliseconds(shard_.default_settings().topic.file_delete_delay_ms);
    const auto reason = is_kept ? storage::RemovalReason::OneWitness : storage::RemovalReason::Order;
    const Status status = differs ? storage::reject_log(*dir->store, name)
                                  : storage::remove_log(*dir->store, name, reason, shard_.env().clock.now() + delay);
    if (!status.ok()) return shard_.log_dirs().fail(dir->path, status);
    if (!shard_.logs_taken_over()) return;  // the end writes all lines
    if (!deleted) shard_.log_dirs().remove_lines(name);
}

void PartitionLogs::on_topic_deleted(const std::string& name) {
    shard_.log_dirs().remove_lines_of_topic(name);
    auto preferred = preferred_dirs_.lower_bound({name, PartitionIndex(0)});
    while (preferred != preferred_dirs_.end() && preferred->first.topic == name) {
        preferred = preferred_dirs_.erase(preferred);
    }
}

void PartitionLogs::stop() {
    // A folder that is left would pass for a stray at the next start. And with a directory offline,
    // a log that is not found then may be in there, and is not made anew: that these never were is
    // known now, and not then.
    turns_left_ = kNoLimit;
    waiting_.merge(held_);
    for (const auto& [key, blocked] : std::exchange(blocked_, {}))
        waiting_.emplace(key, blocked.fresh);
    for (const auto& [key, fresh] : std::exchange(waiting_, {})) {
        const metadata::TopicImage* topic = shard_.image().topics.find(key.first);
        const metadata::PartitionImage* state =
            topic == nullptr ? nullptr : topic->partition(key.second);
        if (state == nullptr || !state->has_replica(shard_.config().node_id)) {
            drop(key.first, key.second);
        } else if (fresh && shard_.log_dirs().any_offline()) {
            create(*topic, key.second, *state, true);
        }
    }
}

}  // namespace millrace::broker
