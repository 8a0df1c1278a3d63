// src/placement/load_state.cc: the measures of evenness, kept up to date while replicas move.
#include "placement/load_state.h"

#include <cmath>

namespace millrace::placement {
namespace {

/// Deviations below these are always within the tolerance.
constexpr Amounts kTrivialLoad = {64 << 10, 256 << 10};
/// The price of a byte, as a share of the tolerance. A move stops a tenth of the tolerance short of
/// its aim.
constexpr double kPricePerTolerance = 0.2;
/// Decides between plans that copy the same bytes.
constexpr double kPriceOfCopy = 1e-8;
/// Traffic weighs less than bytes, and only linearly beyond the knee. A partition that alone
/// exceeds the average therefore does not make the bytes uneven.
constexpr double kTrafficWeight = 0.25;
constexpr double kTrafficKnee = 0.1;
/// Beside a partition that alone exceeds the average, traffic stays uneven. Steps that barely pay
/// for their copies must not start a plan whenever the measurements vary.
constexpr double kTrafficGainPerPrice = 3;
/// Beyond this share of a broker's average bytes, the price grows with the square. Otherwise a
/// partition that outweighs all the others would move for a small gain, and only reverse the
/// imbalance.
constexpr double kHugeShare = 0.25;
/// The step that starts a plan moves at most this many bytes for each byte that it evens out.
constexpr double kMovedPerShiftedMax = 5;
/// Topics times brokers. The spread of further topics does not count.
constexpr size_t kTopicCellsMax = 32'000'000;
constexpr int32_t kTopicGapTolerated = 2;

Amounts amounts_of(const LoadPart& part) {
    return {static_cast<double>(part.bytes), static_cast<double>(part.traffic)};
}

}  // namespace

void LoadModel::add(const LoadPart& part, std::span<const int32_t> now,
                    std::span<const int32_t> planned) {
    parts_.push_back({part, sets_.size(), static_cast<uint16_t>(now.size()),
                      static_cast<uint16_t>(planned.size())});
    sets_.insert(sets_.end(), now.begin(), now.end());
    sets_.insert(sets_.end(), planned.begin(), planned.end());
}

int64_t space_in_dirs(std::span<const int64_t> free, int64_t largest) {
    // Each replica goes to the emptiest directory, so no directory wastes more than the largest
    // one.
    int64_t most = -1;
    int64_t sum = -1;
    for (const int64_t bytes : free) {
        most = std::max(most, bytes);
        if (bytes > largest)
            sum = std::min(std::max<int64_t>(sum, 0), kUnlimitedBytes - bytes) + (bytes - largest);
    }
    return free.empty() ? kUnlimitedBytes : std::max(most, sum);
}

LoadState::LoadState(LoadModel& model, const LoadRules& rules)
    : model_(model),
      rules_(rules),
      tolerance_(std::max(rules.tolerance_percent, 1) / 100.0),
      axes_(model.brokers.empty() ? 0 : model.brokers.front().domains.size()),
      held_(model.brokers.size()),
      copies_(model.size()) {
    for (size_t b = 0; b < model.brokers.size(); ++b) {
        if (model.brokers[b].target) targets_.push_back(static_cast<int32_t>(b));
        domains_.insert(domains_.end(), model.brokers[b].domains.begin(),
                        model.brokers[b].domains.end());
    }
    for (size_t part = 0; part < model.size(); ++part) {
        for (const int32_t b : model.planned(part))
            add(part, b, 1);
    }
    for (const size_t kind : {kBytes, kTraffic}) {
        for (const int32_t b : targets_)
            average_[kind] += at(b).load[kind] / static_cast<double>(targets_.size());
        const double unit = std::max(average_[kind], kTrivialLoad[kind] / tolerance_);
        per_unit_[kind] = 1 / unit;
        band_[kind] = std::max(unit * tolerance_, rules.least_deviation[kind]);
    }
    count_topics();
}

void LoadState::count_topics() {
    std::vector<int32_t> partitions;
    for (size_t part = 0; part < model_.size(); ++part) {
        if (topic_of(part) >= partitions.size()) partitions.resize(topic_of(part) + 1);
        ++partitions[topic_of(part)];
    }
    row_of_.assign(partitions.size(), kNoRow);
    uneven_.assign(partitions.size(), rules_.tolerate_topics ? 0 : 1);
    size_t cells = 0;
    for (size_t topic = 0; topic < partitions.size() && cells < kTopicCellsMax; ++topic) {
        if (partitions[topic] < 2) continue;
        row_of_[topic] = cells;
        cells += held_.size();
    }
    rows_.assign(cells, 0);
    for (size_t part = 0; part < model_.size(); ++part) {
        const size_t row = row_of_[topic_of(part)];
        if (row == kNoRow) continue;
        for (const int32_t b : model_.planned(part))
            ++rows_[row + static_cast<size_t>(b)];
    }
    for (size_t topic = 0; topic < partitions.size() && !targets_.empty(); ++topic) {
        if (row_of_[topic] == kNoRow || !rules_.tolerate_topics) continue;
        const auto count_on = [&](int32_t b) {
            return rows_[row_of_[topic] + static_cast<size_t>(b)];
        };
        const auto [low, high] = std::ranges::minmax(targets_, {}, count_on);
        uneven_[topic] = is_beyond_tolerance(count_on(high), count_on(low)) ? 1 : 0;
    }
}

bool LoadState::is_beyond_tolerance(int32_t more, int32_t fewer) const {
    return more - fewer > kTopicGapTolerated && more - fewer > tolerance_ * (more + fewer);
}

bool LoadState::is_worth_a_copy(const Swap& swap) const {
    const int32_t* counts = topic_counts(swap.part);
    return counts != nullptr &&
           (!rules_.tolerate_topics || is_beyond_tolerance(counts[swap.out], counts[swap.in]));
}

CountRange LoadState::count_range(int64_t (LoadState::*counted)(int32_t) const) const {
    const auto count_on = [&](int32_t b) { return (this->*counted)(b); };
    const auto [low, high] = std::ranges::minmax(targets_, {}, count_on);
    return {count_on(low), count_on(high)};
}

const int32_t* LoadState::topic_counts(size_t part) const {
    const size_t row = row_of_[topic_of(part)];
    return row == kNoRow ? nullptr : &rows_[row];
}

bool LoadState::is_huge(size_t part) const {
    return static_cast<double>(model_.part(part).bytes) * per_unit_[kBytes] > kHugeShare;
}

bool LoadState::is_overfull(int32_t broker) const {
    return at(broker).incoming > model_.brokers[static_cast<size_t>(broker)].space;
}

/// The signed deviation beyond half the tolerance, as a share of the average.
double LoadState::excess(double load, size_t kind) const {
    const double share = (load - average_[kind]) * per_unit_[kind];
    return share - std::clamp(share, -tolerance_ / 2, tolerance_ / 2);
}

double LoadState::penalty(const Amounts& load) const {
    const double bytes = excess(load[kBytes], kBytes);
    const double traffic = std::abs(excess(load[kTraffic], kTraffic));
    const double below_knee = std::min(traffic, kTrafficKnee);
    return bytes * bytes + kTrafficWeight * below_knee * (2 * traffic - below_knee);
}

double LoadState::gradient(int32_t broker, size_t kind) const {
    const double beyond = excess(at(broker).load[kind], kind);
    return 2 * per_unit_[kind] *
           (kind == kBytes ? beyond
                           : kTrafficWeight * std::clamp(beyond, -kTrafficKnee, kTrafficKnee));
}

double LoadState::price(size_t part) const {
    const double share = static_cast<double>(model_.part(part).bytes) * per_unit_[kBytes];
    const double huge = std::max(share - kHugeShare, 0.0);
    return kPricePerTolerance * tolerance_ * share + huge * huge + kPriceOfCopy;
}

double LoadState::slope(size_t part, int32_t broker) const {
    const Amounts amounts = amounts_of(model_.part(part));
    return amounts[kBytes] * gradient(broker, kBytes) +
           amounts[kTraffic] * gradient(broker, kTraffic) +
           (is_new(part, broker) ? price(part) : 0);
}

double LoadState::least_slope(size_t part) const {
    const Amounts amounts = amounts_of(model_.part(part));
    return amounts[kBytes] * least_gradient_[kBytes] +
           amounts[kTraffic] * least_gradient_[kTraffic] + price(part);
}

double LoadState::deviation() const {
    double sum = 0;
    for (const int32_t b : targets_)
        sum += penalty(at(b).load);
    return sum;
}

void LoadState::survey() {
    least_gradient_ = {};
    for (const int32_t b : targets_) {
        for (const size_t kind : {kBytes, kTraffic})
            least_gradient_[kind] = std::min(least_gradient_[kind], gradient(b, kind));
    }
}

int LoadState::side(int32_t broker, size_t kind) const {
    const double deviation = at(broker).load[kind] - average_[kind];
    if (std::abs(deviation) <=
        band_[kind] + model_.brokers[static_cast<size_t>(broker)].noise[kind])
        return 0;
    return deviation > 0 ? 1 : -1;
}

Uneven LoadState::clear_gain(std::span<const Swap> swaps, double loads) const {
    double prices = 0;
    for (const Swap& swap : swaps)
        prices += price(swap.part);
    const LoadPart& first = model_.part(swaps.front().part);
    const LoadPart back =
        swaps.back().part == swaps.front().part ? LoadPart{} : model_.part(swaps.back().part);
    const double least_bytes =
        std::max({kTrivialLoad[kBytes], first.swing + back.swing,
                  static_cast<double>(first.bytes + back.bytes) / kMovedPerShiftedMax});
    for (const size_t kind : {kBytes, kTraffic}) {
        if (kind == kTraffic && -loads < kTrafficGainPerPrice * prices) break;
        const double amount = amounts_of(first)[kind] - amounts_of(back)[kind];
        if (kind == kBytes && std::abs(amount) < least_bytes) continue;
        bool outside = false;
        double rise = 0;  // of the sum of squares, with a margin for each amount that is shifted
        for (const Swap& swap : swaps) {
            if (swap.part != swaps.front().part) continue;
            const double margin = band_[kind] / 2 +
                                  model_.brokers[static_cast<size_t>(swap.out)].noise[kind] +
                                  model_.brokers[static_cast<size_t>(swap.in)].noise[kind];
            rise += amount * (at(swap.in).load[kind] - at(swap.out).load[kind] + amount) +
                    std::abs(amount) * margin;
            outside =
                outside || side(swap.out, kind) * amount > 0 || side(swap.in, kind) * amount < 0;
        }
        if (outside && rise < 0) return kind == kBytes ? Uneven::Bytes : Uneven::Traffic;
    }
    return Uneven::No;
}

bool LoadState::keeps_domains(size_t part, int32_t out, int32_t in) const {
    for (size_t axis = 0; axis < axes_; ++axis) {
        const int32_t from = domain(out, axis);
        const int32_t to = domain(in, axis);
        if (from == to) continue;
        if (to == kNoLabel) return false;
        int32_t crowding = 0;
        for (const int32_t other : std::as_const(model_).planned(part)) {
            if (other != out)
                crowding +=
                    (domain(other, axis) == to ? 1 : 0) - (domain(other, axis) == from ? 1 : 0);
        }
        if (crowding > 0) return false;
    }
    return true;
}

bool LoadState::keeps_domains(std::span<const int32_t> before,
                              std::span<const int32_t> after) const {
    for (size_t axis = 0; axis < axes_; ++axis) {
        // By k: the change in the number of domains that have more than k of the replicas.
        std::array<int8_t, kMaxReplicationFactor> change{};
        int32_t labelled = 0;
        const auto tally = [&](std::span<const int32_t> set, int8_t sign) {
            for (size_t i = 0; i < set.size(); ++i) {
                const int32_t value = domain(set[i], axis);
                labelled += value == kNoLabel ? 0 : sign;
                const auto k = std::ranges::count(set.first(i), value,
                                                  [&](int32_t b) { return domain(b, axis); });
                change[static_cast<size_t>(k)] =
                    static_cast<int8_t>(change[static_cast<size_t>(k)] + sign);
            }
        };
        tally(before, -1);
        tally(after, 1);
        int32_t sum = 0;
        for (size_t k = 0; k < after.size(); ++k) {
            sum += change[k];
            if (sum < 0 || labelled < 0) return false;
        }
    }
    return true;
}

/// Returns the price of the copy, or 0 if the broker has the replica already.
double LoadState::add(size_t part, int32_t broker, int32_t sign) {
    const LoadPart& load = model_.part(part);
    Held& held = held_[static_cast<size_t>(broker)];
    held.count += sign;
    held.user_count += load.internal ? 0 : sign;
    held.load[kBytes] += static_cast<double>(sign * load.bytes);
    held.load[kTraffic] += static_cast<double>(sign * load.traffic);
    if (!is_new(part, broker)) return 0;
    held.incoming += sign * load.bytes;
    bytes_copied_ += sign * load.bytes;
    moves_ -= copies_[part] > 0 ? 1 : 0;
    copies_[part] += sign;
    moves_ += copies_[part] > 0 ? 1 : 0;
    return price(part);
}

Rise LoadState::apply(const Swap& swap) {
    Rise rise;
    if (!model_.part(swap.part).internal)
        rise.users = user_count(swap.in) - user_count(swap.out) + 1;
    rise.counts = count(swap.in) - count(swap.out) + 1;
    if (const size_t row = row_of_[topic_of(swap.part)]; row != kNoRow)
        rise.topics = ++rows_[row + static_cast<size_t>(swap.in)] -
                      rows_[row + static_cast<size_t>(swap.out)]--;
    const double before = penalty(at(swap.out).load) + penalty(at(swap.in).load);
    rise.loads -= add(swap.part, swap.out, -1);
    rise.loads += add(swap.part, swap.in, 1);
    rise.loads += penalty(at(swap.out).load) + penalty(at(swap.in).load) - before;
    *std::ranges::find(model_.planned(swap.part), swap.out) = swap.in;
    return rise;
}

void LoadState::undo(std::span<const Swap> swaps) {
    for (auto swap = swaps.rbegin(); swap != swaps.rend(); ++swap)
        apply({swap->part, swap->in, swap->out});
}

}  // namespace millrace::placement
