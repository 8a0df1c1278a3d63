millrace_floor(api
    SOURCES access.cc access_cluster.cc access_groups.cc access_rules.cc access_topics.cc access_transactions.cc
            answer_slot.cc api_table.cc api_versions.cc dispatch.cc fetch.cc find_coordinator.cc group_call.cc
            group_membership.cc group_offsets.cc init_producer_id.cc kept_metadata.cc list_offsets.cc lookup.cc metadata.cc
            produce.cc session.cc session_host.cc session_login.cc session_quotas.cc session_timing.cc txn.cc
            txn_markers.cc txn_offset_commit.cc txn_verification.cc telemetry.cc session_move.cc share_fetch.cc
    SELDOM audited_host.cc
           access_controller.cc acls.cc alter_configs.cc client_quotas.cc cluster.cc configs.cc controller_requests.cc
           delegation_tokens.cc delete_records.cc group_admin.cc group_checks.cc issuer_documents.cc log_dirs.cc quorum.cc
           reassignment.cc repeats.cc scram.cc security_off.cc service_call.cc text_for_logs.cc token_keys.cc topics.cc
           txn_admin.cc
           access_share_streams.cc share_groups.cc share_lag.cc share_steps.cc streams_groups.cc share_state.cc
    DEPS base record wire security metadata quorum config coordinator telemetry broker)
