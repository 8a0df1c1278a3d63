millrace_floor(mirroring
    SOURCES batches.cc overlap.cc partition_copy.cc record_comparison.cc
    SELDOM acls.cc failback.cc findings.cc group_offsets.cc progress.cc refresh.cc settings.cc source_view.cc
    DEPS base record wire security metadata)
