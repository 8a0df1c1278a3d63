// tools/cli/text/live_screen.cc: a screen that is redrawn until somebody has seen enough.
#include "cli/text/live_screen.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <chrono>
#include <iostream>
#include <string_view>

#include "cli/text/shown_text.h"
#include "cli/text/standard_output.h"

namespace millrace::cli {
namespace {

/// Past std::cout, which may throw: the terminal gets its page and its keys back in any case.
void command(std::string_view sequence) {
    [[maybe_unused]] const ssize_t written = ::write(STDOUT_FILENO, sequence.data(), sequence.size());
}

}  // namespace

int output_lines() {
    winsize size{};
    if (isatty(STDOUT_FILENO) == 0 || ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0) return 0;
    return size.ws_row;
}

LiveScreen::LiveScreen() : has_keys_(tcgetattr(STDIN_FILENO, &before_) == 0) {
    std::cout << std::flush;
    command("\033[?1049h\033[?25l");
    if (!has_keys_) return;
    termios raw = before_;
    raw.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
    tcsetattr(STDIN_FILENO, TCSANOW, &raw);
}

LiveScreen::~LiveScreen() {
    command("\033[?25h\033[?1049l");
    if (has_keys_) tcsetattr(STDIN_FILENO, TCSANOW, &before_);
}

void LiveScreen::draw(const std::string& text) {
    std::string frame = "\033[H";
    for (const char c : for_terminal(text)) {
        if (c == '\n') frame += "\033[K";
        frame += c;
    }
    write_unescaped(std::cout, frame + "\033[J");
    std::cout.flush();
}

bool LiveScreen::wait(int ms) {
    using Clock = std::chrono::steady_clock;
    const auto until = Clock::now() + std::chrono::milliseconds(ms);
    pollfd keys{has_keys_ ? STDIN_FILENO : -1, POLLIN, 0};
    for (;;) {
        const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until - Clock::now());
        if (left.count() <= 0) return true;
        if (::poll(&keys, 1, static_cast<int>(left.count())) < 0) return true;  // a signal: the caller looks
        char key = 0;
        if ((keys.revents & POLLIN) != 0 && ::read(STDIN_FILENO, &key, 1) == 1 && key == 'q') return false;
        if ((keys.revents & (POLLHUP | POLLERR)) != 0) keys.fd = -1;
    }
}

}  // namespace millrace::cli
