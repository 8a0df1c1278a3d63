// tools/cli/advice.h: makes the commands that a message advises reach the same cluster.
//
// Messages name commands without connection options. For people, advised() adds the options that
// were typed. JSON keeps the bare commands: a program, such as the HTTP API, has its own options.
#pragma once

#include <string>
#include <string_view>

#include "cli/command.h"

namespace millrace::cli {

/// The text as one word of a POSIX shell.
std::string shell_word(const std::string& text);

/// Adds `options` to each command of `root` in the text that connects to a cluster. They go behind
/// a command that ends its clause, and else behind the command's name.
std::string with_options(Command root, std::string_view text, const std::string& options);

/// While it exists, advised() uses the -b, --profile and --command-config that `root` has parsed.
class AdviceScope {
  public:
    explicit AdviceScope(Command root);
    ~AdviceScope();
    AdviceScope(const AdviceScope&) = delete;
    AdviceScope& operator=(const AdviceScope&) = delete;
};

/// with_options() for the running command.
std::string advised(std::string_view text);

}  // namespace millrace::cli
