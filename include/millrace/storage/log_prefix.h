// include/millrace/storage/log_prefix.h: what a replica knows of the records before its local log,
// and the comparison of that between replicas.
//
// No digest covers those records. Yet a replica decides where they start, which of them a
// read_committed consumer skips, and whether a producer's retry repeats one of them.
#pragma once

#include <map>
#include <set>
#include <span>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::storage {

class Log;
struct MissingBytes;

struct LogPrefix {
    /// Of each list. A full one has the highest producer ids.
    static constexpr size_t kEntriesMax = 1024;

    enum class StartCause : int8_t {
        Unknown,
        Deletion,  // perhaps by this replica's own retention
        Order,     // a leader had this start
    };
    struct Transaction {
        Offset first;
        bool is_aborted = false;  // otherwise it is open
    };
    struct Producer {
        Offset last;
        WallMs written;
    };

    Offset end{0};  // of the prefix; at least the local log start
    Offset log_start{0};
    StartCause start_cause = StartCause::Deletion;
    Offset log_end{0};
    LeaderEpoch last_epoch = kNoLeaderEpoch;
    /// A producer that wrote last before this time may have expired.
    WallMs expired_before{};
    /// Those that begin before `end` and do not end before it, unless they are committed.
    std::map<ProducerId, Transaction> transactions{};
    std::map<ProducerId, Producer> producers{};
};

/// Busy while the log ends before `end`, or a transaction index is checked. `missing` is as for a
/// read.
Result<LogPrefix> describe_prefix(Log& log, Offset end, WallMs now, MissingBytes* missing);

/// A pure state machine. The replicas may answer at different times. Driver:
/// broker/repair/content_checks.
class PrefixRounds {
  public:
    struct Answer {
        NodeId replica;
        LogPrefix prefix;
    };
    struct Finding {
        OffsetRange offsets;
        std::vector<NodeId> replicas{};
    };
    /// How the leader's oldest records expire.
    enum class Expiry : uint8_t {
        Never,
        Local,
        Remote,  // a new leader may not have applied retention to them yet
    };

    bool done() const { return ends_.empty(); }
    /// For describe_prefix() in the next round. REQUIRES: not done().
    Offset end() const { return *ends_.begin(); }
    /// The leader's answer comes first. REQUIRES: not done(), and at least two answers.
    void on_round(std::span<const Answer> answers);

    /// Followers that disagree with the leader on a transaction.
    const Finding& transactions() const { return transactions_; }
    /// Followers whose log starts after the leader's. The reverse ends with their next fetch.
    const Finding& later_start() const { return later_start_; }
    /// False: an earlier, shorter retention may have caused later_start().
    bool is_start_wrong(Expiry expiry) const;
    /// With the last offset of one such producer.
    const std::map<NodeId, Offset>& lacking_producers() const { return lacking_producers_; }

  private:
    void compare_starts(std::span<const Answer> answers);

    std::set<Offset> ends_{Offset(0)};
    Finding transactions_;
    Finding later_start_;
    bool is_start_wrong_ = false;
    std::map<NodeId, Offset> lacking_producers_;
};

}  // namespace millrace::storage
