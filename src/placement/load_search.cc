// src/placement/load_search.cc: visits each partition in turn, and takes its best step towards
// evenness.
//
// A step moves one replica, exchanges replicas or whole sets of two partitions, or gives one
// partition another set. Copies are always counted from the present assignment, so a later step can
// take an earlier one back.
#include <optional>
#include <tuple>

#include "millrace/base/rng.h"
#include "placement/load_sets.h"
#include "placement/load_state.h"

namespace millrace::placement {
namespace {

constexpr int kSweepsMax = 40;
constexpr int kDetoursMax = 4;
/// Above the rounding errors, and below the price of an empty copy.
constexpr double kLoadGainMin = 1e-9;
constexpr int64_t kStepsOfSwap = 8;
/// The partners that a visit tries on one broker, and the brokers, grow as far as the limit of
/// steps allows.
constexpr int64_t kPartnersMin = 16;
constexpr int64_t kPartnersMax = 512;
constexpr int64_t kLeadsMin = 3;
constexpr int64_t kLeadsMax = 64;
constexpr int64_t kStepsOfPartner = 400;  // over all sweeps
/// Make one price of the measures, for the search for a set. The step is then judged exactly.
constexpr double kTopicWeight = 1e2;
constexpr double kCountWeight = 1e5;
constexpr double kCopyWeight = 1e10;

enum class Pass : uint8_t {
    FillTopics,  // replicas of user topics from above their average count to below it, where their
                 // topic gains too
    Fill,        // the same, whatever becomes of the topic
    Exchange,    // all steps but a new set
    Any,         // all steps
    IgnoreCounts,  // single replicas and new sets, whatever becomes of the total counts
};

/// Lower is better. A step must be below kNoGain.
using Rank = std::tuple<int64_t, int64_t, double>;
constexpr Rank kNoGain{0, 0, -kLoadGainMin};

/// A replica that would help on another broker. `blocked`: it cannot go there alone.
struct Lead {
    Rank rank;
    int32_t out = 0;
    int32_t in = 0;
    bool blocked = false;
    auto operator<=>(const Lead&) const = default;
};

/// Partitions that are or were on a broker. Visits take turns through them.
struct Residents {
    std::vector<uint32_t> parts;
    size_t next = 0;
};

class LoadSearch {
  public:
    LoadSearch(LoadModel& model, const LoadRules& rules)
        : model_(model), rules_(rules), state_(model, rules), started_(state_.moves() > 0) {
        for (size_t part = 0; part < model.size(); ++part) {
            if (model.part(part).movable && (!rules.no_more_copies || state_.copies_of(part) > 0))
                order_.push_back(static_cast<uint32_t>(part));
        }
        // In the order of the input, the first topics would move as a whole.
        Rng rng(order_.size());
        for (size_t left = order_.size(); left > 1; --left)
            std::swap(order_[left - 1], order_[rng.below(left)]);
        const int64_t each = rules.steps_max / kStepsOfPartner / (std::ssize(order_) + 1);
        partners_ = static_cast<size_t>(std::clamp(each / kLeadsMin, kPartnersMin, kPartnersMax));
        leads_max_ = static_cast<size_t>(std::clamp(each / kPartnersMax, kLeadsMin, kLeadsMax));
    }

    Levelled run() {
        if (state_.targets().size() < 2 || order_.empty()) return result_;
        for (const int32_t b : state_.targets())
            user_replicas_ += state_.user_count(b);
        // Once a huge partition has moved, no single step shows that the smaller ones would have
        // done as well.
        const std::vector<uint32_t> all = order_;
        std::erase_if(order_, [this](size_t part) {
            return state_.is_huge(part) && state_.copies_of(part) == 0;
        });
        if (started_ && order_.size() < all.size()) descend(Pass::Exchange);
        order_ = all;
        descend(rules_.no_more_copies ? Pass::Any : Pass::Exchange);
        for (int i = 0; i < kDetoursMax && may_gain_by_detour() && try_detour(); ++i) {}
        result_.changed = !taken_.empty();
        return result_;
    }

