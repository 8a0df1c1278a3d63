millrace_floor(worker_link
    SELDOM frames.cc schema_envelope.cc schema_messages.cc table_messages.cc
    DEPS base)
