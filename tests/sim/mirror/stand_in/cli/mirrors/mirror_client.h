// tests/sim/mirror/stand_in/cli/mirrors/mirror_client.h: the command's client, on virtual time.
//
// It takes the place of the header in tools/, so that cli::Promotion runs unchanged.
#pragma once

#include <chrono>
#include <nlohmann/json.hpp>
#include <string>

#include "cli/cli.h"
#include "millrace/base/error_code.h"
#include "sim/cluster.h"

namespace millrace::cli {

using Json = nlohmann::ordered_json;
using TimePoint = std::chrono::steady_clock::time_point;

class MirrorClient {
  public:
    MirrorClient(sim::World& world, sim::Cluster& cluster);

    /// Runs the world until it has the answer. Throws Failure.
    Json call(const std::string& name, Json body);
    /// An item of `mirror status`. Each of its topics has its "detail".
    Json status(const std::string& mirror, bool asks_source);
    TimePoint now() const { return TimePoint(std::chrono::nanoseconds(world_.now().nanos)); }

  private:
    Json call_once(const std::string& name, const Json& body);
    void choose_broker();

    sim::World& world_;
    sim::Cluster& cluster_;
    Rng rng_;
    sim::Client client_;
};

}  // namespace millrace::cli