  private:
    std::span<const int32_t> set(size_t part) const { return std::as_const(model_).planned(part); }
    bool may_go_on() const { return steps_ < rules_.steps_max; }
    bool fills() const { return pass_ == Pass::FillTopics || pass_ == Pass::Fill; }

    void descend(Pass last) {
        sweep(Pass::FillTopics);
        sweep(Pass::Fill);
        for (int i = 0; i < kSweepsMax && sweep(last); ++i) {}
    }

    /// Where both axes are tight, only partitions of equal replica count can exchange their places.
    bool may_gain_by_detour() const {
        if (state_.axes() < 2 || rules_.no_more_copies || (rules_.start_for_counts && !started_))
            return false;
        return std::ranges::any_of(
            order_, [this](size_t part) { return set(part).size() != set(order_[0]).size(); });
    }

    /// Evens topics and loads first and the counts afterwards. The result stays only if it is
    /// better.
    bool try_detour() {
        const auto before = std::tuple(result_, started_, taken_.size());
        survey();
        const std::pair spreads(users_.spread(), all_.spread());
        const double deviation = state_.deviation();
        total_ = {};
        for (int i = 0; i < kSweepsMax && sweep(Pass::IgnoreCounts); ++i) {}
        const size_t kept = std::get<size_t>(before);
        if (taken_.size() == kept) return false;
        descend(Pass::Any);
        const bool more_even = std::tuple(total_.both_counts(), total_.topics, total_.loads) <
                               Rank{0, 0, -deviation / 4 - kLoadGainMin};
        if (more_even && users_.spread() <= spreads.first &&
            (total_.users < 0 || all_.spread() <= spreads.second))
            return true;
        state_.undo(std::span(taken_).subspan(kept));
        taken_.resize(kept);
        std::tie(result_, started_, std::ignore) = before;
        return false;
    }

    /// True if it took a step.
    bool sweep(Pass pass) {
        pass_ = pass;
        survey();
        residents_.clear();
        const size_t before = taken_.size();
        for (auto part = order_.begin(); part != order_.end() && may_go_on(); ++part) {
            if (fills() && (users_.spread() < 2 || state_.moves() >= rules_.moves_max)) break;
            if (!fills() || !model_.part(*part).internal) visit(*part);
        }
        return taken_.size() > before;
    }

    void survey() {
        state_.survey();
        users_ = state_.count_range(&LoadState::user_count);
        all_ = state_.count_range(&LoadState::count);
        any_below_ =
            std::ranges::any_of(state_.targets(), [this](int32_t b) { return is_outside(b, -1); });
        steps_ += 2 * std::ssize(state_.targets());
    }

    bool is_outside(int32_t broker, int side) const {
        return state_.side(broker, kBytes) == side || state_.side(broker, kTraffic) == side;
    }

    void visit(size_t part) {
        best_.clear();
        best_rank_ = kNoGain;
        find_leads(part);
        bool blocked = false;
        size_t tried = 0;
        for (const Lead& lead : leads_) {
            blocked = blocked || lead.blocked;
            if (lead.blocked || (!best_.empty() && ++tried > leads_max_)) continue;
            step_.assign(1, {part, lead.out, lead.in});
            consider();
        }
        if (blocked && pass_ >= Pass::Any) consider_new_set(part);
        if (pass_ == Pass::Exchange || pass_ == Pass::Any) consider_exchanges(part);
        if (!best_.empty()) take_best();
    }

    /// The measures are convex. So a step gains only if one of its swaps does so to the first
    /// order.
    void find_leads(size_t part) {
        leads_.clear();
        ++steps_;
        for (const int32_t out : set(part)) {
            if (state_.is_target(out) && out != model_.part(part).kept) add_leads(part, out);
        }
        std::ranges::sort(leads_);
    }

