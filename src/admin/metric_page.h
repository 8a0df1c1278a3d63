// src/admin/metric_page.h: metrics under Kafka's own names, in the text form that Prometheus reads.
//
// A metric has the identity of its MBean (domain, type, name); how that is spelled depends on who made the
// dashboard: the rules of Strimzi's exporter, or the exporter without rules that Amazon MSK runs.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/meter_rates.h"

namespace millrace::admin {

/// Text of a page for the series that clients push.
inline constexpr size_t kClientSeriesBytesMax = size_t{16} << 20;
/// Text of a page for other series whose labels exceed kLongLabelsBytes; a group id may have 32 kB.
inline constexpr size_t kLongSeriesBytesMax = size_t{16} << 20;
inline constexpr size_t kLongLabelsBytes = 512;

enum class Dialect : uint8_t { Strimzi, Msk };

struct Metric {
    const char* domain;  // "kafka.server"; empty: `name` is the whole name
    const char* type;    // "BrokerTopicMetrics"; "raft-metrics", whose metrics are attributes of one bean
    const char* name;    // "BytesInPerSec"
    bool is_counter;
    const char* help;
};

using Labels = std::vector<std::pair<const char*, std::string_view>>;

/// What Kafka's histograms tell: how many, and the times that parts of them did not exceed.
struct Quantile {
    const char* part;        // "0.99"
    const char* percentile;  // "99thPercentile", the attribute of the bean
    double value;
};

class MetricPage {
  public:
    /// With `meters`, counters that are meters in Kafka have their rates in MSK's dialect.
    MetricPage(Dialect dialect, size_t series_max, MeterRates* meters = nullptr)
        : dialect_(dialect), series_left_(series_max), meters_(meters) {}

    /// Runs `add_all` twice, first only to count: in whatever order series come, room goes to those of the node,
    /// then to groups, topics, partitions, groups' partitions, and clients. Their labels tell which they are.
    void fill(const std::function<void()>& add_all);
    Dialect dialect() const { return dialect_; }

    void add(const Metric& metric, const Labels& labels, double value);
    /// A summary; it counts as one series more than it has quantiles.
    void add(const Metric& metric, const Labels& labels, uint64_t count, const std::vector<Quantile>& quantiles);
    /// Series that found no room.
    uint64_t dropped() const { return dropped_; }
    /// Everything, each metric with its help and type once; the page is empty afterwards. Of thousands of
    /// partitions it is megabytes, which the process keeps: they are there as few times as can be.
    std::string take_text();

  private:
    struct Family {
        std::string head;
        std::string lines;
    };
    static constexpr size_t kRanks = 6;
    bool take_room(const Metric& metric, const Labels& labels, size_t series);
    bool take_bytes(const Metric& metric, const Labels& labels, size_t series);
    void add_meter(const Metric& metric, const Labels& labels, double count);
    void add_line(const std::string& family, const Metric& metric, const char* type, const std::string& series,
                  double value);

    Dialect dialect_;
    size_t series_left_;
    MeterRates* meters_;
    bool only_counts_ = false;
    std::array<size_t, kRanks> kept_{};  // room set aside for each rank
    size_t client_bytes_left_ = kClientSeriesBytesMax;
    size_t long_bytes_left_ = kLongSeriesBytesMax;
    uint64_t dropped_ = 0;
    std::map<std::string, Family> families_;
};

}  // namespace millrace::admin
