// src/placement/load_sets.h: the cheapest replica set of one partition that is as separated as its
// planned one.
#pragma once

#include "placement/load_state.h"

namespace millrace::placement {

struct Offer {
    double price = 0;
    int32_t broker = 0;
    auto operator<=>(const Offer&) const = default;
};

/// `offers` has every target. Members of `planned` that are not targets stay. The search is
/// bounded, and adds its work to `steps`. The result is `planned` if nothing is cheaper.
std::vector<int32_t> cheapest_set(const LoadState& state, std::span<const int32_t> planned,
                                  std::vector<Offer> offers, int64_t& steps);

}  // namespace millrace::placement
