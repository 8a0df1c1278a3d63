# Wire conformance: our codecs against the classes in Kafka's jars (needs java and javac).
add_executable(wire_roundtrip wire_roundtrip.cc)
target_link_libraries(wire_roundtrip PRIVATE millrace_wire_testkit)
target_compile_options(wire_roundtrip PRIVATE -O0)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME conformance_wire
         COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/run.py"
                 --tool "$<TARGET_FILE:wire_roundtrip>" --build "${CMAKE_BINARY_DIR}")
set_tests_properties(conformance_wire PROPERTIES LABELS interop TIMEOUT 600)
