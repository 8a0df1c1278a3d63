// src/app/config_file.cc: reads a node's config file and prints what is wrong with it.
#include "app/config_file.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <fstream>
#include <set>
#include <sstream>

#include "app/config_sources.h"
#include "app/config_zookeeper.h"
#include "app/instance_metadata.h"
#include "app/tier_store.h"
#include "millrace/base/invisible.h"
#include "millrace/base/plain_text.h"
#include "millrace/base/text.h"
#include "millrace/config/listener_prefix.h"
#include "millrace/config/security_keys.h"

namespace millrace::app {
namespace {

using metadata::ConfigKey;
using metadata::ConfigResource;

constexpr size_t kFileBytesMax = 4 * 1024 * 1024;

std::vector<std::string> split_lines(const std::string& text) {
    std::vector<std::string> lines;
    std::string line;
    for (char c : text) {
        if (c == '\n') {
            lines.push_back(std::move(line));
            line.clear();
        } else {
            line += c;
        }
    }
    if (!line.empty()) lines.push_back(std::move(line));
    return lines;
}

/// By extension; else YAML when the first line with content reads "key: value" or "key:".
bool looks_like_yaml(const std::string& path, const std::vector<std::string>& lines) {
    const std::string name = lower_case(path);
    if (name.ends_with(".yaml") || name.ends_with(".yml")) return true;
    if (name.ends_with(".properties") || name.ends_with(".conf")) return false;
    for (const std::string& line : lines) {
        const size_t start = line.find_first_not_of(" \t");
        if (start == std::string::npos || line[start] == '#' || line[start] == '!') continue;
        if (line.compare(start, 3, "---") == 0) return true;
        const size_t mark = line.find_first_of("=: ", start);
        return mark != std::string::npos && line[mark] == ':' &&
               (mark + 1 == line.size() || line[mark + 1] == ' ');
    }
    return false;
}

ConfigPlace place_of(const ConfigFile& file, std::string_view key) {
    const auto found = file.places.find(key);
    return found != file.places.end() ? found->second : ConfigPlace();
}

ConfigNote note_at(const ConfigFile& file, std::string_view key, NoteLevel level,
                   std::string text) {
    const ConfigPlace place = place_of(file, key);
    ConfigNote note;
    note.level = level;
    note.line = place.line;
    note.column = place.column;
    note.text = std::move(text);
    return note;
}

/// The longest key of the file that the sentence names.
std::string key_named_in(const ConfigFile& file, const std::string& sentence) {
    std::string best;
    for (const auto& [key, value] : file.values) {
        if (key.size() > best.size() && sentence.find(key) != std::string::npos) best = key;
    }
    return best;
}

/// One error for all that such a file lacks, with the lines that would do.
ConfigNote zookeeper_note(const ConfigFile& file) {
    constexpr const char* kKey = "zookeeper.connect";
    ConfigNote note = note_at(
        file, kKey, NoteLevel::Error,
        "'zookeeper.connect' is set, but ZooKeeper mode is not supported; like Kafka 4, Millrace stores its metadata "
        "in a controller quorum (KRaft)");
    note.hint = "migrate an existing cluster to KRaft with Kafka 3.9 first; for a new cluster, replace zookeeper.* "
                "and broker.id with process.roles, node.id and controller.*";
    note.width = std::string_view(kKey).size();
    for (const auto& [key, value] : quorum_keys(file.values))
        note.lines_instead.push_back(key + (file.yaml ? ": " : "=") + value);
    return note;
}

void suggest_key(const std::string& key, ConfigNote& note) {
    const auto near = metadata::nearest_config_keys(ConfigResource::Broker, key);
    if (near.empty() || near.front() == key || key == "security.protocol") return;
    note.hint = fmt::format("did you mean '{}'?", near.front());
    note.width = key.size();
}

/// The line of a note; only the note's key where the line may hold a secret.
std::string shown_line(const ConfigFile& file, const ConfigNote& note) {
    const std::string& line = file.lines[static_cast<size_t>(note.line) - 1];
    const bool secret = std::any_of(file.places.begin(), file.places.end(), [&](const auto& entry) {
        return entry.second.line == note.line && config::may_hold_secret(entry.first);
    });
    const size_t url = line.find("://");
    const bool in_url = url != std::string::npos && line.find_first_of("@?", url) != std::string::npos;
    // A flow mapping of YAML may hold keys that were refused, and so have no place.
    if (!secret && !in_url && !(file.yaml && line.find('{') != std::string::npos)) return line;
    const size_t start = std::min(static_cast<size_t>(std::max(note.column - 1, 0)), line.size());
    return std::string(start, ' ') + line.substr(start, line.find_first_of("=: \t", start) - start) + " [hidden]";
}

bool is_key_character(char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '.' || c == '_' || c == '-';
}

void check_unknown_keys(const ConfigFile& file, bool strict, std::set<std::string>& unknown,
                        std::vector<ConfigNote>& notes) {
    const bool of_zookeeper = is_of_zookeeper(file.values);
    for (const config::ConfigWarning& refused : config::unapplied_security_keys(file.values)) {
        unknown.insert(refused.key);
        suggest_key(refused.key, notes.emplace_back(note_at(file, refused.key, NoteLevel::Error, refused.text)));
    }
    for (const auto& [key, value] : file.values) {
        if (unknown.contains(key) || metadata::find_config_key(ConfigResource::Broker, key) != nullptr) continue;
        if (key.starts_with("listener.name.") || key.starts_with("config.providers.")) continue;
        if (config::is_tiered_plugin_key(file.values, key)) continue;
        if (key == "zookeeper.connect") continue;  // a broken rule says more
        // Kafka's authorizer reads these two by itself; config_warnings knows when in vain.
        if (key == "super.users" || key == "allow.everyone.if.no.acl.found") continue;
        if (of_zookeeper && key.starts_with("zookeeper.")) continue;
        unknown.insert(key);
        const bool error = file.yaml || strict;
        ConfigNote note = note_at(file, key, error ? NoteLevel::Error : NoteLevel::Warning,
                                  fmt::format("unknown key '{}'{}", key,
                                              error ? "" : " is ignored, as in Kafka"));
        suggest_key(key, note);
        notes.push_back(std::move(note));
    }
}

void check_tier_store(const ConfigFile& file, const config::BrokerConfig& config, std::vector<ConfigNote>& notes) {
    if (!needs_tier_store(config)) {
        if (config.remote_log_storage_system_enable || config.remote_log_storage_url.empty()) return;
        notes.push_back(note_at(file, "remote.log.storage.url", NoteLevel::Warning,
                                "'remote.log.storage.url' has no effect without remote.log.storage.system.enable=true"));
        return;
    }
    const Result<TierStore> store = load_tier_store(config);
    if (!store.ok()) {
        const std::string& fault = store.status().message();
        notes.push_back(note_at(file, key_named_in(file, fault), NoteLevel::Error, fault));
        return;
    }
    for (const std::string& key : store->settings.unused_keys) {
        notes.push_back(note_at(file, key, NoteLevel::Warning, fmt::format("'{}' has no effect in Millrace", key)));
    }
}

/// In the notes from `first` on. The line of a secret is left alone.
void name_invisible_characters(const ConfigFile& file, std::vector<ConfigNote>& notes, size_t first) {
    for (size_t i = first; i < notes.size(); ++i) {
        ConfigNote& note = notes[i];
        if (note.line <= 0 || static_cast<size_t>(note.line) > file.lines.size()) continue;
        const auto found = first_invisible_character(shown_line(file, note));
        if (found) note.text += fmt::format(" (column {} has {})", found->column, found->name);
    }
}

}  // namespace

bool any_error(const std::vector<ConfigNote>& notes) {
    return std::any_of(notes.begin(), notes.end(),
                       [](const ConfigNote& n) { return n.level == NoteLevel::Error; });
}

std::string note_line(const ConfigFile& file, const ConfigNote& note) {
    return fmt::format("{}{}: {}{}{}", file.path,
                       note.line > 0 ? fmt::format(":{}", note.line) : "", note.text,
                       note.hint.empty() ? "" : "; ", note.hint);
}

std::string first_error(const ConfigFile& file, const std::vector<ConfigNote>& notes) {
    for (const ConfigNote& note : notes) {
        if (note.level == NoteLevel::Error) return note_line(file, note);
    }
    return "";
}

bool ConfigFile::readable() const { return !any_error(notes); }

void put_value(ConfigFile& file, const std::string& key, std::string value, ConfigPlace place) {
    if (const auto before = file.places.find(key); before != file.places.end()) {
        ConfigNote note;
        note.level = file.yaml ? NoteLevel::Error : NoteLevel::Warning;
        note.line = place.line;
        note.column = place.column;
        note.text = fmt::format("'{}' is set twice (first at line {}){}", key, before->second.line,
                                file.yaml ? "" : "; the last value is used");
        file.notes.push_back(std::move(note));
    }
    file.values[key] = std::move(value);
    file.places[key] = place;
}

void put_error(ConfigFile& file, std::string_view key, std::string text) {
    file.notes.push_back(note_at(file, key, NoteLevel::Error, std::move(text)));
}

bool may_continue_secret(std::string_view name) {
    if (metadata::find_config_key(ConfigResource::Broker, name) != nullptr) return false;
    return name.find('.') == std::string_view::npos || !std::all_of(name.begin(), name.end(), is_key_character);
}

std::optional<std::string> override_key(const std::string& text) {
    const std::string key = text.substr(0, text.find('='));
    if (key.empty() || key == text || !std::all_of(key.begin(), key.end(), is_key_character)) return std::nullopt;
    return key;
}

std::string jaas_key(const std::string& listener, const std::string& mechanism) {
    return config::listener_prefix(listener + "." + mechanism) + "sasl.jaas.config";
}

ConfigFile parse_config_text(std::string path, std::string text) {
    ConfigFile file;
    file.path = std::move(path);
    if (std::string why = make_plain(text); !why.empty()) {
        ConfigNote note;
        note.text = "the file " + why;
        file.notes.push_back(std::move(note));
        return file;
    }
    file.lines = split_lines(text);
    file.yaml = looks_like_yaml(file.path, file.lines);
    if (file.yaml) {
        parse_yaml(text, file);
    } else {
        parse_properties(text, file);
    }
    return file;
}

ConfigFile read_config_file(const std::string& path) {
    ConfigFile failed;
    failed.path = path;
    std::ifstream in(path, std::ios::binary);
    std::ostringstream text;
    std::string why = in.is_open() ? "" : "the file cannot be opened";
    if (why.empty() && !(text << in.rdbuf())) why = "the file is empty or cannot be read";
    if (why.empty() && text.str().size() > kFileBytesMax) why = "the file is larger than 4 MiB";
    if (!why.empty()) {
        ConfigNote note;
        note.text = why;
        failed.notes.push_back(std::move(note));
        return failed;
    }
    return parse_config_text(path, text.str());
}

std::vector<ConfigNote> check_config_file(const ConfigFile& file, bool strict) {
    std::vector<ConfigNote> notes = file.notes;
    name_invisible_characters(file, notes, 0);
    for (ConfigNote& note : notes) {
        if (strict && note.is_unknown_key) note.level = NoteLevel::Error;
    }
    // Unreadable, so nothing more can be said; a file that sets nothing lacks what is required.
    if (file.values.empty() && any_error(notes)) return notes;
    std::set<std::string> unknown;
    check_unknown_keys(file, strict, unknown, notes);
    const bool of_zookeeper = is_of_zookeeper(file.values);
    if (of_zookeeper) notes.push_back(zookeeper_note(file));
    for (const std::string& fault :
         config::all_config_faults(of_zookeeper ? with_quorum(file.values) : file.values)) {
        notes.push_back(note_at(file, key_named_in(file, fault), NoteLevel::Error, fault));
    }
    std::vector<config::ConfigWarning> warnings;
    if (!any_error(notes)) {
        const auto made = config::make_broker_config(file.values, &warnings);
        MILLRACE_ASSERT(made.ok(), "a config without faults can be made");
        if (const auto source = domain_source_of(*made); !source.ok()) {
            const std::string& fault = source.status().message();
            const char* key = fault.find(kDomainSourceUrlKey) == std::string::npos ? kDomainSourceKey
                                                                                   : kDomainSourceUrlKey;
            notes.push_back(note_at(file, key, NoteLevel::Error, fault));
        }
        check_tier_store(file, *made, notes);
    }
    for (const config::ConfigWarning& w : warnings) {
        if (unknown.contains(w.key)) continue;
        notes.push_back(
            note_at(file, w.key, NoteLevel::Warning, fmt::format("'{}' {}", w.key, w.text)));
    }
    name_invisible_characters(file, notes, file.notes.size());
    std::stable_sort(notes.begin(), notes.end(),
                     [](const ConfigNote& a, const ConfigNote& b) { return a.line < b.line; });
    return notes;
}

cli::ConfigText config_text(const std::string& path, const std::string& text) {
    ConfigFile file = parse_config_text(path, text);
    cli::ConfigText read;
    read.yaml = file.yaml;
    read.values = {file.values.begin(), file.values.end()};
    read.unreadable = first_error(file, file.notes);
    complete_config(file);
    for (const ConfigNote& note : check_config_file(file, false)) {
        if (note.level == NoteLevel::Error) read.faults.insert(note.text);
    }
    return read;
}

std::string print_notes(const ConfigFile& file, const std::vector<ConfigNote>& notes, const std::string& condition) {
    std::string out;
    size_t errors = 0;
    for (const ConfigNote& note : notes) {
        const bool error = note.level == NoteLevel::Error;
        errors += error ? 1 : 0;
        const char* level = error ? "error" : "warning";
        if (note.line == 0) {
            out += fmt::format("{}  {:<8} {}\n", file.path, level, note.text);
            continue;
        }
        out += fmt::format("{}:{}:{}  {:<8} {}\n", file.path, note.line, note.column, level,
                           note.text);
        const size_t index = static_cast<size_t>(note.line) - 1;
        if (note.hint.empty() || index >= file.lines.size()) continue;
        const std::string carets(std::max<size_t>(note.width, 1), '^');
        out += fmt::format("{:>5} | {}\n", note.line, shown_line(file, note));
        out += fmt::format("{:>5} | {:>{}}{} {}\n", "", "", std::max(note.column - 1, 0), carets,
                           note.hint);
        for (const std::string& line : note.lines_instead)
            out += fmt::format("{:>5} | {}\n", "+", line);
    }
    const size_t warnings = notes.size() - errors;
    const auto count = [](size_t n, const char* word) {
        return fmt::format("{} {}{}", n, word, n == 1 ? "" : "s");
    };
    out +=
        fmt::format("{}{}{}: {}, {}\n", errors == 0 ? "server would start" : "server would not start",
                    condition.empty() ? "" : " ", condition,
                    count(errors, "error"), count(warnings, "warning"));
    return out;
}

}  // namespace millrace::app
