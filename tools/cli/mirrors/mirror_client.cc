// tools/cli/mirrors/mirror_client.cc: calls, retries, and the text of a status.
#include "cli/mirrors/mirror_client.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <thread>

#include "cli/client/service_call.h"
#include "cli/text/shown_text.h"
#include "millrace/plans/plan_state.h"

namespace millrace::cli {
namespace {

constexpr std::chrono::milliseconds kMirrorPollPause(100);
/// No further poll begins with less time left.
constexpr auto kMirrorLastPollTime = kMirrorPollPause + kMirrorPollPause;
/// A broker responds to a service call within 20 s.
constexpr std::chrono::seconds kMirrorCallTime(22);
constexpr std::chrono::seconds kMirrorListTime(3);

int mirror_exit_code(ErrorCode error) {
    switch (error) {
        case ErrorCode::InvalidRequest: return kUsage;
        case ErrorCode::NetworkException:
        case ErrorCode::RequestTimedOut:
        case ErrorCode::NotController:
        case ErrorCode::BrokerNotAvailable: return kNoConnection;
        case ErrorCode::ClusterAuthorizationFailed: return kDenied;
        case ErrorCode::ResourceNotFound: return kNotFound;
        case ErrorCode::PolicyViolation: return kConflict;
        default: return kFailed;
    }
}

Json mirror_result(const wire::ServiceResponse& response) {
    if (response.error == ErrorCode::None) return Json::parse(response.body);
    const size_t line = response.body.rfind('\n');
    throw Failure{mirror_exit_code(response.error), response.body.substr(0, line),
                  line == std::string::npos ? "" : response.body.substr(line + 1),
                  wire_error(response.error)};
}

Failure no_mirrors_here() {
    return {
        kFailed, "the broker does not support mirrors",
        "Send the command to the target, whose brokers need a Millrace release with mirroring."};
}

std::string lag_time_text(int64_t ms) {
    return ms < 1'000 ? fmt::format("{} ms", ms) : plans::duration_text(ms / 1'000);
}

}  // namespace

std::optional<Json> MirrorClient::try_list() {
    const TimePoint limit =
        std::min(client_.deadline(), std::chrono::steady_clock::now() + kMirrorListTime);
    const auto response = call_service(client_.any(), {"mirror.list", R"({"version":1})"}, limit);
    if (!response) return std::nullopt;
    return mirror_result(*response);
}

Json MirrorClient::call_once(const std::string& name, const Json& body) {
    if (!coordinator_) {
        coordinator_ = -1;
        try {
            const std::optional<Json> list = try_list();
            if (!list) throw no_mirrors_here();
            if (name == "mirror.list") return *list;
            client_.node(list->at("coordinator").get<int32_t>());
            coordinator_ = list->at("coordinator").get<int32_t>();
        } catch (const Failure& failure) {
            // Any broker serves the calls. A caller with Alter may also describe.
            if (failure.exit_code == kFailed) throw;
        }
    }
    const TimePoint limit =
        std::min(client_.deadline(), std::chrono::steady_clock::now() + kMirrorCallTime);
    const auto response =
        call_service(*coordinator_ < 0 ? client_.any() : client_.node(*coordinator_),
                     {name, body.dump(-1, ' ', false, Json::error_handler_t::replace)}, limit);
    if (!response) throw no_mirrors_here();
    return mirror_result(*response);
}

