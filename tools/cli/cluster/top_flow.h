// tools/cli/cluster/top_flow.h: how fast records come and go, worked out from offsets and sizes.
//
// Kafka's protocol has no rates. What came in is how far a partition's end moved; what went out is how far
// committed offsets moved, so consumers that never commit are not in it. Bytes are records times the size of a
// record. That size is learned from how a log grows: its total size includes records below the log start, and
// its offsets include records that compaction removed. Pure: times are arguments.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/client/offsets.h"

namespace millrace::cli {

/// A second.
struct Flow {
    double records_in = 0;
    double bytes_in = 0;
    double records_out = 0;
    double bytes_out = 0;
    Flow& operator+=(const Flow& more);
};

/// By topic and partition.
template <class Value>
using ByPartition = std::map<std::string, std::map<int32_t, Value>>;

struct LogReading {
    int64_t bytes = -1;  // on the leader, read after `end`; -1: not known
    int64_t start = 0;
    int64_t end = -1;  // not known
    int32_t leader = -1;
    Uuid topic_id{};
};
using LogReadings = ByPartition<LogReading>;
/// A group's places, in order of their partitions.
using Commits = std::vector<std::pair<TopicPartition, int64_t>>;

class FlowMeter {
  public:
    /// Consumers commit every five seconds unless told otherwise: over less than this they seem to jump.
    static constexpr int64_t kCommitWindowMs = 10'000;

    void on_logs(int64_t now_ms, LogReadings logs);
    /// Each group by itself: of very many, not every one is looked at each time.
    void on_commits(int64_t now_ms, const std::string& group, Commits commits);
    void forget(const std::string& group) { readers_.erase(group); }

    /// The last readings.
    const LogReadings& logs() const { return logs_; }
    /// Two looks at the logs: rates are known.
    bool has_rates() const { return looks_ >= 2; }
    /// Partitions through which records go.
    ByPartition<Flow> flows() const;
    /// Records a second that a group commits.
    double read_by(const std::string& group) const;

  private:
    struct GroupReader {
        // Most groups stand still: equal places are kept once.
        std::deque<std::pair<int64_t, std::shared_ptr<const Commits>>> looks;
        std::vector<std::pair<TopicPartition, double>> records_out;  // a second
    };
    /// The recent growth of a log; older intervals weigh less.
    struct Growth {
        double bytes = 0;
        double records = 0;
    };
    static void learn(Growth& growth, const LogReading& before, const LogReading& after);
    /// By its growth, else the mean of the log; 0 where neither is known.
    double record_bytes(const std::string& topic, int32_t partition) const;

    LogReadings logs_;
    int64_t logs_at_ms_ = 0;
    int looks_ = 0;
    ByPartition<Growth> growth_;  // only of logs that were seen to change
    ByPartition<double> records_in_;  // a second
    std::map<std::string, GroupReader> readers_;  // by group
};

}  // namespace millrace::cli
