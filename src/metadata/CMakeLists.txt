millrace_floor(metadata
    SOURCES acl_host.cc client_quota.cc cluster_control.cc controller.cc controller_context.cc delta.cc
            heartbeats.cc image.cc image_loader.cc make_records.cc mutation_quota.cc partition_control.cc
            partition_election.cc partition_indexes.cc placement.cc reassignment.cc record.cc repair.cc replay.cc
            replay_settings.cc snapshot.cc topic_control.cc
    SELDOM acl_control.cc activation.cc config_check.cc config_control.cc config_def.cc config_describe.cc
           config_layers.cc config_parse.cc config_rows_coordinator.cc config_rows_log.cc config_rows_node.cc config_rows_pipeline.cc pipeline_control.cc
           config_rows_replica.cc config_rows_resource.cc config_rows_security.cc error_replies.cc
           feature_control.cc java_pattern.cc maintenance_control.cc
           quota_control.cc scram_control.cc tiered_control.cc token_control.cc topic_name.cc
           kept_replicas.cc log_end_report.cc unclean_recovery.cc
           mirror_change.cc mirror_control.cc mirror_state.cc mirror_topic_control.cc
           silence_control.cc marker_control.cc internal_topic_control.cc
    DEPS base wire columns placement)
