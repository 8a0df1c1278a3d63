// src/placement/load_sets.cc: branch and bound over the brokers, the cheapest first.
#include "placement/load_sets.h"

namespace millrace::placement {
namespace {

constexpr int64_t kOffersTriedMax = 5'000;

class CheapestSet {
  public:
    CheapestSet(const LoadState& state, std::span<const int32_t> planned, std::vector<Offer> offers)
        : state_(state),
          planned_(planned),
          offers_(std::move(offers)),
          caps_(state.axes()),
          best_(planned.begin(), planned.end()) {
        std::ranges::sort(offers_);
        for (const Offer& offer : offers_)
            best_price_ += has_member(planned, offer.broker) ? offer.price : 0;
        for (const int32_t b : planned) {
            if (!state.is_target(b)) chosen_.push_back(b);
            for (size_t axis = 0; axis < caps_.size(); ++axis)
                caps_[axis] = std::max(caps_[axis], in_domain_of(b, planned, axis));
        }
    }

    std::vector<int32_t> find(int64_t& steps) {
        extend(0, 0);
        steps += 2 * tried_;
        return std::move(best_);
    }

  private:
    int64_t in_domain_of(int32_t broker, std::span<const int32_t> set, size_t axis) const {
        return std::ranges::count(set, state_.domain(broker, axis),
                                  [&](int32_t b) { return state_.domain(b, axis); });
    }

    void extend(size_t first, double price) {
        const size_t missing = planned_.size() - chosen_.size();
        if (missing == 0) {
            if (!state_.keeps_domains(planned_, chosen_)) return;
            best_ = chosen_;
            best_price_ = price;
            return;
        }
        for (size_t i = first; i + missing <= offers_.size() && ++tried_ < kOffersTriedMax; ++i) {
            const Offer& offer = offers_[i];
            if (price + offer.price * static_cast<double>(missing) >= best_price_) return;
            bool within = true;
            for (size_t axis = 0; within && axis < caps_.size(); ++axis)
                within = in_domain_of(offer.broker, chosen_, axis) < caps_[axis];
            if (!within) continue;
            chosen_.push_back(offer.broker);
            extend(i + 1, price + offer.price);
            chosen_.pop_back();
        }
    }

    const LoadState& state_;
    const std::span<const int32_t> planned_;
    std::vector<Offer> offers_;
    std::vector<int64_t> caps_;  // by axis: the most replicas in one domain
    std::vector<int32_t> chosen_;
    std::vector<int32_t> best_;
    double best_price_ = 0;
    int64_t tried_ = 0;
};

}  // namespace

std::vector<int32_t> cheapest_set(const LoadState& state, std::span<const int32_t> planned,
                                  std::vector<Offer> offers, int64_t& steps) {
    return CheapestSet(state, planned, std::move(offers)).find(steps);
}

}  // namespace millrace::placement
