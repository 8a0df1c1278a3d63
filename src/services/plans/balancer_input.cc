// src/services/plans/balancer_input.cc: settings, brokers, partitions and rates for the balancer.
#include "services/plans/balancer_input.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>
#include <tuple>
#include <utility>

#include "millrace/metadata/maintenance.h"
#include "millrace/placement/snapshot.h"

namespace millrace::services {
namespace {

constexpr const char* kBalancerKeys[] = {
    "balancer.delay.ms",
    "balancer.disk.high.water.percent",
    "balancer.excluded.topics",
    "balancer.imbalance.percent",
    "balancer.max.bytes.per.day",
    "balancer.max.offline.percent",
    "balancer.mode",
    "balancer.paused",
    "balancer.quiet.hours",
    "balancer.throttle.max.rate",
    "balancer.throttle.min.rate",
    "dead.broker.repair.delay.ms",
};
/// Sums of rates cannot overflow.
constexpr double kMeasuredRateMax = 1e12;

std::string_view balancer_text(const metadata::ConfigMap& configs, std::string_view key) {
    const auto found = configs.find(key);
    return found == configs.end() ? std::string_view() : found->second;
}

template <class Number>
Number balancer_number(const metadata::ConfigMap& configs, std::string_view key, Number otherwise) {
    const std::string_view text = balancer_text(configs, key);
    std::from_chars(text.data(), text.data() + text.size(), otherwise);
    return otherwise;
}

/// Below the metadata.version that has cordons, only the broker's config shows one.
bool takes_no_replicas(const metadata::Image& image, const metadata::BrokerImage& broker) {
    const metadata::ConfigMap& own = image.configs.broker(std::to_string(broker.id.value));
    if (balancer_text(own, "cordoned.log.dirs") == "*") return true;
    if (!broker.cordoned_directories || broker.directories.empty()) return false;
    const std::vector<Uuid>& cordoned = *broker.cordoned_directories;
    return std::all_of(broker.directories.begin(), broker.directories.end(), [&](const Uuid& dir) {
        return std::find(cordoned.begin(), cordoned.end(), dir) != cordoned.end();
    });
}

const LoadReport* report_from(const LoadReports& reports, NodeId broker) {
    const auto found = reports.find(broker.value);
    return found == reports.end() ? nullptr : found->second.get();
}

/// What one replica reported at two times.
struct ReplicaInterval {
    const ReplicaLoad& before;
    const ReplicaLoad& after;
    int64_t millis;

