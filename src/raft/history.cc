// src/raft/history.cc: the contradictions between two histories.
#include "millrace/raft/history.h"

#include <algorithm>

namespace millrace::raft {
namespace {

/// No operator declares a node lost and recovers the quorum in less.
constexpr Duration kShortAbsence = seconds(30);
/// Above the interval of the survivors' calls plus their longest pause between connections.
constexpr Duration kNoticeWait = seconds(2);

bool supersedes(const History& later, const History& earlier) {
    if (!later.origin || later.origin == earlier.origin) return false;
    const LeaderEpoch reached =
        std::max(earlier.last_epoch, earlier.origin.value_or(Origin()).recovered_in);
    return (earlier.origin || reached > LeaderEpoch(0)) && reached < later.origin->recovered_in;
}

}  // namespace

void History::on_election(LeaderEpoch epoch, WallMs at) {
    // No checksum covers a batch's epoch, so a known time under another epoch is damage.
    if (std::ranges::any_of(elections, [at](const auto& known) { return known.second == at; }))
        return;
    elections.emplace(epoch, at);
    if (elections.size() > kElectionsMax) elections.erase(elections.begin());
}

void History::on_epoch_start(LeaderEpoch epoch, Offset offset) {
    epoch_starts.emplace(epoch, offset);
    if (epoch_starts.size() > kElectionsMax) epoch_starts.erase(epoch_starts.begin());
}

bool History::overwrites(const EpochEndOffset& records) const {
    const auto next = epoch_starts.upper_bound(records.epoch);
    return next != epoch_starts.end() && next->second < records.end_offset;
}

void History::adopt(const History& leader) {
    if (!origin) origin = leader.origin;
    for (const auto& [epoch, at] : leader.elections)
        on_election(epoch, at);
    for (const auto& [epoch, offset] : leader.epoch_starts)
        on_epoch_start(epoch, offset);
}

Kinship compare_histories(const History& own, const History& peer) {
    if (supersedes(peer, own)) return Kinship::Superseded;
    const auto is_contradicted = [&peer](const auto& election) {
        const auto same = peer.elections.find(election.first);
        return same != peer.elections.end() && same->second != election.second;
    };
    const bool differs = supersedes(own, peer) ||
                         (own.origin && peer.origin && own.origin != peer.origin) ||
                         std::ranges::any_of(own.elections, is_contradicted);
    return differs ? Kinship::Foreign : Kinship::Same;
}

Duration first_election_delay(WallMs last_contact, WallMs now) {
    const bool is_recent =
        last_contact <= now && now.value - kShortAbsence.millis() < last_contact.value;
    return last_contact.value == 0 || is_recent ? Duration{} : kNoticeWait;
}

}  // namespace millrace::raft
