# tools/packaging/worker.cmake: installs millrace-table with its libraries and licences, as the component "table".
set(private lib/millrace)
set(documents share/doc/millrace-table)
set(arrow_notice "")
install(TARGETS millrace-table RUNTIME DESTINATION ${private} COMPONENT table)
if(MILLRACE_ARROW_FOLDER)
    set_target_properties(millrace-table PROPERTIES INSTALL_RPATH "$ORIGIN")
    install(FILES ${MILLRACE_ARROW_LIBRARIES} DESTINATION ${private} COMPONENT table)
    install(FILES "${MILLRACE_ARROW_FOLDER}/LICENSE.txt" "${MILLRACE_ARROW_FOLDER}/NOTICE.txt"
                  "${MILLRACE_ARROW_FOLDER}/CONTENTS.txt"
            DESTINATION ${documents}/arrow COMPONENT table)
    set(arrow_notice "
The libraries libarrow and libparquet are Apache Arrow's own, unmodified build. Their licences and notices are in arrow/.
arrow/CONTENTS.txt has the versions of the libraries inside them, which no update of the system reaches.
")
else()
    set_target_properties(millrace-table PROPERTIES INSTALL_RPATH_USE_LINK_PATH ON)
endif()

string(TIMESTAMP year "%Y" UTC)
file(WRITE "${CMAKE_CURRENT_BINARY_DIR}/table/copyright" "Copyright ${year} the Millrace developers.
License: Apache License, Version 2.0; on Debian, its text is in /usr/share/common-licenses/Apache-2.0.

The program contains Boost.JSON (Boost Software License 1.0), Protobuf and other libraries. The package millrace has
their licences; see ../millrace/copyright.
${arrow_notice}")
install(FILES "${CMAKE_CURRENT_BINARY_DIR}/table/copyright" DESTINATION ${documents} COMPONENT table)
