millrace_floor(columns
    SOURCES batch.cc change_events.cc fit.cc inference.cc json_parser.cc json_records.cc logical.cc
            declared_encodings.cc row_keys.cc rows.cc scalars.cc source_forms.cc statistics.cc unchanged.cc value.cc
            value_columns.cc widening.cc
    SELDOM column_names.cc declared.cc evidence.cc grouping.cc keyed.cc schema.cc schema_string.cc type.cc
    DEPS base record)
