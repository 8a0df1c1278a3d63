// tools/cli/help.cc: what --help prints, from the tree of commands.
#include "cli/help.h"

#include <fmt/core.h>
#include <CLI/CLI.hpp>

#include <algorithm>

#include "cli/text/output.h"
#include "cli/text/terminal.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

constexpr size_t kNamesColumns = 28;  // before the descriptions
constexpr size_t kExamplesShown = 2;  // of a command that only groups others

std::string full_name(const CLI::App& command) {
    const CLI::App* parent = command.get_parent();
    return (parent != nullptr ? full_name(*parent) + " " : "") + command.get_name();
}

std::string placeholder_of(std::string text) {
    std::ranges::replace(text, '-', '_');
    return upper_case(text);
}

bool is_many(const CLI::Option& option) { return option.get_items_expected_max() > 1; }

/// A name and what it is: side by side, or one below the other where the name is long.
void add_entry(std::string& out, const std::string& names, const std::string& about,
               size_t columns) {
    const size_t room = columns > kNamesColumns + 20 ? columns - kNamesColumns : 20;
    std::string line = "  " + names;
    const std::vector<std::string> lines = wrapped(about, room);
    for (size_t i = 0; i < lines.size(); ++i) {
        if (i == 0 && width_of(line) + 2 > kNamesColumns && !lines[0].empty()) {
            out += line + '\n';
            line.clear();
        }
        if (!lines[i].empty()) line += std::string(kNamesColumns - width_of(line), ' ') + lines[i];
        out += line + '\n';
        line.clear();
    }
}

/// Such choices do not fit beside the option's name, so its description lists them.
bool has_many_choices(const CLI::Option& option) {
    constexpr size_t kChoicesColumnsMax = 64;
    return value_name(option).size() > kChoicesColumnsMax;
}

std::string names_of(const CLI::Option& option) {
    std::string names;
    for (const std::string& name : option.get_snames())
        names += (names.empty() ? "-" : ", -") + name;
    for (const std::string& name : option.get_lnames())
        names += (names.empty() ? "    --" : ", --") + name;
    const std::string type = option.get_type_name();
    const std::string value = has_many_choices(option) ? type.substr(0, type.find(':')) : value_name(option);
    return names + (value.empty() ? "" : " " + value);
}

std::string about(const CLI::Option& option) {
    const std::string standard = option.get_default_str();
    const std::string choices = has_many_choices(option) ? ": " + joined(split(value_name(option), '|'), ", ") : "";
    return option.get_description() + choices + (standard.empty() ? "" : " (default: " + standard + ")") +
           (option.get_required() && !option.get_positional() ? " (required)" : "");
}

std::string usage(const CLI::App& command, const std::vector<const CLI::Option*>& positionals) {
    std::string line = "Usage: " + full_name(command);
    if (command.get_parent() != nullptr) line += " [OPTIONS]";
    for (const CLI::Option* option : positionals) {
        const std::string name = value_name(*option) + (is_many(*option) ? "..." : "");
        line += option->get_required() ? " " + name : " [" + name + "]";
    }
    if (!command.get_subcommands(nullptr).empty())
        line += command.get_require_subcommand_min() > 0 ? " COMMAND" : " [COMMAND]";
    return line;
}

}  // namespace

std::string value_name(const CLI::Option& option) {
    if (option.get_items_expected_max() == 0) return "";
    // CLI11 appends what validators call themselves: "INT:INT in [1 - 9]", "TEXT:{a,b}".
    const std::string type = option.get_type_name();
    if (const size_t list = type.find('{'); list != std::string::npos) {
        std::string words = type.substr(list + 1, type.find('}', list) - list - 1);
        std::replace(words.begin(), words.end(), ',', '|');
        return words;
    }
    std::string word = type.substr(0, type.find(':'));
    if (option.get_positional()) return placeholder_of(option.get_name(true));
    if (word == "INT" || word == "UINT") return "N";
    if (word != "TEXT" || option.get_lnames().empty()) return word;
    const std::string name = option.get_lnames().front();
    return placeholder_of(name.substr(name.rfind('-') + 1));
}

std::string help_text(const CLI::App& command, int columns) {
    const auto width = static_cast<size_t>(columns > 0 ? columns : kUsualColumns);
    std::vector<const CLI::Option*> positionals;
    std::vector<const CLI::Option*> options;
    for (const CLI::Option* option : command.get_options()) {
        if (option->get_group().empty()) continue;
        (option->get_positional() ? positionals : options).push_back(option);
    }
    std::string out;
    for (const std::string& line : wrapped(command.get_description(), width))
        out += line + '\n';
    out += usage(command, positionals) + '\n';
    if (!positionals.empty()) out += '\n';
    for (const CLI::Option* option : positionals)
        add_entry(out, value_name(*option), about(*option), width);
    const auto commands = command.get_subcommands(
        [](const CLI::App* sub) { return !sub->get_group().empty(); });
    if (!commands.empty()) out += "\nSubcommands:\n";
    for (const CLI::App* sub : commands)
        add_entry(out, sub->get_name(), sub->get_description(), width);
    out += "\nOptions:\n";
    for (const CLI::Option* option : options)
        add_entry(out, names_of(*option), about(*option), width);
    const std::vector<std::string> examples = examples_of(command);
    if (!examples.empty()) out += "\nExamples:\n";
    for (const std::string& line : examples)
        out += "  " + line + '\n';
    return out;
}

std::vector<std::string> examples_of(const CLI::App& command) {
    std::vector<std::string> lines = split(command.get_footer(), '\n');
    if (!lines.empty()) return lines;
    // One of each command below, and a second of the only one.
    for (size_t i = 0; i < kExamplesShown; ++i) {
        for (const CLI::App* sub : command.get_subcommands(nullptr)) {
            const std::vector<std::string> theirs = examples_of(*sub);
            if (i < theirs.size() && lines.size() < kExamplesShown) lines.push_back(theirs[i]);
        }
    }
    return lines;
}

}  // namespace millrace::cli
