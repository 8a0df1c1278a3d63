// src/metadata/maintenance_control.cc: the lists of maintenance, and the elections that follow.
#include "metadata/maintenance_control.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <set>

#include "metadata/make_records.h"
#include "millrace/base/text.h"
#include "millrace/metadata/maintenance.h"

namespace millrace::metadata {

namespace {

constexpr std::string_view kMaintenanceList = "maintenance.brokers";
constexpr std::string_view kReturningList = "maintenance.returning.brokers";
constexpr std::string_view kExpectedList = "maintenance.expected.brokers";

struct ListedBrokers {
    std::set<NodeId> ids;
    bool well_formed = true;
};

ListedBrokers parse_listed_brokers(std::string_view text) {
    ListedBrokers listed;
    for (const std::string& word : split_config_list(text)) {
        if (word.empty()) continue;
        int32_t id = -1;
        const char* const end = word.data() + word.size();
        const auto parsed = std::from_chars(word.data(), end, id);
        if (parsed.ec == std::errc() && parsed.ptr == end && id >= 0) {
            listed.ids.emplace(id);
        } else {
            listed.well_formed = false;
        }
    }
    return listed;
}

std::set<NodeId> stored_brokers(const Image& image, std::string_view key) {
    const ConfigMap& stored = image.configs.broker("");
    const auto found = stored.find(key);
    return found == stored.end() ? std::set<NodeId>() : parse_listed_brokers(found->second).ids;
}

/// Appends a record unless the key already has this value. An empty list deletes the key.
void store_brokers(const Image& image, std::string_view key, const std::set<NodeId>& ids,
                   std::vector<Record>& records) {
    const std::string text = joined(ids, ",", &NodeId::value);
    const ConfigMap& stored = image.configs.broker("");
    const auto found = stored.find(key);
    if (found == stored.end() ? ids.empty() : !ids.empty() && found->second == text) return;
    records.push_back(make_config({ConfigResource::Broker, ""}, std::string(key),
                                  ids.empty() ? std::nullopt : std::optional(text)));
}

bool changes_maintenance(const Record& record) {
    const std::string& name = std::get<wire::ConfigRecord>(record.body).name;
    return name == kMaintenanceList || name == kReturningList || name == kExpectedList;
}

class MaintenanceSweep {
  public:
    explicit MaintenanceSweep(const CommandContext& context)
        : context_(context), image_(context.image()) {}

    std::vector<Record> run() {
        std::set<NodeId> listed = stored_brokers(image_, kMaintenanceList);
        std::erase_if(listed, [this](NodeId id) { return image_.cluster.broker(id) == nullptr; });
        for (const NodeId id : listed)
            move_leaders_off(id);
        const std::set<NodeId> returning = return_leaders(listed);
        store_brokers(image_, kMaintenanceList, listed, records_);
        store_brokers(image_, kReturningList, returning, records_);
        return std::move(records_);
    }

  private:
    void move_leaders_off(NodeId id) {
        if (!context_.state.indexes.has_leaderships(id)) return;
        for (const PartitionKey& key : context_.state.indexes.in_isr(image_, id)) {
            const PartitionImage& partition = *image_.topics.partition(key.topic, key.index);
            if (partition.leader == id && partition.isr.size() > 1) elect(key, partition);
        }
    }

    /// The returning brokers that still wait for a partition.
    std::set<NodeId> return_leaders(const std::set<NodeId>& listed) {
        const std::set<NodeId> returning = stored_brokers(image_, kReturningList);
        std::set<NodeId> waiting;
        if (returning.empty()) return waiting;
        for (const PartitionKey& key : context_.state.indexes.imbalanced(image_)) {
            const PartitionImage& partition = *image_.topics.partition(key.topic, key.index);
            const NodeId id = partition.replicas.front();
            if (!returning.contains(id) || listed.contains(id)) continue;
            const BrokerImage* broker = image_.cluster.broker(id);
            if (broker == nullptr) continue;
            // A replica in a failed log directory cannot catch up.
            const auto directory = partition.directory_of(id);
            if (broker->active() && directory && !broker->directory_online(*directory)) continue;
            waiting.insert(id);
            // The other loop has already decided on a partition that a listed broker leads.
            if (partition.in_isr(id) && !listed.contains(partition.leader)) elect(key, partition);
        }
        return waiting;
    }

    void elect(const PartitionKey& key, const PartitionImage& partition) {
        if (records_.size() >= kElectionsPerSweepMax) return;
        PartitionTargets targets;
        targets.election = ElectionMode::Preferred;
        const auto change =
            decide_partition_change(partition, targets, {image_.cluster, partition},
                                    context_.election_rules(*image_.topics.find(key.topic)));
        if (!change) return;
        records_.push_back(make_partition_change(key, *change, context_.metadata_version()));
    }

    const CommandContext& context_;
    const Image& image_;
    std::vector<Record> records_;
};

}  // namespace

std::vector<NodeId> maintenance_brokers(const Image& image) {
    const std::set<NodeId> ids = stored_brokers(image, kMaintenanceList);
    return {ids.begin(), ids.end()};
}

ApiError settle_maintenance(const CommandContext& context, const ConfigTarget& target,
                            std::vector<Record>& changes) {
    if (target.type != ConfigResource::Broker) return {};
    if (std::none_of(changes.begin(), changes.end(), changes_maintenance)) return {};
    const Image& image = context.image();
    const std::set<NodeId> before = stored_brokers(image, kMaintenanceList);
    std::set<NodeId> listed = before;
    std::set<NodeId> returning = stored_brokers(image, kReturningList);
    for (const Record& change : changes) {
        if (!changes_maintenance(change)) continue;
        const auto& config = std::get<wire::ConfigRecord>(change.body);
        if (!target.name.empty()) {
            if (!config.value) continue;
            return {ErrorCode::InvalidConfig,
                    fmt::format("{} can be set only for the whole cluster.", config.name)};
        }
        ListedBrokers value = parse_listed_brokers(config.value.value_or(""));
        if (!value.well_formed) {
            return {ErrorCode::InvalidConfig,
                    fmt::format("{} must be a list of broker ids.", config.name)};
        }
        if (config.name != kExpectedList) {
            (config.name == kMaintenanceList ? listed : returning) = std::move(value.ids);
        } else if (!std::includes(value.ids.begin(), value.ids.end(), before.begin(),
                                  before.end())) {
            return {ErrorCode::InvalidUpdateVersion,
                    "Another broker has entered maintenance in the meantime."};
        }
    }
    if (!target.name.empty()) return {};
    returning.insert(before.begin(), before.end());
    for (const NodeId id : listed) {
        returning.erase(id);
        if (before.contains(id) || image.cluster.broker(id) != nullptr) continue;
        return {ErrorCode::InvalidConfig,
                fmt::format("{}: broker {} is not registered.", kMaintenanceList, id.value)};
    }
    std::erase_if(changes, changes_maintenance);
    store_brokers(image, kMaintenanceList, listed, changes);
    store_brokers(image, kReturningList, returning, changes);
    return {};
}

bool has_maintenance(const Image& image) {
    const ConfigMap& stored = image.configs.broker("");
    return stored.contains(kMaintenanceList) || stored.contains(kReturningList);
}

std::vector<Record> sweep_maintenance(const CommandContext& context) {
    return MaintenanceSweep(context).run();
}

}  // namespace millrace::metadata
