millrace_floor(dedup
    SOURCES budget.cc filter.cc message_ids.cc window.cc
    DEPS base record
    LIBRARIES lib::xxhash)
