// src/app/tier_restore.cc: plans a restore from the command line, and reports it.
#include "app/tier_restore.h"

#include <fmt/format.h>

#include <algorithm>
#include <iostream>
#include <utility>

#include "app/format.h"
#include "app/tier_store.h"
#include "cli/cluster/environment_file.h"
#include "cli/text/output.h"
#include "cli/tier/bucket_access.h"
#include "cli/wall_clock.h"
#include "millrace/registry/registry.h"

namespace millrace::app {
namespace {

constexpr size_t kRestoreLinesPerKind = 50;

/// The store that `url` names, with the credentials and key pairs of `config`, if there is one.
TierStore store_to_restore(const std::string& url, const config::BrokerConfig* config) {
    TierStore named{cli::settings_of_url(url), nullptr};
    if (config == nullptr) return named;
    config::BrokerConfig complete = *config;
    if (!objects::store_settings(complete.raw).ok()) complete.raw["remote.log.storage.url"] = url;
    auto store = load_tier_store(complete);
    if (!store.ok()) {
        throw cli::Failure{cli::kUsage, store.status().message(), "Correct the config file."};
    }
    const std::string own = store->settings.url.location();
    if (own != named.settings.url.location()) {
        throw cli::Failure{cli::kUsage,
                           fmt::format("the config names the store {}, not {}", own,
                                       named.settings.url.location()),
                           "A restored cluster goes on using its store. Give the same URL in "
                           "remote.log.storage.url and here."};
    }
    return *std::move(store);
}

tiering::RestoreOptions restore_options(const RestoreFlags& flags, const TierStore& store) {
    tiering::RestoreOptions options;
    options.source_cluster_id = flags.source_cluster;
    for (const int id : flags.brokers)
        options.brokers.emplace_back(id);
    options.cipher = store.cipher.get();
    options.now = WallMs{cli::now_ms()};
    return options;
}

cli::Failure restore_failure(const cli::BucketAccess& store, const Status& status) {
    const auto with = [&status](int code, const char* fix) {
        return cli::Failure{code, status.message(), fix};
    };
    switch (status.errc()) {
        case Errc::InvalidInput:
            return with(cli::kUsage, "Name a cluster that has backups with --source-cluster.");
        case Errc::AlreadyExists:
            return with(cli::kConflict,
                        "Give the new cluster a new id: millrace storage random-uuid");
        case Errc::Busy:
            return with(cli::kConflict,
                        "Use the same options on all nodes, and start none before all are "
                        "formatted. To begin again, empty their directories and use a new cluster "
                        "id. If the new cluster is in use, format this node without "
                        "--restore-from.");
        case Errc::Unsupported:
            if (status.message().find("key pair") == std::string::npos) {
                return with(cli::kFailed, "Use the old cluster's release, or a later one.");
            }
            return with(cli::kFailed,
                        "Give a config file (-c) with the old cluster's rsm.config.encryption.* "
                        "keys.");
        case Errc::Corrupt:
            return with(cli::kFailed,
                        "Recover that object, or delete it. Without a backup of the metadata, "
                        "topics are restored with default configs.");
        default: return store.failure(status);
    }
}

/// Sentences about all that differs from the old cluster.
std::vector<std::string> restore_losses(const tiering::RestorePlan& plan) {
    std::vector<std::string> lines;
    const auto add = [&lines](const std::vector<std::string>& some) {
        for (size_t i = 0; i < std::min(some.size(), kRestoreLinesPerKind); ++i) {
            lines.push_back(some[i]);
        }
        if (some.size() <= kRestoreLinesPerKind) return;
        lines.push_back(fmt::format("... and {} more; `millrace tier restore -o json` lists all.",
                                    some.size() - kRestoreLinesPerKind));
    };
    std::vector<std::string> some;
    for (const tiering::RestoredPartition& partition : plan.partitions) {
        for (const tiering::AbortedByRestore& open : partition.aborted) {
            some.push_back(fmt::format(
                "The transaction of producer {} in {}, from offset {}, is "
                "aborted.",
                open.producer_id.value, partition.name.to_string(), open.first_offset.value));
        }
    }
    add(std::exchange(some, {}));
    for (const tiering::CappedOffset& offset : plan.capped) {
        some.push_back(fmt::format(
            "The offset of group {} in {} goes back from {} to {}.",
            cli::Json(offset.group).dump(-1, ' ', false, cli::Json::error_handler_t::replace),
            offset.partition.to_string(), offset.committed.value, offset.restored.value));
    }
    add(std::exchange(some, {}));
    for (const std::string& topic : plan.empty_topics) {
        some.push_back(fmt::format("The topic {} was not tiered and has no records.", topic));
    }
    add(some);
    add(plan.notes);
    if (std::ranges::count(plan.empty_topics, registry::kSchemasTopic) > 0) {
        lines.emplace_back(
            "Load a copy of _schemas before producers start. Otherwise schema ids are used again, "
            "and restored records are decoded with the wrong schemas.");
    }
    return lines;
}

std::string restore_summary(const tiering::RestorePlan& plan) {
    int64_t segments = 0;
    int64_t bytes = 0;
    for (const tiering::RestoredPartition& partition : plan.partitions) {
        segments += partition.segments;
        bytes += partition.bytes;
    }
    const std::string source =
        plan.source_cluster_id.empty()
            ? "No backup of metadata"
            : fmt::format("Backup of cluster {} from {} UTC", plan.source_cluster_id,
                          cli::time_text(plan.backup_time.value));
    return fmt::format("{}: {} with {} ({}), {}, offsets of {}{}.", source,
                       cli::counted(std::ssize(plan.partitions), "tiered partition"),
                       cli::counted(segments, "segment"), cli::bytes_text(bytes),
                       cli::counted(static_cast<int64_t>(plan.image.acls.size()), "ACL"),
                       cli::counted(plan.groups, "group"),
                       plan.schema_records > 0 ? ", the schemas" : "");
}

std::vector<int32_t> restored_broker_ids(const tiering::RestorePlan& plan) {
    std::vector<int32_t> ids;
    ids.reserve(plan.brokers.size());
    for (const NodeId id : plan.brokers)
        ids.push_back(id.value);
    return ids;
}

void print_restore_json(const tiering::RestorePlan& plan) {
    using cli::Json;
    const auto time = [](WallMs ms) {
        return ms.value < 0 ? Json() : Json(cli::rfc3339(ms.value));
    };
    Json item;
    item["sourceCluster"] = plan.source_cluster_id.empty() ? Json() : Json(plan.source_cluster_id);
    item["backupTime"] = time(plan.backup_time);
    item["brokers"] = restored_broker_ids(plan);
    item["acls"] = plan.image.acls.size();
    item["groups"] = plan.groups;
    item["schemaRecords"] = plan.schema_records;
    item["emptyTopics"] = plan.empty_topics;
    item["notes"] = plan.notes;
    Json partitions = Json::array();
    for (const tiering::RestoredPartition& partition : plan.partitions) {
        Json& row = partitions.emplace_back();
        row["topic"] = partition.name.topic;
        row["topicId"] = partition.name.topic_id.to_string();
        row["partition"] = partition.name.index.value;
        row["startOffset"] = partition.start.value;
        row["endOffset"] = partition.end.value;
        row["segments"] = partition.segments;
        row["bytes"] = partition.bytes;
        row["newestRecord"] = time(partition.max_timestamp);
        Json& aborted = row["abortedTransactions"] = Json::array();
        for (const tiering::AbortedByRestore& open : partition.aborted) {
            Json& one = aborted.emplace_back();
            one["producerId"] = open.producer_id.value;
            one["firstOffset"] = open.first_offset.value;
        }
    }
    item["partitions"] = std::move(partitions);
    Json capped = Json::array();
    for (const tiering::CappedOffset& offset : plan.capped) {
        Json& row = capped.emplace_back();
        row["group"] = offset.group;
        row["topic"] = offset.partition.topic;
        row["partition"] = offset.partition.partition.value;
        row["committedOffset"] = offset.committed.value;
        row["restoredOffset"] = offset.restored.value;
    }
    item["cappedOffsets"] = std::move(capped);
    Json items = Json::array();
    items.push_back(std::move(item));
    cli::print_items("TierRestore", std::move(items));
}

void print_restore_text(const tiering::RestorePlan& plan, const RestoreFlags& flags) {
    std::cout << restore_summary(plan) << "\n\n";
    cli::Table table({"PARTITION", ">START", ">END", ">SEGMENTS", ">SIZE", "NEWEST RECORD"});
    for (const tiering::RestoredPartition& partition : plan.partitions) {
        table.add({partition.name.to_string(), std::to_string(partition.start.value),
                   std::to_string(partition.end.value), std::to_string(partition.segments),
                   cli::bytes_text(partition.bytes),
                   cli::time_text(partition.max_timestamp.value)});
    }
    if (!plan.partitions.empty()) std::cout << table.to_string() << '\n';
    for (const std::string& line : restore_losses(plan))
        std::cout << line << '\n';
    const std::string brokers =
        plan.brokers.empty() ? "IDS" : fmt::to_string(fmt::join(restored_broker_ids(plan), ","));
    const std::string source =
        flags.source_cluster.empty() ? "" : " --source-cluster=" + flags.source_cluster;
    std::cout << fmt::format(
        "Nothing was changed. To restore, format every node of a new cluster before you start "
        "any:\n  millrace storage format -t NEW_CLUSTER_ID -c FILE --restore-from '{}'{} "
        "--brokers {} --old-cluster-is-gone\n",
        flags.url, source, brokers);
}

void run_tier_restore(const cli::Context& context, const RestoreFlags& flags,
                      const std::string& config_path) {
    std::optional<config::BrokerConfig> config;
    if (config_path.empty()) cli::take_environment_of_service();
    if (!config_path.empty()) config = load_node_config(config_path);
    const TierStore store = store_to_restore(flags.url, config ? &*config : nullptr);
    cli::BucketAccess access(store.settings);
    const auto plan = tiering::plan_restore(access.performer(), restore_options(flags, store));
    if (!plan.ok()) throw restore_failure(access, plan.status());
    if (context.json()) return print_restore_json(*plan);
    print_restore_text(*plan, flags);
}

void add_source_cluster_option(cli::Command command, RestoreFlags& flags) {
    command
        ->add_option("--source-cluster", flags.source_cluster,
                     "Id of the cluster to restore, if the store has backups of several")
        ->type_name("ID");
}

}  // namespace

struct NodeRestore::State {
    explicit State(TierStore loaded) : store(std::move(loaded)), access(store.settings) {}

