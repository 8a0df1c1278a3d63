// src/balancer/evening.h: evens a layout by the placement library's model of load.
#pragma once

#include "balancer/planning.h"
#include "millrace/placement/load.h"

namespace millrace::balancer {

/// Smaller deviations are not worth a plan, whatever share of the average they are.
inline constexpr double kBytesBandMin = 16 << 20;
inline constexpr double kReplicaTrafficBandMin = 1 << 20;
inline constexpr double kLeaderTrafficBandMin = 16 << 10;

/// Whether clients write and read next to nothing now, whatever the averages still show.
bool is_idle(const Layout& layout);
/// By broker: how far the bytes of its replicas may be from their long-term value.
std::vector<double> bytes_noise(const Layout& layout);
/// How far a sum of the partitions' traffic may be from its long-term value.
class TrafficNoise {
  public:
    void add(const Part& part);
    double value() const;

  private:
    double errors_ = 0;
    double variance_ = 0;
};

struct Evened {
    Proposal proposal;
    placement::Levelled search;
};
enum class StartFor : uint8_t { Counts, Anything };
/// Improves `start`, whose sets fit the layout. Sets the layout's `lacked_` flags, and plans
/// nothing.
Evened even_from(Layout& layout, const Proposal& start, StartFor start_for);

/// Plans the moves. A new replica becomes the preferred leader if its broker leads less.
void plan_evened(Layout& layout, const Proposal& proposal);

}  // namespace millrace::balancer
