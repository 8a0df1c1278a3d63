// src/balancer/levelling.cc: the order in which pairs of brokers are tried.
#include "balancer/levelling.h"

#include <cmath>

namespace millrace::balancer {
namespace {

class PairSearch {
  public:
    PairSearch(Layout& layout, Load& load, const Shifter& shifter)
        : layout_(layout),
          load_(load),
          shifter_(shifter),
          order_(load.brokers),
          failed_(layout.nodes.size() * layout.nodes.size()) {}

    /// Makes one shift. `limit_of(from, to)` is not positive for a pair that is even enough.
    template <class LimitOf>
    bool shift(bool first, const LimitOf& limit_of) {
        std::vector<double>& of = load_.of;
        std::sort(order_.begin(), order_.end(),
                  [&](size_t a, size_t b) { return std::pair(of[a], a) < std::pair(of[b], b); });
        for (size_t high = order_.size(); high-- > 0;) {
            for (size_t low = 0; low < high; ++low) {
                if (!layout_.step()) return false;
                const size_t from = order_[high];
                const size_t to = order_[low];
                const double limit = limit_of(from, to);
                if (limit <= 0 || failed_[from * of.size() + to]) continue;
                const double amount = shifter_({from, to, wanted(from, to), limit, first});
                if (amount <= 0) {
                    failed_[from * of.size() + to] = true;
                    continue;
                }
                of[from] -= amount;
                of[to] += amount;
                return true;
            }
        }
        return false;
    }

  private:
    /// Neither broker should cross the average, unless both are on one side of it.
    double wanted(size_t from, size_t to) const {
        const double above = load_.of[from] - load_.average;
        const double below = load_.average - load_.of[to];
        return above > 0 && below > 0 ? std::min(above, below) : (above + below) / 2;
    }

    Layout& layout_;
    Load& load_;
    const Shifter& shifter_;
    Set order_;
    std::vector<bool> failed_;
};

}  // namespace

void Load::measure(const Settings& settings, double least_band) {
    double sum = 0;
    for (const size_t n : brokers)
        sum += of[n];
    average = brokers.empty() ? 0 : sum / static_cast<double>(brokers.size());
    band = std::max(average * settings.imbalance_percent / 100, least_band);
}

size_t Load::furthest() const {
    return *std::max_element(brokers.begin(), brokers.end(), [this](size_t a, size_t b) {
        return std::abs(of[a] - average) < std::abs(of[b] - average);
    });
}

int64_t Load::imbalance_percent() const {
    if (average <= 0) return 0;
    return std::llround(std::abs(of[furthest()] - average) * 100 / average);
}

void level_measured(Layout& layout, Load& load, const Shifter& shifter) {
    const auto limit_of = [&](size_t from, size_t to, double band, double noise_weight) {
        const double from_noise = noise_weight * load.noise[from];
        const double to_noise = noise_weight * load.noise[to];
        const bool outside = load.of[from] - from_noise > load.average + band ||
                             load.of[to] + to_noise < load.average - band;
        return outside ? load.of[from] - load.of[to] - band / 2 - from_noise - to_noise : 0.0;
    };
    const auto strictly = [&](size_t from, size_t to) { return limit_of(from, to, load.band, 1); };
    if (!PairSearch(layout, load, shifter).shift(true, strictly)) return;
    const auto further = [&](size_t from, size_t to) {
        return limit_of(from, to, load.band / 2, 0);
    };
    PairSearch search(layout, load, shifter);
    while (search.shift(false, further)) {}
}

}  // namespace millrace::balancer
