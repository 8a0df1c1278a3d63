// tools/cli/tier/tier_verify.cc: `tier verify`: does the store hold what the cluster has recorded?
#include "cli/tier/tier_verify.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <memory>
#include <set>
#include <utility>

#include "cli/client/config_request.h"
#include "cli/client/offsets.h"
#include "cli/cluster/environment_file.h"
#include "cli/text/output.h"
#include "cli/tier/bucket_access.h"
#include "cli/tier/segment_records.h"
#include "cli/wall_clock.h"
#include "millrace/tiering/status.h"
#include "millrace/tiering/verify.h"
#include "millrace/wire/gen/describe_configs_response.h"

namespace millrace::cli {
namespace {

using VerifiedKind = tiering::Finding::Kind;

constexpr int64_t kVerifyLocalStartTimestamp = -4;
constexpr size_t kVerifyRowsShown = 100;

struct VerifyOptions {
    std::string url;
    bool remove = false;
    bool repair = false;
    int older_than_ms = 3'600'000;
};

struct VerifyRow {
    tiering::RemotePartition partition;
    tiering::Finding finding;
    const char* action = nullptr;  // "repaired" or "deleted"
};

const char* verified_kind_name(VerifiedKind kind) {
    switch (kind) {
        case VerifiedKind::Damaged: return "damaged";
        case VerifiedKind::Gap: return "gap";
        case VerifiedKind::Unrecorded: return "unrecorded";
        case VerifiedKind::Orphan: return "orphan";
    }
    return "";
}

std::string brokers_store_url(Client& client, int32_t broker) {
    const auto response = client.ask_node<wire::DescribeConfigsResponse>(
        broker,
        configs_request(kBrokerResource, {std::to_string(broker)}, {"remote.log.storage.url"}));
    for (const auto& result : response.results) {
        check_error(result.error_code, result.error_message, fmt::format("broker {}", broker));
        for (const auto& config : result.configs) {
            if (!config.value.value_or("").empty()) return *config.value;
        }
    }
    throw Failure{kNotFound, fmt::format("broker {} has no remote.log.storage.url", broker),
                  "If the cluster uses tiered storage, give its store with --url."};
}

class Verification {
  public:
    Verification(Client& client, BucketAccess& store)
        : client_(client), store_(store), records_(client) {}

    /// The order lets uploads and deletions go on meanwhile: tiering/verify.h.
    void run(const std::string& cluster_id) {
        before_ = records_.catch_up();
        auto bucket = tiering::read_bucket(store_.performer());
        if (!bucket.ok()) throw store_.failure(bucket.status());
        bucket_ = *std::move(bucket);
        check_owner(cluster_id);
        const auto of_others = tiering::topics_of_other_clusters(store_.performer(), bucket_,
                                                                 bucket_.ancestry(cluster_id));
        if (!of_others.ok()) throw store_.failure(of_others.status());
        find_partitions(*of_others);
        is_own_store_ = is_own_store_ || has_own_partition();
        for (const auto& [id, topic] : topics_)
            ask_logs(topic);
        const SegmentRecords::Catalogs& after = records_.catch_up();
        for (const auto& [id, topic] : topics_)
            ask_log_starts(topic);
        for (auto& [name, log] : partitions_) {
            const tiering::Catalog& now = entry_of(after, name);
            segments += static_cast<int64_t>(now.finished_count());
            const tiering::VerifyInput input{entry_of(before_, name), now,
                                             entry_of(bucket_.partitions, name), std::move(log)};
            for (tiering::Finding& found : tiering::verify_partition(input, store_.location())) {
                rows.push_back({name, std::move(found)});
            }
        }
    }

    void repair() {
        std::vector<const tiering::StoredSegment*> whole;
        for (VerifyRow& row : rows) {
            if (row.finding.kind != VerifiedKind::Unrecorded) continue;
            whole.push_back(row.finding.stored);
            row.action = "repaired";
        }
        records_.add(whole);
    }

    void remove_orphans(const Context& context, int older_than_ms) {
        std::vector<VerifyRow*> doomed;
        uint64_t bytes = 0;
        for (VerifyRow& row : rows) {
            if (row.finding.kind != VerifiedKind::Orphan) continue;
            if (now_ms() - row.finding.stored->modified.value < older_than_ms) continue;
            doomed.push_back(&row);
            bytes += row.finding.stored->stored_bytes();
        }
        if (doomed.empty()) return;
        if (!is_own_store_) {
            throw Failure{kConflict,
                          fmt::format("{} has no backup and no topic of this cluster, so its "
                                      "objects may belong to another one",
                                      store_.location()),
                          "Check --url and the bootstrap server. Nothing was deleted."};
        }
        confirm(context, fmt::format("Delete {} ({}) from {}?",
                                     counted(std::ssize(doomed), "orphaned segment"),
                                     bytes_text(static_cast<int64_t>(bytes)), store_.location()));
        // A manifest means a whole segment, so it goes first.
        using tiering::ObjectKind;
        for (const ObjectKind kind : {ObjectKind::Manifest, ObjectKind::Indexes, ObjectKind::Log}) {
            std::vector<env::ObjectRequest> requests;
            for (const VerifyRow* row : doomed) {
                const tiering::StoredSegment& stored = *row->finding.stored;
                if (!stored.sizes[static_cast<size_t>(kind)]) continue;
                requests.push_back(env::ObjectRequest::remove(stored.key(kind)));
            }
            for (const env::ObjectResponse& response : store_.performer()(requests)) {
                if (!response.ok()) throw store_.failure(tiering::store_failure(response));
            }
        }
        for (VerifyRow* row : doomed)
            row->action = "deleted";
    }

