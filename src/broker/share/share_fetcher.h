// src/broker/share/share_fetcher.h: the fetches of one member, on the shard of their connection.
//
// The partitions of a fetch have one budget, so their shards are asked in turn. If none has
// records, all wait, and the first that gets some answers. The waits at other shards then go on:
// the member's next fetch uses them, and sends no message to a shard that has nothing. Records that
// such a wait brings while the member does not fetch go back at once. Owner: ShareHost, and each
// wait.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "broker/share/share_host.h"
#include "millrace/env/timer.h"

namespace millrace::broker {

class ShareFetcher : public std::enable_shared_from_this<ShareFetcher> {
  public:
    /// Without `keeps_waits`, all waits end with their fetch.
    ShareFetcher(Shard& here, bool keeps_waits) : here_(here), keeps_waits_(keeps_waits) {}

    bool is_busy() const { return done_ || is_ending_; }
    /// REQUIRES: not is_busy().
    void start(const ShareFetch& fetch, const ShareCheck& check,
               MoveFunction<void(std::vector<SharedRecords>)> done);

  private:
    static constexpr int kEmptyLooksMax = 3;

    struct Owner {
        ShardId shard;
        SharePartitions partitions;
        ShareHost::WaitId wait = ShareHost::kNoWait;
        int empty_looks = 0;  // in a row
        // Of the present fetch:
        std::vector<SharedRecords> found{};
        bool is_hopeless = false;  // it can serve none of the partitions
    };

    void split(const ShareFetch& fetch, const ShareCheck& check);
    ShareFetch fetch_for(const Owner& owner) const;
    /// Asks the owners in `turns_` one after the other. None of them waits.
    void ask_next();
    void wait_at_all();
    void wait_at(Owner& owner);
    void on_waited(ShardId shard, ShareHost::WaitId wait, ShareHost::Fetched fetched);
    /// A member that always finds records never waits, and would ask idle shards in every fetch.
    void wait_at_idle_owners();
    void on_deadline();
    void end_wait(Owner& owner);
    void list_turns(bool also_waiting);
    void finish();

    Shard& here_;
    const bool keeps_waits_;
    std::vector<Owner> owners_;  // ascending
    // What `owners_` follow from:
    SharePartitions split_partitions_;
    ReaderRights split_rights_;
    decltype(metadata::TopicsImage::by_id) split_topics_;
    share::Budget waits_budget_;  // of the waits
    int64_t waits_min_bytes_ = 0;

    ShareFetch fetch_;  // with what is left of its budget
    std::vector<SharedRecords> refused_;
    std::vector<size_t> turns_;  // places in `owners_`; the last one is next
    bool may_wait_ = false;
    bool is_waiting_ = false;
    bool is_ending_ = false;
    env::Timer timer_;
    MoveFunction<void(std::vector<SharedRecords>)> done_;
};

}  // namespace millrace::broker
