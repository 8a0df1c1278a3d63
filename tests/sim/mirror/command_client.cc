// tests/sim/mirror/command_client.cc: the parts of the command-line tool that a promotion needs.
#include <algorithm>

#include "cli/mirrors/mirror_client.h"
#include "cli/mirrors/mirror_commands.h"
#include "cli/mirrors/mirror_verify.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/describe_cluster_response.h"
#include "millrace/wire/service_call.h"

namespace millrace::cli {

MirrorClient::MirrorClient(sim::World& world, sim::Cluster& cluster)
    : world_(world),
      cluster_(cluster),
      rng_(world.rng().fork()),
      client_(world, cluster, "operator") {}

Json MirrorClient::call_once(const std::string& name, const Json& body) {
    wire::DescribeClusterRequest request;
    request.unknown_tags.add(wire::encode_service_request({name, body.dump()}));
    client_.timeout = seconds(name == "mirror.list" ? 3 : 22);
    const auto answer = client_.call_now<wire::DescribeClusterResponse>(request, 1);
    if (!answer) throw Failure{kNoConnection, name + " gets no response", ""};
    const Result<wire::ServiceResponse> response =
        wire::find_service_response(answer->unknown_tags);
    if (!response.ok()) throw Failure{kNoConnection, response.status().message(), ""};
    const ErrorCode error = response->error;
    if (error == ErrorCode::None) return Json::parse(response->body);
    const bool is_of_broker = error == ErrorCode::RequestTimedOut ||
                              error == ErrorCode::NotController ||
                              error == ErrorCode::BrokerNotAvailable;
    throw Failure{is_of_broker ? kNoConnection : kConflict, response->body, "", wire_error(error)};
}

/// The command stays with the bootstrap broker if it cannot reach the mirrors' coordinator.
void MirrorClient::choose_broker() {
    client_.talk_to(&cluster_.node(static_cast<int>(rng_.between(1, cluster_.size()))));
    const int coordinator = call_once("mirror.list", {{"version", 1}}).at("coordinator");
    if (coordinator > 0 && cluster_.node(coordinator).up())
        client_.talk_to(&cluster_.node(coordinator));
}

Json MirrorClient::call(const std::string& name, Json body) {
    body["version"] = 1;
    for (const Instant end = world_.now() + seconds(60);; world_.run_for(milliseconds(100))) {
        try {
            if (client_.talks_to() == nullptr) choose_broker();
            return call_once(name, body);
        } catch (const Failure& failure) {
            world_.say(name + ": " + failure.error);
            if (failure.exit_code != kNoConnection || world_.now() >= end) throw;
            client_.talk_to(nullptr);
        }
    }
}

Json MirrorClient::status(const std::string& mirror, bool asks_source) {
    Json item = std::move(
        call("mirror.status", {{"name", mirror}, {"asksSource", asks_source}}).at("mirror"));
    for (size_t i = 0; i < item["topics"].size(); ++i)
        item["topics"][i]["detail"] = std::move(item["detail"][i]);
    item.erase("detail");
    return item;
}

/// An interrupted verification ends the command, which the operator then repeats.
std::optional<Json> run_verification(MirrorClient& client, const Json& request,
                                     const std::function<void(const Json&)>&) {
    Json state = client.call("mirror.verify", request);
    while (state["done"] != true)
        state = client.call("mirror.verify", {{"name", request["name"]}, {"job", state["job"]}});
    return state;
}

std::vector<Json> chosen_topics(const Json& status, const std::vector<std::string>& names) {
    std::vector<Json> chosen;
    for (const Json& topic : status["topics"]) {
        if (names.empty() || std::ranges::count(names, topic["topic"].get<std::string>()) > 0)
            chosen.push_back(topic);
    }
    return chosen;
}

Json confirmed_offsets(const Json& removed) {
    Json topics = Json::object();
    for (const Json& one : removed) {
        topics[one["topic"].get<std::string>()].push_back(
            Json::array({one["partition"], one["firstOffset"], one["lastOffset"]}));
    }
    return topics;
}

}  // namespace millrace::cli
