# tools/packaging: what `cmake --install` puts where (install.cmake does it), and cpack's .deb, .rpm and tarball.
if(NOT TARGET millrace)
    return()
endif()

get_property(contains GLOBAL PROPERTY MILLRACE_CONTAINS)
if(MILLRACE_CONSOLE)
    list(APPEND contains /usr/share/nodejs/preact)
endif()
install(TARGETS millrace RUNTIME DESTINATION bin)
install(PROGRAMS ../rebalance_rackaware.py DESTINATION bin)
install(CODE "set(MILLRACE_SOURCE_DIR [[${CMAKE_SOURCE_DIR}]])
set(MILLRACE_BUILD_DIR [[${CMAKE_BINARY_DIR}]])
set(MILLRACE_CONTAINS [[${contains}]])")
install(SCRIPT install.cmake)

add_custom_target(programs DEPENDS millrace)
if(TARGET millrace-table)
    add_dependencies(programs millrace-table)
    include(worker.cmake)
endif()

set(scripts "${CMAKE_CURRENT_BINARY_DIR}")
file(READ service.sh service_functions)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS service.sh)
foreach(script deb/postinst deb/prerm deb/postrm rpm/post rpm/preun rpm/postun tar/install.sh)
    configure_file(${script}.in "${scripts}/${script}" @ONLY FILE_PERMISSIONS
                   OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
endforeach()

set(CPACK_GENERATOR DEB RPM TGZ)
set(CPACK_PROJECT_CONFIG_FILE "${CMAKE_CURRENT_SOURCE_DIR}/formats.cmake")
set(CPACK_MILLRACE_SCRIPTS "${scripts}")
set(CPACK_MILLRACE_PROCESSOR "${CMAKE_SYSTEM_PROCESSOR}")
set(CPACK_MILLRACE_ARROW_FOLDER "${MILLRACE_ARROW_FOLDER}")
set(CPACK_MONOLITHIC_INSTALL ON)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_PACKAGE_NAME millrace)
set(CPACK_PACKAGE_VENDOR Millrace)
set(CPACK_PACKAGE_CONTACT "Millrace developers <millrace@packages.invalid>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Kafka-compatible log broker")
set(CPACK_PACKAGE_DESCRIPTION
    "A broker and its command line in one program. Apache Kafka's clients and
tools work with it unmodified, and it stores data in Kafka's file formats.")
# The package goes below / as it is: binaries in /usr, the node's config in /etc.
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_PACKAGE_RELOCATABLE OFF)
set(CPACK_STRIP_FILES ON)

set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# Loaded at run time, by those whose listeners ask for them: keys of token issuers by https, Kerberos.
# Only rebalance_rackaware.py needs Python.
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "libcurl4, libgssapi-krb5-2, python3")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS millrace-table)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA "${CMAKE_CURRENT_SOURCE_DIR}/deb/conffiles"
    "${scripts}/deb/postinst" "${scripts}/deb/prerm" "${scripts}/deb/postrm")

set(CPACK_RPM_FILE_NAME RPM-DEFAULT)
set(CPACK_RPM_PACKAGE_LICENSE Apache-2.0)
set(CPACK_RPM_PACKAGE_DESCRIPTION "${CPACK_PACKAGE_DESCRIPTION}")
set(CPACK_RPM_PACKAGE_REQUIRES_POST /usr/sbin/useradd)
set(CPACK_RPM_PACKAGE_SUGGESTS "libcurl, krb5-libs, python3, millrace-table")
set(CPACK_RPM_POST_INSTALL_SCRIPT_FILE "${scripts}/rpm/post")
set(CPACK_RPM_PRE_UNINSTALL_SCRIPT_FILE "${scripts}/rpm/preun")
set(CPACK_RPM_POST_UNINSTALL_SCRIPT_FILE "${scripts}/rpm/postun")
set(CPACK_RPM_USER_FILELIST "%config(noreplace) %verify(not mode group) /etc/millrace/millrace.yaml")
# Directories that belong to other packages.
set(CPACK_RPM_EXCLUDE_FROM_AUTO_FILELIST_ADDITION /usr/lib/systemd /usr/lib/systemd/system /usr/lib/sysusers.d
    /usr/share/bash-completion /usr/share/bash-completion/completions /usr/share/fish
    /usr/share/fish/vendor_completions.d /usr/share/man /usr/share/man/man1 /usr/share/zsh
    /usr/share/zsh/site-functions)
# The files are final, so rpmbuild's own stripping and compressing is off. 8 is SHA-256, which FIPS mode requires.
set(CPACK_RPM_SPEC_MORE_DEFINE "%define __os_install_post %{nil}
%define _build_id_links none
%define __requires_exclude ^/usr/bin/(env|python3)$
%define _binary_filedigest_algorithm 8")
include(CPack)
