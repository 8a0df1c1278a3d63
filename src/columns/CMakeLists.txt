millrace_floor(columns
    SOURCES batch.cc fit.cc inference.cc json_parser.cc rows.cc scalars.cc statistics.cc value.cc
            value_columns.cc
    SELDOM declared.cc schema.cc schema_string.cc type.cc
    DEPS base record)
