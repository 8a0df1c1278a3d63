// tests/sim/gone_check.h: a controller calls no broker gone or silent that is not.
//
// It acts on that at once, and leaders move: links that flap must not bring it about. Reads the
// controllers' logs, as an operator would.
#pragma once

#include <map>
#include <string_view>
#include <utility>

#include "sim/cluster.h"

namespace millrace::sim {

/// Switches early failover off in a third of the seeds. With this salt, the seeds in seeds.txt
/// have the setting with which they found their faults.
inline bool draws_late_failover(Rng& rng, uint64_t seed) {
    constexpr uint64_t kSalt = 2311;
    return rng.chance(2, 3) && Rng(seed ^ kSalt).chance(1, 2);
}

/// Some runs use this leader.silence.timeout.ms, to test safety under many failovers. The simulated
/// network holds responses back for longer than that, so a healthy broker may be called silent.
inline constexpr int kTooShortSilenceMs = 200;

/// One at a time; takes the log lines from the world, and passes them on.
class GoneCheck {
  public:
    GoneCheck(World& world, Cluster& cluster);
    ~GoneCheck();
    void after_event();

  private:
    void on_line(std::string_view line);
    void check_silent(std::string_view line);

    World& world_;
    Cluster& cluster_;
    Instant next_look_{};
    /// When a broker was last down, paused, or behind a bad link from a controller.
    std::map<std::pair<int, int>, Instant> troubled_;
};

}  // namespace millrace::sim
