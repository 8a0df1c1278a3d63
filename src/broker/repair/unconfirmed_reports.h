// src/broker/repair/unconfirmed_reports.h: reports the unconfirmed offsets of one shard's logs.
//
// A report must outlast a move of its replica, so the other replicas of the partition get it too.
// Owner: broker/repair/log_repair. It does nothing while no log has a report.
//
// The service call log.unconfirmed has an empty response. Its request is int8 version 1, topic id,
// int32 partition, and the text of storage::UnconfirmedOffsets.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "millrace/base/lifetime.h"
#include "millrace/broker/log_health.h"
#include "millrace/env/timer.h"
#include "millrace/storage/unconfirmed_offsets.h"

namespace millrace::broker {

class LogRepair;
class Partition;

class UnconfirmedReports {
  public:
    using Key = std::pair<Uuid, PartitionIndex>;

    UnconfirmedReports(Shard& shard, LogRepair& repair) : shard_(shard), repair_(repair) {}

    void stop();
    /// The log's unconfirmed offsets may have changed.
    void update(const Key& key);
    /// For a log with a report: whether that replica must get it before it joins the ISR.
    bool is_awaited_by(const Key& key, NodeId replica) const;
    /// Adds the report of another replica, or of a comparison.
    ErrorCode take(const Key& key, const storage::UnconfirmedOffsets& offsets);
    ErrorCode accept(const Key& key, storage::OffsetRange range);
    ErrorCode end_difference(const Key& key);
    ErrorCode set_unlisted(const Key& key, std::optional<Offset> from);

  private:
    struct Report {
        storage::UnconfirmedOffsets offsets;
        /// A replica may have lost its log since an earlier epoch.
        int32_t partition_epoch = -1;
        std::set<NodeId> informed;  // also those that cannot keep a report, such as Kafka
        std::set<NodeId> pending;   // in `waiting_`, or being called
    };

    ErrorCode store(const Key& key, Partition& partition,
                    const storage::UnconfirmedOffsets& offsets);
    void call_next();
    void postpone(NodeId broker);
    void call(const Key& key, NodeId replica, Partition& partition);

    Shard& shard_;
    LogRepair& repair_;
    std::map<Key, Report> reports_;
    std::deque<std::pair<Key, NodeId>> waiting_;  // one entry for each replica at most
    bool is_calling_ = false;
    bool stopped_ = false;
    env::Timer timer_;
    env::Timer pause_;  // before the next call
    Lifetime alive_;
};

}  // namespace millrace::broker
