# tools/dev/cmake/millrace_build.cmake: compiler settings, and the function that makes a floor.

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE OFF)
if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Release or Dev" FORCE)
endif()

option(MILLRACE_TESTS "build the tests, the simulator and the benchmarks" OFF)
option(MILLRACE_WERROR "treat compiler warnings as errors" OFF)
set(MILLRACE_SANITIZE "" CACHE STRING "comma separated sanitizers")
option(MILLRACE_FUZZ "build the libFuzzer harnesses (clang only)" OFF)

# Dev: quick to compile, MILLRACE_VERIFY on. Release: MILLRACE_ASSERT stays on, NDEBUG never set.
set(CMAKE_CXX_FLAGS_DEV "-O1 -g1 -DMILLRACE_VERIFY_ON=1")
# GCC 12 takes moved std::optional and std::variant members for uninitialised wherever it optimises.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    string(APPEND CMAKE_CXX_FLAGS_DEV " -Wno-maybe-uninitialized")
endif()
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -Wno-maybe-uninitialized")
option(MILLRACE_DEBUG_INFO "line numbers in a release, for debuggers and profilers" OFF)
if(MILLRACE_DEBUG_INFO)
    add_compile_options(-g1)
endif()
add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wconversion)
if(MILLRACE_WERROR)
    add_compile_options(-Werror)
endif()
# The same results as on x86-64: arm64 has an unsigned char, and would round a * b + c once instead of twice.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    add_compile_options(-fsigned-char -ffp-contract=off -Wno-psabi)
endif()
add_compile_options(-fno-omit-frame-pointer)
# GCC tidies its memory from 128 MB on, again and again; from 512 MB on takes a tenth less time.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=524288>)
if(MILLRACE_SANITIZE)
    add_compile_options(-fsanitize=${MILLRACE_SANITIZE} -fno-sanitize-recover=all)
    add_link_options(-fsanitize=${MILLRACE_SANITIZE})
endif()
if(MILLRACE_FUZZ)
    add_compile_options(-fsanitize=fuzzer-no-link -DMILLRACE_VERIFY_ON=1)
    add_link_options(-fsanitize=fuzzer-no-link)
endif()
add_link_options(-Wl,--gc-sections)

find_package(Threads REQUIRED)
include(millrace_libraries)
include(millrace_worker)
if(MILLRACE_TESTS)
    find_package(GTest REQUIRED)
    enable_testing()
endif()

# The presets share one directory of generated code, so that ccache can share their objects.
set(MILLRACE_GEN_DIR "${CMAKE_BINARY_DIR}/generated" CACHE PATH "directory of the generated wire messages")

