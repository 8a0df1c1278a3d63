// tools/cli/text/progress.h: one line on a terminal that says how far a long command is.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

namespace millrace::cli {

/// Replaces the current line of standard error. REQUIRES: standard error is a terminal.
void redraw_error_line(std::string_view text);

/// Owner: one command. Redraws its line on standard error at most ten times a second, cut to the
/// terminal; prints nothing where that is none. The line goes when the object does, or before other
/// output with clear().
class ProgressLine {
  public:
    ProgressLine();
    ~ProgressLine() { clear(); }
    ProgressLine(const ProgressLine&) = delete;
    ProgressLine& operator=(const ProgressLine&) = delete;

    void show(const std::string& text);
    /// "██████░░░░  61%  2m 05s left  TEXT": how far, and when it ends at the pace so far. Costs a look at
    /// the clock when it is not yet time to draw.
    void show_part(int64_t done, int64_t all, std::string_view text);
    void clear();

  private:
    bool is_due() const;

    int columns_;
    bool shown_ = false;
    std::chrono::steady_clock::time_point start_;
    std::chrono::steady_clock::time_point next_;
};

/// Sleeps, and says how long it still takes: "██████░░░░  61%  TEXT, 3 s left".
void wait_with_progress(int64_t ms, std::string_view text);

/// "██████░░░░  61%", of `done` out of `all`.
std::string bar_text(int64_t done, int64_t all);
/// "2m 05s left", of what took so long so far; empty while nobody can tell.
std::string time_left_text(int64_t done, int64_t all, int64_t passed_ms);

}  // namespace millrace::cli