    std::vector<VerifyRow> rows;
    int64_t segments = 0;

  private:
    using Topic = wire::MetadataResponse::MetadataResponseTopic;

    template <class Value>
    static const Value& entry_of(const std::map<tiering::RemotePartition, Value>& map,
                                 const tiering::RemotePartition& name) {
        static const Value none;
        const auto found = map.find(name);
        return found == map.end() ? none : found->second;
    }

    /// The segments of a lost cluster with the same id would all pass for orphans.
    void check_owner(const std::string& cluster_id) {
        const auto folder = bucket_.clusters.find(cluster_id);
        if (folder == bucket_.clusters.end() || folder->second.metadata_backups.empty()) return;
        std::vector<std::string> notes;
        const auto backup =
            tiering::read_metadata_backup(store_.performer(), bucket_, cluster_id, notes);
        if (backup.status().errc() == Errc::Corrupt) return;  // a topic may still show the owner
        if (!backup.ok()) throw store_.failure(backup.status());
        client_.renew();
        for (const Topic& topic : client_.metadata(std::nullopt).topics)
            is_own_store_ = is_own_store_ || (*backup)->topics.find(topic.topic_id) != nullptr;
        if (is_own_store_) return;
        throw Failure{kConflict,
                      fmt::format("{} has the backups of another cluster with the id {}",
                                  store_.location(), cluster_id),
                      tiering::kForeignStoreFix};
    }

    /// Topics are asked for by name, so that one which the user may not see is an error.
    void find_partitions(const std::set<Uuid>& of_others) {
        std::set<std::string> names;
        for (const auto& [name, catalog] : before_) {
            if (!catalog.empty()) partitions_.try_emplace(name);
        }
        for (const auto& [name, stored] : bucket_.partitions)
            partitions_.try_emplace(name);
        for (const auto& [name, log] : partitions_)
            names.insert(name.topic);
        if (names.empty()) return;
        client_.renew();
        for (Topic& topic : client_.metadata(std::vector(names.begin(), names.end())).topics) {
            if (topic.error_code == wire_error(ErrorCode::UnknownTopicOrPartition)) continue;
            check_error(topic.error_code, std::nullopt, "topic '" + topic.name.value_or("") + "'");
            const Uuid id = topic.topic_id;
            topics_.emplace(id, std::move(topic));
        }
        std::erase_if(partitions_, [&](const auto& entry) {
            const Uuid& id = entry.first.topic_id;
            return of_others.contains(id) && !topics_.contains(id);
        });
    }

    bool has_own_partition() const {
        return std::ranges::any_of(bucket_.partitions, [this](const auto& entry) {
            const auto topic = topics_.find(entry.first.topic_id);
            return before_.contains(entry.first) ||
                   (topic != topics_.end() && topic->second.name == entry.first.topic);
        });
    }

    /// Null if the partition is not verified.
    std::optional<tiering::LiveLog>* log_of(const Topic& topic, int32_t index) {
        const auto found =
            partitions_.find({topic.name.value_or(""), topic.topic_id, PartitionIndex(index)});
        return found == partitions_.end() ? nullptr : &found->second;
    }

    std::map<int32_t, int64_t> offsets_of(const Topic& topic, int64_t timestamp) {
        client_.renew();
        std::map<int32_t, int64_t> offsets = list_offsets(client_, topic, timestamp);
        for (const auto& partition : topic.partitions) {
            const int32_t index = partition.partition_index;
            if (offsets.contains(index) || log_of(topic, index) == nullptr) continue;
            throw Failure{kNoConnection,
                          fmt::format("{}-{} has no leader", topic.name.value_or(""), index),
                          "Start its brokers, then run the command again."};
        }
        return offsets;
    }

    void ask_logs(const Topic& topic) {
        const auto starts = offsets_of(topic, kEarliestTimestamp);
        const auto local_starts = offsets_of(topic, kVerifyLocalStartTimestamp);
        const auto ends = offsets_of(topic, kLatestTimestamp);
        const std::string name = topic.name.value_or("");
        for (const auto& partition : topic.partitions) {
            const int32_t index = partition.partition_index;
            std::optional<tiering::LiveLog>* log = log_of(topic, index);
            if (log == nullptr) continue;
            *log = {Offset(starts.at(index)),
                    Offset(local_starts.at(index)),
                    {},
                    Offset(ends.at(index))};
            const tiering::RemotePartition remote{name, topic.topic_id, PartitionIndex(index)};
            if (tiering::has_unrecorded_segments(entry_of(before_, remote),
                                                 entry_of(bucket_.partitions, remote))) {
                (*log)->epochs = ask_leader_epochs(client_, name, partition, (*log)->log_start);
            }
        }
    }

