// include/millrace/balancer/cluster.h: the cluster and the settings, as the balancer gets them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/base/time.h"

namespace millrace::balancer {

enum class Mode : uint8_t { Off, Advise, Repair, Continuous };
const char* mode_name(Mode mode);
std::optional<Mode> parse_mode(std::string_view name);

/// Minutes after midnight UTC. The period passes midnight if `until` < `from`.
struct QuietPeriod {
    int32_t from = 0;
    int32_t until = 0;  // excluded
};

/// The config keys, with their defaults.
struct Settings {
    Mode mode = Mode::Off;                     // balancer.mode
    bool paused = false;                       // balancer.paused
    Duration delay = seconds(300);             // balancer.delay.ms
    std::optional<Duration> repair_delay;      // dead.broker.repair.delay.ms; nothing for -1
    int32_t high_water_percent = 85;           // balancer.disk.high.water.percent
    std::vector<std::string> excluded_topics;  // balancer.excluded.topics
    int32_t imbalance_percent = 10;            // balancer.imbalance.percent
    int64_t max_bytes_per_day = -1;            // balancer.max.bytes.per.day
    int32_t max_offline_percent = 34;          // balancer.max.offline.percent
    std::vector<QuietPeriod> quiet_hours;      // balancer.quiet.hours
    int64_t max_rate = 209'715'200;            // balancer.throttle.max.rate
    int64_t min_rate = 10'485'760;             // balancer.throttle.min.rate

    /// Whether lost brokers are replaced. If not, and the mode is Off, there is nothing to decide.
    bool repairs() const { return repair_delay || mode >= Mode::Repair; }
    /// How long a broker must be down to count as lost.
    Duration lost_after() const { return repair_delay.value_or(delay); }
    /// How long a broker must be down before a repair gives up its domain.
    Duration domain_lost_after() const { return milliseconds(lost_after().millis() * 6); }
};

/// An online log directory.
struct Directory {
    std::string path;
    int64_t capacity_bytes = -1;  // of the file system; negative: unknown, so it is never full
    int64_t used_bytes = 0;       // of the file system, not only of the replicas
    bool cordoned = false;        // by an operator, or because it is full
    bool full = false;            // it rejects records
};

/// A registered broker.
struct Broker {
    int32_t id = 0;
    std::string rack;   // "" for none
    bool up = true;     // unfenced and not shutting down
    int64_t epoch = 0;  // of its registration: another value is a restart
    bool maintenance = false;
    bool cordoned = false;  // every log directory is, as after a drain

    // From the load report. Only Balancer::decide reads these.
    bool reported = true;  // false: no recent report, so sizes are missing
    std::vector<Directory> dirs;

    /// It is cordoned although no operator has set cordoned.log.dirs. That comes and goes.
    bool cordoned_itself = false;
    bool cordoned_on_purpose() const { return cordoned && !cordoned_itself; }
};

struct Partition {
    int32_t index = 0;
    std::vector<int32_t> replicas;  // the first is the preferred leader
    std::vector<int32_t> isr;
    int32_t leader = -1;
    bool reassigning = false;  // between brokers or between log directories
    int64_t size_bytes = 0;    // of the largest replica
    /// Bytes per second that clients wrote and read since the previous report. Negative: not
    /// measured, as after a change of leader. The balancer averages it over its decisions.
    int64_t traffic = -1;
    /// Beside `replicas`: the position in that broker's `dirs`, or -1. Empty or -1 is enough for a
    /// broker with one directory.
    std::vector<int16_t> dirs;
    /// Of a reassignment between brokers. Both are among `replicas`.
    std::vector<int32_t> adding{};
    std::vector<int32_t> removing{};
    /// Brokers whose replica is in a failed log directory, or is moving to another directory.
    std::vector<int32_t> offline{};
    std::vector<int32_t> changing_dirs{};
    /// The broker and the reported bytes of each replica that is out of sync.
    std::vector<std::pair<int32_t, int64_t>> lagging_sizes{};
};

struct Topic {
    std::string name;
    std::vector<Partition> partitions;
    int32_t min_isr = 1;
};

/// In any order. A replica on a broker that is not listed is lost for good.
struct Cluster {
    std::vector<Broker> brokers;
    std::vector<Topic> topics;
};

}  // namespace millrace::balancer
