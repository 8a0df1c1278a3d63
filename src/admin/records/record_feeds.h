// src/admin/records/record_feeds.h: reads partitions for the streams of one shard, once for all
// that are at one offset.
//
// A feed is a partition in one isolation level and decode mode. Its pages stay in a cache of fixed
// size. A stream holds only offsets, so a slow one costs no memory: it finds its page gone, and has
// it read again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "millrace/admin/record_forms.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/relay.h"
#include "millrace/broker/shard.h"

namespace millrace::admin {

enum class DecodeMode : uint8_t { Auto, Always, Never };

class FeedReader {
  public:
    /// With None, the page is there, and the wait has ended. With an error for which
    /// leader_may_come(), the wait goes on. Must not call the feeds.
    virtual void on_feed(size_t lane, ErrorCode error) = 0;
    /// The partition can be read again, but has no new records.
    virtual void on_feed_recovered(size_t lane) = 0;

  protected:
    ~FeedReader() = default;
};

bool leader_may_come(ErrorCode error);

class RecordFeeds {
  public:
    /// Of the node; each shard has its part, and at least kCacheBytesMin.
    static constexpr size_t kCacheBytes = size_t{32} << 20;
    static constexpr size_t kCacheBytesMin = size_t{8} << 20;
    /// Reads behind the end of a log, and pages that other threads make. Further ones wait. Each
    /// leader has its own, so that one that hangs delays no other.
    static constexpr size_t kJobsMax = 4;

    struct Key {
        Uuid topic_id;
        int32_t partition = 0;
        bool committed = false;
        DecodeMode decode = DecodeMode::Auto;
        friend auto operator<=>(const Key&, const Key&) = default;
    };
    struct Feed;
    using FeedPtr = std::shared_ptr<Feed>;

    RecordFeeds(broker::Shard& shard, broker::Relay& relay, RecordForms& forms);
    ~RecordFeeds();
    RecordFeeds(const RecordFeeds&) = delete;
    RecordFeeds& operator=(const RecordFeeds&) = delete;

    /// Each open() needs a close().
    FeedPtr open(const Key& key, const std::string& topic);
    void close(Feed& feed);
    /// The page that has `offset`, or whose failure is there. Valid until the current event ends.
    /// May be null.
    const RecordPage* find(Feed& feed, int64_t offset);
    /// `id` names the reader among those of this shard.
    void wait(const FeedPtr& feed, int64_t offset, uint64_t id, FeedReader& reader, size_t lane);
    static void stop_waiting(Feed& feed, int64_t offset, uint64_t id);
    /// A leader has refused this broker's principal, and the ACLs are still the same.
    bool is_denied() const { return denied_at_ && denied_at_->same_version(shard_.image().acls); }

  private:
    struct Cached {
        Feed* feed;
        std::shared_ptr<const RecordPage> page;
        size_t bytes;
    };
    using Cache = std::list<Cached>;  // the least recently used first

    struct Jobs {
        size_t running = 0;
        std::deque<std::pair<FeedPtr, int64_t>>
            queued;  // at most one for each partition of each stream
    };

    Jobs& jobs_of(const Feed& feed);
    void load(const FeedPtr& feed, int64_t from);
    void start_jobs(Jobs& jobs);
    /// `job` counts the read, and is null for one that is no job.
    void read(const FeedPtr& feed, int64_t from, Jobs* job);
    void on_read(const FeedPtr& feed, int64_t from, Jobs* job, broker::Relay::Records records);
    void on_error(const FeedPtr& feed, int64_t from, ErrorCode error);
    void make_page(const FeedPtr& feed, std::shared_ptr<RecordPage> page, Jobs& job,
                   broker::Relay::Records records);
    void decode(const FeedPtr& feed, const std::shared_ptr<RecordPage>& page, Jobs& job);
    void on_page(const FeedPtr& feed, const std::shared_ptr<RecordPage>& page);
    void load_later(const FeedPtr& feed, int64_t from);
    void end_job(Jobs& job);
    void drop(Cache::iterator entry);

    broker::Shard& shard_;
    broker::Relay& relay_;
    RecordForms& forms_;
    const size_t cache_bytes_max_;
    std::map<Key, FeedPtr> feeds_;
    Cache cache_;
    size_t cache_bytes_ = 0;
    std::map<NodeId, Jobs> jobs_;  // by leader
    std::optional<decltype(metadata::Image::acls)> denied_at_;
    Lifetime alive_;
};

}  // namespace millrace::admin
