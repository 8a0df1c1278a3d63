// src/placement/picker.cc: the walk over what is kept and what is added.
#include "placement/picker.h"

#include <algorithm>
#include <map>

namespace millrace::placement {

Picker::Picker(const Model& model)
    : model_(model),
      has_soft_(model.hard != static_cast<int>(model.axis_count())),
      count_(model),
      prices_(model.ids.size(), 0.0),
      order_(model.targets),
      mark_(model.ids.size(), 0) {
    find_cells();
}

void Picker::find_cells() {
    constexpr size_t kLeastBrokers = 4;  // of a cell on average
    std::map<std::vector<int32_t>, size_t> numbers;
    cell_of_.assign(model_.ids.size(), 0);
    for (const Index b : model_.targets) {
        std::vector<int32_t> labels;
        for (size_t a = 0; a < model_.axis_count(); ++a)
            labels.push_back(model_.value_of(b, a));
        const size_t cell = numbers.emplace(std::move(labels), numbers.size()).first->second;
        cells_.resize(numbers.size());
        cells_[cell].push_back(b);
        cell_of_[static_cast<size_t>(b)] = cell;
    }
    if (cells_.size() * kLeastBrokers > model_.targets.size()) cells_.clear();
}

bool Picker::cheaper(Index a, Index b) const {
    const double x = prices_[static_cast<size_t>(a)];
    const double y = prices_[static_cast<size_t>(b)];
    return x != y ? x < y : a < b;
}

void Picker::sort_by_price(std::vector<Index>& brokers) const {
    // Nearly sorted from the last time: a handful of prices changed by a little.
    for (size_t i = 1; i < brokers.size(); ++i) {
        const Index one = brokers[i];
        size_t at = i;
        for (; at > 0 && cheaper(one, brokers[at - 1]); --at)
            brokers[at] = brokers[at - 1];
        brokers[at] = one;
    }
}

void Picker::sort() {
    for (std::vector<Index>& cell : cells_)
        sort_by_price(cell);
    is_sorted_ = false;
}

void Picker::sort(std::span<const Index> touched) {
    for (const Index b : touched) {
        if (!cells_.empty() && model_.usable(b))
            sort_by_price(cells_[cell_of_[static_cast<size_t>(b)]]);
    }
    is_sorted_ = false;
}

void Picker::start(const Part& part, const Rule& rule, int adds) {
    part_ = &part;
    rule_ = &rule;
    adds_ = adds;
    stack_.clear();
    price_ = 0;
    count_.start(rule);
    ++epoch_;
    for (const Index b : model_.now(part))
        mark_[static_cast<size_t>(b)] = epoch_;
    const int kept = part.want - adds;
    if (adds >= 0 && kept >= 0 && kept <= part.copies) keep(0, kept);
}

void Picker::keep(size_t from, int left) {
    const auto now = model_.now(*part_);
    if (left == 0) {
        for (size_t i = from; i < now.size(); ++i) {
            if (model_.is_fixed(*part_, now[i])) return;
        }
        const bool by_cells = adds_ == 1 && all_ == nullptr && !cells_.empty();
        if (adds_ > 0 && !by_cells && !is_sorted_) {
            sort_by_price(order_);
            is_sorted_ = true;
        }
        fill(0, adds_);
        return;
    }
    if (from + static_cast<size_t>(left) > now.size()) return;
    const Index b = now[from];
    const Role role = model_.role_of(b);
    if (role != Role::Leave && count_.allows(*rule_, b)) {
        const double before = price_;
        price_ += prices_[static_cast<size_t>(b)];
        stack_.push_back(b);
        count_.add(b);
        keep(from + 1, left - 1);
        count_.remove(b);
        stack_.pop_back();
        price_ = before;
    }
    if (!model_.is_fixed(*part_, b)) keep(from + 1, left);
}

void Picker::fill(size_t from, int left) {
    if (left == 0) {
        finish();
        return;
    }
    if (left == 1 && all_ == nullptr && !cells_.empty()) {
        fill_one(from == 0 ? -1 : order_[from - 1]);
        return;
    }
    for (size_t i = from; i + static_cast<size_t>(left) <= order_.size(); ++i) {
        const Index b = order_[i];
        const double price = prices_[static_cast<size_t>(b)];
        if (best_ != nullptr && best_->found()) {
            if (soft_loss() > best_->soft_loss) return;
            if (soft_loss() == best_->soft_loss && price_ + left * price >= best_->price) return;
        }
        if (all_ != nullptr && (all_->size() > limit_ || price_ + left * price > cap_)) return;
        if (mark_[static_cast<size_t>(b)] == epoch_) continue;
        if (disks_ != nullptr && !disks_->fits(b, part_->size)) continue;
        if (!count_.allows(*rule_, b)) continue;
        const double before = price_;
        count_.add(b);
        price_ += price;
        stack_.push_back(b);
        fill(i + 1, left - 1);
        stack_.pop_back();
        price_ = before;
        count_.remove(b);
    }
}

/// The last copy: what a walk over all that come behind `after` (-1: over all) would find.
void Picker::fill_one(Index after) {
    const bool soft = has_soft_ && !ignore_soft_;
    Index best = -1;
    int32_t least = 0;
    for (const std::vector<Index>& cell : cells_) {
        const Index first = cell.front();
        if (!soft && ((best >= 0 && !cheaper(first, best)) ||
                      price_ + prices_[static_cast<size_t>(first)] >= best_->price))
            continue;
        if (!count_.allows(*rule_, first)) continue;
        const auto at = std::find_if(cell.begin(), cell.end(), [this, after](Index b) {
            return mark_[static_cast<size_t>(b)] != epoch_ && (after < 0 || cheaper(after, b)) &&
                   (disks_ == nullptr || disks_->fits(b, part_->size));
        });
        if (at == cell.end()) continue;
        int32_t loss = 0;
        if (soft) {
            count_.add(*at);
            loss = soft_loss();
            count_.remove(*at);
        }
        if (best >= 0 && (loss > least || (loss == least && !cheaper(*at, best)))) continue;
        best = *at;
        least = loss;
    }
    if (best < 0) return;
    const double before = price_;
    count_.add(best);
    price_ += prices_[static_cast<size_t>(best)];
    stack_.push_back(best);
    finish();
    stack_.pop_back();
    price_ = before;
    count_.remove(best);
}

void Picker::finish() {
    if (all_ != nullptr) {
        if (price_ > cap_) return;
        if (all_->size() <= limit_) all_->push_back({stack_, soft_loss(), price_});
        return;
    }
    const bool better = soft_loss() < best_->soft_loss ||
                        (soft_loss() == best_->soft_loss && price_ < best_->price);
    if (!better) return;
    best_->set = stack_;
    best_->soft_loss = soft_loss();
    best_->price = price_;
}

void Picker::improve(const Part& part, const Rule& rule, int adds, Pick& pick) {
    best_ = &pick;
    all_ = nullptr;
    start(part, rule, adds);
}

bool Picker::gather(const Part& part, const Rule& rule, int adds, size_t limit,
                    std::vector<Pick>& all) {
    best_ = nullptr;
    all_ = &all;
    limit_ = limit;
    start(part, rule, adds);
    all_ = nullptr;
    if (all.size() <= limit) return true;
    all.resize(limit);
    return false;
}

int Picker::least_adds(const Part& part, const Rule& rule, int adds, Pick& pick) {
    for (; adds <= part.want; ++adds) {
        improve(part, rule, adds, pick);
        if (pick.found()) return adds;
    }
    return -1;
}

}  // namespace millrace::placement
