// include/millrace/broker/fetch_sessions.h: the fetch sessions of one shard's connections.
//
// The driver of replication::FetchSessionCache. A session stays subscribed to its partitions: a
// read leaves a watch at the partition's shard (fetch_subscriptions.h), and a partition that
// changes puts itself on the session's ready list. So a Fetch costs nothing for idle partitions,
// and reaches no shard that has only idle ones. Owner: Shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

#include "millrace/broker/long_poll.h"
#include "millrace/broker/reader_rights.h"
#include "millrace/replication/fetch_session.h"

namespace millrace::broker {

class FetchSessions {
  public:
    using Context = replication::FetchContext;
    using Answers = std::span<const replication::FetchAnswerFacts>;

    FetchSessions(Shard& shard, uint32_t slots);

    /// For an incremental request it also sets `terms.subscriber`, whose min_bytes the caller has
    /// set.
    Context open(const replication::FetchSessionRequest& request,
                 std::vector<replication::FetchTarget> listed,
                 const std::vector<replication::FetchTarget>& forgotten, ReadRecords& terms,
                 ReaderRights rights);
    /// Calls `done` when the changes that other shards have seen so far have arrived. A request
    /// that does not wait would otherwise miss a record that its client knows of.
    void catch_up(const Context& context, MoveFunction<void()> done);
    /// See FetchSessionCache::look.
    void look(Context& context);
    /// Before the parts are asked for.
    void on_reading(const Context& context, const std::vector<ReadRecords::Part>& parts);
    /// The request waits. Completes `wish` with the news of the session.
    void rest(const Context& context, Answers answers, LongPoll::Wish& wish);
    replication::FetchFinish finish(const Context& context, Answers answers);
    int32_t finish_throttled(const Context& context) { return cache_.finish_throttled(context); }

    /// From the partitions' shards. `bytes` as in FetchWatchList::notify.
    void on_changed(uint64_t subscription, std::span<const uint32_t> slots, int64_t bytes);

    bool has(int32_t id) { return cache_.has(id); }
    std::unique_ptr<replication::FetchSession> take(int32_t id);
    void adopt(std::unique_ptr<replication::FetchSession> session);
    size_t session_count() const { return cache_.session_count(); }

  private:
    struct Reader {
        int32_t session_id = 0;
        ReadRecords terms;  // of its first request
        ReaderRights rights;
        uint32_t requests = 0;
        std::vector<bool> owners;  // by shard: it may have watches
        Instant next_pulse{};
        int64_t bytes = 0;  // of changes since the last read began
        FetchWatchList news;
    };

    Reader* reader_of(uint64_t subscription);
    Reader& subscribe(Context& context, const ReadRecords& terms, ReaderRights rights);
    void tell_owners_of_fetch(Reader& reader, const Context& context, const Subscriber& subscriber);
    void end_subscriptions();

    Shard& shard_;
    replication::FetchSessionCache cache_;
    std::unordered_map<uint64_t, Reader> readers_;  // by subscription
};

}  // namespace millrace::broker
