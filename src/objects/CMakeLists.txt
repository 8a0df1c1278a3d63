find_package(nlohmann_json REQUIRED)
millrace_floor(objects
    SOURCES crc64.cc
    SELDOM amazon.cc credential_cache.cc credential_lookup.cc credentials_aws.cc credentials_azure.cc
           credentials_google.cc documents.cc error_responses.cc object_call.cc part_upload.cc requests.cc responses.cc
           signatures.cc store_check.cc store_environment.cc store_settings.cc store_url.cc store_variables.cc text.cc
           url_parameters.cc
    DEPS base env security
    LIBRARIES lib::pugixml nlohmann_json::nlohmann_json)