    bool led_throughout() const {
        return after.leader_epoch >= 0 && after.leader_epoch == before.leader_epoch &&
               after.bytes_in >= before.bytes_in && after.bytes_out >= before.bytes_out;
    }
    int64_t rate_of(int64_t ReplicaLoad::*counter) const {
        const auto bytes = static_cast<double>(after.*counter - before.*counter);
        return static_cast<int64_t>(
            std::clamp(bytes * 1'000 / static_cast<double>(millis), 0.0, kMeasuredRateMax));
    }
};

std::optional<ReplicaInterval> interval_of(const LoadReports& earlier, const LoadReports& reports,
                                           NodeId broker, std::string_view topic, int32_t index) {
    const LoadReport* first = report_from(earlier, broker);
    const LoadReport* second = report_from(reports, broker);
    if (first == nullptr || second == nullptr) return std::nullopt;
    const int64_t millis = second->taken_ms - first->taken_ms;
    const ReplicaLoad* before = first->find(topic, index);
    const ReplicaLoad* after = second->find(topic, index);
    if (millis < kRateIntervalMinMs || before == nullptr || after == nullptr) return std::nullopt;
    return ReplicaInterval{*before, *after, millis};
}

bool is_offline_replica(const metadata::ClusterImage& cluster,
                        const metadata::PartitionImage& state, NodeId id) {
    const metadata::BrokerImage* broker = state.in_isr(id) ? nullptr : cluster.broker(id);
    if (broker == nullptr) return false;
    return !broker->directory_online(
        state.directory_of(id).value_or(metadata::kDirectoryMigrating));
}

balancer::Partition balancer_partition(const metadata::ClusterImage& cluster,
                                       const std::string& topic, int32_t index,
                                       const metadata::PartitionImage& state,
                                       const LoadReports& earlier, const LoadReports& reports) {
    balancer::Partition partition;
    partition.index = index;
    partition.leader = state.leader.value;
    partition.reassigning = state.is_reassigning();
    partition.isr.reserve(state.isr.size());
    for (const NodeId id : state.isr)
        partition.isr.push_back(id.value);
    for (const NodeId id : state.adding)
        partition.adding.push_back(id.value);
    for (const NodeId id : state.removing)
        partition.removing.push_back(id.value);
    partition.replicas.reserve(state.replicas.size());
    partition.dirs.reserve(state.replicas.size());
    for (const NodeId id : state.replicas) {
        const LoadReport* report = report_from(reports, id);
        const ReplicaLoad* replica = report == nullptr ? nullptr : report->find(topic, index);
        partition.replicas.push_back(id.value);
        partition.dirs.push_back(replica == nullptr ? int16_t{-1} : replica->dir);
        if (is_offline_replica(cluster, state, id)) partition.offline.push_back(id.value);
        if (replica == nullptr) continue;
        if (!state.in_isr(id)) partition.lagging_sizes.emplace_back(id.value, replica->size_bytes);
        if (replica->moving) partition.changing_dirs.push_back(id.value);
        partition.size_bytes = std::max(partition.size_bytes, replica->size_bytes);
        partition.reassigning = partition.reassigning || replica->moving;
    }
    const auto interval = interval_of(earlier, reports, state.leader, topic, index);
    if (interval && interval->led_throughout()) {
        partition.traffic =
            interval->rate_of(&ReplicaLoad::bytes_in) + interval->rate_of(&ReplicaLoad::bytes_out);
    }
    return partition;
}

}  // namespace

metadata::ConfigMap balancer_configs(const metadata::BrokerConfigLayers& layers) {
    metadata::ConfigMap configs;
    for (const char* name : kBalancerKeys) {
        const auto* key = metadata::find_config_key(metadata::ConfigResource::Broker, name);
        MILLRACE_ASSERT(key != nullptr, "the balancer reads keys that exist");
        const std::string text = metadata::effective_broker_value(layers, name).value_or("");
        configs.emplace(name, metadata::normal_config_text(*key, text).value_or(""));
    }
    return configs;
}

balancer::Settings balancer_settings(const metadata::ConfigMap& configs) {
    balancer::Settings settings;
    const auto text = [&](std::string_view key) { return balancer_text(configs, key); };
    const auto read = [&](std::string_view key, auto& into) {
        into = balancer_number(configs, key, into);
    };
    settings.mode = balancer::parse_mode(text("balancer.mode")).value_or(balancer::Mode::Off);
    settings.paused = text("balancer.paused") == "true";
    settings.delay =
        milliseconds(balancer_number(configs, "balancer.delay.ms", settings.delay.millis()));
    const auto repair_ms = balancer_number<int64_t>(configs, "dead.broker.repair.delay.ms", -1);
    if (repair_ms >= 0) settings.repair_delay = milliseconds(repair_ms);
    read("balancer.disk.high.water.percent", settings.high_water_percent);
    read("balancer.imbalance.percent", settings.imbalance_percent);
    read("balancer.max.bytes.per.day", settings.max_bytes_per_day);
    read("balancer.max.offline.percent", settings.max_offline_percent);
    read("balancer.throttle.max.rate", settings.max_rate);
    read("balancer.throttle.min.rate", settings.min_rate);
    // A controller of Apache Kafka stores these configs without checking them.
    settings.max_rate = std::max<int64_t>(settings.max_rate, 1);
    settings.min_rate = std::max<int64_t>(settings.min_rate, 1);
    settings.excluded_topics = metadata::split_config_list(text("balancer.excluded.topics"));
    for (const std::string& hours : metadata::split_config_list(text("balancer.quiet.hours"))) {
        if (const auto period = metadata::parse_daily_period(hours)) {
            settings.quiet_hours.push_back({period->from, period->until});
        }
    }
    return settings;
}

std::vector<balancer::Broker> balancer_brokers(const metadata::Image& image) {
    const std::vector<NodeId> maintenance = metadata::maintenance_brokers(image);
    std::vector<balancer::Broker> brokers;
    for (const auto& [id, registered] : image.cluster.brokers) {
        balancer::Broker& broker = brokers.emplace_back();
        broker.id = id.value;
        broker.rack = registered->rack.value_or("");
        broker.up = registered->active();
        broker.epoch = registered->epoch.value;
        broker.maintenance = std::binary_search(maintenance.begin(), maintenance.end(), id);
        broker.cordoned = takes_no_replicas(image, *registered);
        const metadata::ConfigMap& own = image.configs.broker(std::to_string(id.value));
        broker.cordoned_itself = broker.cordoned && balancer_text(own, "cordoned.log.dirs").empty();
    }
    return brokers;
}

bool has_user_replica(const metadata::Image& image, NodeId broker) {
    for (const auto& [id, topic] : image.topics.by_id) {
        if (placement::is_internal_topic(topic->name)) continue;
        for (const auto& [index, partition] : topic->partitions) {
            if (std::ranges::count(partition->replicas, broker) > 0) return true;
        }
    }
    return false;
}

bool same_brokers(const std::vector<balancer::Broker>& a, const std::vector<balancer::Broker>& b) {
    const auto state = [](const balancer::Broker& broker) {
        return std::tie(broker.id, broker.rack, broker.up, broker.epoch, broker.maintenance,
                        broker.cordoned, broker.cordoned_itself);
    };
    return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                      [&](const auto& x, const auto& y) { return state(x) == state(y); });
}

balancer::Cluster balancer_cluster(const metadata::Image& image, const LoadReports& earlier,
                                   const LoadReports& reports) {
    balancer::Cluster cluster;
    cluster.brokers = balancer_brokers(image);
    for (balancer::Broker& broker : cluster.brokers) {
        const LoadReport* report = report_from(reports, NodeId(broker.id));
        broker.reported = report != nullptr;
        if (report != nullptr) broker.dirs = report->dirs;
    }
    for (const auto& [id, state] : image.topics.by_id) {
        balancer::Topic& topic = cluster.topics.emplace_back();
        topic.name = state->name;
        topic.partitions.reserve(state->partitions.size());
        for (const auto& [index, partition] : state->partitions) {
            topic.partitions.push_back(balancer_partition(image.cluster, topic.name, index.value,
                                                          *partition, earlier, reports));
        }
    }
    return cluster;
}

void keep_as_earlier(LoadReports& earlier, const LoadReports& reports) {
    LoadReports kept = reports;
    for (auto& [id, report] : kept) {
        const auto before = earlier.find(id);
        if (before == earlier.end()) continue;
        const int64_t millis = report->taken_ms - before->second->taken_ms;
        if (millis >= 0 && millis < kRateIntervalMinMs) report = before->second;
    }
    earlier = std::move(kept);
}

void measure_write_rates(const std::vector<plans::PlannedMove>& moves, const metadata::Image& image,
                         const LoadReports& earlier, const LoadReports& reports,
                         WriteRates& rates) {
    for (const plans::PlannedMove& move : moves) {
        const auto& [topic, index] = move.partition;
        const auto* state = image.topics.partition(topic, PartitionIndex(index));
        if (state == nullptr) continue;
        const auto interval = interval_of(earlier, reports, state->leader, topic, index);
        if (!interval) continue;
        rates[move.partition] = interval->rate_of(
            interval->led_throughout() ? &ReplicaLoad::bytes_in : &ReplicaLoad::size_bytes);
    }
}

balancer::Pressure pressure_of(const LoadReports& reports) {
    balancer::Pressure pressure;
    for (const auto& [id, report] : reports) {
        pressure.follower_lag = std::max(pressure.follower_lag, report->follower_lag);
        if (report->produce_latency_micros < 0) continue;
        pressure.produce_latency = std::max(pressure.produce_latency.value_or(Duration{}),
                                            microseconds(report->produce_latency_micros));
    }
    return pressure;
}

}  // namespace millrace::services
