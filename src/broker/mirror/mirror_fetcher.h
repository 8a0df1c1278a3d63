// src/broker/mirror/mirror_fetcher.h: copies the partitions of one mirror that one shard leads.
//
// It finds their leaders in the source, and drives mirroring::PartitionCopy with the responses.
// Owner: MirrorHost, which also owns the partitions.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "broker/mirror/source_lane.h"
#include "millrace/storage/offset_ranges.h"
#include "millrace/wire/gen/list_offsets_response.h"

namespace millrace::broker {

class MirrorHost;

class MirrorFetcher {
  public:
    MirrorFetcher(MirrorHost& host, Shard& shard, const metadata::MirrorLink& link);

    const metadata::MirrorLink& link() const { return link_; }
    /// REQUIRES: it connects like the present one.
    void set_link(const metadata::MirrorLink& link);
    size_t lane_count() const { return lanes_.size(); }

    void start(MirroredPartition& partition);
    /// Responses in flight are dropped. Does nothing for a partition that is not fetched.
    void stop(MirroredPartition& partition);
    /// Bytes that any shard has fetched for this mirror.
    void pay(size_t bytes);

    /// Fetches offsets that no replica has, and offers them to the log's repair.
    void fill(MirroredPartition& partition, storage::OffsetRange missing);

    // For the lanes.
    Shard& shard() { return shard_; }
    SourceClient& client() { return client_; }
    Instant free_at() const { return free_at_; }
    size_t bytes_max() const;
    bool expects_partitions() const;
    void on_bytes(size_t bytes);
    void on_fetched(MirroredPartition& partition, wire::FetchResponse::PartitionData& data);
    /// After a pause that grows with each failure, the partition is routed and checked again.
    void retry_later(MirroredPartition& partition, const std::string& problem);

  private:
    using Partitions = std::map<MirroredKey, MirroredPartition*>;
    struct Held {
        SourceClient::Address address;
        Instant since;
    };

    void leave_lane(MirroredPartition& partition);
    void join(MirroredPartition& partition, const SourceClient::Address& address);
    void route_soon(Instant when);
    void route();
    void on_metadata(const mirroring::SourceTopics& topics);
    void place(MirroredPartition& partition, const mirroring::SourceTopic& topic);
    void look_for_new_leaders();
    /// Nothing until the store has given them. The partition then waits, and is checked again.
    std::optional<Buffer> read_uploaded(MirroredPartition& mirrored, Offset from);
    void look_at_lanes();
    void hold(MirroredPartition& partition, Duration pause);
    void resume(MirroredPartition& partition, const Held& held);
    void on_error(MirroredPartition& partition, ErrorCode error);
    void ask_starts();
    void on_starts(const SourceClient::Address& address,
                   const std::vector<std::pair<MirroredKey, uint64_t>>& asked,
                   const Result<wire::ListOffsetsResponse>& response);
    void carry_out(MirroredPartition& mirrored, Partition& partition, mirroring::CopyOutput& out);
    void append(MirroredPartition& mirrored, Partition& partition, const BufferChain& batches);

    MirrorHost& host_;
    Shard& shard_;
    metadata::MirrorLink link_;
    int64_t throttle_bytes_ = -1;
    mirroring::ProducerIdMap producer_ids_;
    SourceClient client_;
    std::map<SourceClient::Address, std::unique_ptr<SourceLane>> lanes_;
    Partitions unrouted_;
    /// Out of range. They wait for the source's log start, under the number of their question.
    struct Lost {
        MirroredPartition* partition = nullptr;
        SourceClient::Address address;
        uint64_t question = 0;  // 0: not asked yet
    };
    std::map<MirroredKey, Lost> lost_;
    uint64_t questions_ = 0;
    bool is_routing_ = false;
    Instant expects_until_{};
    Instant next_warning_{};
    Instant free_at_{};
    env::Timer route_timer_;
    env::Timer starts_timer_;
    env::Timer look_timer_;
    Duration survey_interval_ = seconds(10);
    env::Timer survey_timer_;
    bool is_surveying_ = false;
    Lifetime alive_;
};

}  // namespace millrace::broker
