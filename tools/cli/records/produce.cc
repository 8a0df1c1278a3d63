// tools/cli/records/produce.cc: `produce`: lines become records.
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <iostream>

#include "cli/records/record_encoder.h"
#include "cli/records/record_format.h"
#include "cli/records/record_input.h"
#include "cli/schemas/registry_client.h"
#include "cli/text/line_input.h"
#include "cli/text/output.h"
#include "cli/text/progress.h"
#include "cli/text/standard_output.h"
#include "millrace/base/invisible.h"

namespace millrace::cli {
namespace {

struct Options {
    std::string topic;
    std::optional<std::string> key;
    std::string file;
    std::string key_separator;
    std::string compression = "none";
    std::string acks = "all";
    std::vector<std::string> headers;
    EncodeOptions schemas;
    int partition = -1;
    bool json = false;
    bool null_empty = false;
    bool quiet = false;
    bool within_quota = false;
};

RecordInputOptions input_options(const Options& options) {
    RecordInputOptions input;
    input.key = options.key;
    input.key_separator = unescaped(options.key_separator);
    input.null_empty = options.null_empty;
    input.json = options.json;
    for (const std::string& text : options.headers)
        input.headers.push_back(key_value(text));
    return input;
}

/// The file of --file; closed when the command ends.
class InputFile {
  public:
    explicit InputFile(const std::string& path) {
        if (path.empty() || path == "-") return;
        descriptor_ = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
        if (descriptor_ >= 0) return;
        throw Failure{kNotFound, fmt::format("cannot read {}: {}", path, std::strerror(errno)),
                      "Specify a readable file, or omit --file to read standard input."};
    }
    ~InputFile() {
        if (descriptor_ != STDIN_FILENO) ::close(descriptor_);
    }
    InputFile(const InputFile&) = delete;
    InputFile& operator=(const InputFile&) = delete;
    int descriptor() const { return descriptor_; }

