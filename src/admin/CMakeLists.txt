find_package(nlohmann_json REQUIRED)
include(millrace_console)
millrace_console_source(console_source)
millrace_floor(admin
    SOURCES cluster_metrics.cc end_history.cc group_lag.cc group_metrics.cc kminion_metrics.cc metric_page.cc
            partition_metrics.cc shard_facts.cc
            records/grants.cc records/record_batches.cc records/record_feeds.cc records/record_page.cc
            records/record_routes.cc records/record_stream.cc records/record_write.cc records/stream_opening.cc
    SELDOM "${console_source}" admin_pages.cc api.cc api_command.cc api_document.cc api_guard.cc api_json.cc
           api_login.cc api_routes.cc api_table.cc certificate_user.cc client_metrics.cc command_answer.cc
           catalog/catalog_api.cc catalog/catalog_reads.cc catalog/catalog_routes.cc
           console_files.cc console_sessions.cc dedup_metrics.cc event_answer.cc health.cc history.cc host_acls.cc
           journal_metrics.cc
           meter_rates.cc node_answer.cc node_metrics.cc read_only.cc registry_api.cc roll_call.cc sampler.cc
           openid.cc service_metrics.cc session_route.cc single_sign_on.cc
           share_metrics.cc verified_logins.cc viewer.cc watched_command.cc
    DEPS base env record security storage metadata quorum config telemetry broker services registry
    LIBRARIES nlohmann_json::nlohmann_json)
