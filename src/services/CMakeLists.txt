find_package(nlohmann_json REQUIRED)
millrace_floor(services
    SOURCES tier/tier_fetch_job.cc tier/tier_loader.cc tier/tier_read_jobs.cc tier/tier_reads.cc
           tier/tier_read_shards.cc tier/tier_read_views.cc
    SELDOM dedup_status.cc group_survey.cc service_host.cc share_status.cc
           plans/grant_store.cc plans/plan_leader.cc plans/plan_log.cc plans/plan_run.cc plans/plan_runner.cc
           plans/plan_view.cc
           log_health_service.cc throttle_keeper.cc throttle_keeper_driver.cc
           plans/balancer_input.cc plans/balancer_report.cc plans/balancer_service.cc plans/balancer_status.cc
           plans/balancer_plan_topic.cc plans/balancer_survey.cc
           lake/table_book.cc lake/table_service.cc
           lake/registry_relay.cc lake/registry_service.cc lake/schema_parser.cc lake/schemas_topic.cc
           tier/tier_metadata_reader.cc tier/tier_metadata_topic.cc tier/tier_mounts.cc tier/tier_service.cc
           tier/tier_health.cc tier/tier_pace.cc tier/tier_reuse.cc tier/tier_unrecorded.cc
           tier/tier_deletions.cc tier/tier_expiry.cc tier/tier_leading.cc tier/tier_status.cc tier/tier_sweep.cc
           tier/tier_uploads.cc tier/tier_backups.cc
           tier/tier_continuations.cc tier/tier_ownership.cc tier/tier_presence.cc tier/tier_switch_off.cc
           mirror/mirror_actions.cc mirror/mirror_context.cc mirror/mirror_groups.cc mirror/mirror_runner.cc
           mirror/mirror_service.cc mirror/mirror_setup.cc mirror/mirror_status.cc mirror/mirror_survey.cc
           mirror/mirror_watch.cc mirror/mirror_failback.cc mirror/mirror_group_rounds.cc mirror/mirror_proofs.cc
           mirror/mirror_verification.cc mirror/record_check.cc mirror/source_groups.cc mirror/source_reads.cc
           internal_topic.cc
    DEPS base env worker_link record wire security placement plans balancer metadata config control broker registry
         tiering mirroring columns
    LIBRARIES nlohmann_json::nlohmann_json)
