# spdlog is used header-only, by log.cc alone. fmt_build.cc is the target lib::fmt.
find_package(OpenSSL 3.0 REQUIRED)
set_source_files_properties(version.cc PROPERTIES COMPILE_DEFINITIONS MILLRACE_VERSION="${PROJECT_VERSION}")
millrace_floor(base
    SOURCES assert.cc buffer_pool.cc bytes.cc crc32.cc crc32c.cc dates.cc encoding.cc error_code.cc escaped_text.cc
            invisible.cc
            java_properties.cc json_limits.cc log.cc nearest.cc pattern_limits.cc plain_text.cc quota_meter.cc
            re2_pattern.cc result.cc sha2.cc text.cc utf8.cc uuid.cc varint.cc version.cc
    LIBRARIES lib::re2 lib::z OpenSSL::Crypto Threads::Threads)
target_link_libraries(millrace_base PUBLIC lib::fmt)
target_compile_definitions(millrace_base PRIVATE SPDLOG_FMT_EXTERNAL=1)
