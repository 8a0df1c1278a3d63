find_package(nlohmann_json REQUIRED)
include(millrace_console)
millrace_console_source(console_source)
millrace_floor(admin
    SOURCES watched_command.cc
            host_acls.cc
            api_command.cc
            admin_pages.cc api.cc api_document.cc api_guard.cc api_json.cc api_login.cc api_routes.cc api_table.cc
            client_metrics.cc cluster_metrics.cc command_answer.cc console_files.cc end_history.cc event_answer.cc
            group_lag.cc group_metrics.cc health.cc history.cc kminion_metrics.cc metric_page.cc node_metrics.cc
            partition_metrics.cc sampler.cc shard_facts.cc "${console_source}" node_answer.cc
            meter_rates.cc roll_call.cc viewer.cc
    DEPS base env security storage metadata quorum config telemetry broker
    LIBRARIES nlohmann_json::nlohmann_json)
