// tools/cli/command.h: how commands declare what they take.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace millrace::cli {

/// One option or positional of a command; a handle, its parser owns it.
///
/// Only command, cli, completion, shim and version.cc see CLI11 itself: a source that includes it
/// takes four times as long to compile, and there are thirty with commands.
class Option {
public:
    explicit Option(CLI::Option& option) : option_(&option) {}
    Option* operator->() { return this; }

    Option required();
    /// What help shows as the default.
    Option default_str(const std::string& text);
    /// What help shows in place of the value's type.
    Option type_name(const std::string& name);
    /// false: one value per mention, so that a positional may follow.
    Option allow_extra_args(bool allow);
    /// Several values in one word, parted by this.
    Option delimiter(char between);
    Option excludes(const Option& other);

    /// Usage errors, each with the value in it.
    Option between(int64_t lowest, int64_t highest);
    Option one_of(const std::vector<std::string>& words);
    /// `problem` answers with what is wrong with a text, or with nothing.
    Option check(const std::function<std::string(const std::string& text)>& problem);

private:
    CLI::Option* option_;
};

/// The words as CLI11's parse takes them: last first. CLI11 reads "[a,b]" as a list of two, but it
/// may be the id of a group; Command::add_option delivers such a word as it was typed.
std::vector<std::string> words_to_parse(const std::vector<std::string>& words);

/// One command of the tree; a handle, the root owns all of them.
class Command {
public:
    explicit Command(CLI::App& app) : app_(&app) {}
    Command* operator->() { return this; }
    Command& operator*() { return *this; }

    Command add_subcommand(const std::string& name, const std::string& help);
    /// `names` as CLI11 reads them: "-f,--file", or "file" for a positional. `into` must outlive the
    /// parse. For the types that command.cc names.
    template <class T>
    Option add_option(const std::string& names, T& into, const std::string& help);
    Option add_flag(const std::string& names, bool& into, const std::string& help);
    Option add_flag_callback(const std::string& name, const std::function<void()>& given,
                             const std::string& help);
    /// How many subcommands a user must name; -1: one at most.
    Command require_subcommand(int count);
    /// What the command does once its options are read.
    Command callback(const std::function<void()>& run);

    /// The subcommand of that name, which another file has added.
    Command subcommand(const std::string& name) const;
    /// Whether a subcommand of this one was named in the parse.
    bool has_subcommand() const;
    CLI::App& app() const { return *app_; }

private:
    CLI::App* app_;
};

}  // namespace millrace::cli
