// src/broker/mirror/mirror_host.h: the partitions of mirror topics that one shard leads.
//
// It starts and stops their fetches as the image says, ends their logs when a topic stops, and
// reports failures to the controller. Owner: Shard, which creates it for the first such partition.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "broker/mirror/mirror_fetcher.h"
#include "millrace/mirroring/progress.h"

namespace millrace::broker {

class MirrorHost {
  public:
    explicit MirrorHost(Shard& shard);
    ~MirrorHost();
    MirrorHost(const MirrorHost&) = delete;
    MirrorHost& operator=(const MirrorHost&) = delete;

    /// Its role or its settings may have changed, or it is about to go. Only takes a note.
    void on_partition(const Partition& partition);
    /// The cluster-wide configs have changed. Only takes a note.
    void on_links();
    void add_to_report(const Partition& partition, mirroring::PartitionReport& report) const;
    /// No replica gives these offsets. The source may still have them.
    void on_missing(const MirroredKey& key, storage::OffsetRange missing);

    // For the fetchers.
    MirroredPartition* find(const MirroredKey& key);
    template <class Visit>
    void for_each_fetched(const std::string& link, const Visit& visit) {
        for (auto& [key, one] : partitions_) {
            if (one.mirror->link == link && one.is_to_fetch() && !one.failure) visit(one);
        }
    }
    size_t bytes_per_lane() const;
    /// Counts the bytes against the mirror's throttle on every shard.
    void charge(const std::string& link, size_t bytes);
    void fail(MirroredPartition& partition, metadata::MirrorFailure failure);
    void follow_start(MirroredPartition& mirrored);

  private:
    void update_soon();
    void update_links();
    void update(const MirroredKey& key, const metadata::MirrorNotes& notes);
    void stop_fetching(MirroredPartition& partition);
    void update_later(const MirroredKey& key);
    void end_log(MirroredPartition& mirrored);
    void report_failures();

    Shard& shard_;
    size_t memory_bytes_;
    std::map<MirroredKey, MirroredPartition> partitions_;
    std::map<std::string, std::unique_ptr<MirrorFetcher>> fetchers_;
    std::set<MirroredKey> noted_;
    std::set<MirroredKey> failed_;
    std::set<MirroredKey> unfinished_;  // a cut or an abort is to be tried again
    bool links_changed_ = false;
    bool is_reporting_ = false;
    env::Timer update_timer_;
    env::Timer report_timer_;
    env::Timer retry_timer_;
    Lifetime alive_;
};

}  // namespace millrace::broker