    TierStore store;
    cli::BucketAccess access;
    tiering::RestoreOptions options;
    Status failure;
    std::vector<std::string> lines;
};

NodeRestore::NodeRestore(const RestoreFlags& flags, const config::BrokerConfig& config,
                         const std::string& cluster_id) {
    if (flags.url.empty()) {
        throw cli::Failure{cli::kUsage,
                           "--brokers, --source-cluster and --old-cluster-is-gone need "
                           "--restore-from",
                           "Add --restore-from URL, or omit them."};
    }
    if (!config.remote_log_storage_system_enable) {
        throw cli::Failure{cli::kUsage, "--restore-from needs tiered storage",
                           "Set remote.log.storage.system.enable=true in the config."};
    }
    state_ = std::make_unique<State>(store_to_restore(flags.url, &config));
    if (!flags.old_cluster_is_gone) {
        throw cli::Failure{cli::kUsage,
                           "a restored cluster takes over the objects in the store, and two "
                           "clusters would delete each other's records",
                           "Make sure that no node of the old cluster runs or will start again, "
                           "then add --old-cluster-is-gone."};
    }
    if (flags.brokers.empty()) {
        throw cli::Failure{cli::kUsage, "--restore-from needs --brokers",
                           "Give the ids of all brokers of the new cluster, for example "
                           "--brokers 1,2,3."};
    }
    state_->options = restore_options(flags, state_->store);
    state_->options.cluster_id = cluster_id;
    state_->options.metadata_partitions = config.remote_log_metadata_topic.partitions;
}

NodeRestore::~NodeRestore() = default;

Result<tiering::RestorePlan> NodeRestore::begin() {
    auto plan = tiering::begin_restore(state_->access.performer(), state_->options);
    state_->failure = plan.status();
    if (!plan.ok()) return plan;
    state_->lines = restore_losses(*plan);
    state_->lines.insert(state_->lines.begin(), "Restored. " + restore_summary(*plan));
    return plan;
}

void NodeRestore::check() const {
    if (!state_->failure.ok()) throw restore_failure(state_->access, state_->failure);
}

void NodeRestore::describe(std::vector<std::string>& lines) const {
    lines.insert(lines.end(), state_->lines.begin(), state_->lines.end());
}

void add_restore_options(cli::Command format, RestoreFlags& flags) {
    format
        ->add_option("--restore-from", flags.url,
                     "Restore a lost cluster from its tiered storage; the same on all nodes")
        ->type_name("URL");
    format
        ->add_option("--brokers", flags.brokers,
                     "With --restore-from, the ids of all brokers of the new cluster")
        ->type_name("IDS")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->between(0, INT32_MAX);
    add_source_cluster_option(format, flags);
    format->add_flag("--old-cluster-is-gone", flags.old_cluster_is_gone,
                     "With --restore-from, confirm that the old cluster never runs again");
}

void add_tier_restore(cli::Command tier, cli::Context& context) {
    cli::Command command = tier.add_subcommand(
        "restore", "Show what a new cluster would get from a store; it changes nothing");
    auto flags = std::make_shared<RestoreFlags>();
    auto config_path = std::make_shared<std::string>();
    command
        ->add_option("url", flags->url,
                     "The store, as in remote.log.storage.url; credentials come from the "
                     "environment")
        ->required();
    command
        ->add_option("-c,--config", *config_path,
                     "Config file of a broker, for its encryption keys and credentials")
        ->type_name("FILE");
    add_source_cluster_option(command, *flags);
    cli::add_output_option(command, context);
    command->callback(
        [&context, flags, config_path] { run_tier_restore(context, *flags, *config_path); });
}

}  // namespace millrace::app
