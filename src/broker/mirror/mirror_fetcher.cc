// src/broker/mirror/mirror_fetcher.cc: routes a mirror's partitions, and appends what they fetch.
#include "broker/mirror/mirror_fetcher.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <vector>

#include "broker/mirror/mirror_host.h"
#include "broker/repair/log_repair.h"
#include "millrace/base/backoff.h"
#include "millrace/base/log.h"
#include "millrace/broker/mirror_reads.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/storage/log_damage.h"
#include "millrace/wire/gen/list_offsets_request.h"

namespace millrace::broker {
namespace {

constexpr LogChannel kMirrorLog{"mirror"};
constexpr Backoff kMirrorBackoff{milliseconds(50), seconds(2)};
constexpr Duration kMirrorRoutePause = milliseconds(5);  // partitions of one image share a request
constexpr Duration kMirrorLookInterval = seconds(2);
/// Well below the time for which a source may end below the copy.
constexpr Duration kMirrorSurveyIntervalMax = seconds(10);
constexpr size_t kMirrorSurveyWitnesses = 1;
/// Earlier versions may have a stale leader epoch during a reassignment (KAFKA-9212).
constexpr int16_t kReliableEpochsFrom = 9;
constexpr size_t kMirrorFillBytes = size_t{8} << 20;
constexpr Duration kMirrorWarningInterval = seconds(60);
constexpr Duration kMirrorCommitPause = milliseconds(10);
constexpr Duration kMirrorBlockedPause = milliseconds(500);
/// After a longer wait the overlap is checked again.
constexpr Duration kMirrorHoldTimeMax = seconds(5);
/// More than this waits for the followers, which would otherwise leave the ISR.
constexpr size_t kMirrorUncommittedBytesMax = size_t{64} << 20;
constexpr size_t kMirrorOverlapBytes = size_t{1} << 20;
constexpr int64_t kEarliestTimestamp = -2;

/// Empty if the partition can take records.
std::string why_blocked(const Partition& partition) {
    if (partition.leader()->check_acks_all() == ErrorCode::None) return {};
    return "the target has fewer in-sync replicas than min.insync.replicas";
}

/// A hole may keep the followers out of the ISR, and is filled only after the overlap check.
bool needs_check_for_fill(const MirroredPartition& mirrored, Partition& partition) {
    return !mirrored.copy.is_checked() && storage::damage_of(partition.log()).impairs();
}

Buffer read_overlap(Partition& partition, Offset from) {
    storage::ReadInput input;
    input.start_offset = from;
    input.max_bytes = kMirrorOverlapBytes;
    input.upper_bound = partition.log().log_end_offset();
    input.min_one_message = true;
    const Result<storage::ReadOutcome> read = partition.log().read(input);
    const Result<Buffer> bytes = read.ok() ? read->records.flatten() : read.status();
    if (bytes.ok()) return *bytes;
    partition.on_read_failed(bytes.status());
    return {};
}

/// The source's batches from the first missing offset on, with the epochs that the log has there.
storage::Patch patch_of(const Buffer& records, storage::OffsetRange missing,
                        const mirroring::ProducerIdMap& producer_ids, const storage::Log& log) {
    // The batch that contains the log start stays whole, as it is on the other replicas.
    const Offset asked = missing.begin;
    const auto hole = storage::damage_of(log).missing.next(asked);
    if (record::BatchIterator first(records.view()); hole && first.next() && !first.is_legacy())
        missing.begin = std::min(asked, std::max(hole->begin, first.header().base_offset()));
    storage::Patch patch{{missing.begin, missing.begin}};
    patch.is_compacted = log.config().cleanup_compact;
    const storage::LeaderEpochs& epochs = log.leader_epochs();
    const mirroring::BatchRules rules{producer_ids, kNoLeaderEpoch, missing.begin,
                                      mirroring::kSourceOffsetMax, false};
    const Result<Buffer> bytes = mirroring::prepare_batches(records, rules).batches.flatten();
    if (!bytes.ok()) return patch;
    for (record::BatchIterator walk(bytes->view()); walk.next();) {
        const record::BatchView batch = walk.header();
        const std::optional<LeaderEpoch> epoch =
            epochs.epoch_at(std::max(batch.base_offset(), asked));
        if (batch.base_offset() > patch.range.end)
            patch.pad_to(std::min(batch.base_offset(), missing.end), epochs);
        if (!epoch || batch.next_offset() > missing.end) break;
        record::stamp_leader_epoch({bytes->mutable_data() + walk.start(), walk.stored().size},
                                   *epoch);
        patch.append(bytes->slice(walk.start(), walk.stored().size), batch.next_offset());
    }
    return patch;
}

/// A failback can leave a transaction open whose records were deleted before the other cluster
/// copied them. That cluster has no marker for it, and no offset is free for one.
std::optional<Offset> orphaned_transaction(Partition& partition,
                                           const mirroring::SourceAnswer& answer) {
    const storage::Log& log = partition.log();
    if (log.log_end_offset() != answer.high_watermark || answer.last_stable <= answer.log_start)
        return std::nullopt;
    const std::vector<mirroring::OpenTransaction> open = open_transactions_of(partition);
    if (open.empty() || open.front().first_offset >= answer.last_stable) return std::nullopt;
    return open.front().first_offset;
}

}  // namespace

MirrorFetcher::MirrorFetcher(MirrorHost& host, Shard& shard, const metadata::MirrorLink& link)
    : host_(host),
      shard_(shard),
      producer_ids_(link.source_cluster_id, shard.cluster_id()),
      client_(shard, link) {
    set_link(link);
}

void MirrorFetcher::set_link(const metadata::MirrorLink& link) {
    link_ = link;
    const Result<mirroring::Settings> settings = mirroring::Settings::parse(link.settings);
    const int64_t rate = settings.ok() ? settings->throttle_bytes : -1;
    if (std::exchange(throttle_bytes_, rate) != rate) free_at_ = {};
    if (settings.ok())
        survey_interval_ =
            std::clamp(settings->refresh_interval, kMirrorLookInterval, kMirrorSurveyIntervalMax);
}

// --- limits

size_t MirrorFetcher::bytes_max() const {
    constexpr int64_t kResponsesPerSecond = 4;
    const size_t share = host_.bytes_per_lane();
    if (throttle_bytes_ < 0) return share;
    return std::min(share, static_cast<size_t>(throttle_bytes_ / kResponsesPerSecond) + 1);
}

void MirrorFetcher::on_bytes(size_t bytes) {
    if (throttle_bytes_ > 0 && bytes > 0) host_.charge(link_.name, bytes);
}

void MirrorFetcher::pay(size_t bytes) {
    constexpr int64_t kMicrosPerSecond = 1'000'000;
    if (throttle_bytes_ < 0) return;
    free_at_ = std::max(free_at_, shard_.env().clock.now()) +
               microseconds(static_cast<int64_t>(bytes) * kMicrosPerSecond / throttle_bytes_);
}

bool MirrorFetcher::expects_partitions() const { return shard_.env().clock.now() < expects_until_; }

// --- routes

void MirrorFetcher::start(MirroredPartition& partition) {
    unrouted_[partition.key] = &partition;
    const Instant now = shard_.env().clock.now();
    route_soon(now + kMirrorRoutePause);
    survey_timer_.arm_if_earlier(shard_.env().timers, now + survey_interval_,
                                 [this] { look_for_new_leaders(); });
}

void MirrorFetcher::stop(MirroredPartition& partition) {
    partition.copy.on_interrupted(partition.lane ? partition.lane->last_contact(partition)
                                                 : std::nullopt);
    leave_lane(partition);
    partition.retry.cancel();
    unrouted_.erase(partition.key);
    lost_.erase(partition.key);
}

void MirrorFetcher::leave_lane(MirroredPartition& partition) {
    if (partition.lane != nullptr) partition.lane->remove(partition);
}

void MirrorFetcher::retry_later(MirroredPartition& partition, const std::string& problem) {
    constexpr int kQuietFailures = 4;
    stop(partition);
    const Instant now = shard_.env().clock.now();
    partition.problem = problem;
    if (++partition.failures > kQuietFailures && now >= next_warning_) {
        next_warning_ = now + kMirrorWarningInterval;
        log_warn(kMirrorLog, "mirror {}: {}: {}", link_.name, partition.name.to_string(), problem);
    }
    partition.retry.arm(shard_.env().timers, now + kMirrorBackoff.after(partition.failures),
                        [this, &partition] { start(partition); });
}

void MirrorFetcher::route_soon(Instant when) {
    route_timer_.arm_if_earlier(shard_.env().timers, when, [this] { route(); });
}

/// Also for the partitions of a broker that hangs: they may have another leader by now.
void MirrorFetcher::route() {
    if (is_routing_) return;
    std::set<std::string> topics;
    for (const auto& [key, partition] : unrouted_)
        topics.insert(partition->name.topic);
    for (const auto& [address, lane] : lanes_) {
        if (!lane->is_overdue(shard_.env().clock.now())) continue;
        lane->for_each([&](const MirroredPartition& one) { topics.insert(one.name.topic); });
    }
    if (topics.empty()) return;
    is_routing_ = true;
    client_.metadata(std::vector(topics.begin(), topics.end()),
                     [this, topics](const Result<wire::MetadataResponse>& response) {
                         is_routing_ = false;
                         if (response.ok()) {
                             on_metadata(mirroring::merge_answers({{{}, *response}}).topics);
                         }
                         for (const auto& [key, partition] : Partitions(unrouted_)) {
                             if (response.ok() && !topics.contains(partition->name.topic)) continue;
                             retry_later(*partition, response.ok()
                                                         ? "the source does not have the topic"
                                                         : response.status().message());
                         }
                         if (!unrouted_.empty()) route_soon(shard_.env().clock.now());
                     });
}

void MirrorFetcher::on_metadata(const mirroring::SourceTopics& topics) {
    Partitions asking = unrouted_;
    for (const auto& [address, lane] : lanes_) {
        if (!lane->is_overdue(shard_.env().clock.now())) continue;
        lane->for_each([&](MirroredPartition& one) { asking[one.key] = &one; });
    }
    for (const auto& [key, partition] : asking) {
        const auto topic = topics.find(partition->name.topic);
        if (topic != topics.end()) place(*partition, topic->second);
    }
}

void MirrorFetcher::place(MirroredPartition& partition, const mirroring::SourceTopic& topic) {
    if (topic.is_denied) return on_error(partition, ErrorCode::TopicAuthorizationFailed);
    if (topic.partitions.empty()) return on_error(partition, ErrorCode::LeaderNotAvailable);
    const Uuid& origin = partition.mirror->origin.topic_id;
    if (!origin.is_zero() && !topic.id.is_zero() && origin != topic.id) {
        stop(partition);
        return host_.fail(partition, {"recreated", mirroring::kAnotherTopicId, {}});
    }
    const auto index = static_cast<size_t>(partition.name.partition.value);
    if (index >= topic.partitions.size())
        return on_error(partition, ErrorCode::UnknownTopicOrPartition);
    const mirroring::SourcePartition& found = topic.partitions[index];
    const auto leader = client_.brokers().find(found.leader);
    if (leader == client_.brokers().end())
        return on_error(partition, ErrorCode::LeaderNotAvailable);
    if (partition.lane != nullptr && partition.lane->address() == leader->second) return;
    stop(partition);
    partition.route = {found.leader, found.epoch};
    partition.source_epoch =
        client_.serves(wire::ApiKey::Metadata, kReliableEpochsFrom) ? found.epoch : -1;
    resume(partition, {leader->second, shard_.env().clock.now()});
}

/// A leader that is cut off from its controller goes on answering, without an error and without new
/// records. Only another broker can tell.
void MirrorFetcher::look_for_new_leaders() {
    std::set<std::string> names;
    host_.for_each_fetched(link_.name,
                           [&](const MirroredPartition& one) { names.insert(one.name.topic); });
    if (names.empty()) return;
    survey_timer_.arm(shard_.env().timers, shard_.env().clock.now() + survey_interval_,
                      [this] { look_for_new_leaders(); });
    if (std::exchange(is_surveying_, true)) return;
    const auto move = [this](const Result<mirroring::SourceView>& view) {
        is_surveying_ = false;
        if (!view.ok()) return;
        host_.for_each_fetched(link_.name, [&](MirroredPartition& one) {
            const auto topic = view->topics.find(one.name.topic);
            const auto index = static_cast<size_t>(one.name.partition.value);
            if (topic == view->topics.end() || index >= topic->second.partitions.size()) return;
            const mirroring::SourcePartition& found = topic->second.partitions[index];
            if (one.route.leader < 0 || found.leader == one.route.leader ||
                found.epoch < one.route.epoch)
                return;
            place(one, topic->second);
        });
    };
    client_.survey(std::vector(names.begin(), names.end()), kMirrorSurveyWitnesses, move);
}

void MirrorFetcher::join(MirroredPartition& partition, const SourceClient::Address& address) {
    std::unique_ptr<SourceLane>& lane = lanes_[address];
    if (!lane) lane = std::make_unique<SourceLane>(*this, address);
    lane->add(partition);
    if (!look_timer_.is_armed()) look_at_lanes();
}

void MirrorFetcher::look_at_lanes() {
    look_timer_.arm(shard_.env().timers, shard_.env().clock.now() + kMirrorLookInterval, [this] {
        std::vector<SourceClient::Address> unused;
        for (const auto& [address, lane] : lanes_) {
            if (lane->empty()) unused.push_back(address);
        }
        for (const SourceClient::Address& address : unused) {
            lanes_.erase(address);
            client_.cancel_fetch(address);
        }
        route();
        if (!lanes_.empty()) look_at_lanes();
    });
}

// --- waiting for the target

void MirrorFetcher::hold(MirroredPartition& partition, Duration pause) {
    const Instant now = shard_.env().clock.now();
    const Held held{partition.lane->address(), now};
    leave_lane(partition);
    partition.retry.arm(shard_.env().timers, now + pause,
                        [this, &partition, held] { resume(partition, held); });
    if (pause <= kMirrorCommitPause) expects_until_ = now + kMirrorBlockedPause;
}

void MirrorFetcher::resume(MirroredPartition& partition, const Held& held) {
    Partition* here = partition.find(shard_);
    if (here == nullptr) return;  // the host is about to hear of it
    const Instant now = shard_.env().clock.now();
    const std::string blocked = needs_check_for_fill(partition, *here) ? "" : why_blocked(*here);
    const bool waits =
        here->is_writing() || (partition.uncommitted_bytes > kMirrorUncommittedBytesMax &&
                               here->high_watermark() < partition.uncommitted_from);
    if (!blocked.empty() || waits) {
        if (!blocked.empty()) partition.problem = blocked;
        const bool is_brief = blocked.empty() && now - held.since < kMirrorHoldTimeMax;
        if (is_brief) expects_until_ = now + kMirrorBlockedPause;
        return partition.retry.arm(shard_.env().timers,
                                   now + (is_brief ? kMirrorCommitPause : kMirrorBlockedPause),
                                   [this, &partition, held] { resume(partition, held); });
    }
    if (now - held.since <= kMirrorHoldTimeMax) return join(partition, held.address);
    stop(partition);
    start(partition);
}

// --- responses

void MirrorFetcher::on_fetched(MirroredPartition& mirrored,
                               wire::FetchResponse::PartitionData& data) {
    Partition* partition = mirrored.find(shard_);
    if (partition == nullptr) return;
    if (data.error_code != 0) return on_error(mirrored, static_cast<ErrorCode>(data.error_code));
    const std::string blocked = why_blocked(*partition);
    if (!blocked.empty() && !needs_check_for_fill(mirrored, *partition))
        return retry_later(mirrored, blocked);
    if (const auto replica = client_.brokers().find(data.preferred_read_replica);
        replica != client_.brokers().end() && replica->second != mirrored.lane->address()) {
        // The source's replica selector sends no records from its leader.
        stop(mirrored);
        return resume(mirrored, {replica->second, shard_.env().clock.now()});
    }
    mirroring::SourceAnswer answer{Offset(data.high_watermark), Offset(data.last_stable_offset),
                                   Offset(data.log_start_offset)};
    if (data.records) answer.records = *data.records->flatten();
    const mirroring::TargetLog log = target_log_of(*partition);
    if (const auto from = mirrored.copy.overlap_start(log, answer.records.view())) {
        const std::optional<Buffer> own = *from < partition->log().local_start_offset()
                                              ? read_uploaded(mirrored, *from)
                                              : read_overlap(*partition, *from);
        if (!own || partition->offline()) return;
        answer.local_records = *own;
    }
    if (mirrored.copy.skips()) answer.open_transactions = open_transactions_of(*partition);
    env::Clock& clock = shard_.env().clock;
    mirroring::CopyOutput out;
    mirrored.copy.on_answer({clock.now(), clock.wall()}, log, answer, producer_ids_, out);
    if (!blocked.empty() && !out.failure && mirrored.copy.is_checked()) {
        mirrored.problem = blocked;
        hold(mirrored, kMirrorBlockedPause);
        return host_.follow_start(mirrored);
    }
    if (!answer.records.empty() || !out.append.empty()) mirrored.lane->renew(mirrored);
    if (mirrored.copy.is_checked() && out.pause == Duration()) mirrored.problem.clear();
    carry_out(mirrored, *partition, out);
    if (mirrored.mirror->generation <= 1 || mirrored.lane == nullptr ||
        !mirrored.copy.is_checked() || partition->offline())
        return;
    if (const std::optional<Offset> first = orphaned_transaction(*partition, answer)) {
        mirroring::CopyOutput failed;
        failed.failure = {
            "unreadable",
            fmt::format("the source has no marker for the transaction at offset {}", first->value),
            {}};
        carry_out(mirrored, *partition, failed);
    }
}

std::optional<Buffer> MirrorFetcher::read_uploaded(MirroredPartition& mirrored, Offset from) {
    const auto read = std::exchange(mirrored.uploaded, std::nullopt);
    if (read && read->first == from) return read->second;
    // An interruption would begin the check again, which may need two reads.
    mirrored.problem = "the last copied records are being read from the object store";
    hold(mirrored, kMirrorBlockedPause);
    read_copy(shard_, mirrored.key.first, mirrored.epoch,
              {mirrored.name, from, kMirrorOverlapBytes}, alive_.watch(),
              [this, key = mirrored.key, from](const CopyRead& found) {
                  MirroredPartition* still = host_.find(key);
                  if (still != nullptr && !found.piece.batches.empty())
                      still->uploaded.emplace(from, found.piece.batches);
              });
    return std::nullopt;
}

void MirrorFetcher::fill(MirroredPartition& partition, storage::OffsetRange missing) {
    // Only a source that has passed the overlap check has the same history.
    Partition* here = partition.find(shard_);
    const auto leader = client_.brokers().find(partition.route.leader);
    if (here == nullptr || !partition.copy.is_checked() || leader == client_.brokers().end())
        return;
    // The repair may divide a hole inside one of the source's batches, which must stay whole.
    const auto hole = storage::damage_of(here->log()).missing.next(missing.begin);
    if (!hole || missing.begin > std::max(hole->begin, here->log().local_start_offset()) ||
        std::exchange(partition.is_filling, true))
        return;
    missing.end = std::min(hole->end, storage::patch_limit(here->log(), missing.begin));
    const auto done = [this, key = partition.key, epoch = partition.epoch,
                       missing](const Result<SourceRead>& read) {
        MirroredPartition* mirrored = host_.find(key);
        if (mirrored == nullptr) return;
        mirrored->is_filling = false;
        Partition* damaged = mirrored->find(shard_);
        // The hole ends with the source's log start, which a blocked copy sees only in a new check.
        if (damaged != nullptr && mirrored->copy.is_checked() && read.ok() &&
            read->error == ErrorCode::OffsetOutOfRange && !why_blocked(*damaged).empty())
            return retry_later(*mirrored, why_blocked(*damaged));
        if (!read.ok() || read->error != ErrorCode::None || damaged == nullptr ||
            mirrored->epoch != epoch || !mirrored->copy.is_checked())
            return;
        storage::Log& log = damaged->log();
        storage::Patch patch = patch_of(read->piece.batches, missing, producer_ids_, log);
        if (!patch.range.empty())
            shard_.log_repair().offer(key, log.generation(), std::move(patch));
    };
    read_source(client_, leader->second, {partition.name, missing.begin, kMirrorFillBytes},
                kMirrorBlockedPause, done);
}

void MirrorFetcher::on_error(MirroredPartition& partition, ErrorCode error) {
    Partition* here = partition.find(shard_);
    if (here == nullptr) return stop(partition);
    if (error == ErrorCode::OffsetOutOfRange && partition.lane != nullptr) {
        const SourceClient::Address address = partition.lane->address();
        stop(partition);
        lost_[partition.key] = {&partition, address, 0};
        expects_until_ = shard_.env().clock.now() + kMirrorBlockedPause;
        return starts_timer_.arm(shard_.env().timers, shard_.env().clock.now(),
                                 [this] { ask_starts(); });
    }
    const std::string problem =
        error == ErrorCode::TopicAuthorizationFailed
            ? "the source denies access to the topic (TOPIC_AUTHORIZATION_FAILED)"
            : std::string("the source responds with ") + error_code_name(error);
    if (partition.lane == nullptr ||
        (error != ErrorCode::CorruptMessage && error != ErrorCode::UnsupportedCompressionType)) {
        return retry_later(partition, problem);
    }
    mirroring::CopyOutput out;
    partition.copy.on_unreadable(problem, out);
    carry_out(partition, *here, out);
}

void MirrorFetcher::ask_starts() {
    std::map<SourceClient::Address, std::vector<std::pair<MirroredKey, uint64_t>>> asked;
    std::map<SourceClient::Address, wire::ListOffsetsRequest> requests;
    for (auto& [key, lost] : lost_) {
        if (lost.question != 0) continue;
        asked[lost.address].emplace_back(key, lost.question = ++questions_);
        auto& topics = requests[lost.address].topics;
        const TopicPartition& name = lost.partition->name;
        if (topics.empty() || topics.back().name != name.topic)
            topics.emplace_back().name = name.topic;
        auto& partition = topics.back().partitions.emplace_back();
        partition.partition_index = name.partition.value;
        partition.timestamp = kEarliestTimestamp;
    }
    for (auto& [address, request] : requests) {
        request.replica_id = -1;
        client_.call<wire::ListOffsetsResponse>(
            address, {{1, 7}}, [made = std::move(request)](int16_t) { return made; },
            [this, to = address,
             keys = std::move(asked[address])](const Result<wire::ListOffsetsResponse>& response) {
                on_starts(to, keys, response);
            });
    }
}

void MirrorFetcher::on_starts(const SourceClient::Address& address,
                              const std::vector<std::pair<MirroredKey, uint64_t>>& asked,
                              const Result<wire::ListOffsetsResponse>& response) {
    std::map<TopicPartition, Offset> starts;
    for (size_t i = 0; response.ok() && i < response->topics.size(); ++i) {
        for (const auto& one : response->topics[i].partitions) {
            if (one.error_code != 0 || one.offset < 0) continue;
            starts[{response->topics[i].name, PartitionIndex(one.partition_index)}] =
                Offset(one.offset);
        }
    }
    for (const auto& [key, question] : asked) {
        const auto lost = lost_.find(key);
        if (lost == lost_.end() || lost->second.question != question) continue;
        MirroredPartition& mirrored = *lost_.extract(lost).mapped().partition;
        Partition* partition = mirrored.find(shard_);
        if (partition == nullptr) continue;
        const auto start = starts.find(mirrored.name);
        if (start == starts.end()) {
            retry_later(mirrored, "the source does not say where its log starts");
            continue;
        }
        mirroring::CopyOutput out;
        mirrored.copy.on_source_start(shard_.env().clock.now(), target_log_of(*partition),
                                      start->second, out);
        join(mirrored, address);
        carry_out(mirrored, *partition, out);
    }
}

/// REQUIRES: the partition is in a lane.
void MirrorFetcher::carry_out(MirroredPartition& mirrored, Partition& partition,
                              mirroring::CopyOutput& out) {
    if (out.failure) {
        stop(mirrored);
        out.failure->cause =
            fmt::format("partition {}: {}", mirrored.key.second.value, out.failure->cause);
        if (out.failure->reason != "stale") out.failure->partitions = {mirrored.key.second.value};
        return host_.fail(mirrored, *std::move(out.failure));
    }
    if (out.pause > Duration()) {
        mirrored.problem = "the source's response does not continue the copy";
        return hold(mirrored, out.pause);
    }
    if (mirrored.mirror->state != metadata::MirrorState::Mirroring) {
        if (mirrored.copy.is_checked()) stop(mirrored);
        return;
    }
    if (out.skipped > 0) {
        log_warn(kMirrorLog,
                 "mirror {}: {}: the source deleted {} offsets from {} on before they were copied",
                 link_.name, mirrored.name.to_string(), out.skipped,
                 partition.log().log_end_offset().value);
    }
    if (!out.append.empty()) append(mirrored, partition, out.append);
    if (mirrored.problem.empty()) mirrored.failures = 0;
    host_.follow_start(mirrored);
}

void MirrorFetcher::append(MirroredPartition& mirrored, Partition& partition,
                           const BufferChain& batches) {
    const bool is_committed = partition.high_watermark() >= mirrored.uncommitted_from;
    const Status status = partition.append_mirrored(*batches.flatten());
    if (!status.ok()) return retry_later(mirrored, status.message());
    const Offset end = partition.log().log_end_offset();
    mirrored.copy.on_appended(shard_.env().clock.now(), end);
    mirrored.uncommitted_bytes = is_committed ? 0 : mirrored.uncommitted_bytes + batches.size();
    if (is_committed) mirrored.uncommitted_from = end;
    if (partition.is_writing() && !partition.log().is_out_of_space())
        mirrored.lane->await_write(partition);
    if (mirrored.uncommitted_bytes > kMirrorUncommittedBytesMax ||
        partition.log().is_out_of_space()) {
        hold(mirrored, kMirrorCommitPause);
    }
}

}  // namespace millrace::broker
