// tools/cli/man_pages.cc: manual pages, written from the tree of commands that --help prints.
#include "cli/man_pages.h"

#include <fmt/core.h>
#include <CLI/CLI.hpp>

#include <fstream>
#include <iostream>
#include <memory>

#include "cli/help.h"
#include "cli/scripts/shim.h"
#include "millrace/base/text.h"
#include "millrace/base/version.h"

namespace millrace::cli {
namespace {

/// Text as roff prints it: no escapes, no hyphen that is no minus, no line that is a request.
std::string roff(const std::string& text) {
    std::string out;
    bool line_begins = true;
    for (const char c : text) {
        if (line_begins && (c == '.' || c == '\'')) out += "\\&";
        if (c == '\\') {
            out += "\\e";
        } else if (c == '-') {
            out += "\\-";
        } else {
            out += c;
        }
        line_begins = c == '\n';
    }
    return out;
}

std::string bold(const std::string& text) { return "\\fB" + roff(text) + "\\fR"; }
std::string italic(const std::string& text) { return "\\fI" + roff(text) + "\\fR"; }

std::string title(const std::string& name) {
    return fmt::format(".TH {} 1 \"\" \"Millrace {}\" \"Millrace\"\n", roff(upper_case(name)), product_version);
}

/// "-b, --bootstrap-server SERVER"
std::string option_line(const CLI::Option& option) {
    std::string line;
    const auto add = [&line](const std::string& name) {
        line += (line.empty() ? "" : ", ") + bold(name);
    };
    for (const std::string& name : option.get_snames())
        add("-" + name);
    for (const std::string& name : option.get_lnames())
        add("--" + name);
    const std::string value = value_name(option);
    return value.empty() ? line : line + " " + italic(value);
}

std::string option_text(const CLI::Option& option) {
    std::string text = roff(option.get_description());
    if (!option.get_default_str().empty())
        text += fmt::format(" (default: {})", roff(option.get_default_str()));
    return text.empty() ? "\\&" : text;
}

/// "NAME", "[FILE]", "[ID...]"
std::string positional(const CLI::Option& option) {
    std::string name = value_name(option);
    if (option.get_items_expected_max() > 1) name += "...";
    return option.get_required() ? italic(name) : "[" + italic(name) + "]";
}

std::vector<const CLI::App*> commands_of(const CLI::App& app) {
    std::vector<const CLI::App*> shown;
    for (const CLI::App* sub : app.get_subcommands(nullptr)) {
        if (!sub->get_group().empty()) shown.push_back(sub);
    }
    return shown;
}

std::string synopsis(const CLI::App& app, const std::string& full_name) {
    std::string line = bold(full_name);
    if (!commands_of(app).empty()) line += " " + italic("COMMAND");
    for (const CLI::Option* option : app.get_options()) {
        if (option->get_positional()) line += " " + positional(*option);
    }
    return line + " [" + italic("OPTION") + "...]\n";
}

std::string options(const CLI::App& app) {
    std::string text;
    for (const CLI::Option* option : app.get_options()) {
        if (option->get_positional() && option->get_lnames().empty()) {
            text += ".TP\n" + italic(value_name(*option)) + "\n" + option_text(*option) + "\n";
        } else if (!option->get_group().empty()) {
            text += ".TP\n" + option_line(*option) + "\n" + option_text(*option) + "\n";
        }
    }
    return text;
}

std::string footer(const CLI::App& app) {
    const std::string text = app.get_footer();
    return text.empty() ? "" : ".PP\nExamples:\n.PP\n.nf\n" + roff(text) + "\n.fi\n";
}

/// Every command below `app`, its own subcommands included, each under a heading of its own.
std::string subcommands(const CLI::App& app, const std::string& full_name) {
    std::string text;
    for (const CLI::App* sub : commands_of(app)) {
        const std::string name = full_name + " " + sub->get_name();
        text += ".SS " + synopsis(*sub, name) + roff(sub->get_description()) + "\n" +
                options(*sub) + footer(*sub) + subcommands(*sub, name);
    }
    return text;
}

ManPage program_page(const CLI::App& root) {
    std::string text = title("millrace") + ".SH NAME\nmillrace \\- " +
                       roff(root.get_description()) + "\n.SH SYNOPSIS\n" +
                       synopsis(root, "millrace") + ".SH COMMANDS\n";
    for (const CLI::App* sub : commands_of(root)) {
        text += ".TP\n" + bold(sub->get_name()) + "\n" + roff(sub->get_description()) +
                fmt::format(": \\fBmillrace\\-{}\\fR(1)\n", roff(sub->get_name()));
    }
    text += ".SH OPTIONS\n" + options(root) + footer(root);
    text +=
        ".SH ENVIRONMENT\n.TP\n\\fBMILLRACE_BOOTSTRAP\\fR\nBootstrap servers for commands without \\fB\\-b\\fR or "
        "\\fB\\-\\-profile\\fR\n.TP\n\\fBMILLRACE_PROFILE\\fR\nProfile for such commands. Set only one of the two "
        "variables. Each takes precedence over the current profile.\n"
        ".TP\n\\fBMILLRACE_REGISTRY_USER_INFO\\fR\nUSER:PASSWORD for the schema registry of \\fB\\-\\-registry\\fR\n"
        ".SH FILES\n.TP\n\\fI$XDG_CONFIG_HOME/millrace/profiles.json\\fR\nProfiles; the directory defaults to "
        "\\fI~/.config\\fR\n"
        ".TP\n\\fI/etc/millrace/millrace.yaml\\fR\nConfiguration of the node that "
        "\\fBmillrace.service\\fR runs\n.TP\n\\fI/var/lib/millrace\\fR\nData directory of that node\n"
        ".SH EXIT STATUS\n0 success, 1 failure, 2 usage or configuration error, 3 connection failure or timeout, 4 "
        "access denied, 5 not found, 6 conflict, 10 unhealthy, 11 changes pending\n";
    return {"millrace.1", text};
}

ManPage command_page(const CLI::App& command) {
    const std::string full_name = "millrace " + command.get_name();
    const std::string page = "millrace-" + command.get_name();
    std::string text = title(page) + ".SH NAME\n" + roff(page) + " \\- " +
                       roff(command.get_description()) + "\n.SH SYNOPSIS\n" +
                       synopsis(command, full_name) + ".SH DESCRIPTION\n" +
                       roff(command.get_description()) + "\n";
    if (const std::string own = options(command); !own.empty()) text += ".SH OPTIONS\n" + own;
    text += footer(command);
    if (const std::string below = subcommands(command, full_name); !below.empty())
        text += ".SH COMMANDS\n" + below;
    return {page + ".1", text + ".SH SEE ALSO\n\\fBmillrace\\fR(1)\n"};
}

ManPage script_page(const std::string& script) {
    return {script + ".1",
            title(script) + ".SH NAME\n" + roff(script) +
                " \\- Replacement for the Apache Kafka script, without a JVM\n.SH SYNOPSIS\n" +
                bold(script) + " [" + italic("OPTION") + "...]\n.SH DESCRIPTION\nHas the same options, output and "
                "exit codes as the Apache Kafka script. " +
                bold(script + " --help") + " lists the options.\n.SH SEE ALSO\n"
                "\\fBmillrace\\-shim\\fR(1)\n"};
}

/// One row for each command below `app` that can be run.
std::string command_rows(const CLI::App& app, const std::string& full_name) {
    std::string text;
    for (const CLI::App* sub : commands_of(app)) {
        const std::string name = full_name + sub->get_name();
        if (sub->get_require_subcommand_min() == 0) {
            text += fmt::format("| `{}` | {} |\n", name, sub->get_description());
        }
        text += command_rows(*sub, name + " ");
    }
    return text;
}

constexpr const char* kCommandsIntroduction = R"(# Commands

`millrace __commands` generates this page; do not edit it. `millrace COMMAND --help` and
`man millrace-COMMAND` have the options and examples.

| Command | Purpose |
|---|---|
)";

constexpr const char* kExitCodes = R"(
## Exit codes

| Code | Meaning |
|---|---|
| 0 | Success |
| 1 | The command failed, wholly or in part, the credentials were rejected, or the node stopped after a fatal error |
| 2 | Usage or configuration error; systemd does not restart the node |
| 3 | No connection, or a timeout |
| 4 | Authorization failed, or the listener requires SASL and none is configured |
| 5 | Not found |
| 6 | Conflict with the cluster's current state |
| 10 | The command ran and found a problem (`health`, `doctor`, `txn find-hanging`) |
| 11 | `--check` found changes to make |
| 130 | Interrupted |
| 141 | The output pipe was closed |
)";

}  // namespace

std::vector<ManPage> man_pages(CLI::App& root) {
    std::vector<ManPage> pages{program_page(root)};
    for (const CLI::App* command : commands_of(root))
        pages.push_back(command_page(*command));
    for (const std::string& script : shim_scripts())
        pages.push_back(script_page(script));
    return pages;
}

void add_man_pages(Command root, Context&) {
    root.app().add_subcommand("__commands", "")->group("")->callback([root] {
        std::cout << kCommandsIntroduction << command_rows(root.app(), "") << kExitCodes;
    });
    CLI::App* command = root.app().add_subcommand("__man", "")->group("");
    auto directory = std::make_shared<std::string>();
    command->add_option("directory", *directory, "")->required();
    command->callback([root, directory] {
        for (const ManPage& page : man_pages(root.app())) {
            const std::string path = *directory + "/" + page.name;
            std::ofstream file(path, std::ios::binary);
            file << page.text;
            file.close();
            if (!file) throw Failure{kFailed, "cannot write " + path, "Specify an existing, writable directory."};
        }
    });
}

}  // namespace millrace::cli