# The commit of the programs (base/version.h). Git's log of HEAD changes with each commit and checkout.
execute_process(COMMAND git -C "${CMAKE_SOURCE_DIR}" rev-parse --path-format=absolute --git-path logs/HEAD
                OUTPUT_VARIABLE head_log OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(NOT EXISTS "${head_log}")
    set(head_log "")
endif()
set(commit_script "${CMAKE_CURRENT_LIST_DIR}/build_commit.cmake")
add_custom_command(OUTPUT "${CMAKE_BINARY_DIR}/build_commit.cc"
                   COMMAND "${CMAKE_COMMAND}" "-DSOURCE=${CMAKE_SOURCE_DIR}"
                           "-DOUTPUT=${CMAKE_BINARY_DIR}/build_commit.cc" -P "${commit_script}"
                   DEPENDS "${commit_script}" ${head_log} VERBATIM)
add_library(millrace_commit OBJECT "${CMAKE_BINARY_DIR}/build_commit.cc")

# Tells a test binary where the checkout lies, in one object: the others stay alike in all checkouts.
# Also turns MILLRACE_VERIFY on.
function(millrace_source_dir target)
    set(source "${CMAKE_SOURCE_DIR}/tests/support/source_dir.cc")
    set_source_files_properties("${source}" PROPERTIES COMPILE_DEFINITIONS
                                MILLRACE_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
    target_sources(${target} PRIVATE "${source}" "${CMAKE_SOURCE_DIR}/tests/unit/verifying.cc")
endfunction()

# Several sources a compiler run (tools/dev/unity.py): a third of the time of a clean build, but an edit
# compiles its neighbours again. So it is for builds from nothing, not for the one somebody works in.
if(CMAKE_BUILD_TYPE STREQUAL "Release" OR MILLRACE_FUZZ)
    option(MILLRACE_UNITY "compile several sources at once" ON)
else()
    option(MILLRACE_UNITY "compile several sources at once" OFF)
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# Replaces the sources of <target> that lie in the checkout by files that include several of them.
# Those named after it stay as they are. LARGE: in larger groups, for sources that are lightly optimised.
function(millrace_unity target)
    if(NOT MILLRACE_UNITY)
        return()
    endif()
    set(plan plan)
    if("LARGE" IN_LIST ARGN)
        set(plan plan-large)
    endif()
    get_target_property(sources ${target} SOURCES)
    set(alone "")
    set(together "")
    foreach(source IN LISTS sources)
        cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}" NORMALIZE
                   OUTPUT_VARIABLE path)
        cmake_path(IS_PREFIX MILLRACE_GEN_DIR "${path}" generated)
        cmake_path(IS_PREFIX CMAKE_BINARY_DIR "${path}" built)
        get_source_file_property(defined "${path}" COMPILE_DEFINITIONS)
        if(generated OR built OR defined OR source IN_LIST ARGN)
            list(APPEND alone "${path}")
        else()
            list(APPEND together "${path}")
        endif()
    endforeach()
    set(unity "${CMAKE_SOURCE_DIR}/tools/dev/unity.py")
    execute_process(COMMAND "${Python3_EXECUTABLE}" -S "${unity}" ${plan} ${together}
                    OUTPUT_VARIABLE groups OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
    string(REPLACE "\n" ";" groups "${groups}")
    set(number 0)
    set(outputs "")
    foreach(group IN LISTS groups)
        string(REPLACE "," ";" group "${group}")
        set(output "${CMAKE_CURRENT_BINARY_DIR}/${target}_${number}.cc")
        add_custom_command(OUTPUT "${output}"
                           COMMAND Python3::Interpreter -S "${unity}" write "${output}" ${group}
                           DEPENDS ${group} "${unity}" COMMENT "Grouping ${target}_${number}" VERBATIM)
        list(APPEND outputs "${output}")
        math(EXPR number "${number} + 1")
    endforeach()
    list(APPEND alone ${outputs})
    # CMake lets a command wait for the libraries of every target that has it. This one has none.
    add_custom_target(${target}_unity DEPENDS ${outputs})
    add_dependencies(${target} ${target}_unity)  # or Make would run the commands for both targets at once
    set_property(TARGET ${target} PROPERTY SOURCES ${alone})
    target_include_directories(${target} PRIVATE "${CMAKE_SOURCE_DIR}")
endfunction()

# Nothing is thrown in these floors or through them, and code for that would take a fifth of their time to compile.
# Not those that read JSON: the linker might keep their copy of its parser for commands, which catch what it throws.
set(MILLRACE_WITHOUT_EXCEPTIONS wire raft placement storage metadata quorum config replication coordinator telemetry
                                share control broker api node balancer dedup format)

# The linker keeps the first copy of a template. A program lists these objects before its less optimised ones.
set(MILLRACE_FAST_OBJECTS net api broker replication storage record wire coordinator metadata share dedup base)
list(TRANSFORM MILLRACE_FAST_OBJECTS REPLACE ".+" "$<TARGET_OBJECTS:millrace_\\0>")

# millrace_floor(<name> [SOURCES a.cc ...] [SELDOM b.cc ...] [DEPS base ...] [LIBRARIES lz4 ...])
#   makes the static library millrace_<name> from src/<name>/, linked only against the floors in
#   DEPS and the third-party LIBRARIES, and the test binary millrace_<name>_test from
#   tests/unit/<name>/*_test.cc, registered with ctest as unit_<name>. SELDOM: what runs at the start, on a
#   change or when somebody asks; -O2 would take twice the time to compile it for nothing.
function(millrace_floor name)
    cmake_parse_arguments(FLOOR "" "" "SOURCES;SELDOM;DEPS;LIBRARIES" ${ARGN})
    add_library(millrace_${name} STATIC ${FLOOR_SOURCES})
    set(unwinding "")
    if(name IN_LIST MILLRACE_WITHOUT_EXCEPTIONS)
        set(unwinding -fno-exceptions)
    endif()
    target_compile_options(millrace_${name} PRIVATE ${unwinding})
    if(FLOOR_SOURCES)
        millrace_unity(millrace_${name})
    endif()
    if(FLOOR_SELDOM)
        add_library(millrace_${name}_seldom OBJECT ${FLOOR_SELDOM})
        millrace_unity(millrace_${name}_seldom LARGE)
        target_compile_options(millrace_${name}_seldom PRIVATE -Og ${unwinding})
        target_include_directories(millrace_${name}_seldom PRIVATE
                                   $<TARGET_PROPERTY:millrace_${name},INCLUDE_DIRECTORIES>)
        list(TRANSFORM FLOOR_DEPS PREPEND millrace_ OUTPUT_VARIABLE below)
        target_link_libraries(millrace_${name}_seldom PRIVATE ${below} ${FLOOR_LIBRARIES})
        target_sources(millrace_${name} PRIVATE $<TARGET_OBJECTS:millrace_${name}_seldom>)
        set_target_properties(millrace_${name} PROPERTIES LINKER_LANGUAGE CXX)
    endif()
    target_include_directories(millrace_${name} PUBLIC "${CMAKE_SOURCE_DIR}/include"
                               PRIVATE "${CMAKE_SOURCE_DIR}/src")
    foreach(dep IN LISTS FLOOR_DEPS)
        target_link_libraries(millrace_${name} PUBLIC millrace_${dep})
    endforeach()
    target_link_libraries(millrace_${name} PRIVATE ${FLOOR_LIBRARIES})

    file(GLOB tests CONFIGURE_DEPENDS "${CMAKE_SOURCE_DIR}/tests/unit/${name}/*_test.cc")
    if(tests AND MILLRACE_TESTS AND NOT MILLRACE_FUZZ)
        add_executable(millrace_${name}_test ${tests})
        millrace_unity(millrace_${name}_test)
        target_include_directories(millrace_${name}_test PRIVATE "${CMAKE_SOURCE_DIR}/src"
                                   "${CMAKE_SOURCE_DIR}/tests")
        # The floor is optimised, its tests are not: that halves the time to compile them.
        target_compile_options(millrace_${name}_test PRIVATE -O0 ${unwinding})
        millrace_source_dir(millrace_${name}_test)
        if(FLOOR_SOURCES)  # linked first, for their optimised templates
            target_sources(millrace_${name}_test PRIVATE $<TARGET_OBJECTS:millrace_${name}>)
        endif()
        target_link_libraries(millrace_${name}_test PRIVATE millrace_${name} GTest::gtest
                              GTest::gtest_main Threads::Threads)
        if(TARGET millrace_test_support AND NOT name STREQUAL "base")
            target_link_libraries(millrace_${name}_test PRIVATE millrace_test_support)
        endif()
        add_test(NAME unit_${name} COMMAND millrace_${name}_test --gtest_brief=1)
        set_tests_properties(unit_${name} PROPERTIES LABELS "unit;quick" TIMEOUT 300)
        if(MILLRACE_SANITIZE OR CMAKE_CROSSCOMPILING)  # instrumented or emulated tests run several times as long
            set_tests_properties(unit_${name} PROPERTIES TIMEOUT 900)
        endif()
    endif()
endfunction()
