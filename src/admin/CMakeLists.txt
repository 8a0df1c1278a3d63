find_package(nlohmann_json REQUIRED)
include(millrace_console)
millrace_console_source(console_source)
millrace_floor(admin
    SOURCES session_route.cc
            read_only.cc registry_api.cc
            console_sessions.cc
            certificate_user.cc dedup_metrics.cc share_metrics.cc
            admin_pages.cc api.cc api_command.cc api_document.cc api_guard.cc api_json.cc api_login.cc api_routes.cc
            api_table.cc client_metrics.cc cluster_metrics.cc command_answer.cc console_files.cc end_history.cc
            event_answer.cc group_lag.cc group_metrics.cc health.cc history.cc host_acls.cc kminion_metrics.cc
            meter_rates.cc metric_page.cc node_answer.cc node_metrics.cc partition_metrics.cc roll_call.cc sampler.cc
            service_metrics.cc shard_facts.cc viewer.cc watched_command.cc "${console_source}"
    DEPS base env security storage metadata quorum config telemetry broker services registry
    LIBRARIES nlohmann_json::nlohmann_json)
