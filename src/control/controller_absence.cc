// src/control/controller_absence.cc: tries the voters, watches for a leader, and concludes.
#include "millrace/control/controller_absence.h"

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/env/clock.h"
#include "millrace/env/peers.h"
#include "millrace/quorum/peer_call.h"
#include "millrace/wire/gen/api_versions_request.h"

namespace millrace::control {

namespace {
constexpr LogChannel kLog{"node"};
constexpr Duration kLookInterval = milliseconds(50);
constexpr Duration kAnswerTime = milliseconds(1000);
/// A listener that is opened anew refuses once.
constexpr int kRefusalsNeeded = 2;
constexpr int16_t kApiVersionsVersion = 4;
}  // namespace

ControllerAbsence::ControllerAbsence(const env::Env& env, Settings settings,
                                     std::function<quorum::QuorumStatus()> quorum,
                                     MoveFunction<void()> absent)
    : env_(env),
      settings_(std::move(settings)),
      quorum_(std::move(quorum)),
      absent_(std::move(absent)),
      led_at_(env_.clock.now()) {
    look();
}

ControllerAbsence::~ControllerAbsence() {
    alive_.end();
}

void ControllerAbsence::look() {
    const Instant now = env_.clock.now();
    const quorum::QuorumStatus quorum = quorum_();
    if (has_leader(quorum)) led_at_ = now;
    const bool refused = majority_refuses(quorum.voter_set);
    if (refused || now - led_at_ >= settings_.leaderless_max) {
        log_info(kLog, "no controller is available for a controlled shutdown ({}); stopping immediately",
                 refused ? "a majority of the voters is down" : "the quorum has no leader");
        return std::exchange(absent_, nullptr)();
    }
    for (const raft::Voter& voter : quorum.voter_set.voters()) {
        if (voter.key.id == settings_.self || voter.endpoints.empty()) continue;
        const auto place = std::find_if(
            voter.endpoints.begin(), voter.endpoints.end(),
            [&](const raft::Endpoint& e) { return e.listener == settings_.listener; });
        ask(voter.key.id, place == voter.endpoints.end() ? voter.endpoints.front() : *place);
    }
    timer_.arm(env_.timers, now + kLookInterval, [this] {
        look();
    });
}

/// A voter whose pre-vote fails follows its last leader again, even if that leader is gone. From
/// then on a leader counts only while it responds. A deleted pod does not refuse connections.
/// A voter that no other can reach is elected again and again, but never commits.
bool ControllerAbsence::has_leader(const quorum::QuorumStatus& quorum) {
    const bool is_prospective = quorum.role == raft::QuorumRole::Prospective;
    if (std::exchange(was_prospective_, is_prospective) && !is_prospective) had_pre_vote_ = true;
    if (quorum.leader_id == kNoNode || quorum.role == raft::QuorumRole::Resigned) return false;
    if (quorum.role == raft::QuorumRole::Leader) return quorum.high_watermark != kNoOffset;
    return !had_pre_vote_ || !tried_[quorum.leader_id].has_failed;
}

void ControllerAbsence::ask(NodeId id, const raft::Endpoint& place) {
    if (std::exchange(tried_[id].is_asking, true)) return;
    const env::PeerAddress to{place.host, place.port, env::PeerPurpose::ControllerLook};
    wire::ApiVersionsRequest request;
    request.client_software_name = "millrace";
    request.client_software_version = "1";
    env_.peers.send(
        to, quorum::encode_call({kApiVersionsVersion, next_correlation_++, "millrace"}, request),
        kAnswerTime, [this, alive = alive_.watch(), id](const Result<Buffer>& frame) {
            if (!alive) return;
            const bool refused = frame.status().errc() == Errc::Disconnected &&
                                 frame.status().message().ends_with(env::kConnectionRefused);
            Tried& tried = tried_[id];
            tried.is_asking = false;
            tried.has_failed = !frame.ok();
            tried.refused_count = refused ? tried.refused_count + 1 : 0;
        });
}

bool ControllerAbsence::majority_refuses(const raft::VoterSet& voters) const {
    const auto gone = std::count_if(
        voters.voters().begin(), voters.voters().end(), [this](const raft::Voter& voter) {
            const auto tried = tried_.find(voter.key.id);
            return tried != tried_.end() && tried->second.refused_count >= kRefusalsNeeded;
        });
    return !voters.empty() && voters.size() - static_cast<size_t>(gone) < voters.majority();
}

}  // namespace millrace::control
