// tools/cli/client/fetcher.h: reads records of many partitions, wherever their leaders are.
//
// Owner: one command. Keeps one position per partition; a round asks every leader once and hands
// the records on in offset order per partition. Leaves out control batches, and with `committed`
// the records of aborted transactions (KIP-98). Leaders that moved are looked up again; what stays
// wrong for the client's time limit is thrown. Requires a Client that is renewed by the caller.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cli/client/client.h"
#include "cli/client/offsets.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/wire/gen/fetch_response.h"

namespace millrace::cli {

struct FetchedRecord {
    const TopicPartition& partition;
    int64_t offset;
    int64_t timestamp;
    bool log_append_time;
    const record::RecordView& record;
    std::optional<int16_t> delivery_count{};  // in a share group
};

class Fetcher {
  public:
    /// False stops the round; the record itself counts as read.
    using Sink = std::function<bool(const FetchedRecord&)>;
    /// Where to go on when the log does not have the position; nothing makes it a Failure.
    using OutOfRange = std::function<std::optional<int64_t>(const TopicPartition&)>;

    Fetcher(Client& client, bool committed) : client_(client), committed_(committed) {}

    void start(const TopicPartition& partition, int64_t offset) {
        cursors_[partition] = {offset, -1, {}};
        stale_ = true;
    }
    void stop(const TopicPartition& partition) { cursors_.erase(partition); }
    void on_out_of_range(OutOfRange hook) { out_of_range_ = std::move(hook); }
    /// Smaller answers: for one record per partition.
    void limit_partition_bytes(int32_t bytes) { partition_bytes_ = bytes; }
    /// A partition that is refused or cannot be decoded is stopped, and the others go on.
    void stop_failing_partitions() { stops_failing_ = true; }

    /// One request to each leader. Waits at most about `wait_ms` for records.
    void round(int32_t wait_ms, const Sink& sink);

    /// Until then a broker that applies a quota does not read from this client's connection.
    TimePoint throttled_until() const { return throttled_until_; }
    bool empty() const { return cursors_.empty(); }
    bool has(const TopicPartition& partition) const { return cursors_.contains(partition); }
    int64_t position(const TopicPartition& partition) const { return cursors_.at(partition).next; }
    std::map<TopicPartition, int64_t> positions() const;

  private:
    struct Cursor {
        int64_t next = 0;
        int32_t leader = -1;
        Uuid topic_id;
    };

    void refresh_leaders();
    bool fetch(int32_t leader, int32_t wait_ms, const Sink& sink);
    /// False when the sink had enough.
    bool take(const TopicPartition& partition, const wire::FetchResponse::PartitionData& data,
              const Sink& sink);
    /// True when the error is dealt with and the partition has no records this time.
    bool absorbed(const TopicPartition& partition, int16_t error_code);

    Client& client_;
    bool committed_;
    bool stale_ = true;
    bool stops_failing_ = false;
    int32_t partition_bytes_ = 1024 * 1024;
    std::optional<TimePoint> stale_until_;  // patience with leaders that do not answer for it
    TimePoint throttled_until_;
    std::map<TopicPartition, Cursor> cursors_;
    OutOfRange out_of_range_;
};

/// Errors that another leader, or the same a moment later, does not give.
bool leader_may_come(ErrorCode code);

/// Passes the records of one partition's response to `sink`, from offset `next` on, and advances `next`.
/// False when the sink had enough. Throws for a batch that cannot be decoded.
bool read_records(const TopicPartition& partition, const wire::FetchResponse::PartitionData& data, bool committed,
                  int64_t& next, const Fetcher::Sink& sink);

}  // namespace millrace::cli
