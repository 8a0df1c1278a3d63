// tools/cli/text/standard_output.h: a std::cout that notices what could not be written.
//
// main() runs everything inside with_standard_output(). There std::cout writes through a buffer of
// its own and throws OutputLost at the first error, so that no command goes on, commits or ends well
// without its output. Kafka's scripts, which the shims act, do not notice a closed pipe: they ask to
// go on, and the error is reported when they end. Where std::cout was not taken over (unit tests),
// nothing here does anything.
//
// Ids, records and a broker's messages may hold any bytes, so std::cout and std::cerr escape control
// characters when they write to a terminal. Pipes and files get every byte unchanged.
#pragma once

#include <functional>
#include <iosfwd>
#include <string_view>

namespace millrace::cli {

/// Thrown by std::cout. No Failure, so that nobody takes it for one of the things that went wrong.
struct OutputLost {
    int error;  // errno
};

/// Runs the program and returns its exit code. Output that was lost makes that kClosedPipe, quietly,
/// where the reader went away, and an error (in the machine form with `json`) anywhere else.
int with_standard_output(bool json, const std::function<int()>& program);

/// For the program's own control sequences. Any other text in `text` must be escaped already.
void write_unescaped(std::ostream& stream, std::string_view text);

/// From here on errors are remembered instead of thrown.
void go_on_without_output();

/// Whether some of what was written (and flushed) is lost.
bool output_is_lost();

/// For commands that wait for more to print: a pipe that nobody reads any more is output lost, also
/// before the next write.
void look_for_reader();

}  // namespace millrace::cli
