// src/balancer/levelling.h: shifts load from the highest brokers to the lowest, pair by pair.
#pragma once

#include <functional>

#include "balancer/layout.h"

namespace millrace::balancer {

/// A load that is to be even over some brokers. `of` and `noise` are by position in Layout::nodes.
struct Load {
    Set brokers;
    std::vector<double> of;
    std::vector<double> noise;  // how far `of` may be from its long-term value
    double average = 0;
    double band = 0;  // the tolerated deviation from the average

    /// Sets `average` and `band`.
    void measure(const Settings& settings, double least_band);
    /// The broker that is furthest from the average. REQUIRES: a broker.
    size_t furthest() const;
    int64_t imbalance_percent() const;
};

struct Shift {
    size_t from = 0;
    size_t to = 0;
    double wanted = 0;  // the amount that evens the two best
    double limit = 0;   // the amount must be less than this
    bool first = false;
};
/// Plans moves for the shift and returns the amount shifted, or 0.
using Shifter = std::function<double(const Shift&)>;

/// The first shift needs a broker outside the band and a clear gain, both
/// beyond the noise. Further shifts go on to half the band, so noise does not start the next plan.
void level_measured(Layout& layout, Load& load, const Shifter& shifter);

}  // namespace millrace::balancer
