# The one build of Millrace: a static library per floor, one binary, one test binary per floor.
cmake_minimum_required(VERSION 3.25)
# The only source of the version. `dev fmt` copies it into the Helm chart and docs/install.md.
project(millrace VERSION 1.0.0 LANGUAGES CXX)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_SOURCE_DIR}/tools/dev/cmake")
include(millrace_build)

# First, because its compiler runs are the longest: started last, they would leave cores idle.
add_subdirectory(tools/cli)

# Floors bottom up (docs/architecture.md). A floor may link only what its own CMakeLists.txt names.
set(MILLRACE_FLOORS base env record wire worker_link dedup share columns security objects transport raft placement
                    plans balancer registry table storage metadata tiering quorum config replication coordinator
                    mirroring telemetry format control broker api services admin node net app)
if(MILLRACE_WITH_WORKER)
    list(APPEND MILLRACE_FLOORS schema worker)
endif()
foreach(floor IN LISTS MILLRACE_FLOORS)
    if(EXISTS "${CMAKE_SOURCE_DIR}/src/${floor}/CMakeLists.txt")
        add_subdirectory(src/${floor})
    endif()
endforeach()
set(parts tools/packaging)
if(MILLRACE_TESTS)
    list(APPEND parts tests tests/sim tests/fuzz tests/bench)
endif()
foreach(part IN LISTS parts)
    if(EXISTS "${CMAKE_SOURCE_DIR}/${part}/CMakeLists.txt")
        add_subdirectory(${part})
    endif()
endforeach()
