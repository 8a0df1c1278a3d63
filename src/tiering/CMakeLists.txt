find_package(nlohmann_json REQUIRED)
millrace_floor(tiering
    SOURCES batch_scan.cc catalog.cc segment.cc segment_check.cc
    SELDOM keys.cc manifest.cc mount.cc records.cc replay.cc
           read_buffer.cc stored_bytes.cc
           deleter.cc expiry.cc status.cc sweeper.cc upload_source.cc uploader.cc
           backups.cc bucket.cc restore.cc restore_chain.cc restore_source.cc verify.cc
           audit.cc continuation.cc ownership.cc presence.cc switch_off.cc transaction_walk.cc
    DEPS base env record wire security storage metadata
    LIBRARIES nlohmann_json::nlohmann_json)
