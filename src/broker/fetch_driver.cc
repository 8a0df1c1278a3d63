// src/broker/fetch_driver.cc: plans to requests, answers to partitions, pauses to timers.
#include "broker/fetch_driver.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/follow_rules.h"
#include "broker/peer_versions.h"
#include "broker/repair/log_repair.h"
#include "broker/repair/replica_reads.h"
#include "broker/tiered_starts.h"
#include "millrace/base/backoff.h"
#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/broker/shards.h"
#include "millrace/env/clock.h"
#include "millrace/metadata/kept_replicas.h"
#include "millrace/quorum/peer_call.h"
#include "millrace/storage/earlier_producers.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/latest_epoch_end.h"
#include "millrace/wire/witnessed_start.h"

namespace millrace::broker {

using replication::FetchKey;
using replication::FetchPlan;

namespace {
constexpr LogChannel kLog{"replica"};
constexpr int16_t kReplicaStateFrom = 15;
constexpr int64_t kLatest = -1;
constexpr int64_t kEarliest = -2;
/// A replica without room asks so seldom: for what was deleted, and whether it can go on.
constexpr Duration kFullPause = seconds(5);
/// So long a link waits for the writes of its last answer; then it goes on without those partitions.
constexpr Duration kWritePatience = milliseconds(200);
/// A partition that starts after its remote segments waits for the fetch of the others. If that is
/// long, the leader deletes the segment at the new start meanwhile, and the partition starts again.
constexpr int32_t kWaitMsBesideStart = 10;
/// Of the partitions of a link that catch up, so many may be writing while it goes on at once. Each holds memory.
constexpr size_t kCopyingMax = 16;
/// So long the partitions of a side request stay out of the session if it is not answered.
constexpr Duration kSideTimeout = seconds(1);
/// So long a replica waits before it asks its leader for the producers again.
constexpr Backoff kProducersPause{milliseconds(20), seconds(5)};
/// The pause is longest after so many failures, and the log mentions them once.
constexpr uint8_t kProducerFailuresMax = 9;
/// A leader's metadata is often a little older. The log mentions it from pauses of this length on.
constexpr Duration kLagPauseLogged = milliseconds(100);

/// What a leader answers before it has the metadata that makes it the leader, or this broker a replica.
bool may_be_lag(ErrorCode error) {
    return error == ErrorCode::UnknownLeaderEpoch || error == ErrorCode::NotLeaderOrFollower ||
           error == ErrorCode::UnknownTopicId || error == ErrorCode::UnknownTopicOrPartition;
}

/// FetchedRecords::gap_bound. Apache Kafka names the end of a gap as the diverging offset, and Millrace 1.0.0
/// names its start. The releases with kept replicas name both.
Offset gap_bound(const metadata::BrokerImage* leader, Offset told) {
    if (leader == nullptr || leader->features.contains(metadata::kKeptReplicasFeature)) return kNoOffset;
    return leader->features.contains(metadata::kLogEndsFeature) ? Offset(INT64_MAX) : told;
}

/// A closed port is no silence: the controller detects that itself (control/session_watch).
bool ends_silence(const Status& failure) {
    return failure.errc() == Errc::Cancelled || failure.message().ends_with(env::kConnectionRefused);
}
}  // namespace

struct FetchDriver::Offsets {
    FetchKey key;
    LeaderEpoch epoch;
    std::string topic;
    std::optional<Offset> start;
    std::optional<Offset> end;
    storage::EarlierProducers producers;  // of the records below the start
    bool failed = false;
    int answers = 0;
};

FetchDriver::FetchDriver(Shard& shard) : shard_(shard) {}

FetchDriver::~FetchDriver() {
    alive_.end();
    stop();
}

void FetchDriver::stop() {
    stopped_ = true;
    for (auto& [node, link] : links_) shard_.env().timers.cancel(link->timer);
    shard_.env().timers.cancel(std::exchange(silence_timer_, env::kNoTimer));
    links_.clear();
    followed_.clear();
    tiered_starts_.reset();
}

Partition* FetchDriver::partition(const FetchKey& key) const {
    return shard_.partition(key.topic_id, key.partition);
}

FetchDriver::Link& FetchDriver::link_to(NodeId leader) {
    std::unique_ptr<Link>& link = links_[leader];
    if (!link) {
        replication::Fetcher::Options options;
        options.back_off = milliseconds(shard_.config().replica_fetch_backoff_ms);
        options.max_wait = milliseconds(shard_.config().replica_fetch_wait_max_ms);
        link = std::make_unique<Link>(leader, options);
    }
    return *link;
}

void FetchDriver::update(Partition& partition) {
    if (stopped_) return;
    const FetchKey key{partition.topic_id(), partition.name().partition};
    const std::optional<NodeId> leader = partition.followed_leader();
    const auto known = followed_.find(key);
    bool caught_up = false;  // with the leader before: then with the next one, or nearly
    if (known != followed_.end()) {
        caught_up = known->second.caught_up;
        const bool same = leader == known->second.leader &&
                          partition.leader_epoch() == known->second.epoch;
        if (same) return;
        links_.at(known->second.leader)->machine.unfollow(key);
        links_.at(known->second.leader)->behind.erase(key);
        followed_.erase(known);
        if (tiered_starts_) tiered_starts_->forget(key);
    }
    if (leader.has_value()) {
        link_to(*leader).machine.follow(key, partition.follow_position());
        followed_[key] = {*leader, partition.leader_epoch(), caught_up};
        if (!caught_up) link_to(*leader).behind.insert(key);
        // An answer that comes meanwhile is of no use, and a session would not say its watermark again.
        if (partition.is_writing()) wait_for_write(link_to(*leader), key, caught_up ? kNoOffset : Offset(INT64_MAX));
        if (partition.is_tiered() && TieredStarts::asks_first(shard_, partition)) {
            start_tiered(link_to(*leader), key);
        } else if (!is_in_sync(key)) {
            // Its first fetch lets it into the ISR, and it may be elected before a later answer comes.
            restores_producers(link_to(*leader), key, partition);
        }
    }
    schedule();
}

void FetchDriver::forget(const Uuid& topic_id, PartitionIndex index) {
    const auto known = followed_.find({topic_id, index});
    if (known == followed_.end()) return;
    links_.at(known->second.leader)->machine.unfollow(known->first);
    links_.at(known->second.leader)->behind.erase(known->first);
    if (tiered_starts_) tiered_starts_->forget(known->first);
    followed_.erase(known);
    schedule();
}

void FetchDriver::on_image() { schedule(); }

void FetchDriver::schedule() {
    if (std::exchange(scheduled_, true) || stopped_) return;
    shard_.env().timers.post([this, alive = alive_.watch()] {
        if (!alive) return;
        scheduled_ = false;
        for (auto& [node, link] : links_) {
            give_up_if_gone(*link);
            pump(*link);
        }
    });
}

/// A fetch to a machine that vanished is never answered. If the link waited for the timeout, it
/// could not fetch from a broker that is back before that.
void FetchDriver::give_up_if_gone(Link& link) {
    if (link.fetch == 0 ||
        BrokerCalls::locate(shard_, link.leader, env::PeerPurpose::Replication) == link.asked) {
        return;
    }
    env::PeerAddress address = link.asked.address;
    shard_.env().peers.disconnect(address);
    address.purpose = env::PeerPurpose::ReplicaOffsets;
    shard_.env().peers.disconnect(address);
}

void FetchDriver::arm_silence_check(Instant when) {
    if (silence_timer_ != env::kNoTimer || when == Instant::never()) return;
    silence_timer_ = shard_.env().timers.arm(when, [this] {
        silence_timer_ = env::kNoTimer;
        check_silence();
    });
}

void FetchDriver::check_silence() {
    const Instant now = shard_.env().clock.now();
    Instant next = Instant::never();
    std::vector<std::pair<NodeId, BrokerEpoch>> silent;
    for (auto& [leader, link] : links_) {
        if (link->machine.empty() || link->asked.fenced) link->silence.stop();
        if (link->silence.check(now) && link->silence.is_silent()) {
            silent.emplace_back(leader, link->asked.epoch);
        }
        next = std::min(next, link->silence.check_at());
    }
    arm_silence_check(next);
    if (silent.empty()) return;
    shard_.shards().tell(kControlShard, [silent = std::move(silent)](Shard& control) {
        if (!control.report_silent_leader) return;
        for (const auto& [leader, epoch] : silent) control.report_silent_leader(leader, epoch);
    });
}

std::optional<env::PeerAddress> FetchDriver::address_of(NodeId leader,
                                                        env::PeerPurpose purpose) const {
    const auto target = BrokerCalls::locate(shard_, leader, purpose);
    return target ? std::optional(target->address) : std::nullopt;
}

std::string FetchDriver::client_id() const {
    return fmt::format("broker-{}-fetcher-{}", shard_.config().node_id.value,
                       shard_.shards().here().value);
}

wire::FetchRequest FetchDriver::request_for(const FetchPlan& plan) const {
    const config::BrokerConfig& config = shard_.config();
    const metadata::BrokerImage* self = shard_.image().cluster.broker(config.node_id);
    wire::FetchRequest request;
    if (fetch_version(shard_.image().features.metadata_version()) >= kReplicaStateFrom) {
        request.replica_state.replica_id = config.node_id.value;
        request.replica_state.replica_epoch = self == nullptr ? -1 : self->epoch.value;
    } else {
        request.replica_id = config.node_id.value;
    }
    request.max_wait_ms = config.replica_fetch_wait_max_ms;
    if (plan.pause_ends != Instant::never()) {
        const int64_t paused_ms = std::max<int64_t>((plan.pause_ends - shard_.env().clock.now()).millis(), 0) + 1;
        request.max_wait_ms = static_cast<int32_t>(std::min<int64_t>(request.max_wait_ms, paused_ms));
    }
    if (tiered_starts_ && tiered_starts_->ends_soon()) {
        request.max_wait_ms = std::min(request.max_wait_ms, kWaitMsBesideStart);
    }
    request.min_bytes = config.replica_fetch_min_bytes;
    // Every shard asks this leader: each takes its share, but what one partition may bring at least.
    const int32_t of_node = config.replica_fetch_response_max_bytes;
    request.max_bytes = std::max(of_node / static_cast<int32_t>(shard_.shards().count()),
                                 std::min(of_node, config.replica_fetch_max_bytes));
    request.session_id = plan.session_id;
    request.session_epoch = plan.session_epoch;
    for (const auto& [key, position] : plan.changed) {
        if (request.topics.empty() || request.topics.back().topic_id != key.topic_id) {
            request.topics.emplace_back().topic_id = key.topic_id;
        }
        auto& partition = request.topics.back().partitions.emplace_back();
        partition.partition = key.partition.value;
        partition.current_leader_epoch = position.leader_epoch.value;
        partition.fetch_offset = position.fetch_offset.value;
        partition.last_fetched_epoch = position.last_fetched_epoch.value;
        partition.log_start_offset = position.log_start.value;
        partition.partition_max_bytes = config.replica_fetch_max_bytes;
    }
    for (const FetchKey& key : plan.forgotten) {
        auto& forgotten = request.forgotten_topics_data;
        if (forgotten.empty() || forgotten.back().topic_id != key.topic_id) {
            forgotten.emplace_back().topic_id = key.topic_id;
        }
        forgotten.back().partitions.push_back(key.partition.value);
    }
    return request;
}

bool FetchDriver::is_in_sync(const FetchKey& key) const {
    const metadata::PartitionImage* state = shard_.image().topics.partition(key.topic_id, key.partition);
    return state != nullptr && state->in_isr(shard_.config().node_id);
}

/// A throttle is for replicas that lag; only they are held, and only they are counted.
bool FetchDriver::is_throttled(const FetchKey& key, const Followed& followed) const {
    const Partition* here = partition(key);
    if (here == nullptr || !here->follower_throttled()) return false;
    return lags(shard_.image().topics.partition(key.topic_id, key.partition),
                shard_.config().node_id, followed.caught_up);
}

void FetchDriver::hold_throttled(Link& link, Instant now) {
    Instant free_at = shard_.replication_quotas().follower.free_at(now);
    if (free_at <= now) return;
    // No longer at once: the rate may be raised meanwhile.
    free_at = std::min(free_at, now + milliseconds(shard_.config().replica_fetch_backoff_ms));
    for (const FetchKey& key : link.behind) {
        if (is_throttled(key, followed_.at(key))) link.machine.hold(key, free_at);
    }
}

void FetchDriver::pump(Link& link) {
    if (stopped_) return;
    const Instant now = shard_.env().clock.now();
    if (waits_for_writes(link, now)) return;
    if (link.fetch != 0) return pump_side(link);
    auto target = BrokerCalls::locate(shard_, link.leader, env::PeerPurpose::Replication);
    // Without an endpoint there is nobody to ask; the image that brings one comes back here.
    if (!target.has_value()) return;
    hold_throttled(link, now);
    const bool copies = !link.copying.empty() && now < link.copying_until;
    const std::optional<FetchPlan> plan = link.machine.next(now, copies);
    wake_link_at(link, plan.has_value() ? Instant::never() : link.machine.wake_at(now));
    if (!plan.has_value()) return;
    link.fetch = next_fetch_++;
    link.asked = std::move(*target);
    link.silence.start(now + milliseconds(shard_.config().replica_fetch_wait_max_ms),
                       milliseconds(shard_.config().leader_silence_timeout_ms));
    arm_silence_check(link.silence.check_at());
    const quorum::PeerCallHead head{
        fetch_version(shard_.image().features.metadata_version()), next_correlation_++,
        client_id()};
    quorum::call_peer<wire::FetchResponse>(
        shard_.env().peers, link.asked.address, head, request_for(*plan),
        milliseconds(shard_.config().replica_socket_timeout_ms),
        [this, alive = alive_.watch(), leader = link.leader,
         fetch = link.fetch](Result<wire::FetchResponse> response) {
            if (alive) on_answer(leader, fetch, std::move(response));
        });
}

/// Producers wait for an in-sync replica, so it does not wait for the end of a long poll that lacks it.
void FetchDriver::pump_side(Link& link) {
    const auto in_sync = [this](const FetchKey& key) { return is_in_sync(key); };
    const replication::Fetcher::Side side = link.machine.next_side(shard_.env().clock.now(), in_sync);
    wake_link_at(link, side.wake_at);
    if (!side.plan.has_value()) return;
    env::PeerAddress address = link.asked.address;
    address.purpose = env::PeerPurpose::ReplicaOffsets;
    const quorum::PeerCallHead head{
        fetch_version(shard_.image().features.metadata_version()), next_correlation_++, client_id()};
    quorum::call_peer<wire::FetchResponse>(
        shard_.env().peers, address, head, request_for(*side.plan), kSideTimeout,
        [this, alive = alive_.watch(), leader = link.leader](Result<wire::FetchResponse> response) {
            if (alive && !stopped_) on_side_answer(leader, std::move(response));
        });
}

void FetchDriver::on_side_answer(NodeId leader, Result<wire::FetchResponse> response) {
    Link& link = *links_.at(leader);
    const bool answered = response.ok() && response->error_code == 0;
    if (answered) take_all(link, *response, true);
    link.machine.on_side_ended(answered);
    pump(link);
}

void FetchDriver::on_answer(NodeId leader, uint64_t fetch, Result<wire::FetchResponse> response) {
    const auto found = links_.find(leader);
    if (found == links_.end() || found->second->fetch != fetch) return;
    Link& link = *found->second;
    link.fetch = 0;
    const Instant now = shard_.env().clock.now();
    if (response.ok() || ends_silence(response.status())) link.silence.stop();
    if (response.ok() && !std::exchange(link.reachable, true)) {
        log_info(kLog, "broker {} is responding again", leader.value);
    }
    if (!response.ok()) {
        if (response.status().errc() != Errc::Cancelled && std::exchange(link.reachable, false)) {
            log_warn(kLog, "no response from broker {}: {}", leader.value,
                     response.status().message());
        }
        link.machine.on_failed(now);
    } else if (const auto error = static_cast<ErrorCode>(response->error_code);
               error != ErrorCode::None) {
        log_info(kLog, "a fetch from broker {} failed with {}", leader.value, error_code_name(error));
        static_cast<void>(link.machine.on_answered(now, error, 0));
    } else {
        take_all(link, *response, false);
        static_cast<void>(link.machine.on_answered(now, error, response->session_id));
    }
    pump(link);
}

void FetchDriver::take_all(Link& link, wire::FetchResponse& response, bool of_side) {
    Refusals refusals;
    for (auto& topic : response.responses) {
        for (auto& partition : topic.partitions) {
            const FetchKey key{topic.topic_id, PartitionIndex(partition.partition_index)};
            const auto asked = of_side ? link.machine.asked_aside(key) : link.machine.asked_for(key);
            if (asked.has_value()) take(link, key, *asked, partition, refusals);
        }
    }
    for (const auto& [refused, names] : refusals) {
        log_info(kLog, "broker {} returned {} for {}{}", link.leader.value, error_code_name(refused), names.first,
                 names.count == 1 ? "" : fmt::format(" and {} more", names.count - 1));
    }
}

void FetchDriver::on_refused(Link& link, Partition& here, const wire::FetchResponsePartitionData& answer,
                             Refusals& refusals) {
    const FetchKey key{here.topic_id(), here.name().partition};
    const Instant now = shard_.env().clock.now();
    const auto error = static_cast<ErrorCode>(answer.error_code);
    if (!may_be_lag(error)) {
        link.machine.pause(now, key);
    } else if (link.machine.pause_for_leader(now, key) < kLagPauseLogged) {
        return;
    }
    if (refusals[error].count++ == 0) refusals[error].first = here.name().to_string();
}

void FetchDriver::count_cut(const FetchKey& key, const Partition& here, Offset told) {
    Followed& followed = followed_.at(key);
    followed.cuts.on_cut(told);
    if (followed.cuts.allows(told)) return;
    log_error(kLog, "{}: broker {} keeps reporting a divergence at offset {}, so this replica stops truncating and "
                    "waits. That broker's leader-epoch-checkpoint may be damaged",
              here.name().to_string(), followed.leader.value, told.value);
}

void FetchDriver::take(Link& link, const FetchKey& key, const replication::FetchPosition& asked,
                       wire::FetchResponsePartitionData& answer, Refusals& refusals) {
    Partition* const here = partition(key);
    if (here == nullptr) return;
    const Instant now = shard_.env().clock.now();
    const auto error = static_cast<ErrorCode>(answer.error_code);
    if (!answer.unknown_tags.empty() && asked.leader_epoch == here->leader_epoch()) {
        if (const auto start = wire::find_witnessed_start(answer.unknown_tags)) here->on_witnessed_start(Offset(*start));
    }
    switch (replication::judge_fetch_error(error)) {
        case replication::FetchVerdict::Process: {
            FetchedRecords fetched;
            if (answer.records.has_value()) fetched.records = std::move(*answer.records);
            const auto followed = followed_.find(key);
            if (followed != followed_.end() && is_throttled(key, followed->second)) {
                shard_.replication_quotas().follower.record(
                    now, static_cast<int64_t>(fetched.records.size()));
            }
            // The records are fetched again, so that the answer does not meet their write.
            if (restores_producers(link, key, *here) && !fetched.records.empty()) return;
            fetched.high_watermark = Offset(answer.high_watermark);
            fetched.log_start = Offset(answer.log_start_offset);
            if (answer.diverging_epoch.end_offset >= 0) {
                fetched.diverging = {LeaderEpoch(answer.diverging_epoch.epoch),
                                     Offset(answer.diverging_epoch.end_offset)};
                fetched.latest_epoch_end = Offset(wire::find_latest_epoch_end(answer.unknown_tags).value_or(-1));
                fetched.gap_bound = gap_bound(shard_.image().cluster.broker(link.leader), fetched.diverging->end_offset);
            }
            if (!answer.unknown_tags.empty()) {
                if (const auto captured = wire::find_captured_offset(answer.unknown_tags)) here->set_captured(*captured);
            }
            const Offset told(answer.diverging_epoch.end_offset);
            const bool diverges = fetched.diverging.has_value() && followed != followed_.end();
            if (diverges && !followed->second.cuts.allows(told)) return link.machine.pause(now, key);
            const Offset end = here->log().log_end_offset();
            const FollowResult result = here->on_fetched(asked, std::move(fetched));
            if (diverges && result == FollowResult::Done && here->log().log_end_offset() < end) count_cut(key, *here, told);
            note_position(link, key, Offset(answer.high_watermark));
            if (here->is_writing()) {
                wait_for_write(link, key, Offset(answer.high_watermark));
                const bool lags = here->log().log_end_offset().value < answer.high_watermark && !is_in_sync(key);
                if (lags && result == FollowResult::Done) go_on_without(link, key);
            }
            // A truncation replays the log, and the next fetch may let the replica into the ISR.
            if (answer.diverging_epoch.end_offset >= 0 && result == FollowResult::Done) restores_producers(link, key, *here);
            if (result == FollowResult::Pause) link.machine.pause(now, key);
            if (result == FollowResult::Full) link.machine.hold(key, now + kFullPause);
            if (result == FollowResult::Failed) link.machine.suspend(key);
            if (result == FollowResult::Stale) copy_again(link, key, Offset(answer.log_start_offset));
            return;
        }
        case replication::FetchVerdict::BackOff: on_refused(link, *here, answer, refusals); break;
        case replication::FetchVerdict::AskOffsets: ask_offsets(link, key); break;
        case replication::FetchVerdict::StartTiered: start_tiered(link, key); break;
        case replication::FetchVerdict::WaitForImage: link.machine.suspend(key); break;
    }
    link.machine.on_position(key, here->follow_position());
    if (answer.current_leader.leader_id == shard_.config().node_id.value) {
        here->expect_election(LeaderEpoch(answer.current_leader.leader_epoch));
    }
}

void FetchDriver::on_start_stored(const Partition& partition) {
    const FetchKey key{partition.topic_id(), partition.name().partition};
    const auto known = followed_.find(key);
    // The end of a write tells the position itself.
    if (stopped_ || known == followed_.end() || partition.is_writing()) return;
    links_.at(known->second.leader)->machine.on_position(key, partition.follow_position());
    schedule();
}

void FetchDriver::note_position(Link& link, const FetchKey& key, Offset leader_mark) {
    // The partition may have changed its role over what it was given.
    const auto known = followed_.find(key);
    const Partition* here = partition(key);
    if (known == followed_.end() || here == nullptr || known->second.leader != link.leader) return;
    const replication::FetchPosition position = here->follow_position();
    const bool caught_up = leader_mark <= position.fetch_offset;
    if (std::exchange(known->second.caught_up, caught_up) != caught_up) {
        if (link.behind.erase(key) == 0) link.behind.insert(key);
    }
    link.machine.on_position(key, position);
}

/// The next fetch says what this replica has, and brings more. A partition that stays out of it can come back
/// only when a long poll of the others ends; so they wait for it, a little.
void FetchDriver::wait_for_write(Link& link, const FetchKey& key, Offset leader_mark) {
    link.writing.insert(key);
    link.writing_until = shard_.env().clock.now() + kWritePatience;
    const replication::FetchPosition before = partition(key)->follow_position();
    auto go_on = [this, alive = alive_.watch(), &link, key, leader_mark, before] {
        if (!alive || stopped_) return;
        const bool stayed_out = link.writing.erase(key) == 0;
        link.copying.erase(key);
        const Partition* here = partition(key);
        const auto known = followed_.find(key);
        if (here != nullptr && known != followed_.end() && known->second.leader == link.leader) {
            const replication::FetchPosition position = here->follow_position();
            const bool same_epoch = position.leader_epoch == before.leader_epoch;
            if (stayed_out) link.machine.follow(key, position);
            note_position(link, key, leader_mark);
            // They found no space, and were dropped.
            if (same_epoch && position.fetch_offset == before.fetch_offset) {
                link.machine.hold(key, shard_.env().clock.now() + kFullPause);
            }
        }
        pump(link);
    };
    partition(key)->when_written([&timers = shard_.env().timers, go_on] { timers.post(go_on); });
}

/// Producers of the other partitions wait for the next fetch, and none waits for this one.
void FetchDriver::go_on_without(Link& link, const FetchKey& key) {
    if (link.copying.size() == kCopyingMax) return;
    link.writing.erase(key);
    link.machine.suspend(key);
    link.copying.insert(key);
    link.copying_until = link.writing_until;
}

bool FetchDriver::waits_for_writes(Link& link, Instant now) {
    if (link.writing.empty()) return false;
    if (now < link.writing_until) {
        wake_link_at(link, link.writing_until);
        return true;
    }
    for (const FetchKey& key : std::exchange(link.writing, {})) link.machine.suspend(key);
    return false;
}

void FetchDriver::wake_link_at(Link& link, Instant when) {
    shard_.env().timers.cancel(std::exchange(link.timer, env::kNoTimer));
    if (when == Instant::never()) return;
    link.timer = shard_.env().timers.arm(when, [this, &link] {
        link.timer = env::kNoTimer;
        pump(link);
    });
}

void FetchDriver::start_tiered(Link& link, const FetchKey& key) {
    link.machine.suspend(key);
    if (!tiered_starts_) {
        tiered_starts_ = std::make_unique<TieredStarts>(
            shard_, [this](const FetchKey& started, bool moved) { on_tiered_start(started, moved); });
    }
    tiered_starts_->add(*partition(key));
}

void FetchDriver::on_tiered_start(const FetchKey& key, bool moved) {
    const auto followed = followed_.find(key);
    Partition* const here = partition(key);
    if (followed == followed_.end() || here == nullptr || here->offline()) return;
    if (restores_producers(*links_.at(followed->second.leader), key, *here)) return;
    replication::Fetcher& machine = links_.at(followed->second.leader)->machine;
    machine.follow(key, here->follow_position());
    if (!moved) machine.pause(shard_.env().clock.now(), key);
    schedule();
}

Partition* FetchDriver::following(const FetchKey& key, NodeId leader, LeaderEpoch epoch) const {
    const auto followed = followed_.find(key);
    if (stopped_ || followed == followed_.end()) return nullptr;
    return followed->second.leader == leader && followed->second.epoch == epoch ? partition(key) : nullptr;
}

/// The log may have the last intact copy of a record, so the leader first checks its own.
void FetchDriver::copy_again(Link& link, const FetchKey& key, Offset leader_start) {
    link.machine.suspend(key);
    const replication::FetchPosition position = partition(key)->follow_position();
    auto checked = [this, alive = alive_.watch(), key, leader = link.leader, position, leader_start](bool intact) {
        Partition* const here = alive ? following(key, leader, position.leader_epoch) : nullptr;
        if (here == nullptr) return;
        const bool goes = intact && !here->is_writing() && continues(position, here->follow_position());
        if (goes && here->rebuild(leader_start) == FollowResult::Failed) return;
        replication::Fetcher& machine = links_.at(leader)->machine;
        machine.follow(key, here->follow_position());
        if (!goes) machine.pause(shard_.env().clock.now(), key);
        schedule();
    };
    const metadata::BrokerImage* broker = shard_.image().cluster.broker(link.leader);
    if (broker != nullptr && !broker->features.contains(metadata::kLogEndsFeature)) {
        return shard_.env().timers.post([checked] { checked(true); });  // it cannot be asked
    }
    check_replica(shard_.log_repair().client(), link.leader, {key.topic_id, key.partition, leader_start},
                  position.fetch_offset, checked);
}

void FetchDriver::ask_offsets(Link& link, const FetchKey& key) {
    link.machine.suspend(key);
    const Partition* here = partition(key);
    log_info(kLog, "{}: offset {} is out of range on broker {}", here->name().to_string(),
             here->follow_position().fetch_offset.value, link.leader.value);
    auto offsets = std::make_shared<Offsets>();
    offsets->key = key;
    offsets->epoch = here->leader_epoch();
    offsets->topic = here->name().topic;
    ask_offset(link.leader, offsets, true);
    ask_offset(link.leader, offsets, false);
}

void FetchDriver::ask_offset(NodeId leader, const std::shared_ptr<Offsets>& offsets,
                             bool latest) {
    const auto address = address_of(leader, env::PeerPurpose::ReplicaOffsets);
    wire::ListOffsetsRequest request;
    request.replica_id = shard_.config().node_id.value;
    request.timeout_ms = shard_.config().request_timeout_ms;
    auto& topic = request.topics.emplace_back();
    topic.name = offsets->topic;
    auto& partition = topic.partitions.emplace_back();
    partition.partition_index = offsets->key.partition.value;
    partition.current_leader_epoch = offsets->epoch.value;
    partition.timestamp = latest ? kLatest : kEarliest;
    const quorum::PeerCallHead head{
        list_offsets_version(shard_.image().features.metadata_version()), next_correlation_++,
        client_id()};
    quorum::call_peer<wire::ListOffsetsResponse>(
        shard_.env().peers, address.value_or(env::PeerAddress{}), head, request,
        milliseconds(shard_.config().replica_socket_timeout_ms),
        [this, alive = alive_.watch(), leader, offsets,
         latest](const Result<wire::ListOffsetsResponse>& response) {
            if (!alive) return;
            const bool whole = response.ok() && response->topics.size() == 1 &&
                               response->topics[0].partitions.size() == 1 &&
                               response->topics[0].partitions[0].error_code == 0;
            if (whole) {
                const Offset offset(response->topics[0].partitions[0].offset);
                (latest ? offsets->end : offsets->start) = offset;
            } else {
                offsets->failed = true;
            }
            if (++offsets->answers == 2) ask_producers(leader, offsets);
        });
}

void FetchDriver::ask_producers(NodeId leader, const std::shared_ptr<Offsets>& offsets) {
    Partition* const here = partition(offsets->key);
    const metadata::BrokerImage* broker = shard_.image().cluster.broker(leader);
    if (stopped_ || offsets->failed || here == nullptr || *offsets->start <= here->log().log_end_offset() ||
        broker == nullptr || !broker->features.contains(metadata::kLogEndsFeature)) {
        return on_offsets(leader, *offsets);
    }
    read_producers(shard_.log_repair().client(), leader,
                   {offsets->key.topic_id, offsets->key.partition, *offsets->start},
                   [this, alive = alive_.watch(), leader, offsets](const std::optional<storage::EarlierProducers>& producers) {
                       offsets->failed = !producers;
                       offsets->producers = producers.value_or(storage::EarlierProducers());
                       if (alive) on_offsets(leader, *offsets);
                   });
}

void FetchDriver::on_offsets(NodeId leader, const Offsets& offsets) {
    Partition* const here = following(offsets.key, leader, offsets.epoch);
    if (here == nullptr) return;
    FollowResult result = FollowResult::Pause;
    if (!offsets.failed) result = here->reposition(*offsets.start, *offsets.end);
    Link& link = *links_.at(leader);
    if (result == FollowResult::Failed) return;
    const Status status = storage::adopt_producers(here->log(), offsets.start.value_or(kNoOffset), offsets.producers);
    if (!status.ok()) return here->on_load_failed(status);
    link.machine.follow(offsets.key, here->follow_position());
    if (result == FollowResult::Pause) {
        link.machine.pause(shard_.env().clock.now(), offsets.key);
    }
    schedule();
}

/// A log cannot derive the producers of records that it no longer has, so each leader is asked. True: the partition
/// waits for the answer. Outside the ISR it asks until it has one, because as the leader it would store a retry again.
bool FetchDriver::restores_producers(Link& link, const FetchKey& key, Partition& asking) {
    if (asking.offline() || !storage::lacks_earlier_producers(asking.log()) || asking.is_writing()) return false;
    const auto followed = followed_.find(key);
    if (followed == followed_.end() || followed->second.asked_producers) return false;
    const metadata::BrokerImage* broker = shard_.image().cluster.broker(link.leader);
    followed->second.asked_producers = broker != nullptr;
    if (broker == nullptr || !broker->features.contains(metadata::kLogEndsFeature)) return false;
    link.machine.suspend(key);
    const Offset below = asking.log().local_start_offset();
    auto resume = [this, alive = alive_.watch(), key, leader = link.leader, epoch = followed->second.epoch](bool may_ask) {
        Partition* const here = alive ? following(key, leader, epoch) : nullptr;
        if (here == nullptr || here->offline()) return;
        followed_.at(key).asked_producers = !may_ask;
        if (restores_producers(*links_.at(leader), key, *here)) return;
        links_.at(leader)->machine.follow(key, here->follow_position());
        schedule();
    };
    auto answered = [this, alive = alive_.watch(), key, leader = link.leader, epoch = followed->second.epoch, below,
                     resume](const std::optional<storage::EarlierProducers>& producers) {
        Partition* const here = alive ? following(key, leader, epoch) : nullptr;
        if (here == nullptr || here->offline()) return;
        if (!producers && !is_in_sync(key)) {
            uint8_t& failures = followed_.at(key).producer_failures;
            if (failures < kProducerFailuresMax && ++failures == kProducerFailuresMax) {
                log_warn(kLog, "{}: broker {} does not give its producers; the replica stays out of the ISR",
                         here->name().to_string(), leader.value);
            }
            shard_.env().timers.arm(shard_.env().clock.now() + kProducersPause.after(failures), [resume] { resume(true); });
            return;
        }
        const Status status = producers ? storage::adopt_producers(here->log(), below, *producers) : Status();
        if (!status.ok()) return here->on_load_failed(status);
        // A leader whose answer did not help is not asked the same question again.
        resume(!storage::lacks_earlier_producers(here->log()) || here->log().local_start_offset() != below);
    };
    read_producers(shard_.log_repair().client(), link.leader, {key.topic_id, key.partition, below}, std::move(answered));
    return true;
}

}  // namespace millrace::broker
