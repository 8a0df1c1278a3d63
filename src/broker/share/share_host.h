// src/broker/share/share_host.h: the share partitions of one shard, and the fetches that wait for
// them.
//
// Owner: Shard, which creates it for the first share request.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/share/share_partition.h"
#include "broker/share/share_state_client.h"
#include "millrace/base/reply.h"
#include "millrace/env/timer.h"

namespace millrace::broker {

class ShareHost {
  public:
    /// Of one shard. A fetch of a further one gets UNKNOWN_SERVER_ERROR.
    static constexpr size_t kSharePartitionsMax = 100'000;
    /// Of one member. A further fetch does not wait.
    static constexpr size_t kWaitingFetchesMax = 4;

    /// Names a waiting fetch in the whole node.
    using WaitId = uint64_t;
    static constexpr WaitId kNoWait = 0;

    struct Fetched {
        std::vector<SharedRecords> partitions;
        share::Budget budget;    // what is left
        bool is_urgent = false;  // a leadership ended during the wait
    };

    explicit ShareHost(Shard& shard);
    ~ShareHost();
    ShareHost(const ShareHost&) = delete;
    ShareHost& operator=(const ShareHost&) = delete;

    /// The image or the shard's leaderships have changed.
    void on_image();
    Lifetime::Watch watch() { return alive_.watch(); }
    ShareStateClient& states() { return states_; }
    ClusterClient& dead_letter_client() { return dead_letter_client_; }
    /// Empty except on the control shard.
    share::Sessions& sessions() { return sessions_; }
    ShareFigures figures() const;

    void add_member(share::Holder holder, const std::string& group);
    void remove_member(share::Holder holder);
    void forget(share::Holder holder, const share::PartitionId& id);
    Duration lock_duration(share::Holder holder) const;

    WaitId next_wait_id();
    /// REQUIRES: this shard owns the partitions.
    void fetch(const ShareFetch& wanted, WaitId id, Reply<Fetched> reply);
    /// Answers the fetch without records, if it still waits.
    void end_wait(WaitId id);
    void take_back(share::Holder holder, const share::PartitionId& id,
                   std::span<const share::AcquiredRange> ranges);
    void acknowledge(share::Holder holder, const share::PartitionId& id,
                     std::span<const share::AckBatch> batches, SharePartition::AckDone done);

    // --- for SharePartition
    void serve_waiters(SharePartition& partition);
    /// REQUIRES: no fetch waits for it.
    void remove_partition(const std::string& group, share::PartitionId id);

  private:
    struct Group {
        ShareSettings settings;
        std::map<share::PartitionId, SharePartition> partitions;
        size_t members = 0;
    };
    struct Member {
        Group* group = nullptr;
        std::vector<WaitId> waits{};
    };
    struct Visit {
        share::Holder holder = 0;
        int64_t min_bytes = 0;
        std::vector<std::pair<share::PartitionId, SharePartition*>> partitions{};
        Fetched result{};
        Reply<Fetched> reply{};
        WaitId id = kNoWait;
        env::Timer timer{};
    };

    SharePartition* find(share::Holder holder, const share::PartitionId& id);
    SharePartition* open(Group& group, const share::PartitionId& id, ErrorCode& error);
    static bool try_acquire(Visit& visit);
    static void answer(Visit& visit);
    void arm_sweep();
    void sweep();

    Shard& shard_;
    ShareStateClient states_;
    ClusterClient dead_letter_client_;
    share::Sessions sessions_;
    metadata::ImagePtr image_;  // of the groups' settings
    std::map<std::string, Group> groups_;
    std::map<share::Holder, Member> members_;
    std::map<uint64_t, Visit> waiting_;  // by order of arrival
    std::map<WaitId, uint64_t> arrivals_;
    uint64_t last_arrival_ = 0;
    uint64_t waits_started_ = 0;
    size_t partition_count_ = 0;
    share::Counts of_removed_partitions_;
    env::Timer sweep_timer_;
    Lifetime alive_;
};

}  // namespace millrace::broker
