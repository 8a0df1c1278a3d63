// src/admin/records/shard_records.h: what the writes and streams of one shard share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "admin/api_guard.h"
#include "admin/api_routes.h"
#include "admin/records/grants.h"
#include "admin/records/record_feeds.h"
#include "millrace/base/droppable_reply.h"
#include "millrace/broker/relay.h"
#include "millrace/env/timer.h"

namespace millrace::admin {

class RecordStream;

/// How long a write or a stream waits for a leader. It is the commands' default --timeout.
inline constexpr Duration kLeaderWaitMax = seconds(10);

/// A request that has passed authentication and the ACLs. `request` is valid until `reply` is
/// called.
struct RecordRequest {
    const HttpRequest* request = nullptr;
    std::string topic;
    ApiFields query;
    GrantPtr grant;
    DroppableReply<std::optional<HttpResponse>>
        reply;  // with nothing, the command gets the request
};

/// The open streams of a shard. They take turns with each other and with the shard's other work.
class StreamTurns {
  public:
    static constexpr Duration kCheckInterval = seconds(1);

    explicit StreamTurns(broker::Shard& shard) : shard_(shard) {}

    /// The stream's id. Its check() is called every kCheckInterval.
    uint64_t add(RecordStream& stream);
    void remove(uint64_t id) { streams_.erase(id); }
    /// Its run() is called in a later event.
    void schedule(uint64_t id);

  private:
    void run_later();
    void run_some();
    void check_later();

    broker::Shard& shard_;
    std::map<uint64_t, RecordStream*> streams_;
    std::deque<uint64_t> due_;  // each stream at most once
    uint64_t last_id_ = 0;
    bool is_posted_ = false;
    env::Timer timer_;
    Lifetime alive_;
};

class ShardRecords {
  public:
    ShardRecords(broker::Shard& home, Api& api, RecordForms& record_forms,
                 const std::string& secret);

    broker::Shard& shard;
    RecordForms& forms;
    const GuardRules guard;
    const bool is_read_only;
    broker::Relay relay;
    Grants grants;
    RecordFeeds feeds;
    StreamTurns turns;
    Lifetime alive;
};

/// What the API answers for a command that fails like this.
HttpResponse response_of(const CommandFailure& failure);

/// Of digits only. The command line also takes other spellings of a number.
std::optional<int64_t> plain_count(std::string_view text);

void start_write(ShardRecords& records, RecordRequest request);
void open_stream(ShardRecords& records, RecordRequest request);

}  // namespace millrace::admin
