// tools/cli/security/password_input.cc: a password from a terminal, a file or a pipe.
#include "cli/security/password_input.h"

#include <fmt/core.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <iostream>

#include "cli/cli.h"
#include "cli/interrupt.h"
#include "cli/text/output.h"
#include "cli/text/text_file.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

constexpr size_t kPasswordBytesMax = 4096;
constexpr size_t kFileBytesMax = size_t{1} << 20;  // of what is surely another file

/// While one lives, the terminal does not show what is typed. Ctrl-C must not leave it so.
class HiddenInput {
  public:
    HiddenInput() {
        if (tcgetattr(STDIN_FILENO, &before_) != 0) return;
        termios hidden = before_;
        hidden.c_lflag &= ~static_cast<tcflag_t>(ECHO);
        changed_ = tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden) == 0;
    }
    ~HiddenInput() {
        if (changed_) tcsetattr(STDIN_FILENO, TCSAFLUSH, &before_);
    }
    HiddenInput(const HiddenInput&) = delete;
    HiddenInput& operator=(const HiddenInput&) = delete;

  private:
    termios before_{};
    bool changed_ = false;
    InterruptGuard guard_;  // ends last: a second Ctrl-C finds the terminal as it was
};

std::string ask_hidden(const std::string& question) {
    std::string line;
    {
        const HiddenInput hidden;  // before the question: an answer may come at once
        std::cerr << question << ": " << std::flush;
        char typed = 0;
        while (line.size() <= kPasswordBytesMax) {
            const ssize_t got = ::read(STDIN_FILENO, &typed, 1);
            if (got < 0 && errno == EINTR && !interrupted()) continue;
            if (got <= 0 || typed == '\n') break;
            line += typed;
        }
        std::cerr << '\n';
        if (interrupted()) throw Failure{kInterrupted, "interrupted", "Run the command again. Nothing was changed."};
    }
    return password_in(std::move(line), "the password");
}

}  // namespace

std::string password_in(std::string text, const std::string& source) {
    // Blank lines may follow the password. Blanks at its own end belong to it.
    const size_t end = text.find_first_of("\r\n");
    if (end != std::string::npos && trimmed(std::string_view(text).substr(end)).empty()) text.resize(end);
    if (text.empty()) {
        throw Failure{kUsage, source + " is empty",
                      "Type the password at the prompt, or use --password-file FILE."};
    }
    const bool is_line = std::none_of(text.begin(), text.end(), [](unsigned char c) {
        return c < ' ' || c == 0x7f;  // a control character: another file than was meant
    });
    if (!is_line || !is_utf8(text) || text.size() > kPasswordBytesMax) {
        throw Failure{kUsage,
                      source + " is not one line of text" +
                          (text.find('\n') == std::string::npos ? "" : ": more text follows line 1"),
                      "Provide only the password, as one line of UTF-8 text."};
    }
    return text;
}

std::string read_password(const std::string& user, const std::string& file) {
    if (!file.empty() && file != "-")
        return password_in(read_text_file(file, kFileBytesMax), file);
    if (!file.empty() || isatty(STDIN_FILENO) == 0)
        return password_in(read_text_file("-", kFileBytesMax), "standard input");
    std::string password = ask_hidden(fmt::format("Password for {}", user));
    if (ask_hidden("Repeat the password") != password) {
        throw Failure{kUsage, "the two passwords differ", "Run the command again. Nothing was changed."};
    }
    return password;
}

}  // namespace millrace::cli
