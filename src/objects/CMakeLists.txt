find_package(nlohmann_json REQUIRED)
millrace_floor(objects
    SOURCES crc64.cc
    SELDOM credential_cache.cc credentials.cc documents.cc object_call.cc requests.cc responses.cc store_check.cc
           store_settings.cc store_url.cc text.cc
    DEPS base env security
    LIBRARIES lib::pugixml nlohmann_json::nlohmann_json)
