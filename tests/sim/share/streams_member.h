// tests/sim/share/streams_member.h: one stream thread that speaks the streams rebalance protocol.
//
// Subtopology 0 reads the queue and writes a repartition topic. Subtopology 1 reads that and has a
// changelog. No records flow: members only own tasks and commit offsets.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "millrace/wire/gen/streams_group_heartbeat_request.h"
#include "millrace/wire/gen/streams_group_heartbeat_response.h"
#include "sim/share/stage.h"

namespace millrace::sim::share {

inline constexpr const char* kApplication = "app";
inline constexpr const char* kRepartition = "app-repartition";
inline constexpr const char* kChangelog = "app-changelog";

using Task = std::pair<std::string, int32_t>;  // subtopology and partition
enum class Role : uint8_t { Active, Standby, Warmup };
using Tasks = std::map<Task, Role>;

class StreamsGroup;

class StreamsMember {
  public:
    struct Identity {
        std::string member;
        std::string process;
        std::optional<std::string> instance;
    };
    StreamsMember(Stage& stage, StreamsGroup& group, Identity identity);

    const Identity& identity() const { return identity_; }
    bool is_running() const { return !gone_ && !leaving_; }
    const Tasks& owned() const { return owned_; }
    /// Its tasks, or none if the coordinator may have removed it.
    Tasks claims() const;

    /// It sends nothing, and then goes on as if it still had its tasks.
    void hang(Duration time) { hung_until_ = stage_.world.now() + time; }
    void disconnect() { client_.reset(); }
    void leave() { leaving_ = true; }
    void vanish() { gone_ = true; }

  private:
    void act_after(Duration pause);
    void act();
    wire::StreamsGroupHeartbeatRequest make_heartbeat();
    void report_offsets(wire::StreamsGroupHeartbeatRequest& request);
    void heartbeat();
    void on_heartbeat(const wire::StreamsGroupHeartbeatResponse& response, Instant sent_at);
    void take_assignment(const wire::StreamsGroupHeartbeatResponse& response);
    void commit();
    void drop_tasks();

    Stage& stage_;
    StreamsGroup& group_;
    Identity identity_;
    Rng rng_;
    Client client_;
    int16_t version_;
    int64_t rebalance_timeout_ms_;
    int32_t epoch_ = 0;
    Tasks owned_;
    Tasks assigned_;
    Instant reconciles_at_{};  // when `owned_` becomes `assigned_`
    Instant reconciled_at_{};  // no rebalance timeout began before this
    Instant member_until_{};   // at least
    Instant hung_until_{};
    bool answered_ = false;  // the last heartbeat was, without an error
    bool reported_ = false;  // the coordinator knows `owned_`
    bool leaving_ = false;
    bool gone_ = false;
};

}  // namespace millrace::sim::share