  private:
    int descriptor_ = STDIN_FILENO;
};

/// 0 for what is no file: nobody knows how long it goes on.
int64_t size_of(int descriptor) {
    struct stat info {};
    return ::fstat(descriptor, &info) == 0 && S_ISREG(info.st_mode) ? info.st_size : 0;
}

/// Refuses `-k user1` before anything is written, unless the start of the input has that separator.
void check_separator(const Options& options, const RecordInputOptions& input,
                     std::string_view first_line, std::string_view read_ahead) {
    const auto has_it = [&](std::string_view text) {
        return text.find(input.key_separator) != std::string_view::npos;
    };
    if (!looks_like_a_key(options.key_separator)) return;
    if (has_it(first_line) || has_it(read_ahead)) {
        std::cerr << fmt::format("warning: -k splits each line at '{0}'; --key {0} sets the key of every record\n",
                                 options.key_separator);
        return;
    }
    throw Failure{kUsage,
                  fmt::format("-k sets the separator between key and value, and the input has no '{}'",
                              options.key_separator),
                  fmt::format("Use --key {} to set the key of every record.", options.key_separator)};
}

/// Everything up to a line that is none of a record's is written.
void send_lines(const Options& options, const RecordInputOptions& form, int descriptor,
                RecordEncoder& encoder, RecordSender& sender) {
    LineInput input(descriptor, LineInput::Returns::WithoutFeeds);
    ProgressLine progress;
    // Offsets on the screen say as much.
    const bool shows_part = options.quiet || isatty(STDOUT_FILENO) == 0;
    const int64_t size = shows_part ? size_of(descriptor) : 0;
    const std::string file = descriptor == STDIN_FILENO ? "" : options.file + " ";
    int64_t warnings = 0;
    for (int64_t number = 1;; ++number) {
        auto line = input.next([&] { sender.flush(); });
        if (!line) break;
        if (number == 1) {
            line = without_mark(*line);
            check_separator(options, form, *line, input.read_ahead());
        }
        if (number == 2 && input.returns_end_lines()) {
            std::cerr << "note: the input has no line feed, so each carriage return ends a record\n";
        }
        const bool is_json = form.json || (!options.schemas.value_subject.empty() && !form.null_empty);
        if (is_json && line->find_first_not_of(" \t\r") == std::string_view::npos) continue;
        OutgoingRecord record;
        std::string warning;
        try {
            record = record_of_line(form, *line, &warning);
            encoder.encode(record);
        } catch (Failure& failure) {
            sender.flush();
            failure.error = fmt::format("{}line {} is not a valid record: {}", file, number, failure.error);
            if (const auto found = first_invisible_character(*line))
                failure.error += fmt::format("; column {} has {}", found->column, found->name);
            throw;
        }
        if (!warning.empty() && ++warnings == 1) {
            progress.clear();
            std::cerr << fmt::format("warning: {}line {}: {}\n", file, number, warning);
        }
        sender.add(record);
        if (size > 0) progress.show_part(::lseek(descriptor, 0, SEEK_CUR), size, "");
    }
    sender.flush();
    progress.clear();
    if (warnings > 1) std::cerr << fmt::format("warning: {} lines had warnings in total\n", grouped(warnings));
}

void report(const Context& context, const Options& options, int32_t index, int64_t offset,
            int64_t count) {
    if (options.quiet) return;
    if (context.json()) {
        const Json line{{"topic", options.topic},
                        {"partition", index},
                        {"offset", offset},
                        {"records", count}};
        std::cout << line.dump() << '\n' << std::flush;
    } else if (count == 1) {
        std::cout << fmt::format("{}-{} @ {}", options.topic, index, offset) << '\n' << std::flush;
    } else {
        std::cout << fmt::format("{}-{} @ {}..{}", options.topic, index, offset,
                                 offset + count - 1)
                  << '\n' << std::flush;
    }
}

void produce(const Context& context, const Options& options) {
    if (options.acks != "all" && options.acks != "1" && options.acks != "0") {
        throw Failure{kUsage, fmt::format("invalid --acks value '{}'", options.acks), "Use all, 1 or 0."};
    }
    const RecordInputOptions input = input_options(options);
    const InputFile file(options.file);
    RecordEncoder encoder(context, options.schemas);
    Client client(context);
    bool created = false;
    auto topic = topic_to_write(client, options.topic, created);
    if (created) {
        const size_t copies =
            topic.partitions.empty() ? 0 : topic.partitions.front().replica_nodes.size();
        std::cerr << fmt::format("created topic {} ({}, replication factor {})\n", options.topic,
                                 counted(static_cast<int64_t>(topic.partitions.size()),
                                         "partition"),
                                 copies);
    }
    const auto acks =
        options.acks == "all" ? int16_t{-1} : static_cast<int16_t>(options.acks[0] - '0');
    RecordSender sender(client, {options.topic, options.compression, acks, options.partition},
                        std::move(topic));
    if (options.within_quota) sender.refuse_above_quota();
    int64_t sent = 0;
    sender.on_sent([&](int32_t index, int64_t offset, int64_t count) {
        sent += count;
        try {
            report(context, options, index, offset, count);
        } catch (const OutputLost&) {
            std::cerr
                << fmt::format("stopped after at least {}: cannot write to standard output; use -q to print nothing\n",
                                     counted(sent, "record"));
            throw;
        }
    });
    if (isatty(file.descriptor()) != 0) std::cerr << "Enter one record per line. Press Ctrl-D to finish.\n";
    send_lines(options, input, file.descriptor(), encoder, sender);
}

}  // namespace

void add_produce(Command root, Context& context) {
    Command command = root.add_subcommand("produce", "Produce one record for each line of input");
    auto options = std::make_shared<Options>();
    command->add_option("topic", options->topic, "Topic name; the topic is created if it does not exist")->required();
    command->add_option("--file", options->file, "Read lines from FILE (default: standard input)")
        ->type_name("FILE");
    Option separator = command->add_option("-k,--key-separator", options->key_separator,
                                           "Separator between key and value; '\\t' is a tab");
    command->add_option("--key", options->key, "Key for every record")->excludes(separator);
    command->add_flag("--json", options->json, "Read JSON lines in the format of consume -o json")
        ->excludes(separator);
    command
        ->add_option("--schema", options->schemas.value_subject,
                     "Encode each value from JSON by the latest schema of this subject; MESSAGE is for Protobuf")
        ->type_name("SUBJECT[:MESSAGE]");
    command->add_option("--key-schema", options->schemas.key_subject, "The same for each key")
        ->type_name("SUBJECT[:MESSAGE]");
    add_registry_option(command, options->schemas.registry);
    command->add_option("-p,--partition", options->partition, "Produce to this partition")->default_str("");
    command->add_option("-H,--header", options->headers, "Header for every record, as key=value; repeatable")
        ->allow_extra_args(false);
    command->add_option("-z,--compression", options->compression,
                        "Compression codec: none, gzip, snappy, lz4 or zstd");
    command->add_option("--acks", options->acks, "Required acknowledgements: all, 1 or 0");
    command->add_flag("--null-empty", options->null_empty, "Send empty values as null (tombstones)");
    command->add_flag("--within-quota", options->within_quota, "Fail without producing if the client is throttled");
    command->add_flag("-q,--quiet", options->quiet, "Do not print offsets");
    add_connection_options(*command, context);
    command->callback([&context, options] { produce(context, *options); });
}

}  // namespace millrace::cli
