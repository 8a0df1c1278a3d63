// src/broker/share/share_host.h: the share partitions of one shard, and the fetches that wait for
// them.
//
// A fetch visits only the group's ready partitions: those that were not found empty since they last
// changed. Owner: Shard, which creates it for the first share request.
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

class ShareFetcher;

class ShareHost {
  public:
    /// Of one shard. A fetch of a further one gets UNKNOWN_SERVER_ERROR.
    static constexpr size_t kSharePartitionsMax = 100'000;
    /// Of one member. A further fetch ends the wait of the oldest one.
    static constexpr size_t kWaitingFetchesMax = 4;

    /// Names a waiting fetch in the whole node.
    using WaitId = uint64_t;
    static constexpr WaitId kNoWait = 0;

    struct Wait {
        WaitId id = kNoWait;
        bool knows_errors = false;  // otherwise the error of a partition ends it
    };

    struct Fetched {
        std::vector<SharedRecords> partitions;
        share::Budget budget;  // what is left
        bool is_urgent =
            false;  // a leadership or the session has ended, or a later fetch waits instead
        bool is_hopeless = false;  // every partition has an error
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
    share::Sessions& sessions() { return sessions_; }
    /// These were removed from sessions().
    void end_sessions(const std::vector<share::Holder>& holders);
    /// On the control shard, for a session of any shard. False: the broker has its limit of
    /// sessions.
    bool take_session_place();
    void free_session_places(size_t count);
    ShareFigures figures() const;

    void add_member(share::Holder holder, const std::string& group);
    void remove_member(share::Holder holder);
    void forget(share::Holder holder, const share::PartitionId& id);
    Duration lock_duration(share::Holder holder) const;

    WaitId next_wait_id();
    /// For a fetch of this shard's connections. It is not busy.
    std::shared_ptr<ShareFetcher> fetcher_of(share::Holder holder);
    /// A wait has no deadline here. REQUIRES: this shard owns the partitions.
    void fetch(const ShareFetch& wanted, Wait wait, Reply<Fetched> reply);
    /// Answers the fetch without records, if it still waits.
    void end_wait(WaitId id, bool is_urgent = false);
    void take_back(share::Holder holder, const share::PartitionId& id,
                   std::span<const share::AcquiredRange> ranges);
    void acknowledge(share::Holder holder, const share::PartitionId& id,
                     std::span<const share::AckBatch> batches, SharePartition::AckDone done);

    // --- for SharePartition
    /// The arrivals of the fetches that wait for the partition, ascending.
    std::vector<uint64_t> waiters_of(const SharePartition& partition) const;
    void serve_waiters(SharePartition& partition);
    void remove_partition(const std::string& group, share::PartitionId id);

  private:
    struct Group {
        ShareSettings settings;
        SharePartition::ReadyList ready;
        std::map<share::PartitionId, SharePartition> partitions;
        size_t members = 0;
        uint64_t removals = 0;  // of partitions
    };
    struct Member {
        Group* group = nullptr;
        std::vector<uint64_t> waits{};  // their arrivals, ascending
        /// The partitions of its last fetch, if all were open and the group had so many removals.
        SharePartitions opened{};
        uint64_t opened_after = 0;
        std::shared_ptr<ShareFetcher> fetcher{};
    };
    struct Visit {
        ShareFetch wanted;
        Wait wait;
        Fetched result{};
        Reply<Fetched> reply{};
    };

    SharePartition* find(share::Holder holder, const share::PartitionId& id);
    SharePartition* open(Group& group, const share::PartitionId& id, ErrorCode& error);
    void open_all(Member& member, Visit& visit);
    static std::vector<SharePartition*> ready_for(const Group& group, const ShareFetch& wanted);
    /// True if the visit has found records, or errors that its fetch does not know.
    static bool try_acquire(const Group& group, Visit& visit);
    static void answer(const Group& group, Visit& visit);
    void arm_sweep();
    void sweep();

    Shard& shard_;
    ShareStateClient states_;
    ClusterClient dead_letter_client_;
    const size_t sessions_max_;
    share::Sessions sessions_;
    size_t session_places_ = 0;  // that are taken, on the control shard
    metadata::ImagePtr image_;   // of the groups' settings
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