    void ask_log_starts(const Topic& topic) {
        for (const auto& [index, start] : offsets_of(topic, kEarliestTimestamp)) {
            auto* log = log_of(topic, index);
            if (log != nullptr && *log) (*log)->log_start = Offset(start);
        }
    }

    Client& client_;
    BucketAccess& store_;
    SegmentRecords records_;
    SegmentRecords::Catalogs before_;
    tiering::Bucket bucket_;
    bool is_own_store_ = false;
    std::map<Uuid, Topic> topics_;
    std::map<tiering::RemotePartition, std::optional<tiering::LiveLog>> partitions_;
};

void print_verify_json(const Verification& verification) {
    Json items = Json::array();
    for (const VerifyRow& row : verification.rows) {
        const tiering::Finding& found = row.finding;
        Json& item = items.emplace_back();
        item["topic"] = row.partition.topic;
        item["topicId"] = row.partition.topic_id.to_string();
        item["partition"] = row.partition.index.value;
        item["finding"] = verified_kind_name(found.kind);
        item["firstOffset"] = found.first.value;
        item["lastOffset"] = found.last == kNoOffset ? Json() : Json(found.last.value);
        item["problem"] = found.problem;
        item["action"] = row.action == nullptr ? Json() : Json(row.action);
    }
    print_items("TierFindingList", std::move(items));
}

void print_verify_text(const Verification& verification, const VerifyOptions& options,
                       const std::string& location) {
    Table table({"PARTITION", "OFFSETS", "FINDING", "ACTION", "DETAIL"});
    table.stack_last();
    std::map<VerifiedKind, int64_t> open;
    size_t count = 0;
    for (const VerifyRow& row : verification.rows) {
        const tiering::Finding& found = row.finding;
        if (row.action == nullptr) ++open[found.kind];
        if (++count > kVerifyRowsShown) continue;
        const std::string last = found.last == kNoOffset ? "?" : std::to_string(found.last.value);
        table.add({row.partition.to_string(), fmt::format("{}-{}", found.first.value, last),
                   verified_kind_name(found.kind), row.action == nullptr ? "-" : row.action,
                   found.problem});
    }
    if (count > 0) std::cout << table.to_string();
    if (count > kVerifyRowsShown) {
        std::cout << fmt::format("... and {} more; -o json lists all\n", count - kVerifyRowsShown);
    }
    std::cout << fmt::format("Verified {} in {}: {}.\n", counted(verification.segments, "segment"),
                             location, counted(static_cast<int64_t>(count), "finding"));
    if (open.contains(VerifiedKind::Unrecorded)) {
        std::cout << "To record the unrecorded segments: millrace tier verify --repair\n";
    }
    if (open.contains(VerifiedKind::Orphan)) {
        std::cout << (options.remove ? "Orphans that are younger than --older-than were kept.\n"
                                     : "To delete the orphans: millrace tier verify --delete\n");
    }
    if (open.contains(VerifiedKind::Damaged) || open.contains(VerifiedKind::Gap)) {
        std::cout << "Offsets that are damaged or in a gap cannot be read from the store. Recover "
                     "their objects, for example from the bucket's versions.\n";
    }
}

void run_tier_verify(Context& context, const VerifyOptions& options) {
    take_environment_of_service();
    std::optional<objects::StoreSettings> settings;
    if (!options.url.empty()) settings = settings_of_url(options.url);
    Client client(context);
    const wire::MetadataResponse cluster = client.metadata(std::vector<std::string>{});
    if (cluster.brokers.empty()) {
        throw Failure{kNoConnection, "the cluster has no active broker", "Start a broker."};
    }
    if (!settings)
        settings = settings_of_url(brokers_store_url(client, cluster.brokers[0].node_id));
    BucketAccess store(*settings);
    Verification verification(client, store);
    verification.run(cluster.cluster_id.value_or(""));
    if (options.repair) verification.repair();
    if (options.remove) verification.remove_orphans(context, options.older_than_ms);
    if (context.json()) {
        print_verify_json(verification);
    } else {
        print_verify_text(verification, options, store.location());
    }
    if (std::ranges::count(verification.rows, nullptr, &VerifyRow::action) > 0) {
        context.exit_code = kUnhealthy;
    }
}

}  // namespace

void add_tier_verify(Command tier, Context& context) {
    Command command = tier.add_subcommand(
        "verify", "Compare the objects in the store with the cluster's segment records");
    auto options = std::make_shared<VerifyOptions>();
    command->add_option("--url", options->url, "The store (default: remote.log.storage.url)");
    command->add_flag("--repair", options->repair,
                      "Record the segments that a log needs and that have no record");
    command->add_flag("--delete", options->remove,
                      "Delete the objects that have no record and that no log needs");
    add_duration_option(command, "--older-than", options->older_than_ms,
                        "With --delete, keep objects that are younger (default: 60m)");
    command->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    add_connection_options(command, context, "Timeout for each request (default: 10s)");
    command->callback([&context, options] { run_tier_verify(context, *options); });
}

}  // namespace millrace::cli
