millrace_floor(format
    SELDOM bootstrap_records.cc node_identity.cc release_features.cc scram_argument.cc
           restored_logs.cc storage_format.cc
           quorum_recovery.cc survivor.cc
    DEPS base env record wire raft storage metadata quorum config tiering)
