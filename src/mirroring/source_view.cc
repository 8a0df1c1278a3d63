// src/mirroring/source_view.cc: ranks the Metadata responses of a source, and merges them.
#include "millrace/mirroring/source_view.h"

#include <algorithm>
#include <tuple>

#include "millrace/base/error_code.h"

namespace millrace::mirroring {
namespace {

struct BrokerView {
    HostPort from;
    SourceTopics topics{};
    std::map<int32_t, HostPort> brokers{};
    int64_t old_epochs = 0;  // partitions for which another broker knows a later epoch
    int64_t denials = 0;     // other brokers that do not list this one
    int64_t unknown = 0;     // partitions that only others know

    bool lists(const HostPort& address) const {
        return std::ranges::any_of(brokers, [&](const auto& one) { return one.second == address; });
    }
    /// Null also for another topic of that name.
    const SourcePartition* find(const std::string& name, const Uuid& id, size_t index) const {
        const auto topic = topics.find(name);
        const bool has = topic != topics.end() && topic->second.id == id &&
                         index < topic->second.partitions.size();
        return has ? &topic->second.partitions[index] : nullptr;
    }
};

BrokerView view_of(const MetadataAnswer& answer) {
    BrokerView view{answer.from};
    for (const auto& broker : answer.response.brokers)
        view.brokers[broker.node_id] = {broker.host, static_cast<uint16_t>(broker.port)};
    for (const auto& one : answer.response.topics) {
        if (!one.name || one.error_code == wire_error(ErrorCode::UnknownTopicOrPartition)) continue;
        SourceTopic& topic = view.topics[*one.name];
        topic = {one.topic_id, one.is_internal,
                 one.error_code == wire_error(ErrorCode::TopicAuthorizationFailed)};
        if (one.error_code != 0) continue;
        topic.partitions.resize(one.partitions.size());
        for (const auto& partition : one.partitions) {
            const auto place = static_cast<size_t>(partition.partition_index);
            if (place >= topic.partitions.size()) continue;
            const bool is_alone = view.brokers.size() == 1 && partition.replica_nodes.size() <= 1;
            topic.partitions[place] = {partition.leader_id, partition.leader_epoch,
                                       partition.isr_nodes, is_alone};
        }
    }
    return view;
}

void count_lag(BrokerView& view, const BrokerView& other, bool is_advertised) {
    view.denials += is_advertised && !other.lists(view.from) ? 1 : 0;
    for (const auto& [name, topic] : other.topics) {
        for (size_t i = 0; i < topic.partitions.size(); ++i) {
            const SourcePartition* own = view.find(name, topic.id, i);
            view.unknown += own == nullptr ? 1 : 0;
            view.old_epochs += own != nullptr && own->epoch < topic.partitions[i].epoch ? 1 : 0;
        }
    }
}

/// A bootstrap address may be a second name of a broker, so only advertised ones count.
void merge_partitions(const std::string& name, SourceTopic& topic,
                      const std::vector<BrokerView>& views,
                      const std::vector<bool>& is_advertised) {
    for (size_t i = 0;; ++i) {
        const SourcePartition* latest = nullptr;
        for (const BrokerView& view : views) {
            const SourcePartition* one = view.find(name, topic.id, i);
            if (one != nullptr && (latest == nullptr || one->epoch > latest->epoch)) latest = one;
        }
        if (latest == nullptr) return;
        int agreeing = 0;
        bool is_disputed = false;
        for (size_t v = 0; v < views.size(); ++v) {
            const SourcePartition* one = views[v].find(name, topic.id, i);
            if (one == nullptr || one->epoch != latest->epoch) continue;
            agreeing += one->leader == latest->leader && is_advertised[v] ? 1 : 0;
            is_disputed = is_disputed || one->leader != latest->leader;
        }
        topic.partitions.resize(std::max(topic.partitions.size(), i + 1));
        topic.partitions[i] = *latest;
        topic.partitions[i].is_confirmed =
            latest->leader >= 0 && !is_disputed && (latest->is_confirmed || agreeing >= 2);
    }
}

}  // namespace

SourceView merge_answers(const std::vector<MetadataAnswer>& answers) {
    std::vector<BrokerView> views;
    views.reserve(answers.size());
    for (const MetadataAnswer& answer : answers)
        views.push_back(view_of(answer));
    const auto is_listed = [&views](const HostPort& address) {
        return std::ranges::any_of(views, [&](const BrokerView& by) { return by.lists(address); });
    };
    for (BrokerView& view : views) {
        for (const BrokerView& other : views) {
            if (&other != &view) count_lag(view, other, is_listed(view.from));
        }
    }
    const auto lag = [](const BrokerView& view) {
        return std::tuple(view.old_epochs, view.denials, view.unknown);
    };
    std::ranges::stable_sort(views, {}, lag);
    SourceView merged{views.front().topics, views.front().brokers, {}};
    std::vector<bool> is_advertised;
    for (const BrokerView& view : views) {
        is_advertised.push_back(is_listed(view.from));
        if (lag(view) == lag(views.front())) merged.witnesses.push_back(view.from);
    }
    for (auto& [name, topic] : merged.topics)
        merge_partitions(name, topic, views, is_advertised);
    return merged;
}

std::optional<metadata::MirrorTopic> mirror_at_source(const SourceTopic& topic) {
    metadata::ConfigMap configs;
    for (const auto& [key, config] : topic.configs) {
        if (key.starts_with("mirror.")) configs[key] = config.value;
    }
    return metadata::mirror_of(configs);
}

}  // namespace millrace::mirroring
