find_package(nlohmann_json REQUIRED)
millrace_floor(plans
    SELDOM dir_watch.cc executor.cc move_safety.cc move_watch.cc plan_book.cc plan_records.cc plan_state.cc
           requests.cc stop.cc throttles.cc waves.cc
           granted_calls.cc plan_grant.cc plan_topic.cc
           copy_watch.cc replica_reports.cc stall_survey.cc
    DEPS base wire placement
    LIBRARIES nlohmann_json::nlohmann_json)
