// tools/cli/cluster/quorum_state.h: who of the controllers leads, and which of them is missing.
//
// read_quorum() asks; everything else here is worked out from the answer and needs no cluster.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/client/client.h"
#include "millrace/wire/gen/describe_quorum_response.h"

namespace millrace::cli {

/// A controller with a vote.
struct QuorumVoter {
    int32_t id = 0;
    std::string endpoints;  // endpoints_of
    /// It has stopped to fetch the metadata log; where nobody leads: it does not answer from here.
    bool away = false;
    int64_t silent_ms = -1;  // since its last fetch; -1: the present leader has seen none
};

struct QuorumState {
    /// False where the server does not serve DescribeQuorum, or not to this user: then nothing is
    /// known, and nothing is wrong.
    bool known = false;
    /// The voters are those of controller.quorum.voters (kraft.version 0): no command adds or removes one.
    bool is_static = false;
    int32_t leader = -1;
    int32_t epoch = -1;
    int64_t high_watermark = -1;
    std::vector<QuorumVoter> voters;
    wire::DescribeQuorumResponse answer;

    bool leaderless() const { return known && leader < 0; }
    std::vector<int32_t> away() const;
    size_t majority() const { return voters.size() / 2 + 1; }
    /// Nobody leads, or a voter is away.
    bool well() const { return !known || (leader >= 0 && away().empty()); }
    /// "no controller leads", "controller 1003 is away"; empty when all is well.
    std::string headline() const;
    /// Cause and cure with the exit code of ill health; nothing when all is well.
    std::optional<Failure> trouble() const;
};

/// Answers within a few seconds, whatever the quorum does. A Failure when the server that is asked
/// cannot be reached.
QuorumState read_quorum(Client& client);

/// What an answer in `version` says at `now_ms`, this machine's time; the leader's own is used
/// where it is told, as clocks differ.
QuorumState quorum_state_of(wire::DescribeQuorumResponse answer, int16_t version, int64_t now_ms);

/// "CONTROLLER://host:9093,..."; empty where the answer does not tell.
std::string endpoints_of(const wire::DescribeQuorumResponse& answer, int32_t id);

/// Where nobody leads: says so on standard error, before anything else is printed, and makes the
/// command end with the exit code of ill health.
void report_leaderless(Context& context, const QuorumState& quorum);

}  // namespace millrace::cli
