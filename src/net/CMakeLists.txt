# Boost.Asio is header only; its code is compiled once, in asio_build.cc.
find_package(Boost 1.74 REQUIRED)
millrace_floor(net
    SOURCES address_overrides.cc asio_build.cc child_process.cc command_runner.cc connection.cc connections.cc
            event_loop.cc file_pages.cc http_codec.cc http_connection.cc http_server.cc mailbox.cc move_grants.cc
            outbound_socket.cc page_keeper.cc peer_link.cc peer_links.cc posix_disk.cc runtime.cc server.cc socket_options.cc
            space_reserves.cc sync_threads.cc task_threads.cc timer_heap.cc worker_processes.cc
    SELDOM object_threads.cc
    DEPS base env objects worker_link wire security transport api admin
    LIBRARIES Boost::headers Threads::Threads)
target_compile_definitions(millrace_net PRIVATE BOOST_ASIO_NO_DEPRECATED
                           BOOST_ASIO_SEPARATE_COMPILATION)
if(TARGET millrace_net_test)
    target_compile_definitions(millrace_net_test PRIVATE BOOST_ASIO_NO_DEPRECATED
                               BOOST_ASIO_SEPARATE_COMPILATION)
    target_link_libraries(millrace_net_test PRIVATE Boost::headers)
endif()
# runtime.cc keeps private types in an anonymous namespace, which GCC suspects in an included file.
if(MILLRACE_UNITY)
    target_compile_options(millrace_net PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
endif()
# Asio has fences around its handlers, which ThreadSanitizer does not know; nothing of ours is ordered by them.
if(MILLRACE_SANITIZE MATCHES "thread")
    target_compile_options(millrace_net PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-tsan>)
    if(TARGET millrace_net_test)
        target_compile_options(millrace_net_test PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-tsan>)
    endif()
endif()
