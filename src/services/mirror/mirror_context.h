// src/services/mirror/mirror_context.h: what the parts of the mirror service share.
#pragma once

#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/broker/cluster_client.h"
#include "millrace/broker/shard.h"
#include "millrace/metadata/mirror_change.h"
#include "millrace/services/service.h"

namespace millrace::services {

using MirrorJson = nlohmann::ordered_json;

struct MirrorContext {
    broker::Shard& shard;
    broker::ClusterClient& cluster;
};

/// Calls `done` when every part has ended, and close() was called.
template <class State>
class Gathering {
  public:
    static std::shared_ptr<Gathering> begin(MoveFunction<void(State)> done) {
        return std::make_shared<Gathering>(std::move(done));
    }
    explicit Gathering(MoveFunction<void(State)> done) : done_(std::move(done)) {}

    void add_part() { ++open_; }
    void end_part() {
        if (--open_ == 0) done_(std::move(state));
    }
    void close() { end_part(); }

    State state{};

  private:
    MoveFunction<void(State)> done_;
    size_t open_ = 1;
};

/// Null unless it is an object of version 1, within the limits of JSON inputs.
MirrorJson parse_mirror_body(const std::string& body);
/// Adds the version. Bytes that are not UTF-8 are replaced.
std::string mirror_body(MirrorJson object);
/// Fields of another type count as missing.
std::string text_in(const MirrorJson& object, const char* key);
int64_t number_in(const MirrorJson& value, int64_t otherwise = 0);
const MirrorJson& field_in(const MirrorJson& object, const char* key);
/// Empty unless it is an array.
const MirrorJson& array_in(const MirrorJson& object, const char* key);

/// The body of an error has its message, a line feed and the fix.
ServiceResponse mirror_refusal(ErrorCode error, const std::string& message, const std::string& fix);

inline constexpr const char* kAclsNotEnforced =
    "this cluster has no authorizer.class.name, so the copied ACLs are not enforced";
bool enforces_acls(const broker::Shard& shard);

struct StepOutcome {
    ErrorCode error = ErrorCode::None;
    std::string message;  // without an error: a warning
};

/// Sends the steps to the controller, in as many changes as their records need. `done` gets an
/// outcome for each step, and may run after the service has stopped.
void submit_mirror_steps(broker::Shard& shard, const std::string& link,
                         std::vector<metadata::MirrorStep> steps,
                         MoveFunction<void(std::vector<StepOutcome>)> done);

}  // namespace millrace::services
