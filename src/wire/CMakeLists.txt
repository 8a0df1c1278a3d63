find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(wiregen "${CMAKE_SOURCE_DIR}/tools/wiregen")
# The generated folder is shared by all build folders; wiregen replaces only what changed.
file(GLOB schemas CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/schema/*.schema")
set(codecs "${MILLRACE_GEN_DIR}/src/wire_frequent_0.cc" "${MILLRACE_GEN_DIR}/src/wire_frequent_1.cc")
set(rare_codecs "${MILLRACE_GEN_DIR}/src/wire_rare_0.cc" "${MILLRACE_GEN_DIR}/src/wire_rare_1.cc")
set(testkit "${MILLRACE_GEN_DIR}/src/wire_testkit.cc")
set(testkit_count 2)
foreach(i RANGE 1 ${testkit_count})
    math(EXPR n "${i} - 1")
    list(APPEND testkit "${MILLRACE_GEN_DIR}/src/wire_testkit_${n}.cc")
endforeach()
# Named as outputs so that one run of ninja sees which headers changed.
set(generated "${MILLRACE_GEN_DIR}/millrace/wire/gen/api_messages.h"
              "${MILLRACE_GEN_DIR}/millrace/wire/gen/api_rows.inc"
              "${MILLRACE_GEN_DIR}/millrace/wire/gen/record_fields.inc")
foreach(schema IN LISTS schemas)
    get_filename_component(stem "${schema}" NAME_WE)
    list(APPEND generated "${MILLRACE_GEN_DIR}/millrace/wire/gen/${stem}.h"
                          "${MILLRACE_GEN_DIR}/millrace/wire/gen/${stem}.cc")
endforeach()
add_custom_command(
    OUTPUT ${codecs} ${rare_codecs} ${testkit}
    BYPRODUCTS ${generated}
    COMMAND Python3::Interpreter "${wiregen}/wiregen.py" "${CMAKE_CURRENT_SOURCE_DIR}/schema"
            "${MILLRACE_GEN_DIR}" ${testkit_count}
    DEPENDS ${schemas} "${wiregen}/wiregen.py" "${wiregen}/schema.py" "${wiregen}/header.py"
            "${wiregen}/source.py" "${wiregen}/testkit.py"
    COMMENT "Generating the wire messages" VERBATIM)
add_custom_target(millrace_wire_messages DEPENDS ${codecs})  # without libraries to wait for (millrace_unity)

millrace_floor(wire
    SOURCES api_key.cc gen_support.cc headers.cc reader.cc captured_offset.cc service_call.cc writer.cc ${codecs}
            witnessed_start.cc latest_epoch_end.cc
    SELDOM ${rare_codecs} expected_assignment.cc
    DEPS base)
target_include_directories(millrace_wire PUBLIC "${MILLRACE_GEN_DIR}")
add_dependencies(millrace_wire millrace_wire_messages)
add_dependencies(millrace_wire_seldom millrace_wire_messages)
if(NOT MILLRACE_TESTS)
    return()
endif()

# Random instances of every message: for unit tests, conformance and fuzzing, never for the server.
add_library(millrace_wire_testkit STATIC EXCLUDE_FROM_ALL testkit.cc ${testkit})
target_link_libraries(millrace_wire_testkit PUBLIC millrace_wire)
target_include_directories(millrace_wire_testkit PUBLIC "${CMAKE_SOURCE_DIR}/src")
if(NOT MILLRACE_FUZZ)
    target_compile_options(millrace_wire_testkit PRIVATE -O0 -fno-exceptions)
endif()
if(TARGET millrace_wire_test)
    target_link_libraries(millrace_wire_test PRIVATE millrace_wire_testkit)
endif()
add_test(NAME unit_wiregen
         COMMAND "${Python3_EXECUTABLE}" "${CMAKE_SOURCE_DIR}/tests/unit/wire/wiregen_test.py")
set_tests_properties(unit_wiregen PROPERTIES LABELS "unit;quick" TIMEOUT 60)
