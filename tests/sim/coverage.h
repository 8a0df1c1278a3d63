// tests/sim/coverage.h: what the runs really exercised.
//
// A seed in which nothing moved satisfies most invariants, so the runs count what happened.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

namespace millrace::sim {

enum class Covered : uint8_t {
    // Plans of users.
    PlanDone,
    PlanTakenOver,  // another node continued it
    PlanPaused,
    PlanCancelled,
    PlanUndone,
    PlanUnsubmitted,
    PlanOverwritten,
    CommandKilled,
    // Faults while the cluster ran a plan.
    KillInPlan,
    CrashInPlan,  // of a machine
    FullDiskInPlan,
    // Seeds in which a mode of the balancer acted.
    OffRepaired,
    Advised,
    RepairMoved,
    ContinuousMoved,
    // Moves of the balancer.
    Repair,
    Separation,
    Evening,
    Leadership,
    // Episodes.
    Join,
    Loss,
    Roll,
    Outage,
    Maintenance,
    Pause,
    Preemption,
    Undo,
    FaultInPlan,
    Hang,
    Busy,
    // Records with message ids.
    DuplicateDropped,
    IdForgotten,  // stored again, after it had left the window
    // Tiered storage.
    SegmentUploaded,
    SegmentDeleted,
    UploadAbandoned,
    SegmentsOverlap,
    RemoteRead,
    RemoteAbort,
    RemoteLookup,
    ReplicaBegun,
    BatchResent,
    DeadBranch,
    KillAtRequest,
    StoreOutage,
    GetDamaged,
    ObjectVanished,
    ObjectLost,
    UploadedAgain,
    LogContinued,
    LateWrite,
    LateObject,
    RecordDoubled,
    MetadataOutage,
    LeaderPaused,
    TopicSwept,
    SwitchedOff,
    RecordsDeleted,
    FullWhileAway,
    BufferFull,
    Restored,
    // Faults that last, and the work in spite of them.
    BrokerStaysLost,
    DirectoryStaysFailed,
    DiskStaysFull,
    DiskCrowded,
    TargetDamaged,
    Loaded,
    ThrottleLeft,
    PlanCrawls,
    PlanStalls,
    PlanOutdated,
    MoveToDamage,
    ToolMove,
    Skewed,
    DamagedRoll,
    DamagedMaintenance,
    DamagedOutage,
    RepairDue,
    SeparationDue,
    DiskDue,
    BytesDue,
    RepairBesideUser,
    MoveReplaced,
    DiskPlan,
    BytesPlan,
    WriteInMove,
    // Share groups.
    Delivered,
    Redelivered,
    Accepted,
    Released,
    Rejected,
    Renewed,
    AckedGap,
    AckTooLate,
    AckFailed,
    Exhausted,
    DeadLetter,
    DeadLetterFailed,
    RecordLimit,
    LocksFull,
    AbortedSkipped,
    CompactedGap,
    RemovedUndelivered,
    DeposedDelivery,
    ConsumerHung,
    ConsumerVanished,
    StateSnapshot,
    StatePruned,
    StateTakenOver,
    Reassigned,
    OffsetsReset,
    // Streams groups.
    TasksAssigned,
    TasksRevoked,
    MemberFenced,
    StaticReplaced,
    TaskCommit,
    ZombieCommit,
    NotReady,
    WarmupReport,
    // Damaged files.
    TwoFiles,
    TwoNodes,
    FileAndPowerCut,
    DamagedLeader,
    AbortListed,
    TombstoneRemoved,
    DeletionAcked,
    StartRefused,
    Count,
};

/// Trivially copyable: it leaves a seed's process through a pipe.
class Coverage {
  public:
    void add(Covered what) { ++counts_.at(static_cast<size_t>(what)); }
    uint64_t of(Covered what) const { return counts_.at(static_cast<size_t>(what)); }
    void add(const Coverage& other);
    /// "plan-done=3 join=1"; empty if nothing was counted.
    std::string text() const;
    /// What this many seeds must have exercised and did not, of the counters in [first, end).
    std::string missing(uint64_t seeds, Covered first, Covered end) const;

  private:
    std::array<uint64_t, static_cast<size_t>(Covered::Count)> counts_{};
};

}  // namespace millrace::sim
