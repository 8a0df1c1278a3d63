// src/broker/client/append_lanes.h: which of the connections to a leader a relayed write takes.
//
// Responses on one connection come in order, so a write that waits for its followers delays those
// behind it. A partition's open writes therefore share one lane. Another partition takes a free
// lane, or the one whose oldest write is youngest. Pure. Owner: Relay, one for each leader.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "millrace/base/uuid.h"

namespace millrace::broker {

class AppendLanes {
  public:
    static constexpr size_t kLanes = 4;

    using Partition = std::pair<Uuid, int32_t>;
    struct Ticket {
        Partition partition;
        size_t lane = 0;
        uint64_t number = 0;
    };

    Ticket begin(const Partition& partition) {
        const auto oldest = [](const std::set<uint64_t>& lane) {
            return lane.empty() ? UINT64_MAX : *lane.begin();
        };
        Use& use = partitions_[partition];
        if (use.writes++ == 0) {
            use.lane =
                static_cast<size_t>(std::ranges::max_element(open_, {}, oldest) - open_.begin());
        }
        open_[use.lane].insert(++last_number_);
        return {partition, use.lane, last_number_};
    }
    void end(const Ticket& ticket) {
        open_[ticket.lane].erase(ticket.number);
        if (--partitions_.at(ticket.partition).writes == 0) partitions_.erase(ticket.partition);
    }

  private:
    struct Use {
        size_t lane = 0;
        size_t writes = 0;
    };

    std::array<std::set<uint64_t>, kLanes> open_;
    std::map<Partition, Use> partitions_;
    uint64_t last_number_ = 0;
};

}  // namespace millrace::broker
