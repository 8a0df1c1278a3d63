// tools/cli/text/text_file.cc: reads by large pieces: a snapshot may have a hundred megabytes.
#include "cli/text/text_file.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>

#include "cli/cli.h"
#include "cli/text/file_places.h"
#include "millrace/base/plain_text.h"

namespace millrace::cli {
namespace {

struct Closer {
    void operator()(FILE* file) const {
        if (file != stdin) std::fclose(file);
    }
};

/// Why it could not be read to its end, or "".
std::string read_whole(FILE* file, size_t max_bytes, std::string& text) {
    constexpr size_t kPiece = size_t{1} << 20;
    struct stat status {};
    if (::fstat(::fileno(file), &status) == 0) {
        if (S_ISDIR(status.st_mode)) return "it is a directory";
        if (S_ISREG(status.st_mode) && static_cast<size_t>(status.st_size) <= max_bytes)
            text.reserve(static_cast<size_t>(status.st_size) + kPiece);
    }
    for (size_t last = kPiece; last > 0;) {
        const size_t taken = text.size();
        text.resize(taken + kPiece);
        errno = 0;
        last = std::fread(text.data() + taken, 1, kPiece, file);
        text.resize(taken + last);
        if (text.size() > max_bytes)
            return fmt::format("it is larger than {} MiB", max_bytes >> 20);
    }
    return std::ferror(file) != 0 ? std::strerror(errno) : "";
}

}  // namespace

LoadedText load_text(const std::string& path, size_t max_bytes) {
    const std::string name = path == "-" ? "standard input" : path;
    const std::unique_ptr<FILE, Closer> file(path == "-" ? stdin : std::fopen(path.c_str(), "rbe"));
    LoadedText loaded;
    std::string why = file == nullptr ? std::strerror(errno)
                                      : read_whole(file.get(), max_bytes, loaded.text);
    if (!why.empty()) {
        loaded.problem = fmt::format("cannot read {}: {}", name, why);
    } else if (why = make_plain(loaded.text); !why.empty()) {
        loaded.problem = fmt::format("{} {}", name, why);
    } else {
        note_file_text(name, loaded.text);
    }
    return loaded;
}

std::string read_text_file(const std::string& path, size_t max_bytes) {
    LoadedText loaded = load_text(path, max_bytes);
    if (!loaded.problem.empty()) throw Failure{kUsage, loaded.problem, ""};
    return std::move(loaded.text);
}

}  // namespace millrace::cli
