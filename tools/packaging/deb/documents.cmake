# tools/packaging/deb/documents.cmake: what only a Debian package has; cpack runs it on the files to be packed.
set(share "${CPACK_TEMPORARY_DIRECTORY}/usr/share")
set(changelog "${share}/doc/${CPACK_PACKAGE_NAME}/changelog")
string(TIMESTAMP now "%a, %d %b %Y %H:%M:%S +0000" UTC)
file(WRITE "${changelog}" "millrace (${CPACK_PACKAGE_VERSION}) unstable; urgency=medium

  * See the manual's changelog in /usr/share/doc/millrace for the steps of an upgrade.

 -- ${CPACK_PACKAGE_CONTACT}  ${now}
")
execute_process(COMMAND gzip -9nf "${changelog}" COMMAND_ERROR_IS_FATAL ANY)
file(CHMOD "${changelog}.gz" PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
if(CPACK_MILLRACE_TABLE)
    return()
endif()

file(RENAME "${share}/zsh/site-functions" "${share}/zsh/vendor-completions")  # where Debian's zsh looks
# debhelper's code would restart the node.
file(WRITE "${share}/lintian/overrides/millrace" "millrace: maintainer-script-calls-systemctl *\n")
file(CHMOD "${share}/lintian/overrides/millrace" PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
