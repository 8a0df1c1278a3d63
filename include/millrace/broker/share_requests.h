// include/millrace/broker/share_requests.h: what ShareFetch and ShareAcknowledge ask of a node.
//
// A share session is on the shard that its group and member id determine. The control shard only
// counts the sessions, for their limit. A share partition is on the shard that owns its partition.
// Each `done` is called once on the calling shard, perhaps from inside the call. A node
// that goes away drops it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "millrace/base/move_function.h"
#include "millrace/broker/partition_request.h"
#include "millrace/broker/reader_rights.h"
#include "millrace/share/deliveries.h"
#include "millrace/share/sessions.h"

namespace millrace::broker {

/// share.version is at least 1.
bool serves_share_groups(const Shard& shard);

struct ShareSession {
    share::SessionView view;
    Duration lock;  // the group's share.record.lock.duration.ms
};
/// After success with share::kClosingEpoch, the caller owes end_share_session(). `is_connected` is
/// asked just before a session is opened.
void step_share_session(Shard& here, share::SessionRequest request,
                        MoveFunction<bool()> is_connected, MoveFunction<void(ShareSession)> done);
/// Releases the member's records, and ends its waiting fetches.
void end_share_session(Shard& here, share::Holder holder);
/// Returns what a connection calls when it ends on this shard, if it has opened a share session.
/// The function may outlive the shard.
MoveFunction<void()> share_connection_end(Shard& here, uint64_t connection);

/// Answered when the share coordinator has stored the new states.
struct AcknowledgeRecords {
    struct Part : PartitionPart {
        std::vector<share::AckBatch> batches;  // well formed
        ErrorCode error = ErrorCode::None;
        const char* message = nullptr;  // null: the usual text of the error
    };
    share::Holder holder = 0;

    static void serve(Shard& owner,
                      const std::shared_ptr<PartitionRequest<AcknowledgeRecords>>& request);
};

/// Ascending.
using SharePartitions = std::shared_ptr<const std::vector<share::PartitionId>>;

struct ShareFetch {
    share::Holder holder = 0;
    SharePartitions partitions;
    share::PartitionId first;  // it and those after it are served first
    share::Budget budget;
    int64_t min_bytes = 0;
    Instant deadline;
};

/// Why the member cannot have a partition. A permission is kept while `rights` and the topics stay
/// the same.
struct ShareCheck {
    std::function<ErrorCode(const share::PartitionId&)> refusal;
    ReaderRights rights;
};

/// Has records or an error.
struct SharedRecords {
    share::PartitionId partition;
    ErrorCode error = ErrorCode::None;
    BufferChain records{};
    std::vector<share::AcquiredRange> ranges{};
};

/// Acquires records. If there are none, waits for some until the deadline.
void acquire_records(Shard& here, const ShareFetch& fetch, const ShareCheck& check,
                     MoveFunction<void(std::vector<SharedRecords>)> done);
/// Unlocks records that were not sent to the member. Their delivery does not count.
void return_records(Shard& here, share::Holder holder, const std::vector<SharedRecords>& records);

}  // namespace millrace::broker
