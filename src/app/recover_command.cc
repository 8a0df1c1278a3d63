// src/app/recover_command.cc: exchanges the survivors' files, shows the plan and applies it.
#include "app/recover_command.h"

#include <fmt/core.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <iostream>
#include <memory>

#include "app/format.h"
#include "app/host_name.h"
#include "app/plain_http_connection.h"
#include "cli/text/output.h"
#include "cli/wall_clock.h"
#include "millrace/base/text.h"
#include "millrace/format/quorum_recovery.h"
#include "millrace/metadata/recovery_marks.h"
#include "millrace/net/posix_disk.h"
#include "millrace/storage/metadata_snapshot.h"

namespace millrace::app {
namespace {

constexpr std::chrono::seconds kVoterProbeTime{2};
constexpr size_t kRecoveryNamesShown = 10;
constexpr int32_t kEarlierRecoveriesMax = 100;

struct RecoverFlags {
    std::string config;
    std::string export_to;
    std::string from;
    std::string survivors;
    int32_t earlier = 0;
    bool rejoin = false;
    bool dry_run = false;
    bool force = false;
};

void recovery_needs(const Status& status) {
    if (status.ok()) return;
    const size_t cut = status.message().find("; ");
    if (status.errc() != Errc::InvalidInput || cut == std::string::npos)
        throw cli::Failure{cli::kFailed, status.message(),
                           "Correct the cause, then run the same command again."};
    std::string fix = status.message().substr(cut + 2) + ".";
    fix[0] = to_upper(fix[0]);
    throw cli::Failure{cli::kConflict, status.message().substr(0, cut), fix};
}

template <class T>
T recovery_needs(Result<T> result) {
    recovery_needs(result.status());
    return *std::move(result);
}

std::string export_name(NodeId id) { return fmt::format("node-{}.recovery", id.value); }

std::vector<int32_t> node_numbers(const std::vector<NodeId>& ids) {
    std::vector<int32_t> numbers(ids.size());
    std::ranges::transform(ids, numbers.begin(), &NodeId::value);
    return numbers;
}

template <class Names>
void print_recovery_row(const char* title, const Names& names, const char* effect) {
    const auto end = std::next(names.begin(),
                               static_cast<ptrdiff_t>(std::min(names.size(), kRecoveryNamesShown)));
    std::cout << fmt::format("{:<28}{}", title, names.size());
    if (!names.empty())
        std::cout << fmt::format(" ({}{}); {}", fmt::join(names.begin(), end, ", "),
                                 end == names.end() ? "" : ", …", effect);
    std::cout << '\n';
}

void print_recovery(const format::Survivors& survivors, const format::QuorumRecovery& plan) {
    std::cout << fmt::format("recovery {}; each survivor must show this id\n\n", plan.log.id());
    for (const auto& [id, one] : survivors) {
        std::cout << fmt::format("node {:<23}epoch {}, log end offset {}{}\n", id.value,
                                 one.log.end.epoch.value, one.log.end.end_offset.value,
                                 id == plan.source ? " (the source)" : "");
    }
    std::cout << fmt::format("{:<28}metadata changes from offset {} on\n", "may be lost",
                             survivors.at(plan.source).log.end.end_offset.value);
    print_recovery_row("voters", node_numbers(plan.voters), "the quorum is dynamic");
    print_recovery_row("lost brokers", node_numbers(plan.lost_brokers), "they are unregistered");
    std::cout << fmt::format("{:<28}{}\n", "partitions", plan.partitions);
    print_recovery_row("  without a replica", plan.without_replica, "their records are lost");
    print_recovery_row("  no replica was in sync", plan.out_of_sync,
                       "their latest records may be lost");
    print_recovery_row("  below min.insync.replicas", plan.below_min_isr,
                       "they commit nothing until repaired");
    print_recovery_row("folders without metadata", plan.unknown_folders,
                       "they get the suffix -stray");
    if (plan.keeps_remote_segments)
        std::cout << fmt::format("remote segments of deleted topics stay while {} is true\n",
                                 metadata::kKeepUnknownTopicsKey);
}

cli::Json recovery_json(const format::Survivors& survivors, const format::QuorumRecovery& plan) {
    const auto end = survivors.at(plan.source).log.end;
    return {{"id", plan.log.id()},
            {"source", plan.source.value},
            {"epoch", end.epoch.value},
            {"logEndOffset", end.end_offset.value},
            {"voters", node_numbers(plan.voters)},
            {"lostBrokers", node_numbers(plan.lost_brokers)},
            {"partitions", plan.partitions},
            {"withoutReplica", plan.without_replica},
            {"outOfSync", plan.out_of_sync},
            {"belowMinIsr", plan.below_min_isr},
            {"unknownFolders", plan.unknown_folders}};
}

/// A connection needs no credentials, and also finds a controller that hangs or is still electing.
bool voter_listens(const std::string& host, int port) {
    return PlainHttpConnection(std::chrono::steady_clock::now() + kVoterProbeTime)
        .connect(host, port)
        .ok();
}

void refuse_running_quorum(const std::vector<int32_t>& running) {
    if (running.empty()) return;
    throw cli::Failure{
        cli::kConflict,
        fmt::format(
            "the quorum may have a leader, because these controllers accept connections: {}",
            fmt::join(running, ", ")),
        "If it has one, no recovery is needed. Otherwise stop them. If they already run this "
        "recovery, or another program has their ports, add --force."};
}

class RecoverCommand {
  public:
    RecoverCommand(cli::Context& context, const RecoverFlags& flags)
        : context_(context), flags_(flags), config_(load_node_config(flags.config)) {
        advertise_host_name(config_);
        const std::string& directory = config_.metadata_log_dir;
        struct stat meta {};
        if (::stat((directory + "/meta.properties").c_str(), &meta) != 0) {
            throw cli::Failure{cli::kFailed, "cannot read " + directory + "/meta.properties",
                               "Run the command as the node's user, with the disk mounted. Format "
                               "a new node with --no-initial-controllers first."};
        }
        // The node could not write the files that root creates.
        if (::geteuid() == 0 && meta.st_uid != 0)
            throw cli::Failure{cli::kFailed, directory + " belongs to another user",
                               "Run the command as that user."};
        auto lock = files_->lock(directory + "/.lock");
        if (lock.status().errc() == Errc::Busy)
            throw cli::Failure{cli::kConflict,
                               fmt::format("node {} is running", config_.node_id.value),
                               "Stop it first."};
        lock_ = recovery_needs(std::move(lock));
        reserve_ = files_->reserve(directory);
    }

