// include/millrace/raft/history.h: tells two metadata logs with one cluster id apart. Pure.
//
// Raft names a record by its offset and epoch. Voters that have lost their logs, or got older
// copies, use both again. But an epoch has one LeaderChange record, and the second one has another
// time.
#pragma once

#include <map>
#include <optional>

#include "millrace/base/ids.h"
#include "millrace/base/time.h"
#include "millrace/raft/messages.h"

namespace millrace::raft {

/// Where a history begins: at offset 0, or with a recovery of the quorum.
struct Origin {
    /// The time of the committed record at offset 0, or the id of the recovery.
    int64_t stamp = 0;
    /// Of the recovery's snapshot. It is above all epochs of the history before.
    LeaderEpoch recovered_in{0};
    friend bool operator==(const Origin&, const Origin&) = default;
};

/// Any part may be unknown. Only a contradiction makes two histories foreign.
struct History {
    static constexpr size_t kElectionsMax = 16;

    std::optional<Origin> origin{};
    std::map<LeaderEpoch, WallMs> elections{};  // the latest ones
    LeaderEpoch last_epoch{0};                  // of the log; 0 if it is empty
    /// A candidate with a shorter log could win only with the vote of a node that has lost records.
    EpochEndOffset committed{};
    std::map<LeaderEpoch, Offset> epoch_starts{};  // of the latest committed LeaderChange records

    /// For an election of this node, or a committed one.
    void on_election(LeaderEpoch epoch, WallMs at);
    void on_epoch_start(LeaderEpoch epoch, Offset offset);
    /// Whether a later epoch has used the offsets of those committed records. A leader that was
    /// restored from a copy of their own epoch contradicts no election, but shows this.
    bool overwrites(const EpochEndOffset& records) const;
    /// The leader has accepted this log as a beginning of its own.
    void adopt(const History& leader);
    friend bool operator==(const History&, const History&) = default;
};

enum class Kinship : uint8_t {
    Same,
    Foreign,
    Superseded,  // foreign, and the peer's recovery has left this node out
};
Kinship compare_histories(const History& own, const History& peer);

/// How long a node that starts waits before it can lead. The quorum may have been recovered while
/// it was down, and the survivors then call it. `last_contact` is 0 if it has never had a peer.
Duration first_election_delay(WallMs last_contact, WallMs now);

}  // namespace millrace::raft
