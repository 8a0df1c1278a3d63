// src/broker/mirror/source_lane.cc: fetch sessions with a source, and the size of their requests.
#include "broker/mirror/source_lane.h"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "broker/mirror/mirror_fetcher.h"
#include "millrace/broker/shard.h"
#include "millrace/env/clock.h"

namespace millrace::broker {
namespace {

constexpr int16_t kSourceFetchOldest = 4;
constexpr int16_t kSourceSessionsFrom = 7;
constexpr int16_t kSourceEpochsFrom = 9;
/// From version 11 on, followers serve consumers, and Kafka 2.4 checks no epoch in a session.
constexpr int16_t kSourceLeaderOnlyNewest = 10;
constexpr int16_t kSourceTopicIdsFrom = 13;
constexpr int16_t kSourceFetchNewest = 16;
constexpr Duration kSourceWait = milliseconds(500);
/// While a partition is about to join the session.
constexpr Duration kSourceShortWait = milliseconds(20);
/// Up to 3.7, Kafka cancels a read from tiered storage when the request's wait ends.
constexpr Duration kSourceLongWait = seconds(20);
constexpr Duration kSourceStillAfter = seconds(3);
constexpr Duration kSourceQuotaMemory = seconds(600);
constexpr Duration kSourceFetchTime = seconds(30);
constexpr Duration kSourceOverdueAfter = seconds(3);
constexpr Duration kSourceQuickResponse = seconds(1);
constexpr Duration kSourceThrottleMax = seconds(60);
constexpr Duration kSourceSessionPause = milliseconds(50);
constexpr size_t kSourceBytesMin = size_t{64} << 10;
constexpr size_t kSourcePartitionBytesMin = size_t{1} << 20;
/// A larger response delays the shard's other work, and helps only against a long round trip.
constexpr size_t kSourceNearBytesMax = size_t{4} << 20;
constexpr size_t kSourceBytesPerMsOfRoundTrip = size_t{1} << 20;

const Uuid& source_topic_id(const MirroredPartition& partition) {
    return partition.mirror->origin.topic_id;
}

}  // namespace

bool SourceLane::is_overdue(Instant now) const {
    return is_in_flight_ && now - sent_at_ > wait_ + kSourceOverdueAfter - kSourceWait;
}

std::string SourceLane::why_still(const MirroredPartition& partition, Instant now) const {
    if (still_since_ + kSourceStillAfter > now) return {};
    if (is_throttled_) {
        return fmt::format("the source's quota holds the records back; the requests have {} bytes",
                           bytes_max_);
    }
    if (!behind_.contains(partition.name)) return {};
    return "the source sends no records below its end offset. Its tiered storage may be slow, or "
           "its cleaner may have removed the last batches";
}

std::optional<mirroring::Moment> SourceLane::last_contact(
    const MirroredPartition& partition) const {
    const uint64_t first = members_.at(partition.name).first_request;
    return first != 0 && first <= answered_ ? std::optional(answered_at_) : std::nullopt;
}

void SourceLane::add(MirroredPartition& partition) {
    partition.lane = this;
    members_[partition.name] = {&partition, 0};
    changed_.insert(partition.name);
    if (!partition.copy.is_caught_up()) behind_.insert(partition.name);
    without_id_ += source_topic_id(partition).is_zero() ? 1 : 0;
    schedule({});
}

void SourceLane::remove(MirroredPartition& partition) {
    partition.lane = nullptr;
    if (members_.extract(partition.name).mapped().first_request != 0) {
        forgotten_[partition.name] = source_topic_id(partition);
    }
    changed_.erase(partition.name);
    behind_.erase(partition.name);
    without_id_ -= source_topic_id(partition).is_zero() ? 1 : 0;
}

void SourceLane::await_write(Partition& partition) {
    ++writes_;
    partition.when_written([this, alive = alive_.watch()] {
        if (alive && --writes_ == 0) schedule({});
    });
}

void SourceLane::schedule(Instant when) {
    env::Env& env = fetcher_.shard().env();
    timer_.arm(env.timers, std::max({when, not_before_, env.clock.now()}), [this] { send(); });
}

void SourceLane::send() {
    if (is_in_flight_ || writes_ > 0 || members_.empty()) return;
    const Instant now = fetcher_.shard().env().clock.now();
    if (const Instant free = fetcher_.free_at(); free > now) return schedule(free);
    is_in_flight_ = true;
    wait_ = kSourceWait;
    sent_at_ = now;
    const int16_t newest = without_id_ == 0 ? kSourceFetchNewest : kSourceLeaderOnlyNewest;
    fetcher_.client().call<wire::FetchResponse>(
        address_, {{kSourceFetchOldest, newest}, kSourceFetchTime, true},
        [this, alive = alive_.watch()](int16_t version) {
            return alive ? make_request(version) : wire::FetchRequest();
        },
        [this, alive = alive_.watch()](Result<wire::FetchResponse> response) {
            if (alive) on_response(std::move(response));
        });
}

wire::FetchRequest SourceLane::make_request(int16_t version) {
    const bool uses_ids = version >= kSourceTopicIdsFrom;
    if (std::exchange(uses_ids_, uses_ids) != uses_ids) end_session();
    const size_t for_distance =
        static_cast<size_t>(fetcher_.client().round_trip(address_).millis()) *
        kSourceBytesPerMsOfRoundTrip;
    const Instant now = fetcher_.shard().env().clock.now();
    if (now >= quota_until_) quota_bytes_ = SIZE_MAX;
    bytes_max_ = std::min({bytes_max_, std::max(kSourceNearBytesMax, for_distance),
                           fetcher_.bytes_max(), quota_bytes_});
    ++requests_;
    wire::FetchRequest request;
    wait_ = fetcher_.expects_partitions() ? kSourceShortWait : kSourceWait;
    if (still_since_ + kSourceStillAfter <= now && !is_throttled_)
        wait_ = std::min(now - still_since_, kSourceLongWait);
    request.max_wait_ms = static_cast<int32_t>(wait_.millis());
    request.min_bytes = 1;
    request.max_bytes = static_cast<int32_t>(bytes_max_);
    // A session repeats no answer, and a partition that has joined again needs one for its check.
    for (const auto& [name, id] : forgotten_) {
        const auto member = members_.find(name);
        if (member != members_.end() && !member->second.partition->copy.is_checked())
            session_epoch_ = 0;
    }
    if (version >= kSourceSessionsFrom) {
        request.session_id = session_id_;
        request.session_epoch = session_epoch_;
    }
    if (session_epoch_ == 0) {
        forgotten_.clear();
        names_.clear();
        for (const auto& [name, member] : members_)
            changed_.insert(name);
    }
    for (const auto& [name, id] : std::exchange(forgotten_, {})) {
        const auto member = members_.find(name);
        if (member != members_.end() && source_topic_id(*member->second.partition) == id) continue;
        auto& topic = request.forgotten_topics_data.emplace_back();
        if (uses_ids_) topic.topic_id = id;
        if (!uses_ids_) topic.topic = name.topic;
        topic.partitions.push_back(name.partition.value);
    }
    name_partitions(request, version);
    return request;
}

void SourceLane::name_partitions(wire::FetchRequest& request, int16_t version) {
    std::vector<TopicPartition> names(changed_.begin(), changed_.end());
    if (names.empty()) return;
    // Without a session, the source serves the partitions in this order.
    std::rotate(names.begin(), names.begin() + static_cast<ptrdiff_t>(requests_ % names.size()),
                names.end());
    const size_t share = std::max(kSourcePartitionBytesMin, bytes_max_ / names.size());
    const std::string* last_topic = nullptr;
    for (const TopicPartition& name : names) {
        Member& member = members_.at(name);
        MirroredPartition& mirrored = *member.partition;
        Partition* partition = mirrored.find(fetcher_.shard());
        // It is about to leave, or has joined while the version was negotiated.
        if (partition == nullptr || (uses_ids_ && source_topic_id(mirrored).is_zero())) continue;
        changed_.erase(name);
        if (member.first_request == 0) member.first_request = requests_;
        if (last_topic == nullptr || *last_topic != name.topic) {
            auto& topic = request.topics.emplace_back();
            if (uses_ids_) names_[topic.topic_id = source_topic_id(mirrored)] = name.topic;
            if (!uses_ids_) topic.topic = name.topic;
            last_topic = &name.topic;
        }
        auto& asked = request.topics.back().partitions.emplace_back();
        asked.partition = name.partition.value;
        asked.fetch_offset = mirrored.copy.on_fetch(target_log_of(*partition)).value;
        asked.partition_max_bytes = static_cast<int32_t>(share);
        if (version >= kSourceEpochsFrom) asked.current_leader_epoch = mirrored.source_epoch;
    }
}

void SourceLane::on_response(Result<wire::FetchResponse> response) {
    is_in_flight_ = false;
    env::Clock& clock = fetcher_.shard().env().clock;
    const Instant now = clock.now();
    if (!response.ok()) {
        if (response.status().errc() == Errc::TimedOut) bytes_max_ = kSourceBytesMin;
        return fail_all(response.status().message());
    }
    not_before_ =
        now + std::clamp(milliseconds(response->throttle_time_ms), Duration(), kSourceThrottleMax);
    if (response->error_code != 0) {
        const bool had_session = session_epoch_ != 0;
        end_session();
        if (had_session) return schedule(now + kSourceSessionPause);
        return fail_all(std::string("the source responds with ") +
                        error_code_name(static_cast<ErrorCode>(response->error_code)));
    }
    if (session_epoch_ == 0) session_id_ = response->session_id;
    session_epoch_ = session_id_ == 0 ? 0 : session_epoch_ == INT32_MAX ? 1 : session_epoch_ + 1;
    if (response->throttle_time_ms <= 0 || !response->responses.empty()) {
        answered_ = requests_;
        answered_at_ = {now, clock.wall()};
    }
    const size_t bytes = deliver(*response);
    fetcher_.on_bytes(bytes);
    adapt(bytes, response->throttle_time_ms > 0, now);
    // A source that responds at once and without records must not be asked in a busy loop.
    bytes == 0 && changed_.empty() ? schedule(sent_at_ + kSourceShortWait) : schedule(now);
}

/// Before 2.5, Kafka never serves a response that is larger than ten seconds of the client's quota.
/// It sends an empty one with a throttle time.
void SourceLane::adapt(size_t bytes, bool is_throttled, Instant now) {
    constexpr size_t kQuotaBytesMin = size_t{16} << 10;
    // A throttled response hides whether the source has new records.
    const bool is_still = bytes == 0 && (is_throttled || !behind_.empty());
    if (is_still && is_throttled && is_throttled_) {
        quota_bytes_ = std::max(bytes_max_ / 4, kQuotaBytesMin);
        quota_until_ = now + kSourceQuotaMemory;
    }
    is_throttled_ = is_still && is_throttled;
    still_since_ = is_still ? std::min(still_since_, now) : Instant::never();
    if (bytes >= bytes_max_ / 2 && now - sent_at_ < kSourceQuickResponse) bytes_max_ *= 4;
}

size_t SourceLane::deliver(wire::FetchResponse& response) {
    size_t bytes = 0;
    for (auto& topic : response.responses) {
        const auto known = names_.find(topic.topic_id);
        if (uses_ids_ && known == names_.end()) continue;
        TopicPartition name{uses_ids_ ? known->second : topic.topic, PartitionIndex(0)};
        for (auto& data : topic.partitions) {
            bytes += data.records ? data.records->size() : 0;
            name.partition = PartitionIndex(data.partition_index);
            const auto member = members_.find(name);
            if (member == members_.end() || changed_.contains(name)) continue;
            MirroredPartition& partition = *member->second.partition;
            fetcher_.on_fetched(partition, data);
            if (partition.lane != this || partition.copy.is_caught_up()) {
                behind_.erase(name);
            } else {
                behind_.insert(name);
            }
        }
    }
    return bytes;
}

void SourceLane::fail_all(const std::string& problem) {
    end_session();
    still_since_ = Instant::never();
    while (!members_.empty())
        fetcher_.retry_later(*members_.begin()->second.partition, problem);
}

}  // namespace millrace::broker