    void export_log() {
        const format::Survivor survivor = recovery_needs(format::read_survivor(*files_, config_));
        const Buffer bytes = format::encode_survivor(survivor);
        const std::string name = export_name(survivor.id);
        const std::string path = flags_.export_to + "/" + name;
        if (const auto earlier = read_file(path); earlier && earlier->text() != bytes.text())
            throw cli::Failure{cli::kConflict, path + " exists with other contents",
                               "Export all survivors to an empty directory."};
        recovery_needs(files_->make_directories(flags_.export_to));
        ::umask(S_IRWXG | S_IRWXO);  // the metadata has credentials
        const auto writer = recovery_needs(storage::MetadataSnapshotWriter::create(
            *files_, flags_.export_to, name, name + ".part"));
        recovery_needs(writer->append(bytes.view()));
        recovery_needs(writer->finish(false));
        finish({{"file", path}}, fmt::format("wrote {}; copy it to every other survivor", path));
    }

    void recover() {
        const format::Survivors survivors = read_survivors();
        const format::QuorumRecovery plan = recovery_needs(format::plan_quorum_recovery(survivors));
        const bool has_begun =
            recovery_needs(format::check_own_export(*files_, config_, survivors, plan));
        if (!context_.json()) print_recovery(survivors, plan);
        for (const NodeId id : plan.knew_more)
            std::cerr << fmt::format(
                "warning: node {} had later committed metadata, which is lost. If it raised a "
                "retention limit, start the nodes with a high log.initial.task.delay.ms\n",
                id.value);
        if (!flags_.force && !has_begun)
            refuse_running_quorum(
                node_numbers(format::running_voters(survivors, plan, voter_listens)));
        cli::Json item = recovery_json(survivors, plan);
        if (flags_.dry_run) return finish(std::move(item), "\ndry run: nothing was changed");
        cli::confirm(
            context_,
            "Replace this node's metadata log? The other controllers must be lost for good.");
        const std::string copy = recovery_needs(
            format::recover_node(*files_, config_, survivors, plan, WallMs{cli::now_ms()}));
        item["copy"] = copy;
        finish(std::move(item), fmt::format("\nthe old log is in {}\nrun the same command on each "
                                            "survivor, then start them all",
                                            copy));
    }

    void rejoin() {
        cli::confirm(
            context_,
            "Set this node's metadata log aside? Other nodes must have the cluster's metadata.");
        const std::string copy =
            recovery_needs(format::rejoin_node(*files_, config_, WallMs{cli::now_ms()}));
        finish({{"copy", copy}},
               fmt::format(
                   "the old log is in {}\nstart the node; it fetches the metadata from the quorum",
                   copy));
    }

  private:
    void finish(cli::Json item, const std::string& text) {
        if (context_.json())
            return cli::print_items("QuorumRecovery", cli::Json::array({std::move(item)}));
        std::cout << text << '\n';
    }

    std::optional<Buffer> read_file(const std::string& path) {
        auto opened = files_->open(path, env::OpenMode::ReadOnly);
        if (opened.status().errc() == Errc::NotFound) return std::nullopt;
        const auto file = recovery_needs(std::move(opened));
        Buffer bytes = Buffer::allocate(
            std::min<uint64_t>(recovery_needs(file->size()), format::kSurvivorBytesMax));
        return bytes.slice(0,
                           recovery_needs(file->read_at(0, {bytes.mutable_data(), bytes.size()})));
    }

