// tests/unit/net/command_runner_test.cc: processes within their limits, read slowly, left early.
#include "millrace/net/command_runner.h"

#include <gtest/gtest.h>

#include <csignal>
#include <filesystem>
#include <functional>
#include <vector>

#include "millrace/env/timers.h"
#include "millrace/net/runtime.h"
#include "net/event_loop.h"

namespace millrace::net {
namespace {

using admin::Command;
using admin::CommandKind;
using admin::RunningCommand;

/// Runs `work` on the loop until it says stop().
class CommandRunnerTest : public testing::Test {
  protected:
    void run(const std::function<void()>& work) {
        runner_ = make_command_runner(runtime_, "/bin/sh");
        runtime_.run([&](ShardId) { work(); });
        runner_.reset();
    }
    static Command shell(const std::string& script, CommandKind kind = CommandKind::Answer) {
        Command command;
        command.kind = kind;
        command.words = {"-c", script};
        return command;
    }
    /// All pieces, then `done`.
    void read_all(RunningCommand& command, std::string& output, const std::function<void()>& done) {
        command.read(Reply<std::string>([&, done](const std::string& piece) {
            output += piece;
            if (piece.empty()) return done();
            read_all(command, output, done);
        }));
    }
    /// Stops the loop once there is no such process, not even as a zombie.
    void stop_without(pid_t pid) {
        if (::kill(pid, 0) != 0) return runtime_.stop();
        EventLoop& loop = runtime_.loop(ShardId{0});
        loop.arm(loop.now() + milliseconds(1), [this, pid] { stop_without(pid); });
    }
    Runtime runtime_{RuntimeOptions{}};
    std::unique_ptr<admin::CommandRunner> runner_;
};

TEST_F(CommandRunnerTest, OutputErrorsAndExitCode) {
    std::unique_ptr<RunningCommand> command;
    std::string output;
    run([&] {
        Command wanted = shell("cat; cat /proc/self/fd/3; echo why >&2; exit 5");
        wanted.input = "input ";
        wanted.client_config = "secret";
        command = runner_->start(std::move(wanted));
        read_all(*command, output, [&] { runtime_.stop(); });
    });
    EXPECT_EQ(output, "input secret");
    EXPECT_EQ(command->exit_code(), 5);
    EXPECT_EQ(command->errors(), "why\n");
}

/// Of this process a child gets nothing but its three or four descriptors.
TEST_F(CommandRunnerTest, ChildrenInheritNothing) {
    std::unique_ptr<RunningCommand> command;
    std::string output;
    run([&] {
        command = runner_->start(shell("for f in 3 4 5 6 7 8 9; do [ -e /proc/$$/fd/$f ] && echo $f; done; pwd -P"));
        read_all(*command, output, [&] { runtime_.stop(); });
    });
    EXPECT_EQ(output, std::filesystem::current_path().string() + "\n");
}

TEST_F(CommandRunnerTest, PrivateWordsAreNotOnTheCommandLine) {
    std::unique_ptr<RunningCommand> command;
    std::string output;
    run([&] {
        Command wanted = shell(R"(tr '\0' , <&4; echo "$0" "$@")");
        wanted.private_words = {"secret", "", "a b"};
        command = runner_->start(std::move(wanted));
        read_all(*command, output, [&] { runtime_.stop(); });
    });
    EXPECT_EQ(output, "secret,,a b,--more-arguments-in-descriptor-4\n");
}

TEST_F(CommandRunnerTest, MoreThanSoManyWaitAndMoreAreRefused) {
    std::vector<std::unique_ptr<RunningCommand>> commands;
    std::vector<std::string> outputs(admin::kAnswersAtOnceMax + admin::kAnswersWaitingMax);
    size_t ended = 0;
    run([&] {
        for (std::string& output : outputs) {
            commands.push_back(runner_->start(shell("echo x")));
            ASSERT_NE(commands.back(), nullptr);
            read_all(*commands.back(), output, [&] {
                if (++ended == outputs.size()) runtime_.stop();
            });
        }
        EXPECT_EQ(runner_->start(shell("echo x")), nullptr);
    });
    for (const std::string& output : outputs) EXPECT_EQ(output, "x\n");
}

/// A writer without end stops while nobody reads, and ends when its reader leaves.
TEST_F(CommandRunnerTest, StreamsEndWithTheirReader) {
    std::unique_ptr<RunningCommand> command;
    pid_t pid = 0;
    run([&] {
        command = runner_->start(shell("echo $$; exec yes", CommandKind::Stream));
        command->read(Reply<std::string>([&](const std::string& piece) {
            pid = std::stoi(piece);
            command.reset();
            stop_without(pid);
        }));
    });
    EXPECT_GT(pid, 0);
}

}  // namespace
}  // namespace millrace::net
