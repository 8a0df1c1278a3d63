// tests/unit/cli/cli_test.cc: what the command line prints, and how it ends.
#include "cli/cli.h"

#include <gtest/gtest.h>

#include <csignal>
#include <fstream>
#include <sstream>

#include "cli/failures.h"
#include "cli/interrupt.h"
#include "cli/report.h"
#include "cli/text/number_text.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "millrace/base/murmur2.h"
#include "millrace/base/error_code.h"
#include "millrace/base/version.h"
#include "support/source_dir.h"
#include "unit/cli/run_words.h"

namespace millrace::cli {
namespace {

struct ErrorCase {
    std::vector<std::string> words;
    int exit_code;
    const char* err;
};

TEST(CliErrors, SayWhatAndHow) {
    const ErrorCase cases[] = {
        {{"topik", "describe", "orders"},
         kUsage,
         "error: unknown command 'topik'\n"
         "  fix: Did you mean 'topic'?   millrace topic describe orders\n"},
        {{"topic", "creat", "x"},
         kUsage,
         "error: unknown command 'creat'\n"
         "  fix: Did you mean 'create'?   millrace topic create x\n"},
        {{"xyzzy"},
         kUsage,
         "error: unknown command 'xyzzy'\n  fix: List the commands: millrace --help\n"},
        {{"topic", "list", "--bootsrap-server", "x"},
         kUsage,
         "error: unknown option '--bootsrap-server' for millrace topic list\n"
         "  fix: Did you mean '--bootstrap-server'?\n"},
        {{"topic", "create"},
         kUsage,
         "error: name is required\n  fix: See millrace topic create --help\n"},
        {{"topic", "list", "-b", "localhost:http"},
         kUsage,
         "error: 'localhost:http' is not a valid host:port\n"
         "  fix: Use -b host:port, for example -b localhost:9092\n"},
        {{"topic", "trim", "t", "--before", "x"},
         kUsage,
         "error: 'x' is not a valid offset\n  fix: Use --before OFFSET or --before latest.\n"},
        {{"topic", "trim", "t", "--before", "99999999999999999999"},
         kUsage,
         "error: '99999999999999999999' is not a valid offset\n"
         "  fix: Use --before OFFSET or --before latest.\n"},
        {{"topic", "list", "-o", "jsn"},
         kUsage,
         "error: --output: jsn not in {table,json,name}\n  fix: Did you mean 'json'?\n"},
        {{"topic", "list", "-o", "sculpture"},
         kUsage,
         "error: --output: sculpture not in {table,json,name}\n"
         "  fix: See millrace topic list --help\n"},
        {{"health", "-o", "name"},
         kUsage,
         "error: health does not support -o name\n  fix: Omit -o, or use -o json.\n"},
        {{"health", "--brokers", "-3"},
         kUsage,
         "error: --brokers: Value -3 not in range 1 to 2147483647\n  fix: See millrace health --help\n"},
        {{"topic", "list", "-b", "localhost:4294976388"},
         kUsage,
         "error: 'localhost:4294976388' is not a valid host:port\n"
         "  fix: Use -b host:port, for example -b localhost:9092\n"},
        // Before anybody is asked.
        {{"consume", "t", "--from", "99999999999999999999", "-b", "127.0.0.1:1"},
         kUsage,
         "error: '99999999999999999999' is not a valid offset or time\n"
         "  fix: Use earliest, latest, an offset, -10 (the last 10 records), 10m (ago), or a date: "
         "2026-11-21T09:14.\n"},
        {{"consume", "t", "--from", "@yesterday", "-b", "127.0.0.1:1"},
         kUsage,
         "error: '@yesterday' is not a valid offset or time\n"
         "  fix: Use earliest, latest, an offset, -10 (the last 10 records), 10m (ago), or a date: "
         "2026-11-21T09:14.\n"},
        {{"consume", "t", "--from", "lastest", "-b", "127.0.0.1:1"},
         kUsage,
         "error: 'lastest' is not a valid offset or time\n  fix: Did you mean 'latest'?\n"},
        {{"config", "get", "topik", "t"},
         kUsage,
         "error: unknown resource type 'topik'\n  fix: Did you mean 'topic'?\n"},
        {{"config", "set", "broker", "one", "a=b"},
         kUsage,
         "error: 'one' is not a broker id\n"
         "  fix: Specify a broker id, or 'all' for the cluster-wide default.\n"},
        {{"config", "set", "broker", "4294967297", "a=b"},
         kUsage,
         "error: '4294967297' is not a broker id\n"
         "  fix: Specify a broker id, or 'all' for the cluster-wide default.\n"},
        {{"config", "set", "topic", "t", "retention.ms"},
         kUsage,
         "error: 'retention.ms' is not key=value\n  fix: Write key=value.\n"},
        {{"completion", "tcsh"}, kUsage, "error: unsupported shell 'tcsh'\n  fix: Use bash, zsh or fish.\n"},
        {{"log", "dump", "/nonexistent/00000000000000000000.log"},
         kNotFound,
         "error: cannot read /nonexistent/00000000000000000000.log: No such file or directory\n"
         "  fix: Specify an existing, readable file.\n"},
        {{"log", "dump", "/nonexistent", "-o", "json"},
         kNotFound,
         "{\"apiVersion\":\"v1\",\"kind\":\"Error\",\"error\":\"cannot read /nonexistent: No such "
         "file or directory\",\"fix\":\"Specify an existing, readable file.\","
         "\"exitCode\":5}\n"},
        // Found before the options were read.
        {{"topik", "list", "-o", "json"},
         kUsage,
         "{\"apiVersion\":\"v1\",\"kind\":\"Error\",\"error\":\"unknown command 'topik'\",\"fix\":\"Did you mean "
         "'topic'?   millrace topic list -o json\",\"exitCode\":2}\n"},
        {{"topic", "create", "--output=json"},
         kUsage,
         "{\"apiVersion\":\"v1\",\"kind\":\"Error\",\"error\":\"name is required\",\"fix\":"
         "\"See millrace topic create --help\",\"exitCode\":2}\n"},
        // The word behind an option that is misspelt is no command.
        {{"cluster", "--timeot", "9"},
         kUsage,
         "error: unknown option '--timeot' for millrace cluster\n  fix: Did you mean '--timeout'?\n"},
        // Not the nearest number that there is.
        {{"group", "reset", "g", "--topic", "t", "--to-offset", "99999999999999999999999"},
         kUsage,
         "error: --to-offset: '99999999999999999999999' is not an integer, or is out of range\n"
         "  fix: See millrace group reset --help\n"},
        {{"group", "reset", "g", "--topic", "t", "--shift-by", "-9223372036854775809"},
         kUsage,
         "error: --shift-by: '-9223372036854775809' is not an integer, or is out of range\n"
         "  fix: See millrace group reset --help\n"},
        // Nothing listens on port 1 of this machine.
        {{"topic", "list", "-b", "127.0.0.1:1", "-o", "json"},
         kNoConnection,
         "{\"apiVersion\":\"v1\",\"kind\":\"Error\",\"error\":\"cannot connect to 127.0.0.1:1: "
         "Connection refused\",\"fix\":\"Check the address and that the broker is running. To start a local "
         "broker: millrace dev\",\"exitCode\":3}\n"},
    };
    for (const ErrorCase& c : cases) {
        const Outcome outcome = run_millrace(c.words);
        EXPECT_EQ(outcome.exit_code, c.exit_code) << c.err;
        EXPECT_EQ(outcome.err, c.err);
    }
}

TEST(CliErrors, AFixForThoseThatSayNone) {
    const struct {
        Failure failure;
        const char* fix;
    } cases[] = {
        {{kFailed, "", "", static_cast<int16_t>(ErrorCode::InvalidTopicException)},
         "Use a topic name of 1 to 249 letters, digits, dots, underscores and dashes."},
        {{kFailed, "", "", static_cast<int16_t>(ErrorCode::InvalidReplicationFactor)},
         "Lower the replication factor. Full and drained brokers accept no new replicas. List the brokers: "
         "millrace cluster"},
        {{kFailed, "", "", static_cast<int16_t>(ErrorCode::InvalidReplicationFactor),
          "Unable to replicate the partition 1 time(s): All brokers are currently fenced, or have all their log "
          "directories cordoned."},
         "Start a broker, free disk space on one, or undrain one. Find the cause: millrace doctor"},
        {{kFailed, "", "", static_cast<int16_t>(ErrorCode::InvalidTopicException),
          "Topic 'a_b' collides with existing topic: a.b"},
         "Choose a name that differs from existing topics in more than dots and underscores."},
        {{kFailed, "", "", static_cast<int16_t>(ErrorCode::InvalidConfig),
          "Invalid value compcat for configuration cleanup.policy: String must be one of: compact, "
          "delete"},
         "Did you mean 'compact'?"},
        {{kFailed, "", "", static_cast<int16_t>(ErrorCode::InvalidConfig),
          "Invalid value treu for configuration preallocate: Expected value to be either true or "
          "false"},
         "Did you mean 'true'?"},
        {{kFailed, "", "", static_cast<int16_t>(ErrorCode::InvalidRequest),
          "Invalid value 5d for configuration retention.ms: Not a number of type LONG"},
         "Write an integer, or a number with a unit: 7d, 12h, 64MiB."},
        {{kFailed, "", "", static_cast<int16_t>(ErrorCode::InvalidRequest),
          "Cannot update these configs dynamically: [num.partitions]"},
         "Set the key in the config file of every node, then restart the nodes one at a time."},
        {{kFailed, "", "", static_cast<int16_t>(ErrorCode::InvalidRecord),
          "Compacted topic cannot accept message without key in topic partition t-0."},
         "Give every record a key, because the topic is compacted: millrace produce -k SEPARATOR"},
        {{kUsage, "", ""}, "See millrace topic list --help"},
        {{kNotFound, "", "", static_cast<int16_t>(ErrorCode::UnknownTopicOrPartition)},
         "Check the name with the matching list command."},
        {{kFailed, "", ""}, "Read the broker's log for details, and check the cluster: millrace health"},
    };
    for (const auto& c : cases) EXPECT_EQ(usual_fix(c.failure, "millrace topic list"), c.fix);
}

TEST(CliErrors, OneFailureNamesAllThatWentWrong) {
    const auto ended = [](const Failures& failures, bool some_done) -> Failure {
        try {
            failures.finish(some_done);
        } catch (const Failure& failure) {
            return failure;
        }
        return {kDone, "", ""};
    };
    Failures failures;
    EXPECT_EQ(ended(failures, true).exit_code, kDone);
    failures.add("t-1", {kNotFound, "gone", "look"});
    EXPECT_EQ(ended(failures, false).exit_code, kNotFound);
    EXPECT_EQ(ended(failures, true).exit_code, kFailed);
    failures.add("t-4", {kNotFound, "gone", "look"});
    failures.add("", {kConflict, "'u' is there", ""});
    const Failure whole = ended(failures, false);
    EXPECT_EQ(whole.error, "t-1, t-4: gone; 'u' is there");
    EXPECT_EQ(whole.fix, "look");
    EXPECT_EQ(whole.exit_code, kFailed);
}

TEST(CliNumbers, AreReadWholeOrNotAtAll) {
    EXPECT_EQ(number_of<int64_t>("9223372036854775807"), INT64_MAX);
    EXPECT_EQ(java_number_of<int32_t>("+5"), 5);
    EXPECT_EQ(java_number_of<int32_t>("-5"), -5);
    for (const char* text : {"", "9223372036854775808", "99999999999999999999", "5x", " 5", "+5"})
        EXPECT_EQ(number_of<int64_t>(text), std::nullopt) << text;
    for (const char* text : {"2147483648", "+-5", "++5", "+", "-"})
        EXPECT_EQ(java_number_of<int32_t>(text), std::nullopt) << text;
}

TEST(CliInterrupt, TwoSignalsAreRememberedTheThirdEnds) {
    {
        const InterruptGuard guard;
        EXPECT_FALSE(interrupted());
        std::raise(SIGHUP);
        EXPECT_TRUE(interrupted());
        std::raise(SIGINT);
    }
    const auto thrice = [] {
        const InterruptGuard guard;
        for (const int signal : {SIGINT, SIGHUP, SIGTERM})
            std::raise(signal);
    };
    EXPECT_EXIT(thrice(), testing::KilledBySignal(SIGTERM), "");
}

TEST(CliInterrupt, NohupHolds) {
    const auto before = std::signal(SIGHUP, SIG_IGN);
    {
        const InterruptGuard guard;
        std::raise(SIGHUP);
        EXPECT_FALSE(interrupted());
    }
    EXPECT_EQ(std::signal(SIGHUP, before), SIG_IGN);
}

TEST(CliHelp, ListsTheCommands) {
    const Outcome help = run_millrace({"--help"});
    EXPECT_EQ(help.exit_code, kDone);
    for (const char* command : {"topic", "produce", "consume", "cluster", "config", "log", "health",
                                "version", "completion"}) {
        EXPECT_NE(help.out.find(std::string("\n  ") + command + " "), std::string::npos) << command;
    }
    EXPECT_EQ(help.out.find("__complete"), std::string::npos);
    EXPECT_EQ(run_millrace({}).exit_code, kUsage);
    const Outcome create = run_millrace({"topic", "create", "--help"});
    EXPECT_EQ(create.exit_code, kDone);
    EXPECT_NE(create.out.find("Usage: millrace topic create [OPTIONS] NAME..."), std::string::npos)
        << create.out;
}

TEST(CliVersion, ForPeopleAndPrograms) {
    const std::string line =
        std::string("millrace ") + product_version + " (compatible with Apache Kafka 4.4), commit unknown\n";
    EXPECT_EQ(run_millrace({"version"}).out, line);
    EXPECT_EQ(run_millrace({"--version"}).out, line);
    EXPECT_EQ(nlohmann::json::parse(run_millrace({"version", "-o", "json"}).out)["kind"], "Version");
}

TEST(CliCompletion, KnowsCommandsAndOptions) {
    EXPECT_EQ(run_millrace({"__complete", "--", "topic", "d"}).out, "describe\ndelete\n");
    EXPECT_EQ(run_millrace({"__complete", "--", "c"}).out, "consume\ncluster\nconfig\ncompletion\n");
    EXPECT_EQ(run_millrace({"__complete", "--", "topic", "create", "--par"}).out, "--partitions\n");
    EXPECT_EQ(run_millrace({"__complete", "--", "completion", ""}).out, "bash\nzsh\nfish\n");
    EXPECT_EQ(run_millrace({"__complete", "--", "topic", "list", "-o", ""}).out,
              "table\njson\nname\n");
    EXPECT_EQ(run_millrace({"__complete", "--", "config", "set", "t"}).out, "topic\n");
    EXPECT_EQ(run_millrace({"__complete", "--", "log", "verify", ""}).out, "");
    EXPECT_NE(run_millrace({"completion", "zsh"}).out.find("|| _files"), std::string::npos);
    EXPECT_NE(run_millrace({"completion", "fish"}).out.find("__fish_complete_path"),
              std::string::npos);
    EXPECT_NE(run_millrace({"completion", "bash"}).out.find("__complete"), std::string::npos);
    const auto zsh = nlohmann::json::parse(run_millrace({"completion", "zsh", "-o", "json"}).out);
    EXPECT_EQ(zsh["items"][0]["shell"], "zsh");
    EXPECT_NE(zsh["items"][0]["script"].get<std::string>().find("compdef"), std::string::npos);
}

/// The files and the dumps were made by Kafka 4.3.1 (tests/golden/log_dir).
TEST(CliLogDump, PrintsWhatKafkasDumperPrints) {
    const std::string folder = support::source_dir() + "/tests/golden/log_dir/";
    for (const char* name : {"codecs-0", "txn-0", "open-0"}) {
        std::ifstream file(folder + "dump/" + name + ".txt");
        std::vector<std::string> words{"log", "dump", "--print-data-log"};
        std::string expected;
        for (std::string line; std::getline(file, line);) {
            constexpr std::string_view kStart = "Dumping data/";
            if (line.starts_with(kStart)) {
                words.push_back(folder + line.substr(kStart.size()));
                line = "Dumping " + words.back();
            }
            // "data/x.index is empty."
            if (line.starts_with("data/")) line = folder + line.substr(5);
            expected += line + "\n";
        }
        ASSERT_GT(words.size(), 3U) << name;
        const Outcome outcome = run_millrace(words);
        EXPECT_EQ(outcome.exit_code, kDone);
        EXPECT_EQ(outcome.out, expected) << name;
    }
}

TEST(CliLogDump, SpeaksJsonToo) {
    const std::string folder = support::source_dir() + "/tests/golden/log_dir/";
    std::vector<std::string> words{"log", "dump", "--print-data-log", "-o", "json"};
    for (const char* end : {".log", ".index", ".timeindex"}) {
        words.push_back(folder + "codecs-0/00000000000000000000" + end);
    }
    words.push_back(folder + "open-0/00000000000000000002.snapshot");
    const Outcome outcome = run_millrace(words);
    EXPECT_EQ(outcome.exit_code, kDone) << outcome.err;
    const auto items = nlohmann::json::parse(outcome.out)["items"];
    ASSERT_EQ(items.size(), 4U);
    EXPECT_EQ(items[0]["entries"][0]["baseOffset"], 0);
    EXPECT_EQ(items[0]["entries"][0]["records"][1]["headerKeys"][0], "h1");
    EXPECT_EQ(items[0]["entries"][0]["records"][0]["key"], "none-k0");
    EXPECT_EQ(items[1]["entries"][0]["position"], 439);
    EXPECT_EQ(items[2]["entries"][0]["offset"], 7);
    EXPECT_EQ(items[3]["entries"][0]["currentTxnFirstOffset"], 0);
}

TEST(CliLogVerify, FindsWhatIsDamaged) {
    const std::string folder = support::source_dir() + "/tests/golden/log_dir/";
    const Outcome good = run_millrace({"log", "verify", folder});
    EXPECT_EQ(good.exit_code, kDone) << good.out << good.err;
    EXPECT_NE(good.out.find(": no problems found\n"), std::string::npos);

    std::ifstream in(folder + "codecs-0/00000000000000000000.log", std::ios::binary);
    std::ostringstream bytes;
    bytes << in.rdbuf();
    std::string damaged = bytes.str();
    damaged[100] = static_cast<char>(damaged[100] ^ 1);
    damaged.resize(damaged.size() - 1);
    const std::string copy = testing::TempDir() + "/00000000000000000000.log";
    std::ofstream(copy, std::ios::binary) << damaged;
    const Outcome bad = run_millrace({"log", "verify", copy});
    EXPECT_EQ(bad.exit_code, kUnhealthy);
    EXPECT_NE(bad.out.find("batch at offset 0, position 0: wrong checksum"), std::string::npos);
    EXPECT_NE(bad.out.find("are not a complete batch"), std::string::npos);
    std::remove(copy.c_str());
}

/// A copy of the first segment of codecs-0, with its two indexes.
class CopiedSegment {
  public:
    CopiedSegment() {
        for (const char* end : {".log", ".index", ".timeindex"}) {
            std::ifstream in(support::source_dir() + "/tests/golden/log_dir/codecs-0/" + kName + end,
                             std::ios::binary);
            std::ostringstream bytes;
            bytes << in.rdbuf();
            write(end, bytes.str());
        }
    }
    ~CopiedSegment() {
        for (const char* end : {".log", ".index", ".timeindex"})
            std::remove(path(end).c_str());
    }
    CopiedSegment(const CopiedSegment&) = delete;
    CopiedSegment& operator=(const CopiedSegment&) = delete;

