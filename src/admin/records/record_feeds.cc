// src/admin/records/record_feeds.cc: a load goes from a read to a page, and then wakes the streams
// that wait for it.
#include "admin/records/record_feeds.h"

#include <algorithm>

#include "admin/records/record_page.h"
#include "millrace/broker/shards.h"
#include "millrace/env/background.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"

namespace millrace::admin {
namespace {

constexpr Duration kFeedRetryPause = milliseconds(200);
/// Of a read at the end of a log, whose bytes are in the page cache.
constexpr size_t kInlineReadBytesMax = 16U << 10;

/// False if the page has to be decoded instead.
bool print_page(RecordPage& page, DecodeMode mode, const RecordForms& forms) {
    const auto needs_decoding = [&](const PageRecord& record) {
        return mode == DecodeMode::Always ||
               (mode == DecodeMode::Auto && forms.may_have_schema(record.view));
    };
    if (std::ranges::any_of(page.records, needs_decoding)) return false;
    forms.print(page);
    return true;
}

}  // namespace

struct RecordFeeds::Feed {
    struct Waiter {
        FeedReader* reader;
        size_t lane;
    };
    using Waiters = std::map<uint64_t, Waiter>;

    Key key;
    TopicPartition name;
    size_t users = 0;
    int64_t known_end = -1;
    bool has_failed = false;                     // its last read
    std::map<int64_t, Cache::iterator> pages{};  // by their first offset
    std::map<int64_t, Waiters> loads{};          // under way, by their first offset
};

bool leader_may_come(ErrorCode error) {
    return error == ErrorCode::NotLeaderOrFollower || error == ErrorCode::LeaderNotAvailable ||
           error == ErrorCode::FencedLeaderEpoch || error == ErrorCode::UnknownLeaderEpoch ||
           error == ErrorCode::UnknownTopicOrPartition || error == ErrorCode::UnknownTopicId ||
           error == ErrorCode::InconsistentTopicId || error == ErrorCode::OffsetNotAvailable ||
           error == ErrorCode::KafkaStorageError || error == ErrorCode::ReplicaNotAvailable ||
           error == ErrorCode::NetworkException;
}

RecordFeeds::RecordFeeds(broker::Shard& shard, broker::Relay& relay, RecordForms& forms)
    : shard_(shard),
      relay_(relay),
      forms_(forms),
      cache_bytes_max_(std::max(kCacheBytes / shard.shards().count(), kCacheBytesMin)) {}

RecordFeeds::~RecordFeeds() = default;

RecordFeeds::FeedPtr RecordFeeds::open(const Key& key, const std::string& topic) {
    FeedPtr& feed = feeds_[key];
    if (feed == nullptr)
        feed = std::make_shared<Feed>(Feed{key, {topic, PartitionIndex(key.partition)}});
    ++feed->users;
    return feed;
}

/// A feed stays while a read waits at the end of its log, so that streams that come and go share
/// that read.
void RecordFeeds::close(Feed& feed) {
    if (--feed.users > 0) return;
    while (!feed.pages.empty())
        drop(feed.pages.begin()->second);
    if (feed.loads.empty()) feeds_.erase(Key(feed.key));
}

void RecordFeeds::drop(Cache::iterator entry) {
    cache_bytes_ -= entry->bytes;
    entry->feed->pages.erase(entry->page->from);
    cache_.erase(entry);
}

const RecordPage* RecordFeeds::find(Feed& feed, int64_t offset) {
    const auto after = feed.pages.upper_bound(offset);
    if (after == feed.pages.begin()) return nullptr;
    const Cache::iterator entry = std::prev(after)->second;
    const RecordPage& page = *entry->page;
    if (offset > page.next || (offset == page.next && !page.failure)) return nullptr;
    cache_.splice(cache_.end(), cache_, entry);
    return &page;
}

void RecordFeeds::wait(const FeedPtr& feed, int64_t offset, uint64_t id, FeedReader& reader,
                       size_t lane) {
    const auto [entry, is_new] = feed->loads.try_emplace(offset);
    entry->second[id] = {&reader, lane};
    if (is_new) load(feed, offset);
}

void RecordFeeds::stop_waiting(Feed& feed, int64_t offset, uint64_t id) {
    if (const auto entry = feed.loads.find(offset); entry != feed.loads.end())
        entry->second.erase(id);
}

/// Starts or repeats a load, or ends it if nobody waits for it.
void RecordFeeds::load(const FeedPtr& feed, int64_t from) {
    if (feed->loads.at(from).empty()) {
        feed->loads.erase(from);
        if (feed->users == 0 && feed->loads.empty()) feeds_.erase(feed->key);
        return;
    }
    // After an error, a read that does not wait shows whether the partition is back.
    if (feed->has_failed || (feed->known_end >= 0 && from >= feed->known_end))
        return read(feed, from, nullptr);
    Jobs& jobs = jobs_of(*feed);
    jobs.queued.emplace_back(feed, from);
    start_jobs(jobs);
}

RecordFeeds::Jobs& RecordFeeds::jobs_of(const Feed& feed) {
    const auto* partition = shard_.image().topics.partition(feed.key.topic_id, feed.name.partition);
    return jobs_[partition != nullptr ? partition->leader : kNoNode];
}

void RecordFeeds::start_jobs(Jobs& jobs) {
    while (jobs.running < kJobsMax && !jobs.queued.empty()) {
        const auto [feed, from] = std::move(jobs.queued.front());
        jobs.queued.pop_front();
        if (feed->loads.at(from).empty()) {
            load(feed, from);
            continue;
        }
        ++jobs.running;
        read(feed, from, &jobs);
    }
}

void RecordFeeds::end_job(Jobs& job) {
    --job.running;
    start_jobs(job);
}

void RecordFeeds::read(const FeedPtr& feed, int64_t from, Jobs* job) {
    relay_.read({feed->name, feed->key.topic_id, from, feed->key.committed,
                 job == nullptr && !feed->has_failed},
                [this, feed, from, job](broker::Relay::Records records) {
                    on_read(feed, from, job, std::move(records));
                });
}

void RecordFeeds::on_read(const FeedPtr& feed, int64_t from, Jobs* job,
                          broker::Relay::Records records) {
    const bool is_job = job != nullptr;
    if (records.error != ErrorCode::None) {
        if (is_job) end_job(*job);
        return on_error(feed, from, records.error);
    }
    const bool was_at_end = !is_job && !feed->has_failed;
    feed->known_end = records.end;
    if (std::exchange(feed->has_failed, false)) {
        for (const auto& [offset, waiters] : feed->loads) {
            for (const auto& [id, waiter] : waiters)
                waiter.reader->on_feed_recovered(waiter.lane);
        }
    }
    if (records.batches.empty() || feed->loads.at(from).empty()) {
        if (is_job) end_job(*job);
        // Below the end, a store was too slow or its quota is used up.
        return records.batches.empty() && from < records.end ? load_later(feed, from)
                                                             : load(feed, from);
    }
    auto page = std::make_shared<RecordPage>(RecordPage{feed->name, from, from});
    Jobs& jobs = is_job ? *job : jobs_of(*feed);
    if (was_at_end && records.batches.size() <= kInlineReadBytesMax) {
        const Result<Buffer> bytes = records.batches.flatten();
        if (bytes.ok() && is_small_read(bytes->view())) {
            fill_page(*page, bytes->view(), std::move(records.aborted));
            if (print_page(*page, feed->key.decode, forms_)) return on_page(feed, page);
            ++jobs.running;
            return decode(feed, page, jobs);
        }
    }
    if (!is_job && jobs.running >= kJobsMax)
        return load(feed, from);  // it is read again in its turn
    if (!is_job) ++jobs.running;
    make_page(feed, std::move(page), jobs, std::move(records));
}

void RecordFeeds::on_error(const FeedPtr& feed, int64_t from, ErrorCode error) {
    if (error == ErrorCode::TopicAuthorizationFailed) denied_at_ = shard_.image().acls;
    Feed::Waiters& waiters = feed->loads.at(from);
    for (const auto& [id, waiter] : waiters)
        waiter.reader->on_feed(waiter.lane, error);
    if (leader_may_come(error)) {
        feed->has_failed = true;
    } else {
        waiters.clear();
    }
    load_later(feed, from);
}

void RecordFeeds::load_later(const FeedPtr& feed, int64_t from) {
    env::Env& env = shard_.env();
    env.timers.arm(env.clock.now() + kFeedRetryPause, [this, alive = alive_.watch(), feed, from] {
        if (alive) load(feed, from);
    });
}

void RecordFeeds::make_page(const FeedPtr& feed, std::shared_ptr<RecordPage> page, Jobs& job,
                            broker::Relay::Records records) {
    enum class Made : uint8_t { Unreadable, Filled, Printed };
    const auto made = std::make_shared<Made>(Made::Unreadable);
    auto work = [made, page, read = std::move(records), mode = feed->key.decode,
                 &forms = forms_]() mutable {
        const Result<Buffer> bytes = read.batches.flatten();
        if (!bytes.ok()) return;
        fill_page(*page, bytes->view(), std::move(read.aborted));
        *made = print_page(*page, mode, forms) ? Made::Printed : Made::Filled;
    };
    shard_.env().background.run(std::move(work), [this, alive = alive_.watch(), made, feed, &job,
                                                  filled = std::move(page)] {
        if (!alive) return;
        if (*made == Made::Filled) return decode(feed, filled, job);
        end_job(job);
        if (*made == Made::Unreadable)
            return on_error(feed, filled->from, ErrorCode::KafkaStorageError);
        on_page(feed, filled);
    });
}

/// As the last part of a job.
void RecordFeeds::decode(const FeedPtr& feed, const std::shared_ptr<RecordPage>& page, Jobs& job) {
    auto decoded =
        shard_.shards().await<bool>([this, alive = alive_.watch(), feed, page, &job](bool) {
            if (!alive) return;
            end_job(job);
            on_page(feed, page);
        });
    forms_.decode(page, feed->key.decode == DecodeMode::Always,
                  [&port = shard_.env().shards, home = shard_.shards().here(),
                   then = std::move(decoded)]() mutable {
                      port.post(home, [last = std::move(then)]() mutable { last(true); });
                  });
}

void RecordFeeds::on_page(const FeedPtr& feed, const std::shared_ptr<RecordPage>& page) {
    if (page->next == page->from && !page->failure)
        return load_later(feed, page->from);  // no whole batch
    Feed::Waiters& waiters = feed->loads.at(page->from);
    if (!waiters.empty()) {
        if (const auto old = feed->pages.find(page->from); old != feed->pages.end())
            drop(old->second);
        const size_t bytes = memory_of(*page);
        while (!cache_.empty() && cache_bytes_ + bytes > cache_bytes_max_)
            drop(cache_.begin());
        feed->pages[page->from] = cache_.insert(cache_.end(), {feed.get(), page, bytes});
        cache_bytes_ += bytes;
    }
    for (const auto& [id, waiter] : std::exchange(waiters, {}))
        waiter.reader->on_feed(waiter.lane, ErrorCode::None);
    load(feed, page->from);
}

}  // namespace millrace::admin
