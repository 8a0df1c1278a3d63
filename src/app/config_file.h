// src/app/config_file.h: reads a node's config file, and reports what is wrong with it by line.
//
// Two forms with the same keys: Java properties (Kafka's server.properties as it is) and YAML (flat
// or nested by dots, lists joined). The form is told by the file's extension, then by its text.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/cluster/rack_file.h"
#include "millrace/config/config.h"

namespace millrace::app {

enum class NoteLevel { Warning, Error };

/// Something to say about one place of the file. Line 0: about the file as a whole.
struct ConfigNote {
    NoteLevel level = NoteLevel::Error;
    int line = 0;
    int column = 0;
    std::string text;
    std::string hint;  // printed under the line, behind the carets
    size_t width = 0;  // carets
    std::vector<std::string> lines_instead = {};  // printed below that: what to write there
    bool is_unknown_key = false;                  // an error under --strict
    std::string fix = {};                         // where editing the file is not the usual cure
};

/// The node's key for Java's property of the same name.
inline constexpr const char* kJaasFileKey = "java.security.auth.login.config";
/// "listener.name.clients.scram-sha-256.sasl.jaas.config"
std::string jaas_key(const std::string& listener, const std::string& mechanism);

struct ConfigPlace {
    int line = 0;
    int column = 0;
};

/// The file's keys, and where each stands.
struct ConfigFile {
    std::string path;
    bool yaml = false;
    std::vector<std::string> lines;
    metadata::ConfigMap values;
    std::map<std::string, ConfigPlace, std::less<>> places;
    std::vector<ConfigNote> notes;  // found while reading
    bool readable() const;          // no note is an error
};

ConfigFile parse_config_text(std::string path, std::string text);
/// A file that cannot be read has one note.
ConfigFile read_config_file(const std::string& path);
/// As java.util.Properties.load reads them, but for quotes around a whole value.
void parse_properties(const std::string& text, ConfigFile& file);
void parse_yaml(const std::string& text, ConfigFile& file);
/// Notes the value under its key; a key seen before is a note (a warning in properties, where the
/// last one wins, an error in YAML).
void put_value(ConfigFile& file, const std::string& key, std::string value, ConfigPlace place);
/// Notes an error at the place of the key; about the whole file where it has none.
void put_error(ConfigFile& file, std::string_view key, std::string text);
/// Whether a name that follows a secret's value may be the rest of that value, and so must not be
/// printed: a line of a PEM key or JAAS text that lacks its continuation.
bool may_continue_secret(std::string_view name);
/// The key of one --override. Nothing when the text is not key=value; do not print it then.
std::optional<std::string> override_key(const std::string& text);

/// All notes: those of reading, unknown keys (errors in YAML; in properties warnings unless
/// `strict`), values that are not valid, rules broken, keys without effect. Sorted by line.
std::vector<ConfigNote> check_config_file(const ConfigFile& file, bool strict);
/// As compilers print: file:line:column, the line, carets; then one line of verdict.
std::string print_notes(const ConfigFile& file, const std::vector<ConfigNote>& notes,
                        const std::string& condition = {});
/// A note in one line, for a log: "FILE:LINE: what; did you mean 'that'?"
std::string note_line(const ConfigFile& file, const ConfigNote& note);
bool any_error(const std::vector<ConfigNote>& notes);
/// note_line of the first error; "" when there is none.
std::string first_error(const ConfigFile& file, const std::vector<ConfigNote>& notes);

/// For `rack set`: what the node reads, and all that `config check` calls an error.
cli::ConfigText config_text(const std::string& path, const std::string& text);

/// One key of the reference; the words of its columns.
struct ConfigReferenceRow {
    const char* resource;  // "broker", "topic", ...
    std::string key;
    const char* effect;    // works, no effect, refused
    std::string type;
    std::optional<std::string> standard;  // the default
    bool required;
    std::string valid;
    const char* dynamic;   // brokers only: "", "yes", "per broker"
    std::string broker_key;
    std::string text;
};
std::vector<ConfigReferenceRow> config_reference_rows();
/// docs/configuration.md: every key of the table in Markdown.
std::string config_reference();

}  // namespace millrace::app
