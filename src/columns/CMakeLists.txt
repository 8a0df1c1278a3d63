millrace_floor(columns
    SOURCES batch.cc change_events.cc fit.cc inference.cc json_parser.cc json_records.cc logical.cc
            rows.cc scalars.cc statistics.cc value.cc
            value_columns.cc
    SELDOM column_names.cc declared.cc grouping.cc keyed.cc schema.cc schema_string.cc type.cc
    DEPS base record)
