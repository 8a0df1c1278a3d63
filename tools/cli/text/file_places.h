// tools/cli/text/file_places.h: where in a command's input files the cause of a failure may be.
//
// The readers of files note what they see, and the one place that prints a failure adds it. So the
// checks of values need not know from which file and line a value is.
#pragma once

#include <string>
#include <string_view>

namespace millrace::cli {

/// Notes the file's first invisible character, if it has one.
void note_file_text(const std::string& name, std::string_view text);
void note_file_key(const std::string& name, int line, const std::string& key);

/// The error, with the lines of the keys that it names and the invisible characters of the files
/// that it names. `is_about_input`: add those of all files.
std::string with_file_places(const std::string& error, bool is_about_input);

}  // namespace millrace::cli
