// src/balancer/layout.cc: loads the cluster, checks moves and keeps the counts.
#include "balancer/layout.h"

#include <array>
#include <cmath>
#include <iterator>
#include <map>

#include "balancer/waits.h"
#include "millrace/placement/planner.h"

namespace millrace::balancer {
namespace {

// Larger reported values are cut, so that no sum overflows.
constexpr int64_t kPartitionBytesMax = int64_t{1} << 44;
constexpr int64_t kDiskBytesMax = int64_t{1} << 60;
/// The gap below the high-water mark. Without it, evening out would undo a disk plan.
constexpr int32_t kFillGapPercent = 5;
/// Sizes that grow and drop by s vary by 0.29 s. This covers 3.5 such deviations each way.
constexpr double kReservedSwings = 2;
/// One large deletion looks like a swing too, and must not block a directory.
constexpr int64_t kReservePercentMax = 10;
/// A broker is catching up while more than one in this many of its replicas are out of sync.
constexpr int64_t kLaggingOneIn = 10;

bool is_valid(const std::vector<int32_t>& replicas) {
    if (replicas.empty() || replicas.size() > placement::kMaxReplicationFactor) return false;
    for (auto at = replicas.begin(); at != replicas.end(); ++at) {
        if (*at < 0 || std::find(replicas.begin(), at, *at) != at) return false;
    }
    return true;
}

bool is_excluded(const std::string& topic, const std::vector<std::string>& patterns) {
    return std::any_of(patterns.begin(), patterns.end(), [&](std::string_view pattern) {
        if (!pattern.ends_with('*')) return topic == pattern;
        return topic.starts_with(pattern.substr(0, pattern.size() - 1));
    });
}

bool in_isr(const Partition& partition, int32_t id) {
    return std::find(partition.isr.begin(), partition.isr.end(), id) != partition.isr.end();
}

template <class Keep>
Set only(SetView set, const Keep& keep) {
    Set kept;
    std::copy_if(set.begin(), set.end(), std::back_inserter(kept), keep);
    return kept;
}

}  // namespace

int64_t Dir::space(int32_t percent) const {
    if (source->capacity_bytes <= 0) return 2 * kDiskBytesMax - used;
    const int64_t capacity = std::min(source->capacity_bytes, kDiskBytesMax);
    return capacity / 100 * percent + capacity % 100 * percent / 100 - used;
}

Layout::Layout(const Input& input) : settings(input.settings) {
    load_brokers(input.cluster);
    for (const size_t n : targets)
        nodes[n].emptied = input.memory.is_emptied(nodes[n].id);
    open_emptied(false);
    load_domains();
    size_t total = 0;
    for (const Topic& topic : input.cluster.topics)
        total += topic.partitions.size();
    parts.reserve(total);
    for (const Topic& topic : input.cluster.topics)
        load_topic(topic, input);
    for (Node& node : nodes) {
        node.unready =
            node.up && (!node.broker->reported || node.lagging * kLaggingOneIn > node.replicas);
    }
}

void Layout::load_brokers(const Cluster& cluster) {
    std::map<int32_t, const Broker*> by_id;
    for (const Broker& broker : cluster.brokers) {
        if (broker.id >= 0) by_id.emplace(broker.id, &broker);
    }
    for (const Topic& topic : cluster.topics) {
        for (const Partition& partition : topic.partitions) {
            if (!is_valid(partition.replicas)) continue;
            for (const int32_t id : partition.replicas)
                by_id.try_emplace(id, nullptr);
        }
    }
    for (const auto& [id, broker] : by_id) {
        ids_.push_back(id);
        Node& node = nodes.emplace_back();
        node.id = id;
        node.broker = broker;
        if (broker == nullptr) continue;
        bool open = broker->dirs.empty();
        for (const Directory& dir : broker->dirs) {
            node.dirs.push_back({&dir, std::clamp<int64_t>(dir.used_bytes, 0, kDiskBytesMax), 0});
            open = open || !dir.cordoned;
        }
        node.up = broker->up;
        if (node.up) view_.living[id] = broker->rack;
        node.target = broker->up && open && !broker->cordoned && !broker->maintenance;
        if (node.target) targets.push_back(nodes.size() - 1);
    }
}

bool Layout::open_emptied(bool open) {
    targets.clear();
    for (size_t n = 0; n < nodes.size(); ++n) {
        if (nodes[n].emptied) nodes[n].target = open;
        if (nodes[n].target) targets.push_back(n);
    }
    return std::ranges::any_of(nodes, &Node::emptied);
}

void Layout::load_domains() {
    std::vector<placement::Broker> living;
    for (const Node& node : nodes) {
        if (node.up) living.emplace_back().labels = placement::labels_of_rack(node.broker->rack);
    }
    const bool any_label = std::any_of(living.begin(), living.end(),
                                       [](const auto& broker) { return !broker.labels.empty(); });
    axes = placement::axes_of_labels(living);
    domains_.assign(nodes.size() * axes.size(), kNoDomain);
    std::map<placement::Label, size_t> numbers;
    for (size_t n = 0; n < nodes.size(); ++n) {
        if (nodes[n].broker == nullptr) continue;
        const auto labels = placement::labels_of_rack(nodes[n].broker->rack);
        for (size_t axis = 0; axis < axes.size(); ++axis) {
            size_t& value = domains_[n * axes.size() + axis];
            for (const placement::Label& label : labels) {
                if (label.first == axes[axis])
                    value = numbers.emplace(label, numbers.size() + 1).first->second;
            }
            if (value == kNoDomain && any_label && nodes[n].up) unlabelled = nodes[n].id;
        }
    }
    std::map<std::vector<size_t>, size_t> cells;
    for (size_t n = 0; n < nodes.size(); ++n) {
        const auto first = domains_.begin() + static_cast<std::ptrdiff_t>(n * axes.size());
        std::vector<size_t> key(first, first + std::ssize(axes));
        cell_of_.push_back(cells.emplace(std::move(key), cells.size()).first->second);
    }
    cell_count_ = cells.size();
}

void Layout::load_topic(const Topic& topic, const Input& input) {
    const bool internal = placement::is_internal_topic(topic.name);
    const bool excluded = is_excluded(topic.name, settings.excluded_topics);
    for (const Partition& partition : topic.partitions) {
        if (!is_valid(partition.replicas)) continue;
        Part& part = parts.emplace_back();
        part.topic = &topic;
        part.source = &partition;
        part.first = sets_.size();
        part.size = std::clamp<int64_t>(partition.size_bytes, 0, kPartitionBytesMax);
        part.internal = internal;
        part.excluded = excluded;
        part.placed = input.memory.is_placed(topic.name, partition.index);
        if (const auto& setbacks = input.setbacks.partitions; !setbacks.empty()) {
            const auto found = setbacks.find({topic.name, partition.index});
            if (found != setbacks.end()) part.setback = &found->second;
        }
        part.pinned = input.memory.pins(topic.name, partition) ||
                      wait_after_setback(input, part, Goal::Separation).has_value();
        load_replicas(part);
        count(part, 1);
    }
}

void Layout::load_replicas(Part& part) {
    const Partition& partition = *part.source;
    const bool has_target =
        std::any_of(partition.replicas.begin(), partition.replicas.end(),
                    [&](int32_t id) { return !has_id(partition.removing, id); });
    part.healthy = partition.leader >= 0 && !partition.reassigning;
    for (const int32_t id : partition.replicas) {
        const size_t n = node_of(id);
        Node& node = nodes[n];
        node.used = true;
        const bool in_sync = in_isr(partition, id);
        part.healthy = part.healthy && node.up && in_sync;
        const bool removed = has_target && has_id(partition.removing, id);
        Dir* dir = in_sync && !partition.reassigning ? nullptr : dir_of(part, n);
        if (dir != nullptr && (removed || has_id(partition.changing_dirs, id)))
            dir->leaving += part.size;
        if (removed) continue;
        sets_.push_back(n);
        node.parts.push_back(parts.size() - 1);
        ++part.copies;
        if (!in_sync && partition.leader >= 0 && !has_id(partition.adding, id) &&
            !has_id(partition.offline, id) && (dir == nullptr || !dir->source->full))
            ++node.lagging;
    }
}

size_t Layout::node_of(int32_t id) const {
    return static_cast<size_t>(std::lower_bound(ids_.begin(), ids_.end(), id) - ids_.begin());
}

Set Layout::replaced(const Part& part, size_t out, size_t in) const {
    Set to(set(part).begin(), set(part).end());
    std::replace(to.begin(), to.end(), out, in);
    return to;
}

Set Layout::in_order(const Part& part, SetView members) const {
    const SetView now = set(part);
    const Set adding = only(members, [&](size_t n) { return !has(now, n); });
    Set to(now.begin(), now.end());
    auto next = adding.begin();
    for (size_t& n : to) {
        if (!has(members, n)) n = *next++;
    }
    return to;
}

Dir* Layout::dir_of(const Part& part, size_t node) {
    std::vector<Dir>& dirs = nodes[node].dirs;
    const Partition& partition = *part.source;
    if (dirs.size() == 1) return has_id(partition.offline, nodes[node].id) ? nullptr : dirs.data();
    for (size_t slot = 0; slot < std::min(partition.replicas.size(), partition.dirs.size());
         ++slot) {
        const int16_t dir = partition.dirs[slot];
        if (partition.replicas[slot] == nodes[node].id && dir >= 0 && dir < std::ssize(dirs))
            return &dirs[static_cast<size_t>(dir)];
    }
    return nullptr;
}

int32_t Layout::fill_percent() const {
    return std::max(settings.high_water_percent - kFillGapPercent, settings.high_water_percent / 2);
}

void Layout::reserve_for_swings() {
    for (size_t n = 0; n < nodes.size(); ++n) {
        std::vector<Dir>& dirs = nodes[n].dirs;
        std::vector<double> sums(dirs.size());
        std::vector<double> squares(dirs.size());
        for (const size_t at : nodes[n].parts) {
            const double swing = parts[at].size_swing;
            const Dir* dir = swing > 0 ? dir_of(parts[at], n) : nullptr;
            if (dir == nullptr) continue;
            sums[static_cast<size_t>(dir - dirs.data())] += swing;
            squares[static_cast<size_t>(dir - dirs.data())] += swing * swing;
        }
        for (size_t d = 0; d < dirs.size(); ++d) {
            const int64_t most =
                std::max<int64_t>(dirs[d].source->capacity_bytes, 0) / 100 * kReservePercentMax;
            dirs[d].reserve = static_cast<int64_t>(std::min(
                {sums[d], kReservedSwings * std::sqrt(squares[d]), static_cast<double>(most)}));
        }
    }
}

Separation Layout::compare(SetView before, SetView after) const {
    Separation result = Separation::Same;
    for (size_t axis = 0; axis < axes.size(); ++axis) {
        // By k: the change in the number of domains that have more than k of the replicas.
        std::array<int8_t, placement::kMaxReplicationFactor> change{};
        int32_t labelled = 0;
        const auto add = [&](SetView set, int8_t sign) {
            for (size_t i = 0; i < set.size(); ++i) {
                labelled += domain(set[i], axis) == kNoDomain ? 0 : sign;
                size_t k = 0;
                for (size_t j = 0; j < i; ++j)
                    k += domain(set[j], axis) == domain(set[i], axis) ? 1 : 0;
                change[k] = static_cast<int8_t>(change[k] + sign);
            }
        };
        add(before, -1);
        add(after, 1);
        if (labelled < 0) return Separation::Lower;
        int32_t sum = 0;
        for (size_t k = 0; k < std::max(before.size(), after.size()); ++k) {
            sum += change[k];
            if (sum < 0) return Separation::Lower;
            if (sum > 0) result = Separation::Higher;
        }
    }
    return result;
}

bool Layout::may_take_place(const Part& part, SetView to) const {
    const Partition& partition = *part.source;
    plans::PlannedMove move;
    move.replaces = true;
    for (const size_t n : to)
        move.to.push_back(nodes[n].id);
    view_.replicas[move.partition] = partition.replicas;
    view_.isr[move.partition] = partition.isr;
    view_.ongoing[move.partition] = {partition.replicas, partition.adding, partition.removing};
    return !plans::unsafe_reason(move, view_);
}

bool Layout::is_safe(const Part& part, SetView to) const {
    const SetView now = set(part);
    if (to.size() != now.size()) return false;
    const auto keeps = [&](const auto& counts) {
        return compare(only(now, counts), only(to, counts)) != Separation::Lower;
    };
    if (part.healthy) return compare(now, to) != Separation::Lower;
    // A replica that a reassignment removes may stay only if it works.
    for (const size_t n : to) {
        if (has(now, n) || !has_copy(part, n)) continue;
        if (!nodes[n].up || is_failed(part, n) || !in_isr(*part.source, nodes[n].id)) return false;
    }
    if (part.changes_brokers() && !std::equal(now.begin(), now.end(), to.begin()) &&
        !may_take_place(part, to))
        return false;
    // Without the balancer's modes, a lost replica is replaced without a wait for its domain.
    const bool keep_domains = settings.mode >= Mode::Repair || !settings.repair_delay;
    // So is one that is out of sync on a broker without a usable directory.
    const auto is_given_up = [&](size_t n) {
        if (nodes[n].given_up) return true;
        return !keep_domains && (nodes[n].lost || (has(part.stranded, n) && !nodes[n].target &&
                                                   !in_isr(*part.source, nodes[n].id)));
    };
    return keeps([&](size_t n) { return nodes[n].broker != nullptr && !is_given_up(n); }) &&
           keeps([&](size_t n) { return nodes[n].up && !is_given_up(n); }) && keeps([&](size_t n) {
               return nodes[n].up && (!has(now, n) || in_isr(*part.source, nodes[n].id));
           });
}

Dir* Layout::emptiest_dir(Node& node, int32_t percent) {
    Dir* best = nullptr;
    for (Dir& dir : node.dirs) {
        if (dir.source->cordoned) continue;
        if (best == nullptr || dir.usable(percent) > best->usable(percent)) best = &dir;
    }
    return best;
}

bool Layout::fits(size_t node, int64_t size, int32_t percent) {
    if (!nodes[node].target) return false;
    const Dir* dir = emptiest_dir(nodes[node], percent);
    if (dir != nullptr && dir->usable(percent) < size) {
        lacked_space = true;
        return false;
    }
    if (nodes[node].unready && !takes_unready) {
        lacked_readiness = node;
        return false;
    }
    lacked_budget = lacked_budget || size > budget;
    return size <= budget;
}

void Layout::count(const Part& part, int64_t sign) {
    for (const size_t n : set(part)) {
        nodes[n].replicas += sign;
        if (!part.internal) nodes[n].user_replicas += sign;
        nodes[n].bytes += static_cast<double>(sign * part.size);
    }
}

plans::PlannedMove& Layout::add_move(Part& part, SetView to) {
    part.moved = true;
    plans::PlannedMove& planned = moves_.emplace_back();
    planned.partition = {part.topic->name, part.source->index};
    planned.from = part.source->replicas;
    for (const size_t n : to)
        planned.to.push_back(nodes[n].id);
    planned.bytes = part.size;
    planned.replaces = part.changes_brokers();
    return planned;
}

void Layout::change_set(Part& part, SetView to) {
    count(part, -1);
    std::copy(to.begin(), to.end(), sets_.begin() + static_cast<std::ptrdiff_t>(part.first));
    count(part, 1);
}

void Layout::copy_to(Dir* dir, int64_t size) {
    if (dir != nullptr) dir->used += size;
    budget -= size;
    bytes_copied_ += size;
}

bool Layout::move(Part& part, const Set& to, int32_t percent) {
    if (part.moved || moves_.size() >= kMovesMax || !is_safe(part, to)) return false;
    const SetView now = set(part);
    const Set adding = only(to, [&](size_t n) { return !has_copy(part, n); });
    for (const size_t n : adding) {
        if (!fits(n, part.size, percent)) return false;
    }
    if (part.size * std::ssize(adding) > budget) {
        lacked_budget = true;
        return false;
    }
    plans::PlannedMove& planned = add_move(part, to);
    for (size_t slot = 0; slot < to.size(); ++slot) {
        if (!has(adding, to[slot])) continue;
        Dir* dir = emptiest_dir(nodes[to[slot]], percent);
        copy_to(dir, part.size);
        if (dir == nullptr || nodes[to[slot]].dirs.size() < 2) continue;
        planned.log_dirs.resize(to.size(), "any");
        planned.log_dirs[slot] = dir->source->path;
    }
    for (const size_t n : now) {
        Dir* dir = has(to, n) ? nullptr : dir_of(part, n);
        if (dir != nullptr) dir->leaving += part.size;
    }
    change_set(part, to);
    return true;
}

bool Layout::move_back(Part& part) {
    const Partition& partition = *part.source;
    Set before;
    for (const int32_t id : partition.replicas) {
        if (!has_id(partition.adding, id)) before.push_back(node_of(id));
    }
    if (part.moved || moves_.size() >= kMovesMax || before.empty()) return false;
    if (!may_take_place(part, before)) {
        // A former replica is out of sync, so a new one that has caught up takes its place.
        Set in_sync;
        for (const int32_t id : partition.replicas) {
            if (in_isr(partition, id) && !is_failed(part, node_of(id)))
                in_sync.push_back(node_of(id));
        }
        if (in_sync.size() != before.size() || compare(before, in_sync) == Separation::Lower ||
            !may_take_place(part, in_sync))
            return false;
        before = std::move(in_sync);
    }
    add_move(part, before);
    if (before.size() == part.copies) change_set(part, before);
    return true;
}

bool Layout::move_between_dirs(Part& part, size_t node, int32_t percent) {
    Dir* from = dir_of(part, node);
    Dir* to = emptiest_dir(nodes[node], percent);
    const bool known = from != nullptr || has_id(part.source->offline, nodes[node].id);
    if (part.moved || moves_.size() >= kMovesMax || !known || to == nullptr || to == from ||
        part.source->reassigning || !fits(node, part.size, percent))
        return false;
    plans::PlannedMove& planned = add_move(part, set(part));
    for (const size_t n : set(part)) {
        planned.log_dirs.push_back(n == node ? to->source->path : "any");
        planned.from_dirs.push_back(n == node && from != nullptr ? from->source->path : "any");
    }
    copy_to(to, part.size);
    if (from != nullptr) from->leaving += part.size;
    return true;
}

}  // namespace millrace::balancer
