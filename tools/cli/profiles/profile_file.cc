// tools/cli/profiles/profile_file.cc: finds, parses and atomically replaces the profile file.
#include "cli/profiles/profile_file.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <iostream>

#include "cli/did_you_mean.h"
#include "cli/text/json_text.h"
#include "cli/text/number_text.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "cli/text/text_file.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

constexpr int kProfileFileVersion = 1;
constexpr mode_t kProfileFileMode = 0600;
constexpr mode_t kProfileDirectoryMode = 0700;
constexpr int kProfileLockPauseMs = 10;
constexpr int kProfileLockWaitMs = 10'000;

Failure unusable_profile_file(const std::string& error) {
    return {kUsage, error,
            "Correct the file, or remove it and create the profiles again. To connect without a "
            "profile, pass -b."};
}

class ProfileFileParser {
  public:
    explicit ProfileFileParser(const std::string& path) : path_(path) {}

    Profiles parse(const std::string& text) const {
        Profiles profiles;
        if (text.find_first_not_of(" \t\n") == std::string::npos) return profiles;
        std::string problem;
        const auto document = JsonText::of(text, &problem);
        if (!document) throw damaged("it " + with_line_number(problem, text));
        check_version(*document);
        document->for_each([&](const std::string& field, JsonText value) {
            if (field == "current") {
                profiles.current = value.is_null() ? "" : text_of(value, "\"current\"");
            } else if (field == "profiles") {
                if (!value.is_object()) throw damaged("\"profiles\" is not an object");
                value.for_each([&](const std::string& name, JsonText one) {
                    if (!profiles.by_name.emplace(name, profile_of(name, one)).second)
                        throw damaged(fmt::format("profile {} appears twice", name));
                });
            } else if (field != "version") {
                throw damaged(fmt::format("\"{}\" is not a known field", shown_id(field)));
            }
        });
        return profiles;
    }

  private:
    Failure damaged(const std::string& why) const {
        return unusable_profile_file(fmt::format("profile file {} is invalid: {}", path_, why));
    }

    /// JsonText counts columns from the start of the text, which suits only a single line.
    static std::string with_line_number(const std::string& problem, std::string_view text) {
        constexpr std::string_view kColumn = "at column ";
        const size_t at = problem.find(kColumn);
        if (at == std::string::npos) return problem;
        const size_t column = number_of<size_t>(problem.substr(at + kColumn.size())).value_or(1);
        const std::string_view before = text.substr(0, column - 1);
        return fmt::format("{}at line {}", problem.substr(0, at),
                           1 + std::count(before.begin(), before.end(), '\n'));
    }

    void check_version(JsonText document) const {
        const auto field = document.member("version");
        const int version = field ? number_of<int>(field->to_string()).value_or(0) : 0;
        if (version < 1) throw damaged("\"version\" is missing or is not a positive integer");
        if (version == kProfileFileVersion) return;
        throw Failure{kUsage,
                      fmt::format("profile file {} has version {}, and this release reads only "
                                  "version {}",
                                  path_, version, kProfileFileVersion),
                      "Upgrade millrace. To connect without a profile, pass -b."};
    }

    std::string text_of(JsonText value, const std::string& what) const {
        if (!value.is_string()) throw damaged(what + " is not a string");
        return value.to_string();
    }

    Profile profile_of(const std::string& name, JsonText object) const {
        if (const std::string problem = profile_name_problem(name); !problem.empty())
            throw damaged(problem);
        const auto part = [&name](const std::string& field) {
            return fmt::format("\"{}\" of profile {}", shown_id(field), name);
        };
        if (!object.is_object()) throw damaged(fmt::format("profile {} is not an object", name));
        Profile profile;
        object.for_each([&](const std::string& field, JsonText value) {
            if (field == "bootstrapServers") {
                profile.servers = text_of(value, part(field));
            } else if (field == "properties") {
                if (!value.is_object()) throw damaged(part(field) + " is not an object");
                value.for_each([&](const std::string& key, JsonText property) {
                    if (key == "bootstrap.servers")
                        throw damaged(part(key) + " belongs in \"bootstrapServers\"");
                    profile.properties[key] = text_of(property, part(key));
                });
            } else {
                throw damaged(part(field) + " is not a known field");
            }
        });
        if (profile.servers.empty()) throw damaged(part("bootstrapServers") + " is missing");
        return profile;
    }

