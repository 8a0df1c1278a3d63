// src/broker/mirror/mirror_fetcher.cc: routes a mirror's partitions, and appends what they fetch.
#include "broker/mirror/mirror_fetcher.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <vector>

#include "broker/mirror/mirror_host.h"
#include "millrace/base/backoff.h"
#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"
#include "millrace/wire/gen/list_offsets_request.h"

namespace millrace::broker {
namespace {

constexpr LogChannel kMirrorLog{"mirror"};
constexpr Backoff kMirrorBackoff{milliseconds(50), seconds(2)};
constexpr Duration kMirrorRoutePause = milliseconds(5);  // partitions of one image share a request
constexpr Duration kMirrorLookInterval = seconds(2);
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
    route_soon(shard_.env().clock.now() + kMirrorRoutePause);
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
                         if (response.ok()) on_metadata(response);
                         for (const auto& [key, partition] : Partitions(unrouted_)) {
                             if (response.ok() && !topics.contains(partition->name.topic)) continue;
                             retry_later(*partition, response.ok()
                                                         ? "the source does not have the topic"
                                                         : response.status().message());
                         }
                         if (!unrouted_.empty()) route_soon(shard_.env().clock.now());
                     });
}

void MirrorFetcher::on_metadata(const Result<wire::MetadataResponse>& response) {
    std::map<std::string_view, const wire::MetadataResponse::MetadataResponseTopic*> topics;
    for (const auto& topic : response->topics) {
        if (topic.name) topics[*topic.name] = &topic;
    }
    Partitions asking = unrouted_;
    for (const auto& [address, lane] : lanes_) {
        if (!lane->is_overdue(shard_.env().clock.now())) continue;
        lane->for_each([&](MirroredPartition& one) { asking[one.key] = &one; });
    }
    for (const auto& [key, partition] : asking) {
        const auto topic = topics.find(partition->name.topic);
        if (topic != topics.end()) place(*partition, *topic->second);
    }
}

void MirrorFetcher::place(MirroredPartition& partition,
                          const wire::MetadataResponse::MetadataResponseTopic& topic) {
    if (topic.error_code != 0) return on_error(partition, static_cast<ErrorCode>(topic.error_code));
    const Uuid& origin = partition.mirror->origin.topic_id;
    if (!origin.is_zero() && !topic.topic_id.is_zero() && origin != topic.topic_id) {
        stop(partition);
        return host_.fail(partition,
                          {"recreated",
                           "the source's topic has another id: it was deleted and created again",
                           {}});
    }
    const int32_t index = partition.name.partition.value;
    const auto is_it = [index](const auto& one) { return one.partition_index == index; };
    // Millrace lists the partitions in order, and Kafka does not.
    auto found =
        topic.partitions.begin() + std::min<ptrdiff_t>(index, std::ssize(topic.partitions));
    if (found == topic.partitions.end() || !is_it(*found))
        found = std::ranges::find_if(topic.partitions, is_it);
    if (found == topic.partitions.end())
        return on_error(partition, ErrorCode::UnknownTopicOrPartition);
    const auto leader = client_.brokers().find(found->leader_id);
    if (leader == client_.brokers().end())
        return on_error(partition, ErrorCode::LeaderNotAvailable);
    if (partition.lane != nullptr && partition.lane->address() == leader->second) return;
    stop(partition);
    partition.source_epoch = found->leader_epoch;
    resume(partition, {leader->second, shard_.env().clock.now()});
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
    const Partition* here = partition.find(shard_);
    if (here == nullptr) return;  // the host is about to hear of it
    const Instant now = shard_.env().clock.now();
    const std::string blocked = why_blocked(*here);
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
    if (const std::string blocked = why_blocked(*partition); !blocked.empty()) {
        return retry_later(mirrored, blocked);
    }
    mirroring::SourceAnswer answer{Offset(data.high_watermark), Offset(data.last_stable_offset),
                                   Offset(data.log_start_offset)};
    if (data.records) answer.records = *data.records->flatten();
    const mirroring::TargetLog log = target_log_of(*partition);
    if (const auto from = mirrored.copy.overlap_start(log, answer.records.view())) {
        answer.local_records = read_overlap(*partition, *from);
        if (partition->offline()) return;
    }
    if (mirrored.copy.skips()) answer.open_transactions = open_transactions_of(*partition);
    env::Clock& clock = shard_.env().clock;
    mirroring::CopyOutput out;
    mirrored.copy.on_answer({clock.now(), clock.wall()}, log, answer, producer_ids_, out);
    if (!answer.records.empty() || !out.append.empty()) mirrored.lane->renew(mirrored);
    if (mirrored.copy.is_checked() && out.pause == Duration()) mirrored.problem.clear();
    carry_out(mirrored, *partition, out);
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
