// include/millrace/broker/content_check.h: whether the replicas of a partition have the same
// contents, for the libraries above this one. The functions take the control shard.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"
#include "millrace/base/uuid.h"
#include "millrace/wire/service_call.h"

namespace millrace::broker {

class Shard;

/// The service call by which replicas exchange digests.
inline constexpr const char* kLogDigestCall = "log.digest";

struct ContentCheck {
    enum class State : uint8_t { Running, Same, Different, NotCompared };
    State state = State::Running;
    /// See storage::DigestRounds.
    Offset begin{0};
    Offset end{0};
    std::vector<NodeId> differing{};
    bool by_key = false;
    std::map<NodeId, std::string> left_out{};  // with the reason
    std::string reason{};                      // NotCompared
    int32_t percent = 0;                       // of the present round
    /// Differences that ordinary operation can cause too.
    std::vector<std::string> warnings{};
};

struct ContentCheckCounts {
    uint64_t compared = 0;  // pairs of this replica and another one
    uint64_t not_compared = 0;
};

/// Begins the check with this id at the leader, or gives its state. It reads without the scrubber's
/// limit, and is given up if nobody asks for some seconds.
ContentCheck check_contents(Shard& control, const Uuid& topic_id, PartitionIndex partition,
                            int64_t id);
void answer_digest_call(Shard& control, const std::string& request,
                        MoveFunction<void(wire::ServiceResponse)> respond);
ContentCheckCounts content_check_counts(Shard& control);

}  // namespace millrace::broker
