// tools/cli/cluster/quorum_state.cc: asks for the quorum, and says what is wrong with it.
#include "cli/cluster/quorum_state.h"

#include <fmt/core.h>
#include <poll.h>

#include <algorithm>

#include "cli/plans/plan_store.h"
#include "cli/report.h"
#include "cli/text/output.h"
#include "millrace/wire/gen/describe_quorum_request.h"

namespace millrace::cli {
namespace {

using Answer = wire::DescribeQuorumResponse;

/// Ours say after two seconds that nobody leads; Kafka's wait for a leader for a minute.
constexpr int kAnswerMs = 4'000;
constexpr int kProbeMs = 500;
/// A new leader hears of the living voters within moments; the others stay unheard of.
constexpr int kFirstFetchMs = 1'000;
constexpr int kFirstFetchPollMs = 200;
/// Voters fetch at least twice a second. A leader counts one out after 3 s (1.5 times
/// controller.quorum.fetch.timeout.ms).
constexpr int64_t kAwayMs = 5'000;

std::string join(const std::vector<int32_t>& ids) {
    std::string text;
    for (size_t i = 0; i < ids.size(); ++i) {
        const char* before = i == 0 ? "" : i + 1 == ids.size() ? " and " : ", ";
        text += before + std::to_string(ids[i]);
    }
    return text;
}

/// "controller 2", "controllers 2 and 3".
std::string controllers(const std::vector<int32_t>& ids) {
    return (ids.size() == 1 ? "controller " : "controllers ") + join(ids);
}

const Answer::PartitionData* partition_of(const Answer& answer) {
    if (answer.topics.empty() || answer.topics.front().partitions.empty()) return nullptr;
    return &answer.topics.front().partitions.front();
}

/// Where nobody leads, this machine has to find out who is there. When none answers, it may be that
/// their network is not ours, or that they speak TLS: then it says nothing of them.
void probe(QuorumState& quorum) {
    size_t there = 0;
    for (QuorumVoter& voter : quorum.voters) {
        for (const auto& node : quorum.answer.nodes) {
            if (node.node_id != voter.id || node.listeners.empty()) continue;
            const auto& listener = node.listeners.front();
            try {
                const Connection connection(
                    {listener.host, listener.port},
                    std::chrono::steady_clock::now() + std::chrono::milliseconds(kProbeMs),
                    "millrace-cli");
                ++there;
            } catch (const Failure&) {
                voter.away = true;
            }
        }
    }
    if (there > 0) return;
    for (QuorumVoter& voter : quorum.voters)
        voter.away = false;
}

QuorumState ask(Client& client) {
    wire::DescribeQuorumRequest request;
    auto& topic = request.topics.emplace_back();
    topic.topic_name = "__cluster_metadata";
    topic.partitions.emplace_back();
    Connection& connection = client.any();
    if (!connection.serves<wire::DescribeQuorumRequest>()) return {};
    const auto version = connection.version_of<wire::DescribeQuorumRequest>();
    try {
        return quorum_state_of(connection.ask<Answer>(request, version, client.deadline()), version,
                               now_ms());
    } catch (const Failure& failure) {
        if (failure.exit_code != kNoConnection) throw;
        // The server is there and waits for a leader: what is asked next would wait behind this.
        client.forget_connections();
        QuorumState quorum;
        quorum.known = true;
        return quorum;
    }
}

}  // namespace

std::string endpoints_of(const Answer& answer, int32_t id) {
    std::string text;
    for (const auto& node : answer.nodes) {
        if (node.node_id != id) continue;
        for (const auto& listener : node.listeners)
            text += fmt::format("{}{}://{}:{}", text.empty() ? "" : ",", listener.name,
                                listener.host, listener.port);
    }
    return text;
}

std::vector<int32_t> QuorumState::away() const {
    std::vector<int32_t> ids;
    for (const QuorumVoter& voter : voters) {
        if (voter.away) ids.push_back(voter.id);
    }
    return ids;
}

std::string QuorumState::headline() const {
    if (leaderless()) return "no active controller";
    const std::vector<int32_t> gone = away();
    if (gone.empty()) return "";
    return controllers(gone) + (gone.size() == 1 ? " is unreachable" : " are unreachable");
}

std::optional<Failure> QuorumState::trouble() const {
    if (well()) return std::nullopt;
    const std::vector<int32_t> gone = away();
    if (!leaderless()) {
        std::string found;
        for (const QuorumVoter& voter : voters) {
            if (!voter.away) continue;
            found += found.empty() ? "" : "; ";
            found += voter.silent_ms >= 0
                         ? fmt::format("controller {} has not fetched the metadata log for {} s",
                                       voter.id, voter.silent_ms / 1'000)
                         : fmt::format("controller {} has not fetched the metadata log since controller {} became "
                                       "the leader",
                                       voter.id, leader);
        }
        if (voters.size() - gone.size() == majority())
            found += "; if one more controller fails, the quorum loses its majority";
        if (is_static) {
            return Failure{kUnhealthy, found,
                           fmt::format("Start {}. The quorum is static (controller.quorum.voters), so a replacement "
                                       "needs the same node.id and address.",
                                       controllers(gone))};
        }
        return Failure{
            kUnhealthy, found,
            fmt::format("Start {}. If a controller is permanently lost, remove it: millrace quorum remove-voter {}",
                        controllers(gone), gone.front())};
    }
    const std::string recover =
        " If most controllers have lost their disks, do not format them; see: millrace quorum recover --help";
    if (voters.empty()) {
        return Failure{kUnhealthy, "no active controller: cluster metadata cannot be changed",
                       "Start the controllers. A majority of them must be running." + recover};
    }
    if (gone.empty()) {
        return Failure{
            kUnhealthy,
            fmt::format("no active controller: {} of {} controllers must be running and able to reach each other",
                        majority(), voters.size()),
            "Start the controllers that are down. If all are running, check their logs for election errors." + recover};
    }
    if (voters.size() - gone.size() >= majority()) {
        return Failure{kUnhealthy,
                       fmt::format("no active controller: {} not respond; the others are electing a leader",
                                   controllers(gone) + (gone.size() == 1 ? " does" : " do")),
                       "Try again in a few seconds, and start " + controllers(gone) + "."};
    }
    return Failure{kUnhealthy,
                   fmt::format("no active controller: {} not respond, and {} of {} controllers must be running",
                               controllers(gone) + (gone.size() == 1 ? " does" : " do"), majority(),
                               voters.size()),
                   "Start " + controllers(gone) + "." + recover};
}

QuorumState read_quorum(Client& client) {
    const int limit = std::min(kAnswerMs, client.timeout_ms());
    client.renew(limit);
    QuorumState quorum = ask(client);
    const auto unheard = [&quorum] {
        return std::any_of(quorum.voters.begin(), quorum.voters.end(),
                           [](const QuorumVoter& v) { return v.away && v.silent_ms < 0; });
    };
    for (int waited = 0; waited < std::min(kFirstFetchMs, limit / 2) && unheard();
         waited += kFirstFetchPollMs) {
        ::poll(nullptr, 0, kFirstFetchPollMs);
        quorum = ask(client);
    }
    if (quorum.leaderless()) {
        probe(quorum);
        if (quorum.voters.size() - quorum.away().size() >= quorum.majority()) {
            // Enough are there to elect a leader: that takes moments.
            client.renew(limit);
            QuorumState later = ask(client);
            if (!later.leaderless()) quorum = std::move(later);
        }
    }
    client.renew();
    return quorum;
}

QuorumState quorum_state_of(Answer answer, int16_t version, int64_t now_ms) {
    QuorumState quorum;
    quorum.answer = std::move(answer);
    const Answer::PartitionData* partition = partition_of(quorum.answer);
    if (quorum.answer.error_code != 0 || partition == nullptr) return quorum;
    if (partition->error_code != 0) {
        const auto code = error_code_from(partition->error_code);
        quorum.known = code == ErrorCode::NotLeaderOrFollower;
        for (const auto& node : quorum.answer.nodes)
            quorum.voters.push_back({node.node_id, endpoints_of(quorum.answer, node.node_id)});
        return quorum;
    }
    quorum.known = true;
    quorum.leader = partition->leader_id;
    quorum.epoch = partition->leader_epoch;
    quorum.high_watermark = partition->high_watermark;
    quorum.is_static = std::all_of(partition->current_voters.begin(), partition->current_voters.end(),
                                   [](const auto& voter) { return voter.replica_directory_id.is_zero(); });
    int64_t now = now_ms;
    for (const auto& replica : partition->current_voters) {
        if (replica.replica_id == quorum.leader && replica.last_fetch_timestamp > 0)
            now = replica.last_fetch_timestamp;
    }
    for (const auto& replica : partition->current_voters) {
        QuorumVoter& voter = quorum.voters.emplace_back();
        voter.id = replica.replica_id;
        voter.endpoints = endpoints_of(quorum.answer, voter.id);
        if (version < 1 || voter.id == quorum.leader) continue;  // v0 tells no times
        if (replica.last_fetch_timestamp > 0)
            voter.silent_ms = std::max<int64_t>(now - replica.last_fetch_timestamp, 0);
        voter.away = voter.silent_ms < 0 || voter.silent_ms > kAwayMs;
    }
    return quorum;
}

void report_leaderless(Context& context, const QuorumState& quorum) {
    if (!quorum.leaderless()) return;
    context.exit_code = print_failure(*quorum.trouble(), context.json());
}

}  // namespace millrace::cli
