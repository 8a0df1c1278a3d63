millrace_floor(replication
    SOURCES ack_waiters.cc compacted_copy.cc directory_move.cc fetch_session.cc fetcher.cc follower.cc leader.cc
            pacer.cc quota.cc replica_selector.cc write_order.cc
    SELDOM tiered_start.cc
    DEPS base)
