millrace_floor(placement
    SOURCES balance.cc bounds.cc by_load.cc close_gap.cc disks.cc draft.cc even.cc exhaustive.cc heal.cc leaders.cc
            load_search.cc load_sets.cc load_state.cc master.cc model.cc picker.cc placer.cc
            planner.cc report.cc separation.cc small.cc small_flow.cc snapshot.cc swap_graph.cc throttle_note.cc waves.cc whole_sets.cc
            violations.cc
    DEPS base)
if(TARGET millrace_placement_test)
    target_compile_options(millrace_placement_test PRIVATE -O2)  # they try every plan
endif()
