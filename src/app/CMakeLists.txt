if(MILLRACE_FUZZ)
    set(MILLRACE_UNITY OFF)  # the linker then leaves out what speaks the forms of tools/cli
endif()
find_package(Boost 1.74 REQUIRED)
millrace_floor(app
    SELDOM config_file.cc config_properties.cc config_reference.cc config_sources.cc config_yaml.cc
           config_zookeeper.cc data_directories.cc dev_layout.cc dev_security.cc environment.cc first_start.cc
           format.cc host_name.cc image_bitnami.cc image_script.cc node_size.cc pid_file.cc process_limits.cc
           ready_probe.cc roll_call.cc service_manager.cc startup_probes.cc store_succession.cc
           cloud_domains.cc instance_metadata.cc plain_http.cc plain_http_connection.cc dev_features.cc
           tier_store.cc tier_restore.cc file_systems.cc
    DEPS base security transport metadata config format broker node env net
    LIBRARIES lib::yaml-cpp Boost::headers)
# format.cc speaks the forms of tools/cli; whoever runs it links millrace_cli. A dependency of the
# floor would have the fuzzers, which read configs only, build every command.
target_include_directories(millrace_app PUBLIC "${CMAKE_SOURCE_DIR}/tools")
if(TARGET millrace_app_test)
    target_link_libraries(millrace_app_test PRIVATE millrace_cli)
endif()

# The program. tools/cli is a library of commands; what runs a node is here.
add_library(millrace_main OBJECT main.cc dev_cluster.cc dev_signals.cc journal_command.cc node_commands.cc node_tls.cc node_tokens.cc
            command_forms.cc process_facts.cc outside_registry.cc recover_command.cc run.cc start_checks.cc tier_check.cc)
millrace_unity(millrace_main)
target_compile_options(millrace_main PRIVATE -Og)
target_include_directories(millrace_main PRIVATE "${CMAKE_SOURCE_DIR}/src")
target_link_libraries(millrace_main PRIVATE millrace_app millrace_cli)
add_executable(millrace ${MILLRACE_FAST_OBJECTS} $<TARGET_OBJECTS:millrace_admin> $<TARGET_OBJECTS:millrace_placement>
               $<TARGET_OBJECTS:millrace_main>)
target_link_libraries(millrace PRIVATE millrace_net millrace_api millrace_admin millrace_broker millrace_replication
                      millrace_storage millrace_record millrace_app millrace_cli millrace_commit)
# Some builds of OpenSSL use these libraries too. They must call the system's version, not the one in the program.
target_link_options(millrace PRIVATE LINKER:--exclude-libs=libz.a:libzstd.a)
set_target_properties(millrace PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}")
if(MILLRACE_TESTS)
    # The same program with a planted fault, for `sweep.py --blind`.
    add_executable(millrace-blind EXCLUDE_FROM_ALL "${CMAKE_SOURCE_DIR}/tests/chaos/blind_node.cc")
    foreach(property SOURCES LINK_LIBRARIES LINK_OPTIONS RUNTIME_OUTPUT_DIRECTORY)
        get_target_property(value millrace ${property})
        set_property(TARGET millrace-blind APPEND PROPERTY ${property} "${value}")
    endforeach()
endif()
