# tools/packaging/licences.cmake: part of install.cmake; installs the licences of all code in the program.
#
# MILLRACE_CONTAINS has one file of each library. Its licence is the copyright file of the Debian package that owns it.
string(TIMESTAMP year "%Y" UTC)
set(notice "Copyright ${year} the Millrace developers.
License: Apache License, Version 2.0; its text is in licenses/Apache-2.0 and, on Debian, in
/usr/share/common-licenses/Apache-2.0.

millrace and millrace-table contain parts of Boost (Boost Software License 1.0) and the unmodified libraries below.
Each line names the distribution's source package, its version, and the file with its copyright and licence.

")
put("${documents}/licenses" "${MILLRACE_SOURCE_DIR}/LICENSE" RENAME Apache-2.0)

set(common "")
foreach(file IN LISTS MILLRACE_CONTAINS)
    execute_process(COMMAND dpkg-query --search "${file}" OUTPUT_VARIABLE owner ERROR_QUIET)
    string(REGEX MATCH "^[^:,]+" package "${owner}")
    if(NOT package OR NOT EXISTS "/usr/share/doc/${package}/copyright")
        string(APPEND notice "  ${file}: licence not found on the build machine\n")
        continue()
    endif()
    execute_process(COMMAND dpkg-query --show "--showformat=\${source:Package} \${source:Version}\n" "${package}"
                    OUTPUT_VARIABLE source COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX MATCH "^([^ ]+) [^\n]+" source "${source}")
    set(name "${CMAKE_MATCH_1}")
    string(APPEND notice "  ${source}: licenses/${name}\n")
    file(READ "/usr/share/doc/${package}/copyright" text)
    file(WRITE "${made}/licenses/${name}" "${text}")
    put("${documents}/licenses" "${made}/licenses/${name}")
    string(REGEX MATCHALL "/usr/share/common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]" named "${text}")
    list(APPEND common ${named})
endforeach()

# Those files refer to texts that only Debian's systems have.
list(REMOVE_DUPLICATES common)
foreach(path IN LISTS common)
    cmake_path(GET path FILENAME name)
    if(EXISTS "${path}" AND NOT name STREQUAL "Apache-2.0")
        file(REAL_PATH "${path}" path)
        put("${documents}/licenses" "${path}" RENAME "${name}")
    endif()
endforeach()

file(WRITE "${made}/copyright" "${notice}
libunistring is used under the GNU Lesser General Public License, version 3 (licenses/LGPL-3 and licenses/GPL-3). To
use another version of it, build Millrace from its source with -DMILLRACE_LIBRARY_unistring=PATH.
")
put("${documents}" "${made}/copyright")
