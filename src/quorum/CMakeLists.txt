millrace_floor(quorum
    SOURCES log_check.cc log_repair.cc quorum_damage.cc snapshot_verifier.cc
            quorum_delivery.cc quorum_driver.cc quorum_log.cc quorum_peers.cc quorum_records.cc
            quorum_state_file.cc quorum_wire.cc quorum_wire_voters.cc synced_mark.cc
    SELDOM history_codec.cc history_files.cc log_copies.cc quorum_history.cc stopped_log.cc
    DEPS base env record wire raft storage)
if(TARGET millrace_quorum_test)  # its directories are formatted as an operator would
    target_link_libraries(millrace_quorum_test PRIVATE millrace_format)
endif()