    format::Survivors read_survivors() {
        format::Survivors survivors;
        for (const std::string& word : split_list(flags_.survivors)) {
            NodeId id;
            const auto [end, error] =
                std::from_chars(word.data(), word.data() + word.size(), id.value);
            if (error != std::errc() || end != word.data() + word.size() || id.value < 0)
                throw cli::Failure{cli::kUsage,
                                   fmt::format("'{}' in --survivors is not a node id", word),
                                   "List the ids with commas, such as 2,4."};
            const std::string path = flags_.from + "/" + export_name(id);
            const std::string fix = fmt::format(
                "Run the command with --export on node {}, and copy its file here.", id.value);
            const auto bytes = read_file(path);
            if (!bytes) throw cli::Failure{cli::kNotFound, path + " does not exist", fix};
            auto survivor = format::decode_survivor(*bytes);
            if (!survivor.ok())
                throw cli::Failure{cli::kFailed, path + ": " + survivor.status().message(), fix};
            if (survivor->id != id)
                throw cli::Failure{cli::kFailed, path + " is from another node", fix};
            if (!survivor->log.damage.empty())
                std::cerr << fmt::format("warning: node {}: {}\n", id.value, survivor->log.damage);
            survivor->log.left_out_in =
                std::max(survivor->log.left_out_in,
                         LeaderEpoch(flags_.earlier * metadata::kRecoveryStepsApart *
                                     metadata::kRecoveryEpochGap));
            survivors[id] = *std::move(survivor);
        }
        return survivors;
    }

    cli::Context& context_;
    const RecoverFlags& flags_;
    config::BrokerConfig config_;
    std::unique_ptr<env::FileSystem> files_ = net::make_posix_file_system(nullptr);
    std::unique_ptr<env::FileLock> lock_;
    std::unique_ptr<env::SpaceReserve> reserve_;
};

void run_recover(cli::Context& context, const RecoverFlags& flags) {
    const bool recovers = !flags.from.empty();
    if (int{recovers} + int{flags.rejoin} + int{!flags.export_to.empty()} != 1) {
        throw cli::Failure{cli::kUsage, "give one of --export, --from and --rejoin",
                           "Stop all survivors, and run --export DIR on each. Copy all files to "
                           "each, and run --from DIR --survivors IDS there."};
    }
    if (recovers && flags.survivors.empty())
        throw cli::Failure{
            cli::kUsage, "--from needs --survivors",
            "List all brokers and controllers that remain, such as --survivors 2,4."};
    if (!recovers &&
        (flags.dry_run || flags.force || flags.earlier != 0 || !flags.survivors.empty()))
        throw cli::Failure{cli::kUsage,
                           "--survivors, --earlier-recoveries, --dry-run and --force need --from",
                           "Leave them out."};
    if (flags.earlier < 0 || flags.earlier > kEarlierRecoveriesMax)
        throw cli::Failure{
            cli::kUsage, fmt::format("--earlier-recoveries must be 0 to {}", kEarlierRecoveriesMax),
            "Give the number of times that this cluster's quorum was recovered."};
    RecoverCommand command(context, flags);
    if (recovers) return command.recover();
    flags.rejoin ? command.rejoin() : command.export_log();
}

}  // namespace

void add_quorum_recover(cli::Command quorum, cli::Context& context) {
    cli::Command command = quorum.add_subcommand(
        "recover", "Form a new quorum from stopped nodes, after the loss of most controllers");
    auto flags = std::make_shared<RecoverFlags>();
    command
        ->add_option("-c,--config", flags->config, "Config file of the node (properties or YAML)")
        ->type_name("FILE")
        ->required();
    command
        ->add_option("--export", flags->export_to,
                     "Step 1, on each survivor: write its metadata to a file in DIR")
        ->type_name("DIR");
    command
        ->add_option("--from", flags->from,
                     "Step 2, on each survivor: recover from the files of all survivors in DIR")
        ->type_name("DIR");
    command
        ->add_option("--survivors", flags->survivors,
                     "All brokers and controllers that remain; the others are declared lost")
        ->type_name("IDS");
    command
        ->add_option("--earlier-recoveries", flags->earlier,
                     "If a recovery has left these nodes out: how many the cluster has had")
        ->type_name("N");
    command->add_flag("--dry-run", flags->dry_run,
                      "Show the source and the losses, and change nothing");
    command->add_flag("--force", flags->force, "Do not check that the old controllers are down");
    command->add_flag(
        "--rejoin", flags->rejoin,
        "On a node that was left out: set its metadata log aside, so that it can join");
    command->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    cli::add_output_option(*command, context);
    command->callback([&context, flags] { run_recover(context, *flags); });
}

}  // namespace millrace::app
