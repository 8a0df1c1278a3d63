# Measurements with a main of their own; built on request, never part of ctest.
add_executable(net_bench EXCLUDE_FROM_ALL net_bench.cc)
target_link_libraries(net_bench PRIVATE millrace_net Threads::Threads)

# Raw load against any broker (dev bench).
add_executable(millrace_load EXCLUDE_FROM_ALL load.cc frames.cc)
target_include_directories(millrace_load PRIVATE "${CMAKE_SOURCE_DIR}/tests")
target_link_libraries(millrace_load PRIVATE millrace_wire millrace_record millrace_transport)

# New connections with TLS and SCRAM (dev bench).
add_executable(millrace_connect_load EXCLUDE_FROM_ALL connect_load.cc tls_client.cc load_client.cc frames.cc)
target_include_directories(millrace_connect_load PRIVATE "${CMAKE_SOURCE_DIR}/tests")
find_package(OpenSSL REQUIRED)
target_link_libraries(millrace_connect_load PRIVATE millrace_wire millrace_record millrace_security millrace_transport
                      OpenSSL::Crypto)

# Groups, offsets and transactions against any broker (dev bench).
add_executable(millrace_group_load EXCLUDE_FROM_ALL
               group_load.cc group_members.cc load_client.cc txn_load.cc pipeline_load.cc
               production_load.cc share_load.cc frames.cc)
target_include_directories(millrace_group_load PRIVATE "${CMAKE_SOURCE_DIR}/tests")
target_link_libraries(millrace_group_load PRIVATE millrace_wire millrace_record millrace_transport Threads::Threads)

# The record floor: checksum, produce check, codecs.
add_executable(record_bench EXCLUDE_FROM_ALL record_bench.cc)
target_link_libraries(record_bench PRIVATE millrace_record)

# The CPU time and memory of de-duplication by message id.
add_executable(millrace_dedup_bench EXCLUDE_FROM_ALL dedup_bench.cc)
target_link_libraries(millrace_dedup_bench PRIVATE millrace_dedup)

# One decision of the balancer for a large cluster (dev bench).
add_executable(millrace_balancer_bench EXCLUDE_FROM_ALL balancer_bench.cc)
target_link_libraries(millrace_balancer_bench PRIVATE millrace_balancer)

# Produce and fetch of a whole node without sockets, for counting instructions.
add_executable(millrace_path_bench ${MILLRACE_FAST_OBJECTS} path_bench.cc frames.cc)
target_include_directories(millrace_path_bench PRIVATE "${CMAKE_SOURCE_DIR}/tests")
target_link_libraries(millrace_path_bench PRIVATE millrace_api millrace_node millrace_broker millrace_net
                      millrace_record millrace_wire)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
# Only the release build's instructions mean anything; path_counts.py says how to renew them.
get_filename_component(preset "${CMAKE_BINARY_DIR}" NAME)
if(preset STREQUAL "release")
    set(count Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/path_counts.py" "$<TARGET_FILE:millrace_path_bench>")
    add_test(NAME bench_path_counts COMMAND ${count} --only produce1k_acls --only fetch1m_away)
    add_test(NAME bench_path_counts_long COMMAND ${count})
    # COST: started last, it would run alone.
    set_tests_properties(bench_path_counts PROPERTIES LABELS "bench" TIMEOUT 900 COST 800
                         SKIP_RETURN_CODE 77)
    set_tests_properties(bench_path_counts_long PROPERTIES LABELS "bench;long" TIMEOUT 900 SKIP_RETURN_CODE 77)
endif()
