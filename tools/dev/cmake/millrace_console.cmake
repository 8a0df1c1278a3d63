# tools/dev/cmake/millrace_console.cmake: the web console as a source of the library admin.
option(MILLRACE_CONSOLE "the web console at / of the admin listener, inside the program" ON)

# Sets <variable> to the source that has the files of tools/console, or none of them.
function(millrace_console_source variable)
    set(folder "${CMAKE_CURRENT_BINARY_DIR}/console")
    set(bundle "${CMAKE_SOURCE_DIR}/tools/console/bundle.py")
    file(GLOB sources CONFIGURE_DEPENDS "${CMAKE_SOURCE_DIR}/tools/console/*")
    set(none "")
    if(MILLRACE_CONSOLE)
        find_program(MILLRACE_ESBUILD esbuild)
        if(NOT MILLRACE_ESBUILD OR NOT EXISTS /usr/share/nodejs/preact)
            message(FATAL_ERROR "The web console needs Debian's packages esbuild and node-preact.\n"
                                "  Install them: sudo apt install esbuild node-preact\n"
                                "  Or build without the console: -DMILLRACE_CONSOLE=OFF")
        endif()
    else()
        set(none --none)
        set(sources "")
    endif()
    # The option is part of the name, so that changing it makes the source anew.
    set(source "${folder}${none}/console_assets.cc")
    add_custom_command(OUTPUT "${source}"
                       COMMAND Python3::Interpreter "${bundle}" "${folder}${none}" ${none}
                       DEPENDS "${bundle}" ${sources} COMMENT "Bundling the console" VERBATIM)
    set(${variable} "${source}" PARENT_SCOPE)
endfunction()
