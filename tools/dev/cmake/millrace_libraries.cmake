# tools/dev/cmake/millrace_libraries.cmake: the third-party libraries that become part of the program.
#
# Their shared versions have other names in every distribution. OpenSSL is the exception: it stays shared, so that the
# system's security updates apply. Where a system has no static version of a library, the shared one is linked.

set(millrace_install_hint "On Debian and Ubuntu, `tools/dev/dev setup --minimal` installs all that the build needs.")

# Notes a header of a library whose code is in the program. The packages contain the licence of its Debian package.
function(millrace_contains header)
    string(MAKE_C_IDENTIFIER "MILLRACE_HEADER_${header}" folder)
    find_path(${folder} "${header}")
    if(NOT ${folder})
        message(FATAL_ERROR "The header ${header} is not installed. ${millrace_install_hint}")
    endif()
    set_property(GLOBAL APPEND PROPERTY MILLRACE_CONTAINS "${${folder}}/${header}")
endfunction()

# Makes the target lib::<name>.
function(millrace_library name header)
    millrace_contains("${header}")
    find_library(MILLRACE_LIBRARY_${name} NAMES "lib${name}.a" "${name}")
    if(NOT MILLRACE_LIBRARY_${name})
        message(FATAL_ERROR "The library lib${name} is not installed. ${millrace_install_hint}")
    endif()
    add_library(lib::${name} UNKNOWN IMPORTED)
    string(MAKE_C_IDENTIFIER "MILLRACE_HEADER_${header}" folder)
    set_target_properties(lib::${name} PROPERTIES IMPORTED_LOCATION "${MILLRACE_LIBRARY_${name}}"
                          INTERFACE_INCLUDE_DIRECTORIES "${${folder}}")
endfunction()

millrace_library(lz4 lz4frame.h)
millrace_library(pcre2-8 pcre2.h)
millrace_library(pugixml pugixml.hpp)
millrace_library(re2 re2/re2.h)
millrace_library(snappy snappy.h)
millrace_library(unistring unicase.h)
millrace_library(xxhash xxhash.h)
millrace_library(yaml-cpp yaml-cpp/yaml.h)
millrace_library(z zlib.h)
millrace_library(zstd zstd.h)
foreach(header CLI/CLI.hpp fmt/core.h nlohmann/json.hpp spdlog/spdlog.h)
    millrace_contains(${header})
endforeach()

target_link_libraries(lib::lz4 INTERFACE lib::xxhash)  # Debian 13's lz4 has no copy of its own

# RE2 uses Abseil since mid-2023. The linker takes from these archives only what RE2 refers to.
file(STRINGS "${MILLRACE_HEADER_re2_re2_h}/re2/re2.h" re2_uses_abseil REGEX "^#include \"absl/")
if(re2_uses_abseil AND MILLRACE_LIBRARY_re2 MATCHES "\\.a$")
    millrace_contains(absl/base/config.h)
    cmake_path(GET MILLRACE_LIBRARY_re2 PARENT_PATH folder)
    file(GLOB abseil "${folder}/libabsl_*.a")
    list(JOIN abseil "," abseil)
    target_link_libraries(lib::re2 INTERFACE "$<LINK_GROUP:RESCAN,${abseil}>")
endif()

find_package(fmt 9 REQUIRED)
if(fmt_VERSION VERSION_LESS 11)
    add_library(millrace_fmt STATIC "${CMAKE_SOURCE_DIR}/src/base/fmt_build.cc")
    target_include_directories(millrace_fmt SYSTEM PUBLIC "${MILLRACE_HEADER_fmt_core_h}")
    add_library(lib::fmt ALIAS millrace_fmt)
else()
    add_library(lib::fmt ALIAS fmt::fmt)
endif()
