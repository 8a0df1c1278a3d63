millrace_floor(worker
    SOURCES committed_records.cc parquet_deleted_keys.cc parquet_files.cc parquet_fold.cc parquet_fold_store.cc
            parquet_groups.cc parquet_marks.cc parquet_output.cc parquet_rows.cc parquet_sort.cc parquet_widening.cc
            parquet_writer.cc registry_decoder.cc
    SELDOM job_slots.cc node_client.cc node_link.cc partition_watch.cc schema_server.cc table_server.cc table_work.cc
           spool.cc topic_source.cc turn_reader.cc
    DEPS base env record wire worker_link objects columns registry schema table transport
    LIBRARIES lib::arrow lib::boost-json Threads::Threads)
if(TARGET millrace_worker_test)
    target_link_libraries(millrace_worker_test PRIVATE lib::arrow)
endif()

add_executable(millrace-table main.cc)
target_include_directories(millrace-table PRIVATE "${CMAKE_SOURCE_DIR}/src")
# Named here for its link options, which decide whose libcrypto is loaded first.
target_link_libraries(millrace-table PRIVATE millrace_worker lib::arrow millrace_commit)
# Arrow and OpenSSL must call their own versions of these libraries, not the ones in the program.
# Clang's sanitizers are static libraries that those must see.
if(NOT (MILLRACE_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang"))
    target_link_options(millrace-table PRIVATE LINKER:--exclude-libs=ALL)
endif()
set_target_properties(millrace-table PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}")
