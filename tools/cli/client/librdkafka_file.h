// tools/cli/client/librdkafka_file.h: the client files of kcat, Python, Go and .NET.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace millrace::cli {

/// The file's settings under the keys of Java's clients. Nothing unless it has a key that only
/// librdkafka has, and none that only Java has. Throws Failure for a file that it names and that
/// cannot be read.
std::optional<std::map<std::string, std::string>> read_librdkafka_file(const std::string& path,
                                                                       std::string_view text);

}  // namespace millrace::cli
