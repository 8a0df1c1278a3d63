// include/millrace/share/sessions.h: the share sessions of one shard of a broker.
//
// A session belongs to a member of a group. It ends with the connection that opened it, but its
// requests may use any connection.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "millrace/share/deliveries.h"
#include "millrace/share/state.h"

namespace millrace::share {

inline constexpr int32_t kOpeningEpoch = 0;
inline constexpr int32_t kClosingEpoch = -1;
inline constexpr size_t kSessionPartitionsMax = 10'000;

struct SessionRequest {
    std::string group;
    std::string member;
    int32_t epoch = 0;
    uint64_t connection = 0;
    std::vector<PartitionId> added{};
    std::vector<PartitionId> forgotten{};
    bool has_place = true;  // for one more session on the broker
};

struct SessionView {
    ErrorCode error = ErrorCode::None;
    Holder holder = 0;
    std::shared_ptr<const std::vector<PartitionId>> partitions{};  // ascending
};

class Sessions {
  public:
    /// Every holder, divided by `shards`, leaves the remainder `shard`.
    explicit Sessions(size_t sessions_max, uint32_t shard = 0, uint32_t shards = 1)
        : sessions_max_(sessions_max), last_holder_(shard), holder_step_(shards) {}

    /// A member that opens its session again stays the same Holder, and so keeps its locks.
    /// kClosingEpoch removes the session. The caller releases its records.
    SessionView on_request(SessionRequest request);
    /// Both return the holders whose sessions have ended.
    std::vector<Holder> on_connection_end(uint64_t connection);
    std::vector<Holder> on_disabled();
    size_t size() const { return sessions_.size(); }

  private:
    struct Entry {
        SessionView view;
        int32_t next_epoch = 0;
        uint64_t connection = 0;
    };

    void check_invariants() const;

    size_t sessions_max_;
    std::map<std::pair<std::string, std::string>, Entry> sessions_;
    Holder last_holder_;
    uint32_t holder_step_;
};

}  // namespace millrace::share
