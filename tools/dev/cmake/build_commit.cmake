# tools/dev/cmake/build_commit.cmake: writes the source file OUTPUT with the commit of SOURCE; a script of the build.
#
# A tree without Git, as in a container build, takes the commit from the variable MILLRACE_COMMIT.
set(commit "$ENV{MILLRACE_COMMIT}")
if(EXISTS "${SOURCE}/.git")
    execute_process(COMMAND git -C "${SOURCE}" rev-parse HEAD OUTPUT_VARIABLE commit ERROR_QUIET)
endif()
string(REGEX MATCH "^[0-9a-f]+" commit "${commit}")
string(SUBSTRING "${commit}" 0 8 commit)
if(commit STREQUAL "")
    set(commit unknown)
endif()
file(WRITE "${OUTPUT}" "namespace millrace {\nextern const char* const linked_commit = \"${commit}\";\n}\n")
