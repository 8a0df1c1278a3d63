// tools/cli/text/progress.cc: one line on a terminal that says how far a long command is.
#include "cli/text/progress.h"

#include <fmt/core.h>
#include <poll.h>

#include <algorithm>
#include <iostream>

#include "cli/text/shown_text.h"
#include "cli/text/standard_output.h"
#include "cli/text/terminal.h"
#include "cli/text/time_text.h"

namespace millrace::cli {
namespace {

constexpr std::chrono::milliseconds kPause{100};
constexpr int64_t kBarColumns = 10;

}  // namespace

void redraw_error_line(std::string_view text) {
    write_unescaped(std::cerr, "\r\033[K");
    std::cerr << cut_to(printable(text), static_cast<size_t>(error_columns() - 1)) << std::flush;
}

ProgressLine::ProgressLine()
    // Not at once: a command that takes no time needs no line.
    : columns_(error_columns()), start_(std::chrono::steady_clock::now()), next_(start_ + kPause) {}

bool ProgressLine::is_due() const {
    return columns_ != 0 && std::chrono::steady_clock::now() >= next_;
}

void ProgressLine::show_part(int64_t done, int64_t all, std::string_view text) {
    if (!is_due()) return;
    const auto passed = std::chrono::duration_cast<std::chrono::milliseconds>(
        std::chrono::steady_clock::now() - start_);
    const std::string left = time_left_text(done, all, passed.count());
    show(fmt::format("{}  {}{}{}", bar_text(done, all), left, left.empty() ? "" : "  ", text));
}

void ProgressLine::show(const std::string& text) {
    if (!is_due()) return;
    next_ = std::chrono::steady_clock::now() + kPause;
    shown_ = true;
    redraw_error_line(text);
}

void ProgressLine::clear() {
    if (shown_) redraw_error_line("");
    shown_ = false;
}

void wait_with_progress(int64_t ms, std::string_view text) {
    constexpr int64_t kStepMs = 200;
    constexpr int64_t kMsPerSecond = 1'000;
    ProgressLine progress;
    const auto start = std::chrono::steady_clock::now();
    for (int64_t passed = 0; passed < ms;) {
        progress.show(fmt::format("{}  {}, {} s left", bar_text(passed, ms), text,
                                  (ms - passed + kMsPerSecond - 1) / kMsPerSecond));
        ::poll(nullptr, 0, static_cast<int>(std::min(ms - passed, kStepMs)));
        const auto now = std::chrono::steady_clock::now();
        passed = std::chrono::duration_cast<std::chrono::milliseconds>(now - start).count();
    }
}

std::string time_left_text(int64_t done, int64_t all, int64_t passed_ms) {
    constexpr int64_t kPaceMs = 1'000;  // before, the pace is mostly that of the start
    if (done <= 0 || done > all || passed_ms < kPaceMs) return "";
    const double left = static_cast<double>(passed_ms) * static_cast<double>(all - done) /
                        static_cast<double>(done);
    return behind_text(static_cast<int64_t>(left)) + " left";
}

std::string bar_text(int64_t done, int64_t all) {
    const int64_t parts = all > 0 ? std::clamp<int64_t>(done, 0, all) * 100 / all : 100;
    std::string bar;
    for (int64_t i = 0; i < kBarColumns; ++i)
        bar += i * 100 < parts * kBarColumns ? "█" : "░";
    return fmt::format("{} {:3}%", bar, parts);
}

}  // namespace millrace::cli