    void add_leads(size_t part, int32_t out) {
        const int64_t brokers = std::ssize(state_.targets());
        const bool user = !model_.part(part).internal;
        const bool for_counts =
            pass_ != Pass::IgnoreCounts && (state_.count(out) - all_.fewest >= 2 ||
                                            (user && state_.user_count(out) - users_.fewest >= 2));
        if (fills() && (!for_counts || state_.user_count(out) * brokers <= user_replicas_)) return;
        const bool for_more = !fills() && (started_ || !rules_.start_for_counts);
        const int32_t* topic = state_.topic_counts(part);
        const bool moves = state_.copies_of(part) > 0;
        const bool for_topic = for_more && topic != nullptr && topic[out] >= 2 &&
                               (moves || state_.topic_is_uneven(part));
        const double slope = state_.slope(part, out);
        const bool for_loads = for_more && (started_ || any_below_ || is_outside(out, 1)) &&
                               (moves || state_.least_slope(part) < slope);
        if (!for_counts && !for_topic && !for_loads) return;
        steps_ += brokers;
        for (const int32_t in : state_.targets()) {
            const Rise rise{user ? state_.user_count(in) - state_.user_count(out) + 1 : 0,
                            state_.count(in) - state_.count(out) + 1};
            const int64_t counts = for_counts ? std::min<int64_t>(rise.both_counts(), 0) : 0;
            if (fills() && (rise.users >= 0 || state_.user_count(in) * brokers >= user_replicas_))
                continue;
            const int32_t topics = topic == nullptr ? 0 : topic[in] - topic[out] + 1;
            if (pass_ == Pass::FillTopics && topics > 0) continue;
            const double loads = for_loads ? state_.slope(part, in) - slope : 0;
            const bool helps_loads =
                loads < -kLoadGainMin && (started_ || is_outside(out, 1) || is_outside(in, -1));
            const bool helps_topic =
                for_topic && topics < 0 && (moves || state_.is_worth_a_copy({part, out, in}));
            // An exchange with an internal partition evens the user topics.
            const bool helps_users =
                !fills() && counts < 0 && rise.users < std::min<int64_t>(rise.counts, 0);
            const bool helps = helps_loads || helps_topic || helps_users;
            if ((counts == 0 && !helps) || has_member(set(part), in)) continue;
            steps_ += 2;
            const bool blocked = !state_.keeps_domains(part, out, in);
            if (blocked && (state_.axes() < 2 || (!helps && pass_ < Pass::Any))) continue;
            steps_ += kStepsOfSwap;
            leads_.push_back({{blocked ? 0 : counts,
                               helps_topic   ? topics
                               : helps_users ? -1
                                             : 0,
                               loads},
                              out,
                              in,
                              blocked});
        }
    }

    void consider_exchanges(size_t part) {
        std::array<size_t, 2> tried{};  // by Lead::blocked
        for (const Lead& lead : leads_) {
            // An exchange leaves the total counts as they are.
            if (std::get<0>(best_rank_) < 0 || std::get<1>(best_rank_) < 0 || !may_go_on()) return;
            if (std::get<1>(lead.rank) == 0 && std::get<2>(lead.rank) >= 0) continue;
            if (++tried[lead.blocked ? 1 : 0] > leads_max_) continue;
            if (residents_.empty()) find_residents();
            for (Residents& residents : residents_[static_cast<size_t>(lead.in)]) {
                for (size_t n = std::min(partners_, residents.parts.size()); n > 0; --n) {
                    residents.next = (residents.next + 1) % residents.parts.size();
                    consider_partner(part, lead, residents.parts[residents.next]);
                }
            }
        }
    }

    /// The replicas that are new to a broker have a list of their own: moving them on copies
    /// nothing more.
    void find_residents() {
        residents_.resize(model_.brokers.size());
        for (const uint32_t part : order_) {
            for (const int32_t b : set(part))
                add_resident(part, b);
        }
        steps_ += kStepsOfSwap * std::ssize(order_);
    }

