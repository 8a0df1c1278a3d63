// tools/cli/text/line_input.h: a file or standard input as lines, without waiting for more than
// one needs.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace millrace::cli {

class LineInput {
  public:
    /// When a carriage return without a line feed ends a line.
    enum class Returns : uint8_t {
        Always,        // as in Kafka's tools (java.io.BufferedReader)
        WithoutFeeds,  // if the input, or its first MiB, has no line feed; otherwise it is a byte of the line
    };
    /// The descriptor stays the caller's.
    LineInput(int descriptor, Returns returns);
    /// The next line without its end, Windows' too, valid until the next call; nothing at the end.
    /// `idle` is called before a wait for input that is not there yet, so that a pipe is sent in
    /// large batches and a typed line at once.
    std::optional<std::string_view> next(const std::function<void()>& idle);
    bool returns_end_lines() const { return returns_end_lines_; }
    /// What has been read beyond the last line; valid until the next call of next().
    std::string_view read_ahead() const { return std::string_view(pending_).substr(start_); }

  private:
    bool fill(const std::function<void()>& idle);

    int descriptor_;
    bool returns_end_lines_;
    bool is_first_line_ = true;
    bool after_return_ = false;  // a line feed that follows belongs to the last line
    std::string pending_;
    size_t start_ = 0;
    bool ended_ = false;
    std::vector<char> room_;
};

}  // namespace millrace::cli
