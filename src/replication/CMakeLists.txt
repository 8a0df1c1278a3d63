millrace_floor(replication
    SOURCES compacted_copy.cc
            ack_waiters.cc directory_move.cc fetch_session.cc fetcher.cc follower.cc leader.cc quota.cc replica_selector.cc
    DEPS base)