    void add_resident(size_t part, int32_t broker) {
        residents_[static_cast<size_t>(broker)][state_.is_new(part, broker) ? 0 : 1]
            .parts.push_back(static_cast<uint32_t>(part));
    }

    void consider_partner(size_t part, const Lead& lead, size_t other) {
        steps_ += kStepsOfSwap;
        if (!has_member(set(other), lead.in) || has_member(set(other), lead.out)) return;
        if (!lead.blocked && state_.keeps_domains(other, lead.in, lead.out)) {
            step_.assign({{part, lead.out, lead.in}, {other, lead.in, lead.out}});
            consider();
            return;
        }
        if (state_.axes() < 2 || set(part).size() != set(other).size()) return;
        step_.clear();
        if (!add_swaps(part, set(other))) return;
        for (size_t i = step_.size(); i-- > 0;)
            step_.push_back({other, step_[i].in, step_[i].out});
        consider([&] {
            return state_.keeps_domains(set(part), set(other)) &&
                   state_.keeps_domains(set(other), set(part));
        });
    }

    /// The swaps that give the partition this set. False if one of their brokers is not a target.
    bool add_swaps(size_t part, std::span<const int32_t> to) {
        auto in = to.begin();
        for (const int32_t out : set(part)) {
            if (has_member(to, out)) continue;
            in = std::find_if(in, to.end(), [&](int32_t b) { return !has_member(set(part), b); });
            if (!state_.is_target(out) || !state_.is_target(*in)) return false;
            step_.push_back({part, out, *in++});
        }
        return !step_.empty();
    }

    void consider_new_set(size_t part) {
        const int32_t* topic = state_.topic_counts(part);
        std::vector<Offer> offers;
        for (const int32_t b : state_.targets()) {
            const int32_t own = has_member(set(part), b) ? 1 : 0;
            double price = state_.slope(part, b);
            if (topic != nullptr) price += kTopicWeight * (topic[b] - own);
            const int64_t above = model_.part(part).internal ? state_.count(b) - all_.fewest
                                                             : state_.user_count(b) - users_.fewest;
            if (pass_ != Pass::IgnoreCounts)
                price += kCountWeight * static_cast<double>(above - own);
            if (rules_.no_more_copies && state_.is_new(part, b)) price += kCopyWeight;
            if (b == model_.part(part).kept) price -= kCopyWeight;
            offers.push_back({price, b});
        }
        steps_ += kStepsOfSwap * std::ssize(offers);
        step_.clear();
        if (add_swaps(part, cheapest_set(state_, set(part), std::move(offers), steps_))) consider();
    }

    /// `topics_pay`: whether a gain of the topics may outrank the loads and the copies.
    Rank rank_of(const Rise& rise, bool topics_pay) const {
        const int64_t counts = pass_ == Pass::IgnoreCounts ? 0 : rise.both_counts();
        return {counts, counts < 0 || rise.topics > 0 || topics_pay ? rise.topics : 0, rise.loads};
    }

    /// What a step may not exceed, or make worse.
    struct Use {
        int32_t first_copies = 0;
        int32_t last_copies = 0;
        size_t moves = 0;
        int64_t bytes = 0;
    };

    Use use() const {
        return {state_.copies_of(step_.front().part), state_.copies_of(step_.back().part),
                state_.moves(), state_.bytes_copied()};
    }

