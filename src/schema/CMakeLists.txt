millrace_floor(schema
    SOURCES avro_decode.cc json_schema_decode.cc payload_decoder.cc proto_decode.cc
    SELDOM answerer.cc avro_compare.cc avro_objection.cc avro_parse.cc avro_text.cc json_nodes.cc
           json_schema_compare.cc json_schema_parse.cc proto_builtin.cc proto_compare.cc proto_options.cc proto_parse.cc
           proto_text.cc schema.cc avro_encode.cc json_schema_same.cc json_schema_validate.cc proto_encode.cc
    DEPS base worker_link columns security
    LIBRARIES lib::protobuf)
