find_package(spdlog REQUIRED)
find_package(OpenSSL 3.0 REQUIRED)
millrace_floor(base
    SOURCES assert.cc buffer_pool.cc bytes.cc crc32.cc crc32c.cc error_code.cc escaped_text.cc java_properties.cc
            json_limits.cc log.cc nearest.cc pattern_limits.cc plain_text.cc quota_meter.cc result.cc sha2.cc utf8.cc
            uuid.cc varint.cc
    LIBRARIES spdlog::spdlog isal OpenSSL::Crypto)
target_link_libraries(millrace_base PUBLIC fmt)
