// tools/cli/text/text_file.h: reads text files and standard input whole, for all commands.
//
// What comes through is plain (base/plain_text.h): without a byte order mark, lines end in line
// feeds. Directories, UTF-16, spreadsheets and files above a size are refused by name.
#pragma once

#include <string>

namespace millrace::cli {

inline constexpr size_t kTextBytesMax = size_t{256} << 20;

struct LoadedText {
    std::string text;
    std::string problem;  // a sentence that names the file; else empty
};

/// "-" is standard input; pipes and what a shell makes of <(command) are read as well.
LoadedText load_text(const std::string& path, size_t max_bytes = kTextBytesMax);

/// The same; a problem is a Failure (kUsage).
std::string read_text_file(const std::string& path, size_t max_bytes = kTextBytesMax);

}  // namespace millrace::cli
