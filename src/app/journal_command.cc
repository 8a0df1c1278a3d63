// src/app/journal_command.cc: replays or discards the journals of a node that is not running.
#include "app/journal_command.h"

#include <fmt/core.h>

#include <chrono>
#include <iostream>
#include <memory>

#include "app/format.h"
#include "cli/text/output.h"
#include "millrace/net/posix_disk.h"
#include "millrace/storage/journal.h"
#include "millrace/storage/log_directory.h"
#include "millrace/storage/meta_properties.h"

namespace millrace::app {
namespace {

struct JournalFlags {
    std::string config;
    bool discard = false;
};

std::string journal_fix(const Status& status, const std::string& config) {
    if (status.errc() == Errc::Busy) return "Stop the broker that uses this directory.";
    if (status.errc() == Errc::NoSpace)
        return "Free some disk space, then run the same command again.";
    if (status.errc() == Errc::Permission)
        return "Run the command as the user that owns the directory.";
    if (status.errc() == Errc::NotFound) return "Check log.dirs, and that the disk is mounted.";
    return fix_for_journal(status, config)
        .value_or("Correct the cause, then run the same command again.");
}

Result<storage::JournalReplay> settle_journals(env::FileSystem& files, const std::string& path,
                                               bool discard) {
    const auto ensemble = storage::MetaPropertiesEnsemble::load(files, {path});
    if (const auto failed = ensemble.error_log_dirs.find(path);
        failed != ensemble.error_log_dirs.end()) {
        return failed->second;
    }
    if (!ensemble.log_dirs.contains(path))
        return Status(Errc::NotFound, path + " is not a formatted log directory");
    MILLRACE_TRY_ASSIGN(const auto locked, storage::LogDirectory::open(files, path));
    const auto reserve = files.reserve(path);
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return storage::replay_journals(
        files, path, ensemble.log_dirs.at(path).directory_id.value_or(kZeroUuid),
        WallMs{std::chrono::duration_cast<std::chrono::milliseconds>(now).count()},
        discard ? storage::ForeignJournal::Discard : storage::ForeignJournal::Refuse);
}

std::string describe_replay(const storage::JournalReplay& done) {
    const std::string discarded = fmt::format("journals discarded: {}", done.discarded);
    if (done.journals == 0) return done.discarded == 0 ? "no journal" : discarded;
    return fmt::format("replayed {} bytes of {} partitions{}", done.bytes, done.durable_ends.size(),
                       done.discarded == 0 ? "" : "; " + discarded);
}

/// A directory that fails does not keep the others from their replay.
void replay_command(cli::Context& context, const JournalFlags& flags) {
    const config::BrokerConfig config = load_node_config(flags.config);
    if (flags.discard) {
        cli::confirm(context,
                     "Discard the journals that cannot be replayed? This node may lose "
                     "acknowledged records.");
    }
    const auto files = net::make_posix_file_system(nullptr);
    cli::Json items = cli::Json::array();
    Status first_failure;
    for (const std::string& path : config.log_dirs) {
        const Result<storage::JournalReplay> done = settle_journals(*files, path, flags.discard);
        if (!done.ok()) {
            if (!first_failure.ok()) std::cerr << "warning: " << done.status().message() << '\n';
            if (first_failure.ok()) first_failure = done.status();
            continue;
        }
        for (const std::string& damage : done->damage)
            std::cerr << "warning: " << damage << "; this node may lack acknowledged records\n";
        if (!context.json()) std::cout << path << ": " << describe_replay(*done) << '\n';
        items.push_back({{"directory", path},
                         {"journals", done->journals},
                         {"discarded", done->discarded},
                         {"partitions", done->durable_ends.size()},
                         {"bytes", done->bytes},
                         {"damage", done->damage}});
    }
    if (!first_failure.ok()) {
        throw cli::Failure{cli::kFailed, first_failure.message(),
                           journal_fix(first_failure, flags.config)};
    }
    if (context.json()) cli::print_items("JournalReplay", std::move(items));
}

}  // namespace

std::optional<std::string> fix_for_journal(const Status& status, const std::string& config) {
    if (status.errc() != Errc::InvalidInput || !status.message().starts_with("the journal "))
        return std::nullopt;
    const std::string discard = fmt::format("millrace journal replay -c {} --discard", config);
    if (status.message().find("another broker") == std::string::npos) {
        return "Replay it with the version and in the directory that wrote it. To give up its "
               "records instead, run: " +
               discard;
    }
    return fmt::format(
        "If no broker has run there since, create the directory {} again. Otherwise run: {}",
        storage::kJournalGuard, discard);
}

void add_journal_commands(cli::Command root, cli::Context& context) {
    cli::Command journal = root.add_subcommand("journal", "Replay the journals that a crash left");
    journal->require_subcommand(1);
    cli::Command command = journal->add_subcommand(
        "replay", "Replay the journals, so that Apache Kafka or an older version can start");
    auto flags = std::make_shared<JournalFlags>();
    command
        ->add_option("-c,--config", flags->config, "Config file of the node (properties or YAML)")
        ->type_name("FILE")
        ->required();
    command->add_flag("--discard", flags->discard, "Remove the journals that cannot be replayed");
    command->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    cli::add_output_option(*command, context);
    command->callback([&context, flags] { replay_command(context, *flags); });
}

}  // namespace millrace::app
