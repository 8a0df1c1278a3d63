// include/millrace/broker/relay.h: appends and reads that a broker makes for clients of its HTTP
// API.
//
// The caller has applied the client's ACLs. A partition that this broker leads is asked directly.
// Another leader is asked as this broker's principal. Each call is one attempt, whose `done` is
// called once, on this shard, never from inside the call, and not after the relay is gone. Owner:
// the record routes of one shard (admin/record_routes.h).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/error_code.h"
#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"
#include "millrace/base/time.h"
#include "millrace/base/uuid.h"
#include "millrace/metadata/image.h"
#include "millrace/record/abort_filter.h"
#include "millrace/wire/relayed_for.h"

namespace millrace::broker {

class Shard;

/// The client id to which quotas of the HTTP API apply.
inline constexpr std::string_view kRelayedClientId = "millrace-cli";
/// The relay's own client id is "broker-<node id>-http".
inline constexpr std::string_view kRelayNameEnd = "-http";

/// Charges a relayed write on its leader. Above zero: the client is refused, and has to wait so
/// long.
Duration charge_relayed(Shard& shard, const wire::RelayedFor& client, int64_t bytes);

class Relay {
  public:
    static constexpr int32_t kReadBytesMax = 128 << 10;

    struct Write {
        TopicPartition partition;
        Uuid topic_id;
        Buffer batch;  // empty: only the quota is checked
        int16_t acks = -1;
        Duration timeout;
        wire::RelayedFor client;
    };
    struct Written {
        /// NetworkException and RequestTimedOut: the records may be in the log.
        ErrorCode error = ErrorCode::None;
        int64_t base_offset = -1;
        std::optional<std::string> message{};
        NodeId leader = kNoNode;
        Duration quota_wait{};  // with ThrottlingQuotaExceeded
    };
    struct Read {
        TopicPartition partition;
        Uuid topic_id;
        int64_t from = 0;
        bool committed = false;
        bool may_wait = false;  // for records; the answer may still have none
    };
    struct Records {
        ErrorCode error = ErrorCode::None;
        int64_t end = -1;       // the high watermark, or the last stable offset
        BufferChain batches{};  // may name files; the last batch may be cut off
        std::vector<record::AbortedFrom> aborted{};
    };
    /// One for each partition asked for; nothing if any leader gave none.
    using Offsets = std::optional<std::vector<int64_t>>;

    explicit Relay(Shard& shard);
    ~Relay();
    Relay(const Relay&) = delete;
    Relay& operator=(const Relay&) = delete;

    /// False while there are quotas and a leader of the topic would charge this broker in place of
    /// its client.
    bool can_relay(const metadata::TopicImage& topic) const;
    void append(const Write& write, MoveFunction<void(Written)> done);
    /// `time` is as in ListOffsets. REQUIRES: the topic has these partitions, and they ascend.
    void find_offsets(const metadata::TopicImage& topic, const std::vector<int32_t>& partitions,
                      int64_t time, bool committed, MoveFunction<void(Offsets)> done);
    void read(const Read& wanted, MoveFunction<void(Records)> done);

  private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace millrace::broker
