// tools/cli/advice.cc: finds the commands in a message, and adds connection options to them.
#include "cli/advice.h"

#include <CLI/CLI.hpp>

#include <algorithm>
#include <array>

#include "cli/cli.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kProgramName = "millrace ";
constexpr const char* kConnectionOptions[] = {"--bootstrap-server", "--profile",
                                              "--command-config"};

CLI::App*& advising_root() {
    static CLI::App* root = nullptr;
    return root;
}

bool connects(const CLI::App& command) {
    return command.get_option_no_throw("--profile") != nullptr;
}

std::string typed_connection_options(const CLI::App& root) {
    const CLI::App* command = &root;
    while (!command->get_subcommands().empty())
        command = command->get_subcommands().back();
    if (!connects(*command)) return "";
    std::string options;
    for (const std::string name : kConnectionOptions) {
        const CLI::Option* option = command->get_option_no_throw(name);
        if (option == nullptr || option->results().empty()) continue;
        options += " " + (option->get_snames().empty() ? name : "-" + option->get_snames().front());
        options += " " + shell_word(option->results().back());
    }
    return options;
}

/// The command whose name begins at `at`, which moves behind that name.
CLI::App* read_command_name(CLI::App& root, std::string_view text, size_t& at) {
    CLI::App* command = &root;
    while (at < text.size() && text[at] == ' ') {
        const size_t end =
            std::min(text.find_first_not_of("abcdefghijklmnopqrstuvwxyz-", at + 1), text.size());
        CLI::App* next = find_command(*command, std::string(text.substr(at + 1, end - at - 1)));
        if (next == nullptr) break;
        command = next;
        at = end;
    }
    return command;
}

/// The start of `rest`, up to the end of its clause.
std::string_view first_clause(std::string_view rest) {
    return rest.substr(0, std::min({rest.find_first_of("\n`"), rest.find("; "), rest.find("  ")}));
}

/// Whether a command that follows `before` stands apart from the sentence.
bool introduces_command(std::string_view before) {
    return before.empty() || before.ends_with('`') || before.ends_with('\n') ||
           before.ends_with(": ") || before.ends_with("; ") || before.ends_with("  ");
}

/// A topic's name may end in a dot, so punctuation is never taken for the command's end.
bool has_punctuation(std::string_view words) {
    return words.ends_with('.') || words.find_first_of("()") != std::string_view::npos ||
           words.find(". ") != std::string_view::npos || words.find(", ") != std::string_view::npos;
}

bool takes_options(const CLI::App& command, std::string_view arguments) {
    // The user who was denied cannot grant the permission.
    if (command.get_name() == "add" && command.get_parent()->get_name() == "acl") return false;
    const std::string words = std::string(arguments) + " ";
    if (command.get_name() == "verify" && command.get_parent()->get_name() == "log" &&
        words.find(" --replicas ") == std::string::npos)
        return false;
    return connects(command) && std::ranges::none_of(std::array{" --help", " -b ", " --profile "},
                                                     [&words](const char* option) {
                                                         return words.find(option) != words.npos;
                                                     });
}

}  // namespace

std::string shell_word(const std::string& text) {
    constexpr std::string_view kSafe =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.,:=/@+-";
    if (!text.empty() && text.find_first_not_of(kSafe) == std::string::npos) return text;
    std::string word = "'";
    for (const char c : text)
        word += c == '\'' ? std::string("'\\''") : std::string(1, c);
    return word + "'";
}

std::string with_options(Command root, std::string_view text, const std::string& options) {
    std::string result;
    size_t copied = 0;
    for (size_t at = text.find(kProgramName); at != std::string_view::npos;
         at = text.find(kProgramName, at)) {
        const bool introduced = introduces_command(text.substr(0, at));
        at += kProgramName.size() - 1;
        const CLI::App* command = read_command_name(root.app(), text, at);
        const std::string_view arguments = first_clause(text.substr(at));
        if (!takes_options(*command, arguments)) continue;
        if (introduced && !has_punctuation(arguments)) at += arguments.size();
        result += text.substr(copied, at - copied);
        result += options;
        copied = at;
    }
    return result += text.substr(copied);
}

AdviceScope::AdviceScope(Command root) { advising_root() = &root.app(); }

AdviceScope::~AdviceScope() { advising_root() = nullptr; }

std::string advised(std::string_view text) {
    CLI::App* root = advising_root();
    if (root == nullptr) return std::string(text);
    return with_options(Command(*root), text, typed_connection_options(*root));
}

}  // namespace millrace::cli
