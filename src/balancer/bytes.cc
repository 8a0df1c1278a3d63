// src/balancer/bytes.cc: evens out topics, bytes and traffic without making the replica counts less
// even.
#include <fmt/core.h>

#include <cmath>

#include "balancer/evening.h"
#include "balancer/goals.h"

namespace millrace::balancer {

Load bytes_load(const Layout& layout) {
    Load load;
    load.brokers = layout.targets;
    load.noise = bytes_noise(layout);
    for (const Node& node : layout.nodes)
        load.of.push_back(node.bytes);
    load.measure(layout.settings, kBytesBandMin);
    return load;
}

std::optional<std::string> even_bytes(Layout& layout) {
    const Load bytes = bytes_load(layout);
    const Evened evened = even_from(layout, {}, StartFor::Anything);
    plan_evened(layout, evened.proposal);
    if (evened.search.cause == placement::Uneven::Traffic)
        return "the traffic of the brokers' replicas is uneven";
    if (!bytes.brokers.empty() && std::abs(bytes.of[bytes.furthest()] - bytes.average) > bytes.band)
        return std::nullopt;
    if (!evened.search.changed) return "the brokers' topics or traffic are uneven";
    return fmt::format("the replicas of topic {} are spread unevenly",
                       layout.parts[evened.search.part].topic->name);
}

}  // namespace millrace::balancer