    const std::string& path_;
};

std::string profile_file_text(const Profiles& profiles) {
    Json all = Json::object();
    for (const auto& [name, profile] : profiles.by_name) {
        Json& entry = all[name];
        entry["bootstrapServers"] = profile.servers;
        entry["properties"] = Json::object();
        for (const auto& [key, value] : profile.properties) {
            if (!is_utf8(key) || !is_utf8(value)) {
                throw Failure{kUsage, fmt::format("{} is not UTF-8 text", shown_id(key)),
                              "Use only UTF-8 in the values and file names of a profile."};
            }
            entry["properties"][key] = value;
        }
    }
    Json document;
    document["version"] = kProfileFileVersion;
    document["current"] = profiles.current.empty() ? Json() : Json(profiles.current);
    document["profiles"] = std::move(all);
    std::string text = document.dump(2) + '\n';
    if (text.size() > kProfileFileBytesMax) {
        throw Failure{
            kUsage,
            fmt::format("the profile file would be larger than {} MiB", kProfileFileBytesMax >> 20),
            "Delete unused profiles, or keep certificates in files of their own."};
    }
    return text;
}

/// Holds the writers' lock. The file is replaced whole or stays as it is.
class ProfileFileWriter {
  public:
    explicit ProfileFileWriter(const std::string& path) : target_(path) {
        std::error_code missing;
        const auto real = std::filesystem::canonical(path, missing);  // a symbolic link stays one
        if (!missing) target_ = real.string();
    }
    ProfileFileWriter(const ProfileFileWriter&) = delete;
    ProfileFileWriter& operator=(const ProfileFileWriter&) = delete;
    ~ProfileFileWriter() {
        if (file_ >= 0) ::close(file_);
        if (!unfinished_.empty()) ::unlink(unfinished_.c_str());
        if (lock_ >= 0) ::close(lock_);
    }

    void lock() {
        for (size_t end = target_.find('/', 1); end != std::string::npos;
             end = target_.find('/', end + 1)) {
            const std::string directory = target_.substr(0, end);
            if (::access(directory.c_str(), F_OK) == 0) continue;
            require(::mkdir(directory.c_str(), kProfileDirectoryMode) == 0 || errno == EEXIST);
        }
        const std::string path = target_ + ".lock";
        lock_ = ::open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, kProfileFileMode);
        require(lock_ >= 0);
        for (int waited = 0; ::flock(lock_, LOCK_EX | LOCK_NB) != 0;
             waited += kProfileLockPauseMs) {
            require(errno == EWOULDBLOCK);
            if (waited >= kProfileLockWaitMs) {
                throw Failure{kConflict, "another process holds the lock " + path,
                              "Run the command again when the other millrace profile command "
                              "has ended."};
            }
            ::poll(nullptr, 0, kProfileLockPauseMs);
        }
    }

    void write(const std::string& text) {
        unfinished_ = target_ + ".new";
        ::unlink(unfinished_.c_str());  // left by a writer that was killed
        file_ =
            ::open(unfinished_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kProfileFileMode);
        require(file_ >= 0 && ::fchmod(file_, kProfileFileMode) == 0);
        struct stat old {};
        if (::geteuid() == 0 && ::stat(target_.c_str(), &old) == 0)  // sudo can keep HOME
            require(::fchown(file_, old.st_uid, old.st_gid) == 0);
        for (size_t done = 0; done < text.size();) {
            const ssize_t more = ::write(file_, text.data() + done, text.size() - done);
            require(more > 0);
            done += static_cast<size_t>(more);
        }
        require(::fsync(file_) == 0 && ::rename(unfinished_.c_str(), target_.c_str()) == 0);
        unfinished_.clear();
        // Otherwise a power loss could make the previous profile current again.
        const std::string parent = target_.substr(0, target_.rfind('/') + 1);
        ::close(file_);
        file_ = ::open(parent.c_str(), O_RDONLY | O_CLOEXEC);
        if (file_ >= 0 && ::fsync(file_) == 0) return;
        const std::string why = std::strerror(errno);
        throw Failure{
            kFailed,
            fmt::format("{} was changed, but its directory could not be synced ({})", target_, why),
            "Check the disk and the directory's permissions. A power loss may undo the "
            "change."};
    }

  private:
    void require(bool done) const {
        if (done) return;
        const std::string why = std::strerror(errno);
        throw Failure{kFailed,
                      fmt::format("cannot write {} ({}); nothing was changed", target_, why),
                      "Check the directory's permissions and free space, or set XDG_CONFIG_HOME "
                      "to another directory."};
    }

    std::string target_;
    std::string unfinished_;
    int lock_ = -1;
    int file_ = -1;
};

}  // namespace

