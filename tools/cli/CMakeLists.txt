# tools/cli: the commands of the binary, as a library that src/app links.
find_package(CLI11 REQUIRED)
find_package(nlohmann_json REQUIRED)
add_library(millrace_cli STATIC
    schemas/registry_client.cc schemas/schema_commands.cc
    client/librdkafka_file.cc security/missing_acl.cc text/file_places.cc
    scripts/shim_configs_resources.cc
    scripts/shim_configs_quotas.cc
    scripts/shim_configs_options.cc
    scripts/shim_configs_changes.cc
    scripts/shim_configs.cc
    scripts/shim_admin.cc
    scripts/shim_acls_options.cc
    scripts/shim_acls.cc
    records/topic_search.cc
    records/topic_resend.cc
    records/topic_reader.cc
    records/search_cursor.cc
    records/record_schemas.cc records/record_encoder.cc schemas/schema_process.cc schemas/doctor_registry.cc
    records/record_search.cc
    records/outage_watch.cc
    profiles/profile_settings.cc
    profiles/profile_file.cc
    profiles/profile_commands.cc
    profiles/profile_choice.cc
    cluster/store_commands.cc cluster/topic_sizes.cc
    mirrors/doctor_mirrors.cc mirrors/mirror_client.cc mirrors/mirror_commands.cc mirrors/mirror_setup_commands.cc
    mirrors/mirror_stop_commands.cc mirrors/mirror_verify.cc mirrors/promotion.cc mirrors/source_config.cc
    tables/doctor_tables.cc tables/table_commands.cc tables/table_survey.cc
    tier/bucket_access.cc tier/segment_records.cc tier/tier_verify.cc
    tier/doctor_tiers.cc tier/tier_commands.cc tier/tier_mount.cc tier/tier_survey.cc
    cluster/maintenance_check.cc cluster/maintenance_client.cc cluster/maintenance_commands.cc
    cluster/doctor_dedup.cc cluster/log_health.cc cluster/replica_verify.cc cluster/doctor_maintenance.cc
    client/denials.cc
    client/client_properties.cc
    client/assumed_principal.cc
    advice.cc cluster/broker_status.cc plans/plan_advice.cc plans/plan_checks.cc plans/separation_change.cc
    cli.cc command.cc completion.cc completion_names.cc failures.cc help.cc help_examples.cc interrupt.cc man_pages.cc
    parser_words.cc usual_fix.cc usual_words.cc version.cc
    client/alter_configs.cc client/client.cc client/connection_diagnosis.cc client/cordoned_dirs.cc client/fetcher.cc
    client/find_coordinator.cc client/login.cc client/login_user.cc client/offsets.cc client/reassign_client.cc
    client/service_call.cc client/visibility.cc
    cluster/balancer_client.cc cluster/balancer_commands.cc cluster/doctor_balancer.cc
    cluster/broker_commands.cc cluster/cluster.cc cluster/cluster_grid.cc cluster/cluster_heat.cc
    cluster/cluster_losses.cc cluster/cluster_state.cc cluster/config_values.cc cluster/coordinator_topics.cc
    cluster/doctor.cc cluster/doctor_certificates.cc cluster/doctor_internal_topics.cc cluster/doctor_reassignments.cc
    cluster/doctor_rules.cc cluster/doctor_unserved.cc cluster/doctor_unserved_groups.cc cluster/environment_file.cc
    cluster/feature_commands.cc
    cluster/full_disks.cc cluster/leader_elect.cc cluster/quorum_commands.cc cluster/quorum_state.cc
    cluster/rack_commands.cc cluster/rack_file.cc cluster/reassignments.cc cluster/top.cc cluster/top_flow.cc
    cluster/top_reader.cc cluster/top_text.cc cluster/topic_change.cc cluster/topic_describe.cc cluster/topic_list.cc
    cluster/topic_placement.cc cluster/topic_racks.cc cluster/topic_removal.cc cluster/unknowns.cc
    groups/group_client.cc groups/group_consumer.cc groups/group_delete.cc groups/group_describe.cc
    groups/group_lag.cc groups/group_list.cc groups/group_member_classic.cc groups/group_member_consumer.cc
    groups/group_reset.cc groups/group_reset_command.cc groups/reset_csv.cc groups/txn_client.cc
    groups/group_types.cc groups/share_acks.cc groups/share_consumer.cc groups/share_deliveries.cc
    groups/share_offsets.cc groups/share_session.cc groups/doctor_dead_letters.cc
    groups/txn_commands.cc groups/txn_hanging.cc
    plans/broker_drain.cc plans/cluster_snapshot.cc plans/cordon.cc plans/dead_hosts.cc plans/plan_driver.cc
    plans/plan_file.cc plans/plan_list.cc plans/plan_loop.cc plans/plan_output.cc plans/plan_progress.cc plans/plan_request.cc
    plans/plan_stop.cc plans/plan_store.cc plans/plan_throttle.cc
    plans/plan_calls.cc plans/plan_follow.cc plans/plan_topic.cc plans/plan_cure.cc
    plans/reassign_commands.cc plans/reassign_json.cc plans/rebalance.cc plans/rebalance_execute.cc
    plans/rebalance_live.cc plans/snapshot_file.cc
    records/consume.cc records/control_text.cc records/log_dump.cc records/log_dump_json.cc records/log_file.cc
    records/log_place.cc records/log_verify.cc records/produce.cc records/record_events.cc records/record_filter.cc
    records/record_format.cc records/record_input.cc records/record_json.cc records/record_printer.cc
    records/record_sender.cc
    scripts/shim.cc scripts/shim_broker_api_versions.cc scripts/shim_console_consumer.cc
    scripts/shim_console_producer.cc scripts/shim_consumer_groups.cc scripts/shim_formatter.cc
    scripts/shim_get_offsets.cc scripts/shim_groups_describe.cc scripts/shim_groups_reset.cc scripts/shim_java.cc
    scripts/shim_options.cc scripts/shim_reassign.cc scripts/shim_reassign_execute.cc
    scripts/shim_reassign_generate.cc scripts/shim_reassign_text.cc scripts/shim_topic_filter.cc
    scripts/shim_topics.cc scripts/shim_topics_describe.cc
    security/acl_check.cc security/acl_client.cc security/acl_commands.cc security/acl_rules.cc security/own_rights.cc
    security/password_input.cc security/quota_client.cc security/quota_commands.cc security/quota_rules.cc
    security/scram_users.cc security/token_client.cc security/token_commands.cc security/user_commands.cc
    security/user_describe.cc
    text/jackson.cc text/jackson_number.cc text/json_stream.cc text/json_text.cc text/line_input.cc text/list_page.cc
    text/live_screen.cc
    text/output.cc text/plain_number.cc text/progress.cc text/shown_text.cc text/standard_output.cc text/table.cc
    text/terminal.cc text/text_file.cc text/time_text.cc)
