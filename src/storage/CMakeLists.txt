if(MILLRACE_TESTS AND NOT TARGET millrace_test_support)
    add_subdirectory("${CMAKE_SOURCE_DIR}/tests/support" "${CMAKE_BINARY_DIR}/tests/support")
endif()
millrace_floor(storage
    SOURCES batch_scanner.cc checked_batches.cc checkpoint_file.cc cleaner_filter.cc cleaner_legacy.cc cleaner_selection.cc
            cleaner_txns.cc compactor.cc compactor_swap.cc file_cache.cc file_names.cc free_space.cc index_file.cc index_trust.cc
            log_digest.cc journal_format.cc journal_ring.cc journal_writer.cc
            leader_epochs.cc log.cc log_append.cc log_directory.cc log_flush.cc log_load.cc
            log_read.cc log_store.cc log_truncate.cc meta_properties.cc metadata_snapshot.cc
            offset_index.cc offset_map.cc producer_snapshot.cc producer_state.cc segment.cc
            segment_age.cc segment_recovery.cc
            segment_time.cc sync_state.cc time_index.cc txn_index.cc txn_index_check.cc unwritten_batches.cc
    SELDOM synced_acks.cc aborted_ranges.cc aside_reader.cc record_removal.cc batch_search.cc digest_rounds.cc log_prefix.cc index_bytes.cc journal_fit.cc log_tier.cc
           journal_checkpoint.cc journal_files.cc journal_reader.cc journal_replay.cc log_seed.cc
           load_checks.cc log_damage.cc log_markers.cc marker_values.cc offset_ranges.cc read_errors.cc segment_digests.cc segment_list.cc segment_rewrite.cc segment_scrub.cc set_aside.cc
           earlier_producers.cc log_comparison.cc presumed_gaps.cc record_cursor.cc retried_batch.cc tier_mark.cc topic_id_file.cc unconfirmed_offsets.cc
    DEPS base env record)
