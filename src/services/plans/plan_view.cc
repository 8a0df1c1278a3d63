// src/services/plans/plan_view.cc: the executor's view of the cluster, from a metadata image.
#include "millrace/services/plan_view.h"

#include <algorithm>
#include <charconv>
#include <string>

#include "millrace/plans/plan_topic.h"

namespace millrace::services {
namespace {

void view_partition(const plans::TopicPartition& name, const metadata::PartitionImage& partition,
                    plans::ClusterView& view) {
    view.replicas[name] = plain_ids(partition.replicas);
    view.isr[name] = plain_ids(partition.isr);
    view.leaders[name] = partition.leader.value;
    if (!partition.is_reassigning()) return;
    view.ongoing[name] = {plain_ids(partition.replicas), plain_ids(partition.adding),
                          plain_ids(partition.removing)};
}

void view_topic(const std::string& name, const metadata::ConfigMap& configs, int32_t min_isr,
                plans::ClusterView& view) {
    if (const auto own = configs.find("min.insync.replicas"); own != configs.end()) {
        const std::string& text = own->second;
        const size_t first = std::min(text.find_first_not_of(" \t+"), text.size());
        std::from_chars(text.data() + first, text.data() + text.size(), min_isr);
    }
    view.min_isr[name] = min_isr;
    for (const char* key : plans::kViewedTopicKeys) {
        if (const auto found = configs.find(key); found != configs.end())
            view.topic_configs[{name, key}] = found->second;
    }
}

void view_broker(int32_t id, const metadata::ConfigsImage& configs, plans::ClusterView& view) {
    const std::string name = std::to_string(id);
    view.configurable.insert(id);
    for (const metadata::ConfigMap* layer : {&configs.broker(""), &configs.broker(name)}) {
        for (const char* key : plans::kViewedBrokerKeys) {
            if (const auto found = layer->find(key); found != layer->end())
                view.broker_configs[{name, key}] = found->second;
        }
    }
}

}  // namespace

std::vector<int32_t> plain_ids(const std::vector<NodeId>& nodes) {
    std::vector<int32_t> ids;
    ids.reserve(nodes.size());
    for (const NodeId node : nodes)
        ids.push_back(node.value);
    return ids;
}

bool takes_new_replicas(const metadata::BrokerImage& broker) {
    if (!broker.active()) return false;
    if (!broker.cordoned_directories || broker.directories.empty()) return true;
    return std::ranges::any_of(broker.directories, [&](const Uuid& directory) {
        return std::ranges::count(*broker.cordoned_directories, directory) == 0;
    });
}

plans::ClusterView plan_view(const metadata::Image& image, const plans::ViewScope& scope,
                             int32_t default_min_isr) {
    plans::ClusterView view;
    for (const auto& [id, broker] : image.cluster.brokers) {
        if (!broker->fenced) view.living[id.value] = broker->rack.value_or("");
    }
    for (const plans::TopicPartition& name : scope.partitions) {
        const metadata::TopicImage* topic = image.topics.find(name.topic);
        if (topic == nullptr) continue;
        view.topic_ids[name.topic] = topic->id;
        const auto* partition = topic->partition(PartitionIndex(name.partition));
        if (partition != nullptr) view_partition(name, *partition, view);
    }
    for (const std::string& name : scope.topics) {
        const metadata::TopicImage* topic = image.topics.find(name);
        if (topic == nullptr) continue;
        view.topic_ids[name] = topic->id;
        view_topic(name, image.configs.topic(name), default_min_isr, view);
    }
    // The controller also changes the configs of brokers that are down.
    for (const int32_t id : scope.brokers) {
        if (image.cluster.broker(NodeId(id)) != nullptr) view_broker(id, image.configs, view);
    }
    return view;
}

std::vector<int32_t> new_plan_topic_replicas(const metadata::Image& image, NodeId self) {
    std::vector<int32_t> first;
    std::vector<placement::Broker> brokers;
    for (const auto& [id, registered] : image.cluster.brokers) {
        if (!takes_new_replicas(*registered)) continue;
        if (id == self) first.push_back(id.value);
        placement::Broker& broker = brokers.emplace_back();
        broker.id = id.value;
        if (registered->rack) broker.labels = placement::labels_of_rack(*registered->rack);
    }
    return plans::plan_topic_replicas(std::move(first), brokers);
}

}  // namespace millrace::services
