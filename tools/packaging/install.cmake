# tools/packaging/install.cmake: installs all but the binary; runs at `cmake --install`, also under cpack.
#
# What the binary knows (man pages, completions, which of Kafka's scripts it plays) is asked from it
# here, so that nothing of it stands in the tree twice.
cmake_policy(VERSION 3.25)
set(binary "${MILLRACE_BUILD_DIR}/millrace")
set(made "${MILLRACE_BUILD_DIR}/tools/packaging/made")
set(prefix "${CMAKE_INSTALL_PREFIX}")
set(etc "${prefix}/etc")
if(prefix STREQUAL "/usr")
    set(etc /etc)
endif()
file(LOCK "${made}.lock")  # several packages may be made at once
file(REMOVE_RECURSE "${made}")
file(MAKE_DIRECTORY "${made}/man1")

function(ask output)
    execute_process(COMMAND "${binary}" ${ARGN} OUTPUT_VARIABLE said COMMAND_ERROR_IS_FATAL ANY)
    set(${output} "${said}" PARENT_SCOPE)
endfunction()

# Everything is 0644 or 0755, whatever the umask of the checkout was.
function(put directory file)
    file(INSTALL DESTINATION "${directory}" TYPE FILE FILES "${file}" ${ARGN}
         PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
endfunction()

# ---- man pages, completions ---------------------------------------------------------------------

ask(ignored __man "${made}/man1")
file(GLOB pages "${made}/man1/*.1")
execute_process(COMMAND gzip -9n ${pages} COMMAND_ERROR_IS_FATAL ANY)
file(GLOB pages "${made}/man1/*.gz")
put("${prefix}/share/man/man1" ${pages})

foreach(shell_and_place "bash:bash-completion/completions/millrace" "zsh:zsh/site-functions/_millrace"
                        "fish:fish/vendor_completions.d/millrace.fish")
    string(REGEX MATCH "^([a-z]+):(.*)/([^/]+)$" ignored "${shell_and_place}")
    set(directory "${CMAKE_MATCH_2}")
    set(name "${CMAKE_MATCH_3}")
    ask(script completion "${CMAKE_MATCH_1}")
    file(WRITE "${made}/${name}" "${script}")
    put("${prefix}/share/${directory}" "${made}/${name}")
endforeach()

# ---- Kafka's scripts ----------------------------------------------------------------------------

ask(shims shim)
string(REGEX MATCHALL "[^\n]+" shims "${shims}")
foreach(shim IN LISTS shims)
    file(CREATE_LINK millrace "${made}/${shim}" SYMBOLIC)
    file(INSTALL DESTINATION "${prefix}/bin" TYPE FILE FILES "${made}/${shim}")
endforeach()

# ---- the node's config, its user and its unit ---------------------------------------------------

# A config that somebody may have edited stays. Under dpkg it is a conffile and never there yet.
if(NOT EXISTS "$ENV{DESTDIR}${etc}/millrace/millrace.yaml")
    file(INSTALL DESTINATION "${etc}/millrace" TYPE FILE RENAME millrace.yaml
         FILES "${MILLRACE_SOURCE_DIR}/config/combined.yaml"
         PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
endif()
put("${prefix}/lib/sysusers.d" "${MILLRACE_SOURCE_DIR}/config/systemd/millrace.conf")

file(READ "${MILLRACE_SOURCE_DIR}/config/systemd/millrace.service" unit)
string(REPLACE "/usr/bin/" "${prefix}/bin/" unit "${unit}")
string(REPLACE "/etc/millrace/" "${etc}/millrace/" unit "${unit}")
file(WRITE "${made}/millrace.service" "${unit}")
# The same for several nodes on one machine: millrace@NAME runs NAME.yaml.
string(REGEX REPLACE "/millrace/millrace[.](yaml|env)" "/millrace/%i.\\1" unit "${unit}")
string(REPLACE "StateDirectory=millrace" "StateDirectory=millrace/%i" unit "${unit}")
string(REPLACE "log broker" "log broker (%i)" unit "${unit}")
file(WRITE "${made}/millrace@.service" "${unit}")
put("${prefix}/lib/systemd/system" "${made}/millrace.service" "${made}/millrace@.service")

# ---- documents ----------------------------------------------------------------------------------

set(documents "${prefix}/share/doc/millrace")
include("${CMAKE_CURRENT_LIST_DIR}/licences.cmake")
include("${CMAKE_CURRENT_LIST_DIR}/manual.cmake")
file(LOCK "${made}.lock" RELEASE)
