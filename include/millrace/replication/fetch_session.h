// include/millrace/replication/fetch_session.h: incremental fetch sessions (KIP-227), broker side.
//
// What it is: the cache of sessions and the rules by which a Fetch request opens, continues or
//   closes one, and by which partitions appear in an incremental answer. A request reads only the
//   session's ready partitions: those that it names, that have changed, or that were not idle.
// Owner: broker/fetch_sessions; pure, time and random bits are arguments.
// Promises: at most `slots` sessions; an error leaves every session as it was; the partition order
//   of a session changes only by moving partitions that returned data to its end; a partition
//   leaves the ready list only if it was read as idle, has not changed since, and the client knows it.
// Sources: org.apache.kafka.server FetchSession, FetchManager, FetchSessionCacheShard;
//   api/KAFKA.md C.2.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/rng.h"
#include "millrace/base/time.h"
#include "millrace/base/uuid.h"

namespace millrace::replication {

/// One partition of a Fetch request. `topic_id` is zero when the client names topics.
struct FetchTarget {
    Uuid topic_id;
    std::string topic;
    int32_t partition = 0;
    int64_t fetch_offset = 0;
    int64_t log_start_offset = -1;
    int32_t max_bytes = 0;
    int32_t current_leader_epoch = -1;
    int32_t last_fetched_epoch = -1;
    /// Of a target with an id: the topic's name when the id was known last. A session remembers it.
    std::shared_ptr<const std::string> known_name = {};
};

/// What a session needs to know of the answer for one target.
struct FetchAnswerFacts {
    ErrorCode error = ErrorCode::None;
    int64_t high_watermark = -1;
    /// Only compared with the last answer's: a caller may mix in more whose change must be told.
    int64_t log_start_offset = -1;
    bool has_records = false;
    bool has_preferred_replica = false;
    bool must_tell = false;  // a diverging epoch, or a nearer replica
    bool is_idle = false;    // the answer stays the same until on_changed() names the partition
};

struct FetchSessionRequest {
    int16_t version = 0;
    int32_t session_id = 0;
    int32_t session_epoch = -1;
    bool from_follower = false;
};

/// Names a session's partition: by topic id where the client uses ids, else by name.
struct FetchTargetKey {
    Uuid topic_id;
    std::string topic;  // empty when topic_id is set
    int32_t partition = 0;
    friend bool operator==(const FetchTargetKey&, const FetchTargetKey&) = default;
};
struct FetchTargetKeyHash {
    size_t operator()(const FetchTargetKey& key) const noexcept;
};

class FetchSessionCache;

/// One session. Private to the cache; visible here for its size in memory only.
struct FetchSession {
    struct Entry {
        FetchTarget target;
        int64_t high_watermark = -1;   // last answered, -1 resends
        int64_t log_start_offset = -1;
        uint64_t rank = 0;             // its place in the order of the session
        bool in_use = false;
        bool is_ready = false;         // its slot is in `ready`
        bool changed = false;          // since the last read began
    };
    int32_t id = 0;
    int32_t next_epoch = 1;
    bool uses_topic_ids = false;
    bool privileged = false;  // a follower's
    Instant created;
    Instant last_used;
    std::vector<Entry> entries;  // by slot
    std::vector<uint32_t> free_slots;
    std::unordered_map<FetchTargetKey, uint32_t, FetchTargetKeyHash> by_key;
    std::vector<uint32_t> ready;
    uint64_t last_rank = 0;
    /// Names the watches on its partitions, within one cache. 0: there are none, and all are ready.
    uint64_t subscription = 0;
};

/// How one Fetch request relates to the sessions. Lives until the request is answered.
struct FetchContext {
    enum class Kind { Error, Sessionless, Full, Incremental };
    Kind kind = Kind::Sessionless;
    ErrorCode error = ErrorCode::None;  // of Kind::Error
    std::vector<FetchTarget> targets;   // to read, in order
    // Of Kind::Incremental:
    std::vector<uint32_t> slots;            // of the targets
    std::vector<uint32_t> forgotten_slots;  // by this request
    uint64_t subscription = 0;
    bool has_idle = false;                  // the session has partitions beside the targets
    // Private to FetchSessionCache:
    FetchSessionRequest request;
    int32_t expected_epoch = 0;
};

struct FetchFinish {
    ErrorCode error = ErrorCode::None;
    int32_t session_id = 0;
    std::vector<bool> include;  // one per target of an incremental answer; empty: all are in it
    bool includes(size_t target) const { return include.empty() || include[target]; }
};

class FetchSessionCache {
  public:
    FetchSessionCache(uint32_t slots, uint64_t seed);

    /// Step 1 of a Fetch: which partitions are meant.
    FetchContext open(const FetchSessionRequest& request, std::vector<FetchTarget> listed,
                      const std::vector<FetchTarget>& forgotten, Instant now);
    /// Sets the targets of an incremental request to the partitions that are ready now. False, and no
    /// targets: the session has ended, or has a later request.
    bool look(FetchContext& context);
    /// The request waits. Idle partitions about which the client knows all are not read again. False as for look().
    bool rest(const FetchContext& context, std::span<const FetchAnswerFacts> answers);
    /// A slot that is not in use is ignored.
    void on_changed(int32_t id, std::span<const uint32_t> slots);
    /// What was idle for earlier requests may not be so for this one: all partitions are ready.
    void subscribe_again(FetchContext& context);
    /// The subscriptions that have ended since the last call.
    std::vector<uint64_t> take_ended() { return std::exchange(ended_, {}); }
    /// Last step: records what is being answered and says what to leave out.
    FetchFinish finish(const FetchContext& context, std::span<const FetchAnswerFacts> answers,
                       Instant now);
    /// A throttled request is answered without topics: see api/KAFKA.md A.4.
    int32_t finish_throttled(const FetchContext& context);

    bool has(int32_t id) { return find(id) != nullptr; }
    /// A session's client moves to another shard of the node, whose cache adopts it. Null: there is none.
    std::unique_ptr<FetchSession> take(int32_t id);
    /// Without room, or where the id is another session's, it goes: its client hears so, and begins anew.
    void adopt(std::unique_ptr<FetchSession> session, Instant now);

    size_t session_count() const;

  private:
    static constexpr size_t kShards = 8;
    struct CacheShard {
        std::unordered_map<int32_t, std::unique_ptr<FetchSession>> sessions;
    };

    FetchSession* find(int32_t id);
    /// Null unless the request is the latest one of its session.
    FetchSession* session_of(const FetchContext& context);
    void close(int32_t id);
    void unsubscribe(FetchSession& session);
    CacheShard& shard_of(int32_t id);
    bool make_room(CacheShard& shard, bool privileged, size_t partitions, Instant now);
    int32_t create(const FetchContext& context, std::span<const FetchAnswerFacts> answers,
                   Instant now);
    FetchFinish finish_incremental(const FetchContext& context,
                                   std::span<const FetchAnswerFacts> answers);

    uint32_t slots_per_shard_;
    Rng rng_;
    size_t next_shard_ = 0;
    uint64_t last_subscription_ = 0;
    std::vector<uint64_t> ended_;
    CacheShard shards_[kShards];
};

}  // namespace millrace::replication
