// tools/cli/mirrors/promotion.cc: cheap looks at the ends, and then the broker's verification.
#include "cli/mirrors/promotion.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>

#include "cli/mirrors/mirror_commands.h"
#include "cli/mirrors/mirror_verify.h"

namespace millrace::cli {
namespace {

using mirroring::Obstacle;

constexpr std::chrono::seconds kStillTime(1);

Failure with_name(const std::string& obstacle, Failure failure) {
    failure.error += fmt::format(" (obstacle: {})", obstacle);
    failure.fix =
        fmt::format("To go on without it, add --accept {}. Otherwise: {}", obstacle, failure.fix);
    return failure;
}

}  // namespace

bool is_ending(const Json& topic) {
    return topic["state"] == "stopping" || topic["state"] == "stopped";
}

std::string partition_name(const Json& topic, const Json& index) {
    return fmt::format("{}-{}", topic["topic"].get<std::string>(), index.get<int64_t>());
}

bool Promotion::accepts(const std::string& obstacle) const {
    return std::ranges::count(accepted_, obstacle) > 0;
}

std::optional<Failure> Promotion::named(Obstacle obstacle, Failure failure) {
    const std::string name = mirroring::obstacle_name(obstacle);
    if (!accepts(name)) return with_name(name, std::move(failure));
    const auto has_it = [&](const Json& one) { return one["obstacle"] == name; };
    if (std::ranges::none_of(given_up_, has_it))
        given_up_.push_back({{"obstacle", name}, {"text", failure.error}});
    return std::nullopt;
}

std::optional<Failure> Promotion::topic_obstacle(const Json& topic) {
    const Json& detail = topic["detail"];
    const std::string cause =
        topic["cause"].is_null() ? "" : " (" + topic["cause"].get<std::string>() + ")";
    const bool is_paused = topic["state"] == "paused";
    const std::string resume = "Resume the topic first: millrace mirror resume " + mirror_;
    std::optional<Failure> found;
    if (!detail["unread"].empty()) {
        found = named(Obstacle::Ends,
                      {kNoConnection,
                       "the source does not report the end of " +
                           partition_name(topic, detail["unread"][0]) + cause,
                       "Check the source's leader of that partition. Without it, use: millrace "
                       "mirror failover " +
                           mirror_});
    }
    for (const Json& partition : topic["partitions"]) {
        const int64_t ours = partition["endOffset"];
        const int64_t theirs = partition["sourceEndOffset"];
        largest_lag_ = std::max(largest_lag_, theirs - ours);
        if (found || ours == theirs) continue;
        found = named(
            ours < theirs ? Obstacle::Lag : Obstacle::Ends,
            {kConflict,
             fmt::format("{} ends at offset {} here, and at {} in the source{}",
                         partition_name(topic, partition["partition"]), ours, theirs, cause),
             is_paused ? resume
                       : "Stop the source's producers, and repeat the command when the lag is 0."});
    }
    if (!found && !detail["unchecked"].empty()) {
        found = named(Obstacle::Unread,
                      {kConflict,
                       partition_name(topic, detail["unchecked"][0]) +
                           " is not compared with the source yet" + cause,
                       is_paused ? resume : "See: millrace mirror status " + mirror_});
    }
    if (found || detail["transactions"].empty()) return found;
    const Json& open = detail["transactions"][0];
    return named(
        Obstacle::Transactions,
        {kConflict,
         fmt::format("a transaction is open in {} since offset {}",
                     partition_name(topic, open["partition"]), open["firstOffset"].get<int64_t>()),
         "Let the source's producer commit or abort it, and repeat the command."});
}

/// Watches the source's ends until they have been copied and stay still.
std::optional<Failure> Promotion::look() {
    status_ = client_.status(mirror_, true);
    std::vector<Json> topics = chosen_topics(status_, topics_);
    // A mirror without topics may still lack some.
    has_topics_ = topics.empty() || !std::ranges::all_of(topics, is_ending);
    std::erase_if(topics, is_ending);
    if (!has_topics_) return std::nullopt;
    std::optional<Failure> obstacle;
    if (status_["connected"] != true) {
        obstacle = {kNoConnection,
                    "cannot reach the source: " + status_["problem"].get<std::string>(),
                    "Without the source, use: millrace mirror failover " + mirror_};
    }
    Json ends = Json::array();
    for (const Json& topic : topics) {
        const std::string name = topic["topic"];
        if (topic["state"] == "failed") {
            const auto failed =
                named(Obstacle::Topics,
                      {kConflict,
                       fmt::format("the topic {} has failed: {}", name,
                                   topic["cause"].get<std::string>()),
                       topic["fix"].get<std::string>() + ". Or name the other topics."});
            if (failed) throw Failure(*failed);
            continue;
        }
        if (!obstacle && topic["state"] == "truncating") {
            obstacle = {kConflict, fmt::format("the topic {} is truncating", name),
                        "See: millrace mirror status " + mirror_};
        }
        if (!obstacle) obstacle = topic_obstacle(topic);
        for (const Json& partition : topic["partitions"])
            ends.push_back(partition["sourceEndOffset"]);
    }
    // NOLINTNEXTLINE(readability-static-accessed-through-instance): not so in the simulator
    const auto now = client_.now();
    const Json before = obstacle ? Json() : std::exchange(ends_, ends);
    has_seen_writes_ = has_seen_writes_ || (!before.is_null() && before != ends);
    if (before != ends) still_since_ = now;
    if (obstacle || now - still_since_ >= kStillTime) return obstacle;
    if (!has_seen_writes_) {
        return Failure{kConflict, "the source's ends have not stayed still for a second yet",
                       "Repeat the command with a longer --timeout."};
    }
    return named(Obstacle::Lag, {kConflict, "the source's producers are still writing",
                                 "Stop them, and repeat the command."});
}

/// Copies partitions, configs and ACLs once more. The verification finds what that leaves out.
std::optional<Failure> Promotion::synchronize(bool with_groups) {
    try {
        const Json round =
            client_.call("mirror.sync", {{"name", mirror_}, {"groups", with_groups}});
        differing_ = round["differing"];
        std::string obstacle = with_groups ? round["obstacle"].get<std::string>() : "";
        if (round["changed"] == true) obstacle = "the source has new partitions";
        if (obstacle.empty()) return std::nullopt;
        return Failure{kConflict, obstacle, "See: millrace mirror status " + mirror_};
    } catch (const Failure& failure) {
        if (failure.kafka_error != wire_error(ErrorCode::NetworkException)) throw;
        return failure;
    }
}

std::optional<Failure> Promotion::verify() {
    const std::optional<Json> state = run_verification(
        client_, {{"name", mirror_}, {"topics", topics_}, {"promotes", true}}, show_);
    if (!state) {
        const auto unread = named(Obstacle::Unread, {kConflict, "the broker cannot compare records",
                                                     "Upgrade all brokers of this cluster."});
        if (unread) throw Failure(*unread);
        return synchronize(true);
    }
    report_ = state->at("report");
    differing_ = state->at("differing");
    largest_lag_ = std::max(largest_lag_, state->at("largestLag").get<int64_t>());
    std::erase_if(given_up_.get_ref<Json::array_t&>(), [&](const Json& one) {
        return report_["obstacles"].contains(one["obstacle"].get<std::string>());
    });
    std::map<std::string, int64_t> listed;
    for (const Json& finding : report_["findings"]) {
        const std::string obstacle = finding["obstacle"];
        if (report_["connected"] != true)
            return Failure{kNoConnection, finding["text"], finding["fix"]};
        if (!accepts(obstacle))
            return with_name(obstacle, {kConflict, finding["text"], finding["fix"]});
        given_up_.push_back({{"obstacle", obstacle}, {"text", finding["text"]}});
        ++listed[obstacle];
    }
    for (const auto& [obstacle, count] : listed) {
        const int64_t more = report_["obstacles"][obstacle].get<int64_t>() - count;
        if (more > 0)
            given_up_.push_back({{"obstacle", obstacle}, {"text", fmt::format("{} more", more)}});
    }
    return std::nullopt;
}

std::optional<Failure> Promotion::attempt() {
    given_up_ = Json::array();
    largest_lag_ = 0;
    if (auto obstacle = look(); obstacle || !has_topics_) return obstacle;
    if (auto obstacle = synchronize(false)) return obstacle;
    if (auto obstacle = verify()) return obstacle;
    return look();
}

/// The source's ends after the stop replace those before it.
void Promotion::give_up_late(const Json& report) {
    for (const char* obstacle : {"lag", "uncommitted"}) {
        int64_t left = report["obstacles"].value(obstacle, int64_t{0});
        if (left == 0 || !accepts(obstacle)) continue;
        std::erase_if(given_up_.get_ref<Json::array_t&>(),
                      [&](const Json& one) { return one["obstacle"] == obstacle; });
        for (const Json& finding : report["findings"]) {
            if (finding["obstacle"] != obstacle) continue;
            given_up_.push_back({{"obstacle", obstacle}, {"text", finding["text"]}});
            --left;
        }
        if (left > 0)
            given_up_.push_back({{"obstacle", obstacle}, {"text", fmt::format("{} more", left)}});
    }
}

std::string Promotion::late_records(const std::vector<std::string>& names) {
    constexpr int kAttempts = 3;
    std::string late;
    for (int attempt = 0; attempt < kAttempts && !names.empty(); ++attempt) {
        const std::optional<Json> state =
            run_verification(client_, {{"name", mirror_}, {"topics", names}, {"scope", "ends"}});
        if (!state) break;
        late.clear();
        give_up_late(state->at("report"));
        for (const Json& finding : state->at("report").at("findings")) {
            const std::string obstacle = finding["obstacle"];
            const std::string text = finding["text"];
            if (accepts(obstacle)) continue;
            if (obstacle == "lag" || obstacle == "uncommitted")
                return "a producer has written to the source after the stop: " + text;
            if (obstacle != "start" && obstacle != "records" && late.empty())
                late = "it is unknown whether a producer wrote after the stop: " + text;
        }
        if (late.empty()) return late;
    }
    if (!late.empty() || names.empty() || accepts("lag")) return late;
    for (const Json& topic : chosen_topics(client_.status(mirror_, true), names)) {
        for (const Json& partition : topic["partitions"]) {
            if (partition["lag"] <= 0) continue;
            return "a producer has written to the source's " +
                   partition_name(topic, partition["partition"]) + " after the stop";
        }
    }
    return {};
}

}  // namespace millrace::cli
