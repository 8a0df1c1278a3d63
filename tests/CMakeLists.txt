# tests/CMakeLists.txt: every test that is not a floor's unit test (docs/testing.md lists the kinds).
find_package(Python3 REQUIRED COMPONENTS Interpreter)

add_test(NAME tidy COMMAND Python3::Interpreter "${CMAKE_SOURCE_DIR}/tools/dev/tidy.py")
add_test(NAME tidy_test COMMAND Python3::Interpreter
         "${CMAKE_CURRENT_SOURCE_DIR}/unit/dev/tidy_test.py")
add_test(NAME unity_test COMMAND Python3::Interpreter
         "${CMAKE_CURRENT_SOURCE_DIR}/unit/dev/unity_test.py")
add_test(NAME checks_test COMMAND Python3::Interpreter
         "${CMAKE_CURRENT_SOURCE_DIR}/unit/dev/checks_test.py")
add_test(NAME bench_test COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/unit/dev/bench_test.py")
add_test(NAME docs_test COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/unit/dev/docs_test.py")
add_test(NAME build_test COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/unit/dev/build_test.py")
add_test(NAME shared_parts_test COMMAND Python3::Interpreter
         "${CMAKE_CURRENT_SOURCE_DIR}/unit/dev/shared_parts_test.py")
set_tests_properties(tidy tidy_test shared_parts_test unity_test checks_test bench_test docs_test build_test
                     PROPERTIES LABELS "quick" TIMEOUT 300)
set_tests_properties(docs_test PROPERTIES SKIP_RETURN_CODE 77)

if(MILLRACE_FUZZ)
    return()
endif()

# `dev test` runs the tests with the labels "long" and "lint" only if --only selects them. 77: a clone without history.
add_test(NAME lint COMMAND "${CMAKE_SOURCE_DIR}/tools/dev/dev" lint --no-analyzer)
set_tests_properties(lint PROPERTIES LABELS "lint" RUN_SERIAL TRUE TIMEOUT 4500 SKIP_RETURN_CODE 77)

# One ctest per file. Those that start Apache Kafka too take turns: two cores are not enough for
# two brokers in JVMs.
if(TARGET millrace)
    file(GLOB scripts CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/interop/[0-9]*.py")
    # 300 MB of Spark are not for every run: `dev interop spark`.
    list(FILTER scripts EXCLUDE REGEX "(0018|0137)_spark")
    foreach(script IN LISTS scripts)
        get_filename_component(name "${script}" NAME_WE)
        add_test(NAME interop_${name}
                 COMMAND Python3::Interpreter "${script}" --millrace "$<TARGET_FILE:millrace>")
        set_tests_properties(interop_${name} PROPERTIES LABELS "interop" TIMEOUT 1800)
    endforeach()
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS interop/long_files.txt)
    file(STRINGS interop/long_files.txt long_files REGEX "^[0-9]")
    list(TRANSFORM long_files PREPEND interop_)
    set_tests_properties(${long_files} PROPERTIES LABELS "interop;long" TIMEOUT 3600)
    set_tests_properties(interop_0005_handover interop_0006_dump_log interop_0008_compaction
                         interop_0050_same_records interop_0051_same_answers
                         interop_0052_same_groups interop_0053_same_tool interop_0107_tiered_directory
                         interop_0149_tiered_interchange interop_0151_same_share_and_streams
                         interop_0154_group_handover PROPERTIES RESOURCE_LOCK kafka_broker)
    # Minutes of callgrind: started last, it would run alone.
    set_tests_properties(interop_0099_linear_cost PROPERTIES COST 900)
    set_tests_properties(interop_0012_cluster interop_0017_rebalance interop_0153_streams_groups
                         interop_0155_share_partitions PROPERTIES COST 150)
    # Connections move to shards that have time, which those of a busy machine have not.
    set_tests_properties(interop_0090_shards PROPERTIES RUN_SERIAL TRUE)

    get_filename_component(preset "${CMAKE_BINARY_DIR}" NAME)
    if(preset STREQUAL "release")
        add_test(NAME dev_run_once COMMAND "${CMAKE_SOURCE_DIR}/tools/dev/dev" run --once)
        add_test(NAME demo
                 COMMAND Python3::Interpreter "${CMAKE_SOURCE_DIR}/tools/dev/demo.py"
                         --millrace "$<TARGET_FILE:millrace>" --records 30000)
        set_tests_properties(dev_run_once demo PROPERTIES LABELS "interop" TIMEOUT 600)
        set_property(TEST demo APPEND PROPERTY LABELS long)
        set_tests_properties(dev_run_once interop_0110_packages interop_0161_first_run
                             PROPERTIES RESOURCE_LOCK ninja)  # they run it here
    endif()
endif()

# Plans of the placement engine against an integer program that GLPK solves.
if(TARGET millrace)
    add_test(NAME placement_ilp
             COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/placement/ilp_test.py"
                     --millrace "$<TARGET_FILE:millrace>")
    add_test(NAME placement_compare
             COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/placement/compare.py"
                     --millrace "$<TARGET_FILE:millrace>" --seeds 2)
    add_test(NAME placement_brute
             COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/placement/brute_check.py"
                     --millrace "$<TARGET_FILE:millrace>" --seeds 1-60)
    set_tests_properties(placement_ilp placement_compare placement_brute
                         PROPERTIES LABELS "interop" TIMEOUT 600)

    # Few kills here; `dev chaos` makes 200.
    add_test(NAME chaos
             COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/chaos/chaos.py" 8
                     --millrace "$<TARGET_FILE:millrace>" --seconds 120)
    set_tests_properties(chaos PROPERTIES LABELS "interop" TIMEOUT 600)

    # A sample of the trials; `dev long sweep` runs them all.
    add_test(NAME sweep
             COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/chaos/sweep.py" --seed 1 --sample 12
                     --jobs 4 --millrace "$<TARGET_FILE:millrace>")
    set_tests_properties(sweep PROPERTIES LABELS "interop" TIMEOUT 600)
endif()

if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/conformance/CMakeLists.txt")
    add_subdirectory(conformance)
endif()

# Ten seconds of libFuzzer (clang, ASan, UBSan) over what reads record batches and segments.
# tests/fuzz/CMakeLists.txt runs every harness in this build too.
add_test(NAME fuzz COMMAND "${CMAKE_SOURCE_DIR}/tools/dev/dev" fuzz 10 batch_decode_fuzz
                           segment_recovery_fuzz)
set_tests_properties(fuzz PROPERTIES LABELS "fuzz;long" TIMEOUT 1800)
