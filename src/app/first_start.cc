// src/app/first_start.cc: whether a node with empty directories may format them by itself.
#include "app/first_start.h"

#include <fmt/core.h>

#include <algorithm>

#include "app/host_name.h"
#include "app/service_manager.h"
#include "cli/cli.h"
#include "cli/text/output.h"
#include "millrace/base/log.h"

namespace millrace::app {
namespace {

constexpr LogChannel kLog{"app"};

bool is_loopback(const std::string& host) {
    return host == "localhost" || host == "::1" || host.starts_with("127.");
}

bool is_wildcard(const std::string& host) {
    return host.empty() || host == "0.0.0.0" || host == "::";
}

/// Whether an entry of controller.quorum.bootstrap.servers is this node. Names are compared, not
/// looked up: a doubt costs the operator one command.
bool is_self(const config::QuorumEndpoint& server, const config::BrokerConfig& config) {
    const auto same = [&](const config::Listener& listener) {
        if (listener.port != server.port) return false;
        if (is_wildcard(listener.host)) {
            return is_loopback(server.host) || server.host == machine_name();
        }
        return listener.host == server.host ||
               (listener.host == "localhost" && server.host == "127.0.0.1") ||
               (listener.host == "127.0.0.1" && server.host == "localhost");
    };
    const auto any = [&](const std::vector<config::Listener>& listeners) {
        return std::any_of(listeners.begin(), listeners.end(), same);
    };
    return any(config.controller_listeners) || any(config.advertised_controller_listeners);
}

std::string format_command(const std::string& cluster_id, const std::string& config_path) {
    return fmt::format("millrace storage format -t {} -c {}",
                       cluster_id.empty() ? "CLUSTER_ID" : cluster_id,
                       config_path.empty() ? "FILE" : config_path);
}

cli::Failure refusal(const config::BrokerConfig& config, const std::string& why,
                     const std::string& fix) {
    std::string dirs;
    for (const std::string& dir : config.log_dirs)
        dirs += (dirs.empty() ? "" : ", ") + dir;
    return {cli::kFailed,
            fmt::format("No readable meta.properties files found in {}: {}", dirs, why),
            "If the disk is not mounted, mount it. " + fix};
}

/// Where the others reach this controller, as add-voter takes it.
std::string own_endpoint(const config::BrokerConfig& config) {
    config::Listener listener = config.advertised_controller_listeners.front();
    if (is_wildcard(listener.host)) listener.host = machine_name();
    return listener.to_string();
}

std::string to_string(const config::QuorumEndpoint& voter) {
    return fmt::format("{}@{}:{}", voter.id.value, voter.host, voter.port);
}

}  // namespace

std::vector<config::QuorumEndpoint> other_voters(const config::BrokerConfig& config) {
    std::vector<config::QuorumEndpoint> others = config.quorum_voters;
    std::erase_if(others, [&](const auto& voter) { return voter.id == config.node_id; });
    return others;
}

FirstStart plan_first_start(const config::BrokerConfig& config, const std::string& cluster_id,
                            const std::string& config_path) {
    const std::string command = format_command(cluster_id, config_path);
    if (!config.controller_role) {
        if (!cluster_id.empty()) return FirstStart::Format;
        throw refusal(config, "a new broker needs the cluster id",
                      "If the broker is new, start it with --cluster-id ID, or run: " + command);
    }
    if (!config.quorum_voters.empty()) {
        if (other_voters(config).empty()) return FirstStart::Format;
        if (!cluster_id.empty()) return FirstStart::AfterRollCall;
        throw refusal(
            config, "a controller in a quorum of several voters is not formatted automatically",
            "If all voters are new, start each with --cluster-id ID. If most voters have lost their disks, see `millrace "
            "quorum recover --help`. If only this disk was lost, wait until the other voters have a leader, then run: " +
                command);
    }
    const auto& servers = config.quorum_bootstrap_servers;
    if (std::all_of(servers.begin(), servers.end(),
                    [&](const auto& server) { return is_self(server, config); })) {
        return FirstStart::Format;
    }
    throw refusal(
        config, "formatting this controller automatically would create a separate cluster",
        fmt::format(
            "If most controllers have lost their disks, see `millrace quorum recover --help`. "
            "If the disk was lost: (1) run `millrace quorum remove-voter {0}`, (2) run `{1} "
            "--no-initial-controllers`, (3) start the node, (4) run `millrace quorum add-voter {0} --endpoint {2}`. "
            "In a new cluster, format every controller with --initial-controllers LIST instead.",
            config.node_id.value, command, own_endpoint(config)));
}

config::BrokerConfig with_initial_voters(const config::BrokerConfig& config,
                                         const std::string& initial_controllers) {
    if (initial_controllers.empty() || !config.controller_role) return config;
    metadata::ConfigMap map = config.raw;
    map.erase("controller.quorum.bootstrap.servers");
    std::string& voters = map["controller.quorum.voters"];
    for (const std::string& voter : cli::split(initial_controllers, ','))
        voters += (voters.empty() ? "" : ",") + voter.substr(0, voter.rfind(':'));
    auto made = config::make_broker_config(map);
    if (made.ok()) return *std::move(made);
    throw cli::Failure{cli::kUsage, "initial controllers: " + made.status().message(),
                       "Use the form id@host:port:directory-id for each controller, separated by commas."};
}

bool prepare_first_start(const config::BrokerConfig& config, const std::string& cluster_id,
                         const std::string& config_path, const RollCallTls& tls) {
    if (plan_first_start(config, cluster_id, config_path) == FirstStart::Format) return true;
    const std::string cure = "If the disk was lost or is new, wait until the other voters have a leader (millrace "
                             "quorum status), then run: " + format_command(cluster_id, config_path);
    const auto on_waiting = [&](const std::vector<config::QuorumEndpoint>& missing, const std::string& why) {
        std::string names;
        for (const auto& voter : missing)
            names += " " + to_string(voter);
        log_warn(kLog, "the first start of a cluster needs all voters; waiting for{} ({})", names, why);
        tell_service_manager("READY=1\nSTATUS=first start, waiting for" + names);
    };
    const RollCallResult result =
        call_the_roll({cluster_id, config.node_id, config.controller_listeners.front(),
                       other_voters(config), on_waiting, tls});
    if (!result.running.has_value()) return result.all_new;
    throw refusal(
        config,
        fmt::format("voter {} is already running, so this controller may have lost its disk",
                    to_string(*result.running)),
        cure);
}

}  // namespace millrace::app
