// tools/cli/cluster/doctor_dedup.cc: `doctor` on message ids that brokers forget too early.
#include <fmt/core.h>

#include <set>

#include "cli/client/service_call.h"
#include "cli/cluster/doctor_checks.h"

namespace millrace::cli {

namespace {
/// Empty for a broker that has no windows, and for one that other checks report.
Json dedup_topics_of(Client& client, const ClusterBroker& broker) {
    if (broker.fenced || !broker.answers) return Json::object();
    std::optional<wire::ServiceResponse> response;
    try {
        response = call_service(client, broker.id, {"dedup.status", ""});
    } catch (const Failure& failure) {
        if (failure.exit_code != kNoConnection) throw;
        client.forget_connections();
        client.renew();
    }
    if (!response || response->error != ErrorCode::None) return Json::object();
    Json status = Json::parse(response->body, nullptr, false);
    const bool known = status.is_object() && status["version"] == 1 && status["topics"].is_object();
    return known ? std::move(status["topics"]) : Json::object();
}

int64_t dedup_figure(const Json& figures, const char* name) {
    const auto found = figures.find(name);
    return found != figures.end() && found->is_number_integer() ? found->get<int64_t>() : 0;
}
}  // namespace

void check_dedup(Client& client, const ClusterState& state, Findings& findings) {
    std::set<std::string> topics;
    int64_t duplicates = 0;
    int64_t forgotten_for_count = 0;
    for (const ClusterBroker& broker : state.brokers) {
        Json of_broker = dedup_topics_of(client, broker);
        for (auto entry = of_broker.begin(); entry != of_broker.end(); ++entry) {
            Json& figures = entry.value();
            topics.insert(entry.key());
            duplicates += dedup_figure(figures, "duplicates");
            forgotten_for_count += dedup_figure(figures, "forgottenForCount");
            if (!figures.is_object() || figures["shortOfMemory"] != true) continue;
            findings.push_back(
                {Grade::Warning,
                 fmt::format("broker {} forgot {} of topic {} early for lack of memory, so "
                             "duplicates may be stored",
                             broker.id,
                             counted(dedup_figure(figures, "forgottenForMemory"), "message id"),
                             entry.key()),
                 "Raise dedup.memory.bytes in the broker's config file and restart it. An id "
                 "takes 25 bytes."});
        }
    }
    if (topics.empty() || !findings.empty()) return;
    std::string found =
        fmt::format("{}, {} dropped", counted(static_cast<int64_t>(topics.size()), "topic"),
                    counted(duplicates, "duplicate"));
    if (forgotten_for_count > 0) {
        found += fmt::format("; dedup.window.ids ended the window early for {}",
                             counted(forgotten_for_count, "message id"));
    }
    findings.push_back({Grade::Fine, std::move(found)});
}

}  // namespace millrace::cli
