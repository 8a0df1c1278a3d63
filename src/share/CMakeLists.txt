millrace_floor(share
    SOURCES deliveries.cc log_batches.cc sessions.cc state.cc
    DEPS base record)
