millrace_floor(raft
    SOURCES voter_set.cc voter_history.cc accumulator.cc fetch_check.cc history.cc vote_tally.cc state_leader.cc peer_links.cc
            quorum.cc machine.cc machine_election.cc machine_leader.cc machine_follower.cc
            machine_voters.cc machine_debug.cc
    DEPS base)
