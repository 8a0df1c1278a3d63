millrace_floor(broker
    SOURCES client_quotas.cc coordinator_host.cc coordinator_log.cc coordinator_requests.cc fetch_driver.cc
            fetch_sessions.cc fetch_subscriptions.cc fetch_wait.cc log_cleaner.cc log_maintenance.cc long_poll.cc
            partition.cc partition_answers.cc
            partition_delete.cc partition_follow.cc partition_logs.cc partition_read.cc partition_request.cc
            partition_dedup.cc partition_write.cc append_queue.cc
            share/share_fetcher.cc share/share_host.cc share/share_partition.cc share/share_reader.cc
            share/share_requests.cc
            quota_counters.cc replication_quotas.cc request_times.cc shard.cc txn_markers.cc txn_remote.cc
    SELDOM client/broker_calls.cc client/cluster_client.cc client/leader_calls.cc client/leader_reads.cc
           client/relay.cc client/topic_appends.cc client/topic_follower.cc
           captured_offsets.cc client/group_offsets.cc client/conditional_append.cc remote_reads.cc
           partition_tier.cc tier_requests.cc tiered_starts.cc
           mirror/mirror_fetcher.cc mirror/mirror_host.cc mirror/mirror_reports.cc mirror/partition_mirror.cc
           mirror/mirror_reads.cc mirror/source_client.cc mirror/source_lane.cc
           partition_schemas.cc schema_uses.cc
           dedup_windows.cc window_rebuild.cc share/share_dead_letters.cc share/share_settings.cc
           share/share_state_client.cc
           cluster_quotas.cc coordinator_settings.cc directory_keeper.cc directory_load.cc
           directory_reports.cc directory_requests.cc election_note.cc full_disks.cc isr_changes.cc
           load_sample.cc log_dir_lines.cc log_dir_moves.cc log_dir_space.cc log_dirs.cc producer_ids.cc quota_news.cc
           quota_parts.cc
           online_directories.cc shards.cc topic_settings.cc unserved_features.cc
           repair/eligibility.cc repair/log_repair.cc repair/log_scrubber.cc repair/patch_search.cc
           repair/comparison_duty.cc repair/replica_comparer.cc
           repair/replica_reads.cc repair/unconfirmed_reports.cc
           repair/content_checks.cc repair/digest_call.cc repair/digest_reads.cc repair/log_walk.cc
           repair/replica_digests.cc repair/aside_reads.cc repair/kept_checks.cc
    DEPS base env record wire raft storage placement metadata quorum config replication coordinator
         telemetry format control dedup share worker_link security mirroring)
