// src/share/state.cc: coordinator keys, and the combination of state batches.
#include "millrace/share/state.h"

#include <algorithm>
#include <charconv>
#include <set>
#include <utility>

namespace millrace::share {

std::string ShareKey::coordinator_key() const {
    return group + ":" + partition.topic_id.to_string() + ":" +
           std::to_string(partition.index.value);
}

bool is_coordinator_key(std::string_view text) {
    const size_t second = text.rfind(':');
    if (second == std::string_view::npos) return false;
    const size_t first = text.substr(0, second).rfind(':');
    if (first == std::string_view::npos || first == 0) return false;
    int32_t index = 0;
    const char* const end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data() + second + 1, end, index);
    return parsed.ec == std::errc() && parsed.ptr == end &&
           Uuid::parse(text.substr(first + 1, second - first - 1));
}

bool was_reset(const StoredState& known, const StoredState& found) {
    return found.state_epoch != known.state_epoch || found.start != known.start ||
           (found.batches.empty() && !known.batches.empty());
}

std::vector<StateBatch> combine(const std::vector<StateBatch>& batches, int64_t start) {
    using Rank = std::pair<int16_t, RecordState>;
    struct Edge {
        int64_t offset;
        bool opens;
        Rank rank;
    };
    std::vector<Edge> edges;
    edges.reserve(2 * batches.size());
    for (const StateBatch& batch : batches) {
        const int64_t first = std::max({batch.first, start, int64_t{0}});
        if (first > batch.last || batch.last == INT64_MAX) continue;
        edges.push_back({first, true, {batch.deliveries, batch.state}});
        edges.push_back({batch.last + 1, false, {batch.deliveries, batch.state}});
    }
    std::ranges::sort(edges, {}, &Edge::offset);

    std::vector<StateBatch> result;
    std::multiset<Rank> open;
    int64_t from = 0;
    for (const Edge& edge : edges) {
        if (!open.empty() && edge.offset > from) {
            const auto [deliveries, state] = *open.rbegin();
            const bool joins = !result.empty() && result.back().last + 1 == from &&
                               result.back().state == state &&
                               result.back().deliveries == deliveries;
            if (!joins) result.push_back({from, from, state, deliveries});
            result.back().last = edge.offset - 1;
        }
        from = edge.offset;
        if (edge.opens) {
            open.insert(edge.rank);
        } else {
            open.erase(open.find(edge.rank));
        }
    }
    return result;
}

}  // namespace millrace::share
