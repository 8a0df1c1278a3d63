millrace_floor(table
    SELDOM actions.cc delta_load.cc delta_log.cc table.cc
           data_files.cc expiry.cc iceberg_manifests.cc iceberg_metadata.cc iceberg_view.cc keeper.cc
           differences.cc stored_evidence.cc features.cc fold.cc iceberg_steps.cc iceberg_copies.cc skipping.cc stale_commits.cc
    DEPS base env columns
    LIBRARIES lib::boost-json)
