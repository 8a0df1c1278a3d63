millrace_floor(coordinator
    SOURCES assignor.cc assignor_heterogeneous.cc classic_group.cc classic_join.cc classic_members.cc classic_sync.cc
            consumer_classic.cc consumer_describe.cc consumer_heartbeat.cc consumer_pass.cc consumer_protocol.cc
            consumer_records.cc consumer_replay.cc coordinator.cc group_context.cc group_coordinator.cc group_listing.cc
            group_offsets.cc group_records.cc group_rules.cc group_state.cc offset_expiry.cc offset_fetch.cc
            reconcile.cc share_coordinator.cc topic_hash.cc transaction.cc transaction_coordinator.cc
            transaction_markers.cc
    SELDOM consumer_migration.cc consumer_regex.cc group_errors.cc regex.cc share_assignor.cc share_group.cc
           share_heartbeat.cc share_offsets.cc streams_assignor.cc streams_checks.cc streams_describe.cc
           streams_group.cc streams_heartbeat.cc streams_internal_topics.cc streams_lifecycle.cc streams_reconcile.cc
           streams_topology.cc streams_warmup.cc
    DEPS base wire share metadata)
