# tools/dev/cmake/millrace_worker.cmake: the libraries of the program millrace-table.
#
# Sets MILLRACE_WITH_WORKER, and makes the targets lib::boost-json, lib::arrow and lib::protobuf.
# With Apache's pinned build, MILLRACE_ARROW_FOLDER holds the libraries and licences that the packages contain.

set(MILLRACE_ARROW auto CACHE STRING
    "Arrow for millrace-table: system, pinned (Apache's build, downloaded once), auto (the first that is there) or off")
set_property(CACHE MILLRACE_ARROW PROPERTY STRINGS auto system pinned off)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
find_package(Boost 1.81 REQUIRED)
add_library(millrace_boost_json STATIC "${CMAKE_SOURCE_DIR}/src/columns/json_build.cc")
target_link_libraries(millrace_boost_json PUBLIC Boost::headers)
target_compile_definitions(millrace_boost_json PUBLIC BOOST_JSON_NO_LIB BOOST_CONTAINER_NO_LIB)
add_library(lib::boost-json ALIAS millrace_boost_json)

# Stops the configuration if the user asked for a particular Arrow.
macro(millrace_without_worker why)
    if(NOT MILLRACE_ARROW STREQUAL "auto")
        message(FATAL_ERROR "millrace-table cannot be built: ${why}")
    endif()
    message(WARNING "millrace-table is left out, so tables and schemas are not available: ${why}")
    file(WRITE "${CMAKE_BINARY_DIR}/without_worker.txt" "${why}")  # for `dev`
    return()
endmacro()

set(MILLRACE_WITH_WORKER OFF)
file(REMOVE "${CMAKE_BINARY_DIR}/without_worker.txt")
if(NOT MILLRACE_ARROW MATCHES "^(auto|system|pinned|off)$")
    message(FATAL_ERROR "MILLRACE_ARROW must be auto, system, pinned or off, not ${MILLRACE_ARROW}")
elseif(MILLRACE_ARROW STREQUAL "off" OR (MILLRACE_ARROW STREQUAL "auto" AND CMAKE_CROSSCOMPILING))
    return()
endif()

find_path(MILLRACE_PROTOBUF_PARSER google/protobuf/compiler/parser.h)
if(NOT MILLRACE_PROTOBUF_PARSER)
    millrace_without_worker("Protobuf's headers are not installed. ${millrace_install_hint}")
endif()

add_library(millrace_arrow INTERFACE)
add_library(lib::arrow ALIAS millrace_arrow)
if(NOT MILLRACE_ARROW STREQUAL "pinned")
    find_package(Parquet QUIET CONFIG)
endif()
if(TARGET Parquet::parquet_shared)
    target_link_libraries(millrace_arrow INTERFACE Parquet::parquet_shared Arrow::arrow_shared)
elseif(MILLRACE_ARROW STREQUAL "system")
    millrace_without_worker("CMake finds no package Parquet. Set CMAKE_PREFIX_PATH to Arrow's prefix.")
else()
    execute_process(COMMAND "${Python3_EXECUTABLE}" "${CMAKE_SOURCE_DIR}/tools/dev/pinned_arrow.py"
                            "${CMAKE_SYSTEM_PROCESSOR}"
                    OUTPUT_VARIABLE folder ERROR_VARIABLE problem RESULT_VARIABLE failed
                    OUTPUT_STRIP_TRAILING_WHITESPACE)
    if(failed)
        millrace_without_worker("${problem}")
    endif()
    set(MILLRACE_ARROW_FOLDER "${folder}")
    file(GLOB MILLRACE_ARROW_LIBRARIES "${folder}/lib*.so.*")
    find_package(OpenSSL 3.0 REQUIRED)
    target_include_directories(millrace_arrow SYSTEM INTERFACE "${folder}/include")
    # libparquet exports a libcrypto of its own. The system's must be loaded first, or libssl and curl would call that.
    target_link_options(millrace_arrow INTERFACE
                        "LINKER:--push-state,--no-as-needed,${OPENSSL_CRYPTO_LIBRARY},--pop-state")
    target_link_libraries(millrace_arrow INTERFACE ${MILLRACE_ARROW_LIBRARIES})
endif()

millrace_library(protobuf google/protobuf/descriptor.h)
target_link_libraries(lib::protobuf INTERFACE lib::z Threads::Threads)
set(MILLRACE_WITH_WORKER ON)
