// tools/cli/text/file_places.cc: the notes of one process about its input files.
#include "cli/text/file_places.h"

#include <fmt/core.h>

#include <map>

#include "millrace/base/invisible.h"

namespace millrace::cli {
namespace {

/// Only this much of a file is searched, and only so many keys are kept.
constexpr size_t kSearchedBytesMax = size_t{16} << 20;
constexpr size_t kNotedKeysMax = 1000;

struct FilePlaces {
    std::map<std::string, std::string> invisible;  // by file
    std::map<std::string, std::string> keys;       // by key
};

FilePlaces& file_places() {
    static FilePlaces places;
    return places;
}

/// The HTTP API passes a file that its client has never seen.
bool is_users_file(const std::string& name) { return !name.starts_with("/proc/self/"); }

}  // namespace

void note_file_text(const std::string& name, std::string_view text) {
    const auto found = first_invisible_character(text.substr(0, kSearchedBytesMax));
    if (!found || !is_users_file(name)) return;
    file_places().invisible[name] =
        fmt::format("{} line {}, column {} has {}", name, found->line, found->column, found->name);
}

void note_file_key(const std::string& name, int line, const std::string& key) {
    if (!is_users_file(name) || key.find('.') == std::string::npos) return;
    auto& keys = file_places().keys;
    if (keys.size() < kNotedKeysMax) keys[key] = fmt::format("{} line {}", name, line);
}

std::string with_file_places(const std::string& error, bool is_about_input) {
    std::string text = error;
    std::string longest;
    for (const auto& [key, place] : file_places().keys) {
        if (key.size() > longest.size() && error.find(key) != std::string::npos) longest = key;
    }
    if (is_about_input && !longest.empty()) text += " (" + file_places().keys[longest] + ")";
    for (const auto& [name, remark] : file_places().invisible) {
        if (is_about_input || error.find(name) != std::string::npos) text += "; " + remark;
    }
    return text;
}

}  // namespace millrace::cli