    /// Keeps step_ if it is the best so far. `is_valid` is asked last, because most steps gain
    /// nothing.
    template <class IsValid = bool (*)()>
    void consider(IsValid is_valid = [] { return true; }) {
        steps_ += kStepsOfSwap * std::ssize(step_);
        for (const Swap& swap : step_) {
            if (swap.out == model_.part(swap.part).kept) return;
        }
        const Use before = use();
        const bool worth = std::ranges::any_of(
            step_, [this](const Swap& swap) { return state_.is_worth_a_copy(swap); });
        Rise rise;
        for (const Swap& swap : step_)
            rise += state_.apply(swap);
        const Rank rank = rank_of(rise, worth || state_.moves() <= before.moves);
        const bool better = rank < best_rank_ && is_allowed(before, rise);
        const bool no_budget = state_.bytes_copied() > std::max(before.bytes, rules_.bytes_max);
        const auto overfull = std::ranges::find_if(step_, [&](const Swap& swap) {
            return better && state_.is_new(swap.part, swap.in) && state_.is_overfull(swap.in);
        });
        const bool no_space = overfull != step_.end();
        state_.undo(step_);
        if (!better || !is_valid()) return;
        const Uneven cause = started_ ? result_.cause : cause_of(rank);
        if (!started_ && cause == Uneven::No) return;
        if (no_space) result_.lacked_space.insert(overfull->in);
        result_.lacked_budget = result_.lacked_budget || (no_budget && !no_space);
        if (no_space || no_budget) return;
        best_ = step_;
        best_rank_ = rank;
        best_cause_ = cause;
    }

    /// With step_ applied.
    bool is_allowed(const Use& before, const Rise& rise) const {
        const Use after = use();
        if (after.moves > std::max(before.moves, rules_.moves_max)) return false;
        if (rules_.no_more_copies &&
            (after.first_copies > before.first_copies || after.last_copies > before.last_copies))
            return false;
        // Internal topics move only for the counts: a move makes their coordinators reload.
        const bool copies_internal =
            (after.first_copies > before.first_copies &&
             model_.part(step_.front().part).internal) ||
            (after.last_copies > before.last_copies && model_.part(step_.back().part).internal);
        if (copies_internal && rise.both_counts() >= 0 && rise.topics >= 0) return false;
        // A step of several swaps can lower a sum of squares and yet widen the spread.
        const auto keeps_spreads = [&](const Swap& swap) {
            const auto within = [&](const CountRange& range, auto counted) {
                return (state_.*counted)(swap.out) >= range.fewest &&
                       (state_.*counted)(swap.in) <= range.most;
            };
            return within(users_, &LoadState::user_count) &&
                   (rise.users < 0 || within(all_, &LoadState::count));
        };
        return pass_ == Pass::IgnoreCounts || std::ranges::all_of(step_, keeps_spreads);
    }

    Uneven cause_of(const Rank& rank) const {
        if (std::get<0>(rank) < 0) return Uneven::Counts;
        if (rules_.start_for_counts) return Uneven::No;
        return std::get<1>(rank) < 0 ? Uneven::Topic : state_.clear_gain(step_, std::get<2>(rank));
    }

    void take_best() {
        if (!std::exchange(started_, true)) {
            result_.cause = best_cause_;
            result_.part = best_.front().part;
        }
        for (const Swap& swap : best_) {
            total_ += state_.apply(swap);
            taken_.push_back(swap);
            if (!residents_.empty()) add_resident(swap.part, swap.in);
        }
        survey();
    }

    LoadModel& model_;
    const LoadRules& rules_;
    LoadState state_;
    bool started_;  // else the first step needs a clear gain
    std::vector<uint32_t> order_;
    size_t partners_ = 0;
    size_t leads_max_ = 0;
    int64_t user_replicas_ = 0;

    Pass pass_ = Pass::Exchange;
    CountRange users_;
    CountRange all_;
    bool any_below_ = false;
    std::vector<std::array<Residents, 2>>
        residents_;  // by broker; filled when a sweep first needs it

    std::vector<Lead> leads_;
    std::vector<Swap> step_;
    std::vector<Swap> best_;
    Rank best_rank_ = kNoGain;
    Uneven best_cause_ = Uneven::No;

    std::vector<Swap> taken_;
    Rise total_;
    int64_t steps_ = 0;
    Levelled result_;
};

}  // namespace

Levelled level_load(LoadModel& model, const LoadRules& rules) {
    return LoadSearch(model, rules).run();
}

}  // namespace millrace::placement
