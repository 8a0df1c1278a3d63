// src/admin/history.h: six hours of this node's throughput and of the groups' lag, for plots without Prometheus.
//
// Rings of fixed size in memory, one sample every ten seconds. Pure; owner: the sampler.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace millrace::admin {

inline constexpr int64_t kHistoryStepMs = 10'000;
inline constexpr size_t kHistoryPoints = 2'160;
/// A group's two rings take 17 kB.
inline constexpr size_t kHistoryGroupsMax = 100;

/// Per second, since the sample before.
struct NodeSample {
    double bytes_in = 0;
    double bytes_out = 0;
    double records_in = 0;
};
struct GroupSample {
    double lag_records = 0;
    double behind_seconds = 0;  // not a number while that is not known
    std::vector<std::string> topics = {};
};

/// What a reader wants to see of it.
struct HistoryWanted {
    size_t samples = kHistoryPoints;    // the latest
    size_t groups = kHistoryGroupsMax;  // those that are furthest behind now
    std::string group = {};             // this one alone
    /// A group's figures are sums over its topics: the user must be allowed to see it and all of them.
    std::function<bool(std::string_view)> sees_group = [](std::string_view) { return true; };
    std::function<bool(std::string_view)> sees_topic = [](std::string_view) { return true; };
};

class History {
  public:
    /// A group that is not in `groups` has a gap; with no room left a new one takes that of a group that is
    /// gone, or else is left out and counted.
    void add(int64_t now_ms, const NodeSample& node, const std::map<std::string, GroupSample>& groups);

    std::string json(int32_t node, const HistoryWanted& wanted) const;

  private:
    /// The value of sample n stands at n modulo the size; not a number where there was none.
    using Ring = std::vector<float>;
    struct GroupRings {
        Ring lag_records;
        Ring behind_seconds;
        uint64_t seen = 0;  // the last sample that had it
        std::map<std::string, uint64_t> topics;  // that the rings tell of, with the last sample of each
    };
    /// By name.
    std::vector<std::string_view> groups_for(const HistoryWanted& wanted) const;
    GroupRings* room_for(const std::string& group);
    void put(Ring& ring, double value) const;
    void append_values(std::string& out, const Ring& ring, size_t points) const;

    uint64_t samples_ = 0;
    int64_t last_ms_ = 0;
    size_t left_out_ = 0;
    Ring bytes_in_;
    Ring bytes_out_;
    Ring records_in_;
    std::map<std::string, GroupRings, std::less<>> groups_;
};

/// Text as JSON writes it, with quotes.
std::string quoted_json(std::string_view text);

}  // namespace millrace::admin
