millrace_floor(record
    SOURCES abort_filter.cc batch.cc batch_builder.cc batch_iterator.cc batch_validate.cc codec_lz4.cc
            compression.cc control_record.cc legacy_message.cc record_reader.cc record_skim.cc
    DEPS base
    LIBRARIES lib::z lib::snappy lib::lz4 lib::zstd)
