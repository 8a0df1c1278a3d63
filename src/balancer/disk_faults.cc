// src/balancer/disk_faults.cc: finds those replicas, and keeps the time since each was first seen.
#include "balancer/disk_faults.h"

#include <fmt/core.h>

#include "balancer/hash.h"

namespace millrace::balancer {
namespace {

bool is_full_dir(const Dir& dir) { return dir.source->full; }

bool is_in_full_dir(Layout& layout, const Part& part, size_t n) {
    const Node& node = layout.nodes[n];
    if (std::none_of(node.dirs.begin(), node.dirs.end(), is_full_dir)) return false;
    // A broker without space may not have created the replica.
    if (std::all_of(node.dirs.begin(), node.dirs.end(), is_full_dir)) return true;
    const Dir* dir = layout.dir_of(part, n);
    return dir != nullptr && is_full_dir(*dir);
}

/// The report is missing, or retention has freed a little of a full directory for a moment.
bool may_be_full(Layout& layout, const Part& part, size_t n) {
    if (!layout.nodes[n].broker->reported) return true;
    const Dir* dir = layout.dir_of(part, n);
    return dir != nullptr && dir->space(layout.settings.high_water_percent) < 0;
}

void add_fault(FaultGroup& group, size_t node, bool failed, Duration age) {
    group.shortest = group.replicas++ == 0 ? age : std::min(group.shortest, age);
    group.longest = std::max(group.longest, age);
    Set& brokers = failed ? group.failed : group.full;
    const auto at = std::lower_bound(brokers.begin(), brokers.end(), node);
    if (at == brokers.end() || *at != node) brokers.insert(at, node);
}

}  // namespace

std::string FaultGroup::text(const Layout& layout) const {
    std::string text;
    if (!failed.empty())
        text = fmt::format("{} {} has failed", kDirectoryWords, brokers_text(layout, failed));
    if (full.empty()) return text;
    return fmt::format("{}{}{} {} is full", text, text.empty() ? "" : " and ", kDirectoryWords,
                       brokers_text(layout, full));
}

DiskFaults::Found DiskFaults::update(Instant now, Layout& layout) {
    Found found;
    decltype(since_) next;
    for (Part& part : layout.parts) {
        const Partition& partition = *part.source;
        for (const int32_t id : partition.replicas) {
            const size_t n = layout.node_of(id);
            const Node& node = layout.nodes[n];
            if (!node.up) continue;
            // A damaged replica calls its directory lost while it is mended. It may be in sync.
            const bool failed = has_id(partition.offline, id) && !has_id(partition.isr, id);
            const bool full = is_in_full_dir(layout, part, n);
            if (!failed && !full && (since_.empty() || !may_be_full(layout, part, n))) continue;
            const std::pair key(Hash().text(part.topic->name).number(partition.index).value(), id);
            const auto known = since_.find(key);
            if (!failed && !full) {
                if (known != since_.end()) next.insert(*known);
                continue;
            }
            const Duration age = now - (next[key] = known == since_.end() ? now : known->second);
            const bool due = age >= layout.settings.lost_after();
            add_fault(due ? found.due : found.recent, n, failed, age);
            if (!due) continue;
            part.stranded_for = part.stranded.empty() ? age : std::min(part.stranded_for, age);
            part.stranded.push_back(n);
        }
    }
    since_ = std::move(next);
    return found;
}

}  // namespace millrace::balancer
