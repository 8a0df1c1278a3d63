// src/coordinator/share_assignor.cc: the `simple` assignor of share groups (KAFKA.md 7.2).
#include <algorithm>
#include <deque>
#include <vector>

#include "coordinator/assignor.h"

namespace millrace::coordinator {

namespace {

/// Assigns partitions to members that subscribe to all of them.
void spread(const std::vector<const AssignorMember*>& members, const Partitions& partitions,
            AssignorResult& result) {
    std::map<PartitionKey, size_t> sharers;
    for (const auto& [topic, indexes] : partitions) {
        for (const int32_t index : indexes)
            sharers[{topic, index}] = 0;
    }
    if (sharers.empty() || members.empty()) return;
    const auto ceil_div = [](size_t a, size_t b) { return (a + b - 1) / b; };
    const size_t sharers_max = ceil_div(members.size(), sharers.size());
    const size_t places = sharers_max * sharers.size();

    struct Unfilled {
        Partitions* target;
        size_t lacks;
    };
    std::deque<Unfilled> unfilled;
    for (size_t i = 0; i < members.size(); ++i) {
        Partitions& target = result[members[i]->id];
        size_t lacks =
            ceil_div(places * (i + 1), members.size()) - ceil_div(places * i, members.size());
        for (const auto& [topic, indexes] : partitions) {
            const auto had = members[i]->current.find(topic);
            if (had == members[i]->current.end()) continue;
            // A member with too many partitions gives up its lowest ones.
            for (auto it = had->second.rbegin(); it != had->second.rend() && lacks > 0; ++it) {
                const auto count = sharers.find({topic, *it});
                if (count == sharers.end() || count->second == sharers_max) continue;
                target[topic].insert(*it);
                ++count->second;
                --lacks;
            }
        }
        if (lacks > 0) unfilled.push_back({&target, lacks});
    }
    for (auto& [partition, count] : sharers) {
        for (size_t tries = unfilled.size(); tries > 0 && count < sharers_max; --tries) {
            Unfilled next = unfilled.front();
            unfilled.pop_front();
            if ((*next.target)[partition.first].insert(partition.second).second) {
                ++count;
                --next.lacks;
            }
            if (next.lacks > 0) unfilled.push_back(next);
        }
    }
}

}  // namespace

AssignorResult assign_simple(const std::vector<AssignorMember>& members,
                             const Partitions& assignable) {
    AssignorResult result;
    std::map<Uuid, std::vector<const AssignorMember*>> subscribers;
    for (const AssignorMember& member : members) {
        result.try_emplace(member.id);
        for (const Uuid& topic : member.topics) {
            if (assignable.contains(topic)) subscribers[topic].push_back(&member);
        }
    }
    const bool homogeneous = std::ranges::all_of(
        subscribers, [&](const auto& entry) { return entry.second.size() == members.size(); });
    Partitions together;
    for (const auto& [topic, of_topic] : subscribers) {
        if (homogeneous) {
            together.emplace(topic, assignable.at(topic));
        } else {
            spread(of_topic, {{topic, assignable.at(topic)}}, result);
        }
    }
    if (!together.empty()) spread(subscribers.begin()->second, together, result);
    return result;
}

}  // namespace millrace::coordinator
