millrace_floor(mirroring
    SOURCES batches.cc partition_copy.cc
    SELDOM acls.cc group_offsets.cc overlap.cc progress.cc refresh.cc settings.cc
    DEPS base record wire security metadata)
