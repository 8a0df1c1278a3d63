// src/broker/mirror/source_lane.h: the fetches of one shard from one broker of a source.
//
// One request is in flight. With a fetch session it names only the partitions that have changed, so
// idle partitions cost nothing. Owner: MirrorFetcher.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "broker/mirror/mirrored_partition.h"
#include "millrace/broker/source_client.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"

namespace millrace::broker {

class MirrorFetcher;

class SourceLane {
  public:
    SourceLane(MirrorFetcher& fetcher, SourceClient::Address address)
        : fetcher_(fetcher), address_(std::move(address)) {}

    const SourceClient::Address& address() const { return address_; }
    bool empty() const { return members_.empty(); }
    /// The broker has not responded for longer than a fetch waits.
    bool is_overdue(Instant now) const;
    /// The last response, if it covered this partition.
    std::optional<mirroring::Moment> last_contact(const MirroredPartition& partition) const;
    /// Why the source sends nothing, although the partition is behind. Empty if that is not so.
    std::string why_still(const MirroredPartition& partition, Instant now) const;
    template <class Visit>
    void for_each(const Visit& visit) const {
        for (const auto& [name, member] : members_)
            visit(*member.partition);
    }

    void add(MirroredPartition& partition);
    void remove(MirroredPartition& partition);
    /// Its fetch offset has changed.
    void renew(const MirroredPartition& partition) { changed_.insert(partition.name); }
    /// The next request waits until the partition has written what it got.
    void await_write(Partition& partition);

  private:
    struct Member {
        MirroredPartition* partition = nullptr;
        uint64_t first_request = 0;  // that names it; 0: none yet
    };

    void schedule(Instant when);
    void send();
    wire::FetchRequest make_request(int16_t version);
    void name_partitions(wire::FetchRequest& request, int16_t version);
    void on_response(Result<wire::FetchResponse> response);
    size_t deliver(wire::FetchResponse& response);
    void adapt(size_t bytes, bool is_throttled, Instant now);
    void end_session() { session_id_ = session_epoch_ = 0; }
    void fail_all(const std::string& problem);

    MirrorFetcher& fetcher_;
    SourceClient::Address address_;
    std::map<TopicPartition, Member> members_;
    std::set<TopicPartition> changed_;
    std::set<TopicPartition> behind_;           // the source has records for them, or may have
    std::map<TopicPartition, Uuid> forgotten_;  // with the source's topic ids
    std::map<Uuid, std::string> names_;         // of the source's topic ids in this session
    size_t without_id_ = 0;                     // members whose source topic has no id
    int32_t session_id_ = 0;
    int32_t session_epoch_ = 0;
    bool uses_ids_ = false;
    bool is_in_flight_ = false;
    size_t writes_ = 0;
    uint64_t requests_ = 0;
    uint64_t answered_ = 0;
    size_t bytes_max_ = size_t{1} << 20;  // grows while responses are full and quick
    size_t quota_bytes_ = SIZE_MAX;       // the source has refused a larger response
    Instant quota_until_{};
    Instant still_since_ = Instant::never();  // responses are empty, although members are behind
    bool is_throttled_ = false;
    Duration wait_{};  // of the last request
    Instant sent_at_{};
    Instant not_before_{};
    mirroring::Moment answered_at_{};
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::broker
