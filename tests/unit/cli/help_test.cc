// tests/unit/cli/help_test.cc: every help fits the terminal, and its examples can be typed.
#include "cli/help.h"

#include <gtest/gtest.h>
#include <CLI/CLI.hpp>

#include "cli/text/output.h"
#include "unit/cli/run_words.h"

namespace millrace::cli {
namespace {

/// Everything below `app` that people see, with `app` itself.
void gather(CLI::App& app, std::vector<CLI::App*>& all) {
    all.push_back(&app);
    for (CLI::App* sub : app.get_subcommands(nullptr)) {
        if (!sub->get_group().empty()) gather(*sub, all);
    }
}

/// The words behind the last `millrace` of a command line, up to a pipe or a file.
std::vector<std::string> words_of(const std::string& line) {
    std::vector<std::string> words;
    for (const std::string& word : split(line.substr(line.rfind("millrace ") + 9), ' ')) {
        if (word == "|" || word == ">") break;
        if (!word.empty()) words.push_back(word);
    }
    return words;
}

struct Understood {};

class CliHelpText : public testing::Test {
  protected:
    void SetUp() override {
        add_commands(Command(root_), context_);
        add_examples(root_);
        gather(root_, commands_);
        // Instead of its callback, which owns what the options write to and has to stay.
        for (CLI::App* command : commands_)
            if (command->get_parent() != nullptr)
                command->parse_complete_callback([] { throw Understood{}; });
    }

    Context context_;
    CLI::App root_{"a broker", "millrace"};
    std::vector<CLI::App*> commands_;
};

TEST_F(CliHelpText, FitsEightyColumnsWithoutWordsOfTheParser) {
    for (const CLI::App* command : commands_) {
        const std::string text = help_text(*command, 80);
        for (const std::string& line : split(text, '\n'))
            EXPECT_LE(width_of(line), 80U) << command->get_name() << ": " << line;
        for (const char* leftover : {" INT", " TEXT", " in [", "Excludes", "REQUIRED", "{", "[TIME]"})
            EXPECT_EQ(text.find(leftover), std::string::npos) << command->get_name() << text;
    }
}

TEST_F(CliHelpText, HasTwoExamplesOfEachCommandThatTheParserTakes) {
    for (const CLI::App* command : commands_) {
        const std::vector<std::string> lines = examples_of(*command);
        if (command->get_parent() == nullptr) continue;  // its examples are those of other commands
        EXPECT_GE(lines.size(), 2U)
            << command->get_name() << ": add a row to tools/cli/help_examples.cc";
        for (const std::string& line : lines) {
            std::vector<std::string> words = words_of(line.substr(0, line.find(" | millrace")));
            std::reverse(words.begin(), words.end());
            if (line.find("(millrace") != std::string::npos || line.starts_with("echo")) continue;
            EXPECT_THROW(root_.parse(words), Understood) << line;
        }
    }
}

TEST_F(CliHelpText, NamesWhatAnOptionTakes) {
    const std::string text = help_text(*find_command(*find_command(root_, "topic"), "create"), 80);
    for (const char* part :
         {"Usage: millrace topic create [OPTIONS] NAME...\n", "\n  -p, --partitions N ",
          "\n  -b, --bootstrap-server SERVER\n", "--timeout TIME ", "--output table|json|name\n",
          "\nExamples:\n  millrace topic create orders -p 12 -r 3\n"})
        EXPECT_NE(text.find(part), std::string::npos) << part << text;
}

TEST_F(CliHelpText, ListsManyChoicesInTheDescription) {
    const std::string text = help_text(*find_command(*find_command(root_, "mirror"), "promote"), 80);
    for (const char* part : {" --accept OBSTACLE ", " uncommitted,"})
        EXPECT_NE(text.find(part), std::string::npos) << part << text;
}

TEST(CliUsageErrors, AreInPlainWords) {
    const std::pair<std::vector<std::string>, const char*> cases[] = {
        {{"leader"}, "error: a command is missing\n  fix: Add one of the subcommands of millrace leader: elect\n"},
        {{"topic", "create", "t", "-p"}, "error: --partitions needs a value\n"},
        {{"broker", "describe", "x"}, "error: id: 'x' is not an integer, or is out of range\n"},
        {{"topic", "list", "x", "y"}, "error: unexpected arguments: 'x' 'y'\n"},
        {{"log", "dump", "f", "--offsets-decoder", "--transaction-log-decoder"},
         "error: --offsets-decoder and --transaction-log-decoder cannot be used together\n"},
    };
    for (const auto& [words, error] : cases) {
        const Outcome outcome = run_millrace(words);
        EXPECT_EQ(outcome.exit_code, kUsage);
        EXPECT_TRUE(outcome.err.starts_with(error)) << outcome.err;
    }
}

TEST(CliDurations, AskForTheUnitOfASmallNumber) {
    const Outcome bare = run_millrace({"topic", "list", "--timeout", "5", "-b", "127.0.0.1:1"});
    EXPECT_EQ(bare.exit_code, kUsage);
    EXPECT_EQ(bare.err, "error: --timeout: '5' has no unit\n  fix: Write 5s or 5ms.\n");
    for (const char* time : {"5s", "100", "2m", "1h", "PT5S"}) {
        const Outcome right = run_millrace({"topic", "list", "--timeout", time, "-b", "127.0.0.1:1"});
        EXPECT_EQ(right.exit_code, kNoConnection) << time << right.err;
    }
    EXPECT_EQ(run_millrace({"topic", "list", "--timeout", "soon"}).exit_code, kUsage);
}

}  // namespace
}  // namespace millrace::cli