std::vector<std::string> Profiles::names() const {
    std::vector<std::string> all;
    all.reserve(by_name.size());
    for (const auto& [name, profile] : by_name)
        all.push_back(name);
    return all;
}

const Profile& Profiles::named(const std::string& name) const {
    const auto found = by_name.find(name);
    if (found != by_name.end()) return found->second;
    throw Failure{kNotFound, fmt::format("profile '{}' does not exist", shown_id(name)),
                  did_you_mean(name, names(), "List the profiles: millrace profile list")};
}

std::string profile_name_problem(const std::string& name) {
    const auto is_allowed = [&](char c) {
        return is_alphanumeric(c) || c == '.' || c == '_' || c == '-';
    };
    if (!name.empty() && name.size() <= kProfileNameBytesMax && is_alphanumeric(name.front()) &&
        std::all_of(name.begin(), name.end(), is_allowed)) {
        return "";
    }
    return fmt::format("'{}' is not a valid profile name", shown_id(name));
}

std::string profile_file_path() {
    // The XDG specification treats a relative path like an unset variable.
    if (const char* config = std::getenv("XDG_CONFIG_HOME"); config != nullptr && *config == '/')
        return std::string(config) + "/millrace/profiles.json";
    if (const char* home = std::getenv("HOME"); home != nullptr && *home == '/')
        return std::string(home) + "/.config/millrace/profiles.json";
    return "";
}

bool profile_file_exists() {
    struct stat status {};
    return ::lstat(profile_file_path().c_str(), &status) == 0;
}

void warn_of_profile_file_mode() {
    const std::string path = profile_file_path();
    struct stat status {};
    if (::stat(path.c_str(), &status) != 0 || (status.st_mode & (S_IRWXG | S_IRWXO)) == 0) return;
    std::cerr << fmt::format(
        "warning: other users have access to the profile file. Restrict it: chmod 600 {}\n", path);
}

Profiles read_profiles() {
    const std::string path = profile_file_path();
    struct stat status {};
    if (::lstat(path.c_str(), &status) != 0 && (errno == ENOENT || errno == ENOTDIR)) return {};
    if (::stat(path.c_str(), &status) == 0 && !S_ISREG(status.st_mode))  // a pipe would block
        throw unusable_profile_file(fmt::format("profile file {} is not a regular file", path));
    const LoadedText loaded = load_text(path, kProfileFileBytesMax);
    if (!loaded.problem.empty()) throw unusable_profile_file(loaded.problem);
    return ProfileFileParser(path).parse(loaded.text);
}

void change_profiles(const std::function<void(Profiles&)>& change) {
    const std::string path = profile_file_path();
    if (path.empty()) {
        throw Failure{kUsage, "neither XDG_CONFIG_HOME nor HOME is set to an absolute path",
                      "Set one of them. Profiles are stored below that directory."};
    }
    ProfileFileWriter writer(path);
    writer.lock();
    Profiles profiles = read_profiles();
    change(profiles);
    writer.write(profile_file_text(profiles));
}

}  // namespace millrace::cli
