// src/broker/repair/digest_call.h: the bytes of the service call log.digest.
//
//   request:  int8 version 3, int8 kind, topic id, int32 partition, int32 leader epoch, int64 id,
//             goal
//   response: int8 version 3, int8 state, int8 percent; and if it is done: int64 log end, goal,
//             int64 first and int64 end of the covered offsets, an int64 for each bucket,
//             bool may be cleaned; or the prefix
//   prefix:   int64 end, int64 log start, int8 its cause, int64 log end, int32 last epoch,
//             int64 expiry time, int16 count of (int64 producer, int64 first offset, bool aborted),
//             int16 count of (int64 producer, int64 last offset, int64 time)
//   goal:     int64 first offset, int64 end of the offsets, bool by key, int64 end, int32 buckets
//
// The response comes at once. A request for a new digest is repeated until that is done.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "millrace/base/time.h"
#include "millrace/base/uuid.h"
#include "millrace/storage/log_digest.h"
#include "millrace/storage/log_prefix.h"

namespace millrace::broker {

inline constexpr Duration kDigestCallTimeout = seconds(5);
/// Work that nobody has asked about for so long is given up.
inline constexpr Duration kDigestInterestLasts = seconds(20);

struct DigestRequest {
    enum class Kind : int8_t {
        Scrubbed,  // the digest of the last scrub
        Paced,     // a new one, at the scrubber's pace
        Urgent,    // a new one, at once
        Suspect,   // tells the leader that two scrubs disagree
        Prefix,    // what lies before the goal's end
    };
    Kind kind = Kind::Scrubbed;
    std::pair<Uuid, PartitionIndex> partition{};
    /// These three are only for a new digest.
    LeaderEpoch leader_epoch = kNoLeaderEpoch;
    int64_t id = 0;
    storage::DigestGoal goal{};

    std::string encode() const;
    static std::optional<DigestRequest> decode(std::string_view bytes);
    friend bool operator==(const DigestRequest&, const DigestRequest&) = default;
};

struct DigestResponse {
    enum class State : int8_t { Unavailable, Reading, Done, Described };
    State state = State::Unavailable;
    int8_t percent = 0;
    Offset log_end{0};
    storage::LogDigest digest{};
    storage::LogPrefix prefix{};  // Described

    bool is_answer() const { return state == State::Done || state == State::Described; }
    std::string encode() const;
    /// Malformed bytes give Unavailable.
    static DigestResponse decode(std::string_view bytes);
};

}  // namespace millrace::broker
