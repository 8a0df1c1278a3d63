# tools/packaging/worker_package.cmake: part of formats.cmake; what differs in the package millrace-table.
set(CPACK_PACKAGE_NAME millrace-table)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Data lake tables and schemas for Millrace")
set(CPACK_PACKAGE_DESCRIPTION
    "The program that a Millrace broker starts to write topics as Delta Lake and
Iceberg tables, and to read Avro, Protobuf and JSON Schema.")
set(CPACK_PRE_BUILD_SCRIPTS "")

# The programs exchange messages of one release.
set(CPACK_DEBIAN_PACKAGE_DEPENDS "millrace (= ${CPACK_PACKAGE_VERSION}), libcurl4")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS ca-certificates)
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "")
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA "")
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS ${CPACK_MILLRACE_ARROW_FOLDER})

set(CPACK_RPM_PACKAGE_DESCRIPTION "${CPACK_PACKAGE_DESCRIPTION}")
set(CPACK_RPM_PACKAGE_REQUIRES "millrace = ${CPACK_PACKAGE_VERSION}")
foreach(key PACKAGE_REQUIRES_POST POST_INSTALL_SCRIPT_FILE PRE_UNINSTALL_SCRIPT_FILE POST_UNINSTALL_SCRIPT_FILE
            USER_FILELIST)
    set(CPACK_RPM_${key} "")
endforeach()
set(CPACK_RPM_PACKAGE_SUGGESTS libcurl)
if(CPACK_MILLRACE_ARROW_FOLDER)  # these libraries are private to the package
    string(APPEND CPACK_RPM_SPEC_MORE_DEFINE "
%define __provides_exclude ^lib(arrow|parquet)
%define __requires_exclude ^lib(arrow|parquet)")
endif()
