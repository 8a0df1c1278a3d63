// tools/cli/scripts/shim_configs_changes.cc: the keys and values that kafka-configs.sh is to
// change.
#include <fmt/core.h>

#include <algorithm>

#include "cli/client/login.h"
#include "cli/groups/group_reset.h"
#include "cli/scripts/shim_configs.h"
#include "cli/scripts/shim_java.h"
#include "cli/text/output.h"
#include "millrace/base/java_properties.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

/// Splits at every separator whose next bracket is not a closing one. Keeps empty parts.
std::vector<std::string_view> split_outside_brackets(std::string_view text, char separator) {
    std::vector<std::string_view> parts;
    bool inside = false;
    size_t end = text.size();
    for (size_t i = text.size(); i-- > 0;) {
        if (text[i] == '[' || text[i] == ']') inside = text[i] == ']';
        if (text[i] != separator || inside) continue;
        parts.push_back(text.substr(i + 1, end - i - 1));
        end = i;
    }
    parts.push_back(text.substr(0, end));
    std::ranges::reverse(parts);
    return parts;
}

/// Unlike in client properties, quotes and trailing spaces belong to the value.
std::map<std::string, std::string> added_configs_in_file(const std::string& path) {
    std::map<std::string, std::string> added;
    for (const JavaProperty& property : read_java_properties(read_file(existing_file(path)))) {
        if (property.malformed) illegal_argument("Malformed \\uxxxx encoding.");
        added[property.key] = property.value;
    }
    return added;
}

bool is_config_key_character(char c) {
    return is_alphanumeric(c) || c == '$' || c == '.' || c == '_' || c == '-';
}

/// Whether an argument sets a key whose name suggests a secret.
bool argument_sets_secret(const std::string& word) {
    std::string keys = upper_case(word.substr(0, word.rfind('=') + 1));
    std::erase_if(keys, [](char c) { return static_cast<uint8_t>(c) <= ' '; });
    for (const char* mark : {"PASSWORD", "PASSPHRASE", "SECRET", "JAAS", "SCRAM-SHA",
                             ".KEY=", ".CERTIFICATE.CHAIN=", ".CERTIFICATES="}) {
        if (keys.find(mark) != std::string::npos) return true;
    }
    return false;
}

}  // namespace

std::vector<std::string> ShimConfigChanges::added_keys() const {
    std::vector<std::string> keys;
    keys.reserve(added.size());
    for (const auto& [key, value] : added)
        keys.push_back(key);
    return java_hash_order(std::move(keys));
}

std::map<std::string, std::string> parse_added_configs(std::string_view text) {
    std::vector<std::string_view> pairs = split_outside_brackets(text, ',');
    while (!text.empty() && !pairs.empty() && pairs.back().empty())
        pairs.pop_back();
    std::map<std::string, std::string> added;
    for (const std::string_view pair : pairs) {
        const std::vector<std::string_view> parts = split_outside_brackets(pair, '=');
        if (parts.size() != 2) {
            illegal_argument(
                "Invalid entity config: all configs to be added must be in the format \"key=val\" "
                "or  \"key=[val1,val2]\" to group values which contain commas.");
        }
        std::string value(parts[1]);
        std::erase_if(value, [](char c) { return c == '[' || c == ']'; });
        added[java_trim(parts[0])] = java_trim(value);
    }
    return added;
}

ShimConfigChanges shim_config_changes(const ShimOptions& options) {
    ShimConfigChanges changes;
    if (const auto file = options.value("add-config-file"))
        changes.added = added_configs_in_file(*file);
    if (const auto text = options.value("add-config")) changes.added = parse_added_configs(*text);
    for (const std::string& key : changes.added_keys()) {
        if (!std::ranges::all_of(key, is_config_key_character))
            illegal_argument("Invalid character found for config key: " + key);
    }
    for (const std::string& list : options.values("delete-config")) {
        for (const std::string& key : split(list, ',')) {
            if (!key.empty()) changes.deleted.push_back(java_trim(key));
        }
    }
    return changes;
}

std::string arguments_without_secrets(const std::vector<std::string>& words) {
    std::vector<std::string> shown;
    bool hiding = false;
    for (const std::string& word : words) {
        const bool is_option = word.starts_with("--");
        if (argument_sets_secret(word)) {
            const bool joined = word.starts_with("--add-config=");
            shown.emplace_back(joined ? "--add-config=[hidden]" : "[hidden]");
            hiding = true;
        } else if (is_option || !hiding) {
            // The words up to the next option may be the rest of a secret that was not quoted.
            shown.push_back(word);
            hiding = false;
        }
    }
    return java_join(" ", shown);
}

}  // namespace millrace::cli