    static std::string path(const char* end) { return testing::TempDir() + "/" + kName + end; }
    static void write(const char* end, const std::string& bytes) {
        std::ofstream(path(end), std::ios::binary) << bytes;
    }
    /// Turns one bit of the log.
    static void damage(int at) {
        std::fstream log(path(".log"), std::ios::binary | std::ios::in | std::ios::out);
        log.seekg(at);
        const int byte = log.get();
        log.seekp(at);
        log.put(static_cast<char>(byte ^ 1));
    }

  private:
    static constexpr const char* kName = "00000000000000000000";
};

TEST(CliLogVerify, ADamagedBatchIsOneProblem) {
    const CopiedSegment segment;
    ASSERT_EQ(run_millrace({"log", "verify", segment.path(".log")}).exit_code, kDone);
    CopiedSegment::damage(439 + 100);  // the index leads to the batch at 439, the time index, too
    const Outcome bad = run_millrace({"log", "verify", segment.path(".log")});
    EXPECT_EQ(bad.exit_code, kUnhealthy);
    EXPECT_NE(bad.out.find("position 439: wrong checksum"), std::string::npos) << bad.out;
    EXPECT_NE(bad.out.find(": 1 problem\n"), std::string::npos) << bad.out;
}

/// The words on standard error are those of Kafka's dumper.
TEST(CliLogVerify, TimeIndexesMustLeadSomewhere) {
    const CopiedSegment segment;
    const auto entry = [](int64_t timestamp, int32_t offset) {
        std::string bytes;
        for (int shift = 56; shift >= 0; shift -= 8)
            bytes += static_cast<char>(timestamp >> shift);
        for (int shift = 24; shift >= 0; shift -= 8)
            bytes += static_cast<char>(offset >> shift);
        return bytes;
    };
    const std::string path = segment.path(".timeindex");
    segment.write(".timeindex", entry(9, 7) + entry(8, 7) + entry(10, 6) + entry(11, 99));
    const Outcome verified = run_millrace({"log", "verify", segment.path(".log")});
    EXPECT_EQ(verified.exit_code, kUnhealthy);
    EXPECT_NE(verified.out.find("timeindex: offset 7 has timestamp 9, but the log has "),
              std::string::npos)
        << verified.out;
    const Outcome dumped = run_millrace({"log", "dump", path});
    EXPECT_EQ(dumped.exit_code, kDone);
    const std::string logged = "1795234678688";
    EXPECT_EQ(dumped.err, "Found timestamp mismatch in :" + path +
                              "\n  Index timestamp: 9, log timestamp: " + logged +
                              "\n  Index timestamp: 8, log timestamp: " + logged +
                              "\nFound out of order timestamp in :" + path +
                              "\n  Index timestamp: 8, Previously indexed timestamp: 9\n"
                              "The following indexed offsets are not found in :" + path +
                              "\nIndexed offset: 6, found log offset: 7\n"
                              "Indexed offset: 99, found log offset: -1\n");
}

/// Values of org.apache.kafka.common.utils.UtilsTest.
TEST(Murmur2, EqualsJavas) {
    const std::pair<const char*, int32_t> cases[] = {
        {"21", -973932308},
        {"foobar", -790332482},
        {"a-little-bit-long-string", -985981536},
        {"a-little-bit-longer-string", -1486304829},
        {"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971},
        {"abc", 479470107}};
    for (const auto& [text, hash] : cases) {
        EXPECT_EQ(static_cast<int32_t>(murmur2(text)), hash) << text;
    }
}

TEST(CliOutput, NumbersTimesAndTables) {
    EXPECT_EQ(grouped(0), "0");
    EXPECT_EQ(grouped(1296), "1,296");
    EXPECT_EQ(grouped(-1234567), "-1,234,567");
    EXPECT_EQ(bytes_text(512), "512 B");
    EXPECT_EQ(bytes_text(8'815'411'200), "8.21 GiB");
    EXPECT_EQ(counted(1, "partition"), "1 partition");
    EXPECT_EQ(time_text(1795252442118), "2026-11-21 09:14:02.118");
    EXPECT_EQ(rfc3339(0), "1970-01-01T00:00:00.000Z");
    EXPECT_EQ(base64("f"), "Zg==");
    EXPECT_EQ(base64("foobar"), "Zm9vYmFy");
    EXPECT_TRUE(is_utf8("gr\xC3\xBC\xC3\x9F"));
    EXPECT_FALSE(is_utf8("\xC3("));
    Table table({"NAME", ">N"});
    table.add({"a", "1"});
    table.add({"long", "100"});
    EXPECT_EQ(table.to_string(), "NAME    N\na       1\nlong  100\n");
}

TEST(CliOutput, NamesOfStrangersStayInTheirPlace) {
    EXPECT_EQ(printable("gr\xC3\xBC\xC3\x9F \\"), "gr\xC3\xBC\xC3\x9F \\");
    EXPECT_EQ(printable("a\x1B[2J\n\x7F\xC2\x9B"), "a\\x1b[2J\\x0a\\x7f\\x9b");
    EXPECT_EQ(printable("one\ntwo\r", true), "one\ntwo\\x0d");
    EXPECT_EQ(printable("\xFF"), "\xEF\xBF\xBD");
    EXPECT_EQ(shown_id(std::string(100, 'x')), std::string(100, 'x'));
    EXPECT_EQ(shown_id(std::string(300, 'a') + std::string(300, 'z')),
              std::string(59, 'a') + "\xE2\x80\xA6" + std::string(40, 'z'));
    Table table({"NAME", "N"});
    table.add({"a\nb", "1"});
    EXPECT_EQ(table.to_string(), "NAME    N\na\\x0ab  1\n");
}

}  // namespace
}  // namespace millrace::cli