Json MirrorClient::call(const std::string& name, Json body) {
    body["version"] = 1;
    for (bool was_connected = false;; std::this_thread::sleep_for(kMirrorPollPause)) {
        try {
            was_connected = was_connected || coordinator_.has_value();
            client_.any();
            was_connected = true;
            Json result = call_once(name, body);
            has_stored_ = has_stored_ || (name == "mirror.setup" && !body.value("dryRun", false));
            return result;
        } catch (const Failure& failure) {
            const bool is_of_source =
                failure.kafka_error == wire_error(ErrorCode::NetworkException) ||
                (name == "mirror.setup" &&
                 failure.kafka_error == wire_error(ErrorCode::RequestTimedOut));
            const bool lags = has_stored_ && failure.exit_code == kNotFound;
            if ((failure.exit_code != kNoConnection && !lags) || is_of_source || !was_connected ||
                std::chrono::steady_clock::now() + kMirrorLastPollTime >= client_.deadline()) {
                throw;
            }
            coordinator_.reset();
            client_.try_next_server();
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

void MirrorClient::wait(const std::function<std::optional<Failure>()>& obstacle) {
    std::optional<Failure> last;
    const auto is_late = [this] {
        return std::chrono::steady_clock::now() + kMirrorLastPollTime >= client_.deadline();
    };
    while (!last || !is_late()) {
        if (last) std::this_thread::sleep_for(kMirrorPollPause);
        try {
            last = obstacle();
        } catch (const Failure& failure) {
            if (!last || failure.exit_code != kNoConnection || !is_late()) throw;
        }
        if (!last) return;
    }
    throw *std::move(last);
}

int mirror_timeout_ms(const Context& context) {
    return context.has_timeout ? context.timeout_ms : kMirrorTimeoutMs;
}

void with_mirror_client(const Context& context, const std::function<void(MirrorClient&)>& work) {
    Client client(context);
    client.any();
    client.renew(mirror_timeout_ms(context));
    MirrorClient mirrors(client);
    work(mirrors);
}

Json shown_status(Json status) {
    for (Json& topic : status["topics"])
        topic.erase("detail");
    return status;
}

std::string mirror_status_text(const Json& status) {
    const auto line = [](const char* name, const std::string& value) {
        return fmt::format("{:<10}{}\n", name, printable(value));
    };
    const int64_t lag = status["lag"];
    std::string text = line("mirror", status["name"]);
    text += line("source", fmt::format("{} (cluster {})", status["source"].get<std::string>(),
                                       status["sourceClusterId"].get<std::string>()));
    text +=
        line("connected",
             status["connected"] == true ? "yes" : "no: " + status["problem"].get<std::string>());
    text +=
        line("lag", fmt::format("{}, {}", counted(lag, "record"), lag_time_text(status["lagMs"])));
    if (const int64_t late = status.value("lateOffsets", int64_t{0}); late > 0)
        text += line("missing", counted(late, "offset") + " of stopped topics");
    if (const Json last = status.value("verification", Json()); last.is_object()) {
        text += line("verified", fmt::format("{} UTC: {}", time_text(last["timeMs"]),
                                             last["result"].get<std::string>()));
    }
    if (lag > 0) {
        const Json& remaining = status["remainingMs"];
        text += line(
            "progress",
            fmt::format("{}% copied, {}", static_cast<int>(status["progress"].get<double>() * 100),
                        remaining.is_null() ? "remaining time unknown"
                                            : "about " + lag_time_text(remaining) + " left"));
    }
    Table listing({"TOPIC", "STATE", ">PARTITIONS", ">LAG", ">LAG TIME", ">SKIPPED"});
    std::string notes;
    for (const Json& topic : status["topics"]) {
        int64_t topic_lag = 0;
        int64_t lag_ms = 0;
        int64_t skipped = 0;
        bool is_known = true;
        for (const Json& partition : topic["partitions"]) {
            is_known = is_known && partition["lag"] >= 0;
            topic_lag += std::max<int64_t>(0, partition["lag"]);
            lag_ms = std::max<int64_t>(lag_ms, partition["lagMs"]);
            skipped += partition["skipped"].get<int64_t>();
        }
        const std::string name = topic["topic"];
        const std::string state = topic["state"];
        listing.add(
            {name,
             topic["reason"].is_null() ? state : state + ": " + topic["reason"].get<std::string>(),
             grouped(std::ssize(topic["partitions"])), (is_known ? "" : ">=") + grouped(topic_lag),
             lag_time_text(lag_ms), grouped(skipped)});
        if (topic["cause"].is_null() || (topic["reason"].is_null() && status["connected"] != true))
            continue;
        notes += fmt::format("\n{}: {}\nfix: {}\n", printable(name),
                             printable(topic["cause"].get<std::string>()),
                             printable(topic["fix"].get<std::string>()));
    }
    for (const Json& warning : status["warnings"])
        notes += "warning: " + printable(warning.get<std::string>()) + "\n";
    return text + "\n" +
           (status["topics"].empty() ? "The mirror has no topics.\n" : listing.to_string()) + notes;
}

void print_mirror(const Context& context, const Json& status, const std::string& text) {
    if (context.json()) return print_items("Mirror", Json::array({shown_status(status)}));
    std::cout << (context.output == "name" ? name_line(status["name"].get<std::string>()) : text);
}

}  // namespace millrace::cli