millrace_unity(millrace_cli LARGE)
target_include_directories(millrace_cli PUBLIC "${CMAKE_SOURCE_DIR}/tools")
target_link_libraries(millrace_cli PUBLIC millrace_base millrace_registry millrace_record millrace_wire
                      millrace_worker_link millrace_placement millrace_plans millrace_security millrace_transport
                      millrace_tiering millrace_storage CLI11::CLI11 nlohmann_json::nlohmann_json)

# Commands wait for a cluster and for people: -O2 would take twice the time to compile them for nothing.
target_compile_options(millrace_cli PRIVATE -Og)

if(MILLRACE_TESTS AND NOT MILLRACE_FUZZ)
    file(GLOB tests CONFIGURE_DEPENDS "${CMAKE_SOURCE_DIR}/tests/unit/cli/*_test.cc")
    add_executable(millrace_cli_test ${tests})
    millrace_unity(millrace_cli_test)
    target_include_directories(millrace_cli_test PRIVATE "${CMAKE_SOURCE_DIR}/tests")
    millrace_source_dir(millrace_cli_test)
    target_link_libraries(millrace_cli_test PRIVATE millrace_cli GTest::gtest GTest::gtest_main
                          Threads::Threads)
    target_compile_options(millrace_cli_test PRIVATE -O0)
    add_test(NAME unit_cli COMMAND millrace_cli_test --gtest_brief=1)
    set_tests_properties(unit_cli PROPERTIES LABELS "unit;quick" TIMEOUT 300)
    if(MILLRACE_SANITIZE OR CMAKE_CROSSCOMPILING)  # instrumented or emulated tests run several times as long
        set_tests_properties(unit_cli PROPERTIES TIMEOUT 900)
    endif()
endif()
