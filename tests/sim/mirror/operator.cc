// tests/sim/mirror/operator.cc: the calls of each command. A promotion is the command's own code.
#include "sim/mirror/operator.h"

#include <fmt/core.h>

#include <algorithm>

#include "cli/mirrors/mirror_commands.h"
#include "cli/mirrors/promotion.h"

namespace millrace::sim::mirror {
namespace {

constexpr const char* kMirrorName = "m";

void add_removals(const Json& listed, std::vector<Removal>& removals) {
    for (const Json& one : listed) {
        removals.push_back(
            {{one["topic"].get<std::string>(), PartitionIndex(one["partition"].get<int32_t>())},
             one["firstOffset"].get<int64_t>(),
             one["lastOffset"].get<int64_t>()});
    }
}

void add_kept(const Json& cuts, Kept& kept) {
    for (const Json& cut : cuts) {
        const std::string topic = cut["topic"];
        if (cut["keepsStart"] == true) kept.starts.insert(topic);
        for (const Json& key : cut["keptConfigs"])
            kept.configs.emplace(topic, key.get<std::string>());
    }
}

void write_after_dry_run(Side& former_source) {
    constexpr int64_t kLateProducerId = 99;
    Writer late{kLateProducerId};
    former_source.write(late, {kPlain, PartitionIndex(0)}, {{"late", "late"}});
}

}  // namespace

Operator::Operator(World& world, Side& source, Side& target)
    : world_(world),
      rng_(world.rng().fork()),
      source_(source),
      target_(target),
      client_(world, target.cluster()) {}

void Operator::repeat(const std::function<std::string()>& command) {
    target_.wait([&] {
        try {
            return command();
        } catch (const cli::Failure& failure) {
            return "the command fails: " + failure.error;
        }
    });
}

/// The other cluster can lack a marker only if this one had deleted the transaction's beginning.
std::optional<TopicPartition> Operator::lacks_marker(const Json& topic) const {
    const std::string cause = topic["cause"];
    for (const auto& [partition, start] : own_starts_) {
        const std::string text =
            fmt::format("partition {}: the source has no marker for the transaction at offset ",
                        partition.partition.value);
        if (topic["topic"] == partition.topic && cause.starts_with(text) &&
            std::stoll(cause.substr(text.size())) < start)
            return partition;
    }
    return std::nullopt;
}

void Operator::check_states(const Json& status) {
    for (const Json& topic : status["topics"]) {
        if (topic["state"] != "failed") continue;
        const std::optional<TopicPartition> partition = lacks_marker(topic);
        if (!partition) world_.fail(kExitSafety, "M6", topic.dump());
        if (is_stopping_) continue;
        own_starts_.erase(*partition);
        return resync(partition->topic);
    }
}

void Operator::await_state(const char* state) {
    repeat([&]() -> std::string {
        const Json status = client_.status(kMirrorName, false);
        check_states(status);
        status_ = status;
        for (const Json& topic : status_["topics"]) {
            if (topic["state"] != state || topic["detail"]["inEffect"] != true) return topic.dump();
        }
        return status_["topics"].size() == 2 ? "" : "a topic is missing";
    });
}

std::map<TopicPartition, int64_t> Operator::await_stop() {
    await_state("stopped");
    std::map<TopicPartition, int64_t> stops;
    for (const Json& topic : status_["topics"]) {
        int32_t index = 0;
        for (const Json& offset : topic["detail"]["stopOffsets"])
            stops[{topic["topic"].get<std::string>(), PartitionIndex(index++)}] = offset;
    }
    return stops;
}

Json Operator::topic_status(const std::string& topic) {
    Json item;
    repeat([&] {
        item = cli::chosen_topics(client_.status(kMirrorName, true), {topic}).at(0);
        if (item["reason"] != "unreadable") return "";
        check_states(client_.status(kMirrorName, false));
        return "a topic has failed";
    });
    return item;
}

Json Operator::setup_request(const char* mode) {
    world_.say(fmt::format("the operator orders {}", mode));
    // With rare rounds, only the promotion copies the last changes.
    const bool is_slow = rng_.chance(1, 4);
    const std::map<std::string, std::string> values = {
        {"refresh.interval.ms", is_slow ? "5000" : "1500"},
        {"groups.interval.ms", is_slow ? "5000" : "700"},
        {"throttle.bytes", rng_.chance(1, 4) ? "3000" : "-1"}};
    Json settings = Json::array();
    for (const auto& [key, value] : values)
        settings.push_back({{"key", key}, {"value", value}});
    return {{"name", kMirrorName},
            {"mode", mode},
            {"source", source_.address()},
            {"settings", settings}};
}

void Operator::create(bool copies_acls) {
    Json request = setup_request("create");
    if (copies_acls) request["settings"].push_back({{"key", "acls"}, {"value", "true"}});
    repeat([&] {
        client_.call("mirror.setup", request);
        return "";
    });
    if (rng_.chance(1, 2)) target_.disturb();
    await_state("mirroring");
}

/// The setting `acls` comes from the mirror that it reverses.
void Operator::fail_back(Kept& kept) {
    const Json request = setup_request("failback");
    bool writes_late = rng_.chance(1, 4);
    for (const auto& [partition, log] : kept.before.uncommitted)
        own_starts_[partition] = log.start;
    repeat([&]() -> std::string {
        Json call = request;
        call["dryRun"] = true;
        const Json plan = client_.call("mirror.setup", call);
        world_.say("the dry run says " + plan.dump());
        if (!plan["warnings"].empty()) return plan["warnings"].dump();
        add_removals(plan["removed"], removals_);
        add_kept(plan["cuts"], kept);
        call["dryRun"] = false;
        call["removed"] = cli::confirmed_offsets(plan["removed"]);
        call["revokedAcls"] = plan.value("revokedAcls", Json::array());
        const bool is_outdated = std::exchange(writes_late, false) && plan["cuts"].size() == 2;
        if (is_outdated) write_after_dry_run(target_);
        client_.call("mirror.setup", call);
        world_.check(!is_outdated, "M11",
                     "a failback removes a record that is newer than its dry run");
        if (rng_.chance(1, 2)) target_.disturb();
        // A broker of the source that lags behind may not show the stop yet.
        const Json topics = client_.status(kMirrorName, false)["topics"];
        const auto is_cut = [](const Json& one) { return one["reason"] != "exists"; };
        return std::ranges::count_if(topics, is_cut) == 2 ? "" : "not cut: " + topics.dump();
    });
    await_state("mirroring");
}

void Operator::resync(const std::string& topic) {
    world_.say("the operator orders resync");
    repeat([&] {
        Json call = {{"name", kMirrorName},
                     {"action", "resync"},
                     {"topics", Json::array({topic})},
                     {"dryRun", true}};
        const Json removed = client_.call("mirror.change", call).at("removed");
        add_removals(removed, removals_);
        call["removed"] = cli::confirmed_offsets(removed);
        call["dryRun"] = false;
        client_.call("mirror.change", call);
        return "";
    });
    target_.heal();
    await_state("mirroring");
}

void Operator::change(const char* action, int64_t gap) {
    world_.say(fmt::format("the operator orders {}", action));
    is_stopping_ = std::string_view(action) == "stop";
    int attempts = 0;
    repeat([&] {
        // A failed topic cannot be paused or resumed.
        if (++attempts > 1) check_states(client_.status(kMirrorName, false));
        client_.call("mirror.change", {{"name", kMirrorName},
                                       {"action", action},
                                       {"topics", Json::array({kPlain, kCompacted})},
                                       {"offsetGap", gap},
                                       {"closes", is_stopping_}});
        return "";
    });
}

int64_t Operator::prove(const std::vector<std::string>& accepted, Kept& kept) {
    world_.say("the operator orders promote");
    cli::Promotion promotion(client_, kMirrorName, {}, accepted);
    std::string last;
    repeat([&] {
        std::optional<cli::Failure> obstacle;
        try {
            obstacle = promotion.attempt();
        } catch (const cli::Failure& failure) {
            check_states(client_.status(kMirrorName, false));
            obstacle = failure;
        }
        std::string text = obstacle ? obstacle->error : "";
        if (std::exchange(last, text) != text) world_.say("promote: " + text);
        // A pause whose response was lost may have taken effect after the last resume.
        if (obstacle && obstacle->fix.find("mirror resume") != std::string::npos) change("resume");
        return text;
    });
    world_.say("the verification says " + promotion.report().dump());
    for (const Json& one : promotion.differing())
        kept.offsets.emplace(one[0].get<std::string>(), one[1].get<std::string>());
    return promotion.largest_lag();
}

}  // namespace millrace::sim::mirror
