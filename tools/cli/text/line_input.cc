// tools/cli/text/line_input.cc: a file or standard input as lines.
#include "cli/text/line_input.h"

#include <poll.h>
#include <unistd.h>

#include <cerrno>

#include "cli/cli.h"

namespace millrace::cli {
namespace {

constexpr size_t kReadBytes = 64 * 1024;
constexpr size_t kBytesWithoutFeed = 1024 * 1024;
constexpr size_t kLineBytesMax = 64 * 1024 * 1024;

/// Kafka's tools end lines here as well (java.io.BufferedReader).
std::string_view without_return(std::string_view line) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    return line;
}

bool more_waits(int descriptor) {
    pollfd watch{descriptor, POLLIN, 0};
    return poll(&watch, 1, 0) > 0 && (watch.revents & (POLLIN | POLLHUP)) != 0;
}

}  // namespace

LineInput::LineInput(int descriptor, Returns returns)
    : descriptor_(descriptor), returns_end_lines_(returns == Returns::Always), room_(kReadBytes) {}

bool LineInput::fill(const std::function<void()>& idle) {
    pending_.erase(0, start_);
    start_ = 0;
    if (pending_.size() > kLineBytesMax)
        throw Failure{kFailed, "a line is longer than 64 MiB", ""};
    if (!more_waits(descriptor_)) idle();
    ssize_t got = 0;
    do {
        got = read(descriptor_, room_.data(), room_.size());
    } while (got < 0 && errno == EINTR);
    if (got < 0) throw Failure{kFailed, "the input cannot be read", ""};
    pending_.append(room_.data(), static_cast<size_t>(got));
    return got > 0;
}

std::optional<std::string_view> LineInput::next(const std::function<void()>& idle) {
    size_t looked_at = start_;
    while (true) {
        if (after_return_ && start_ < pending_.size()) {
            after_return_ = false;
            if (pending_[start_] == '\n') looked_at = ++start_;
        }
        const size_t end = returns_end_lines_ ? pending_.find_first_of("\r\n", looked_at) : pending_.find('\n', looked_at);
        if (end != std::string::npos) {
            const std::string_view line = std::string_view(pending_).substr(start_, end - start_);
            start_ = end + 1;
            is_first_line_ = false;
            after_return_ = pending_[end] == '\r';
            return without_return(line);
        }
        if (is_first_line_ && (ended_ || pending_.size() >= kBytesWithoutFeed)) {
            is_first_line_ = false;
            returns_end_lines_ = returns_end_lines_ || pending_.find('\r') != std::string::npos;
            looked_at = start_;
            continue;
        }
        if (ended_ && start_ == pending_.size()) return std::nullopt;
        if (ended_) {
            const std::string_view line = std::string_view(pending_).substr(start_);
            start_ = pending_.size();
            return without_return(line);
        }
        looked_at = pending_.size() - start_;
        ended_ = !fill(idle);
    }
}

}  // namespace millrace::cli
