find_package(nlohmann_json REQUIRED)
millrace_floor(registry
    SELDOM changes.cc command.cc json_text.cc lookup.cc reads.cc registry.cc route.cc state.cc submission.cc
    DEPS base worker_link
    LIBRARIES nlohmann_json::nlohmann_json)
