// src/coordinator/streams_topology.cc: derives partition counts from a topology (KAFKA.md 9.2).
#include "coordinator/streams_topology.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "coordinator/topic_hash.h"

namespace millrace::coordinator {

namespace {

/// Summed over the subtopologies. It bounds the endpoint lists of a heartbeat response.
constexpr int64_t kInputPartitionsMax = 1'000'000;

std::vector<InternalTopic> stored_topics(
    const std::vector<wire::StreamsGroupHeartbeatRequest::TopicInfo>& sent) {
    std::vector<InternalTopic> topics;
    for (const auto& from : sent) {
        InternalTopic& topic = topics.emplace_back();
        topic.name = from.name;
        topic.partitions = from.partitions;
        topic.replication_factor = from.replication_factor;
        for (const auto& config : from.topic_configs) {
            auto& stored = topic.topic_configs.emplace_back();
            stored.key = config.key;
            stored.value = config.value;
        }
    }
    return topics;
}

/// A mount makes the brokers read a URL with their own credentials, so it needs more than CREATE.
bool is_mounted(const InternalTopic& topic) {
    return std::ranges::any_of(topic.topic_configs, [](const auto& config) {
        return config.key.starts_with("remote.mount.");
    });
}

/// Each step returns false after it has put the reason into the result.
class Configurer {
  public:
    Configurer(const metadata::Image& image, ConfiguredTopology& result)
        : image_(image),
          result_(result),
          subtopologies_(result.topology->subtopologies),
          counts_(result.partitions) {}

    void run() {
        if (check_structure() && count_sources() && count_repartition_topics() &&
            copartition_all() && count_tasks() && check_internal_topics()) {
            result_.tasks = std::move(tasks_);
        }
    }

  private:
    bool reject(std::string message) {
        result_.invalid = {ErrorCode::StreamsInvalidTopology, std::move(message)};
        return false;
    }
    bool wait(StreamsStatus status, std::string detail) {
        result_.status = status;
        result_.status_detail = std::move(detail);
        return false;
    }
    std::optional<int32_t> existing_count(std::string_view name) const {
        const auto* topic = image_.topics.find(name);
        if (topic == nullptr) return std::nullopt;
        return static_cast<int32_t>(topic->partitions.size());
    }
    int32_t widest_input(const Subtopology& subtopology) {
        int32_t widest = 0;
        for (const std::string& name : input_topics(subtopology))
            widest = std::max(widest, counts_[name]);
        return widest;
    }

    bool check_structure() {
        const auto within = [](const std::vector<int16_t>& indexes, size_t size) {
            return std::ranges::all_of(
                indexes, [size](int16_t i) { return i >= 0 && std::cmp_less(i, size); });
        };
        for (const auto& [id, part] : subtopologies_) {
            if (id.size() > kSubtopologyIdBytesMax) {
                return reject(fmt::format("A subtopology id is longer than {} bytes.",
                                          kSubtopologyIdBytesMax));
            }
            if (part.source_topics.empty() && part.repartition_source_topics.empty()) {
                return reject(fmt::format("Subtopology {} has no source topic.", id));
            }
            if (std::ranges::any_of(part.state_changelog_topics, is_mounted) ||
                std::ranges::any_of(part.repartition_source_topics, is_mounted)) {
                return reject("An internal topic cannot have remote.mount.* configs.");
            }
            for (const auto& group : part.copartition_groups) {
                if (!within(group.source_topics, part.source_topics.size()) ||
                    !within(group.repartition_source_topics,
                            part.repartition_source_topics.size())) {
                    return reject(fmt::format(
                        "A copartition group of subtopology {} has an index out of range.", id));
                }
            }
        }
        return true;
    }

    bool count_sources() {
        std::set<std::string> missing;
        for (const auto& [id, part] : subtopologies_) {
            for (const std::string& name : part.source_topics) {
                if (const auto count = existing_count(name)) {
                    counts_[name] = *count;
                } else {
                    missing.insert(name);
                }
            }
        }
        return missing.empty() ||
               wait(StreamsStatus::MissingSourceTopics,
                    fmt::format("Source topics {} are missing.", summarize(missing)));
    }

    /// A topic without a fixed count takes the largest count upstream of it. The largest counts
    /// spread first, so each topic is decided once, whatever the order of the subtopologies.
    bool count_repartition_topics() {
        std::map<std::string, std::vector<std::string>> readers;
        for (const auto& [id, part] : subtopologies_) {
            for (const InternalTopic& topic : part.repartition_source_topics) {
                readers[topic.name].push_back(id);
                if (topic.partitions != 0) counts_[topic.name] = topic.partitions;
            }
        }
        std::set<std::pair<int32_t, std::string>> writers;
        for (const auto& [id, part] : subtopologies_)
            writers.emplace(widest_input(part), id);
        std::set<std::string> visited;
        while (!writers.empty() && writers.rbegin()->first > 0) {
            const auto [count, id] = *writers.rbegin();
            writers.erase(std::prev(writers.end()));
            if (!visited.insert(id).second) continue;
            for (const std::string& sink : subtopologies_.at(id).repartition_sink_topics) {
                if (counts_[sink] != 0) continue;
                counts_[sink] = count;
                flexible_.insert(sink);
                for (const std::string& reader : readers[sink])
                    writers.emplace(count, reader);
            }
        }
        for (const auto& [name, ids] : readers) {
            if (counts_[name] > 0) continue;
            return reject(
                fmt::format("Repartition topic {} has no valid partition count, and no source "
                            "topic leads to it.",
                            name));
        }
        return true;
    }

    bool copartition_all() {
        for (const auto& [id, part] : subtopologies_) {
            for (const auto& group : part.copartition_groups) {
                std::set<std::string> names;
                for (const int16_t i : group.source_topics)
                    names.insert(part.source_topics[static_cast<size_t>(i)]);
                for (const int16_t i : group.repartition_source_topics)
                    names.insert(part.repartition_source_topics[static_cast<size_t>(i)].name);
                if (!copartition(names)) return false;
            }
        }
        return true;
    }

    bool copartition(const std::set<std::string>& names) {
        const std::string* fixed = nullptr;
        int32_t count = 0;
        for (const std::string& name : names) {
            count = std::max(count, counts_[name]);
            if (flexible_.contains(name)) continue;
            if (fixed != nullptr && counts_[*fixed] != counts_[name]) {
                return wait(
                    StreamsStatus::IncorrectlyPartitionedTopics,
                    fmt::format(
                        "Topics {} and {} must be copartitioned, but have {} and {} partitions.",
                        *fixed, name, counts_[*fixed], counts_[name]));
            }
            fixed = &name;
        }
        if (fixed != nullptr) count = counts_[*fixed];
        for (const std::string& name : names)
            counts_[name] = count;
        return true;
    }

    bool count_tasks() {
        int64_t tasks = 0;
        int64_t inputs = 0;
        std::map<std::string, int32_t> changelogs;
        for (const auto& [id, part] : subtopologies_) {
            const int32_t count = widest_input(part);
            tasks_[id] = {count, !part.state_changelog_topics.empty()};
            tasks += count;
            for (const std::string& name : input_topics(part))
                inputs += counts_[name];
            for (const InternalTopic& topic : part.state_changelog_topics)
                changelogs[topic.name] = std::max(changelogs[topic.name], count);
        }
        for (const auto& [name, count] : changelogs)
            counts_[name] = count;
        if (std::cmp_less_equal(tasks, kTasksMax) && inputs <= kInputPartitionsMax) return true;
        return reject(fmt::format(
            "The topology has {} tasks and {} input partitions. The limits are {} and {}.", tasks,
            inputs, kTasksMax, kInputPartitionsMax));
    }

    bool check_internal_topics() {
        std::map<std::string, const InternalTopic*> internal;
        for (const auto& [id, part] : subtopologies_) {
            for (const InternalTopic& topic : part.repartition_source_topics)
                internal[topic.name] = &topic;
            for (const InternalTopic& topic : part.state_changelog_topics)
                internal[topic.name] = &topic;
        }
        std::set<std::string> missing;
        for (const auto& [name, topic] : internal) {
            const auto count = existing_count(name);
            if (!count) {
                missing.insert(name);
            } else if (*count != counts_[name]) {
                return wait(
                    StreamsStatus::IncorrectlyPartitionedTopics,
                    fmt::format("Internal topic {} has {} partitions, but the topology needs {}.",
                                name, *count, counts_[name]));
            }
        }
        for (const std::string& name : missing)
            result_.missing[name] = internal[name];
        return missing.empty() || wait(StreamsStatus::MissingInternalTopics,
                                       "Internal topics are missing: " + summarize(missing));
    }

    const metadata::Image& image_;
    ConfiguredTopology& result_;
    const std::map<std::string, Subtopology>& subtopologies_;
    std::map<std::string, int32_t>& counts_;  // 0: not decided yet
    std::set<std::string> flexible_;          // repartition topics without a fixed count
    TaskCounts tasks_;
};

}  // namespace

Topology::Topology(const wire::StreamsGroupTopologyValue& value) : epoch(value.epoch) {
    for (const Subtopology& part : value.subtopologies) {
        subtopologies[part.subtopology_id] = part;
        for (const std::string& name : input_topics(part))
            readers[name] = part.subtopology_id;
    }
}

wire::StreamsGroupTopologyValue topology_value(
    const wire::StreamsGroupHeartbeatRequest::Topology& sent) {
    wire::StreamsGroupTopologyValue value;
    value.epoch = sent.epoch;
    for (const auto& from : sent.subtopologies) {
        Subtopology& part = value.subtopologies.emplace_back();
        part.subtopology_id = from.subtopology_id;
        part.source_topics = from.source_topics;
        part.source_topic_regex = from.source_topic_regex;
        part.repartition_sink_topics = from.repartition_sink_topics;
        part.repartition_source_topics = stored_topics(from.repartition_source_topics);
        part.state_changelog_topics = stored_topics(from.state_changelog_topics);
        for (const auto& group : from.copartition_groups) {
            auto& stored = part.copartition_groups.emplace_back();
            stored.source_topics = group.source_topics;
            stored.source_topic_regex = group.source_topic_regex;
            stored.repartition_source_topics = group.repartition_source_topics;
        }
    }
    return value;
}

ConfiguredTopology configure_topology(TopologyPtr topology, const metadata::Image& image) {
    std::set<std::string> names;
    for (const auto& [id, part] : topology->subtopologies) {
        names.merge(input_topics(part));
        for (const InternalTopic& topic : part.state_changelog_topics)
            names.insert(topic.name);
    }
    ConfiguredTopology result;
    result.topology = std::move(topology);
    result.metadata_hash = group_hash(image, names);
    Configurer(image, result).run();
    return result;
}

bool is_task_of(const TaskCounts& counts, const TaskId& task) {
    const auto found = counts.find(task.subtopology);
    return found != counts.end() && task.partition >= 0 && task.partition < found->second.count;
}

std::set<std::string> input_topics(const Subtopology& subtopology) {
    std::set<std::string> names(subtopology.source_topics.begin(), subtopology.source_topics.end());
    for (const InternalTopic& topic : subtopology.repartition_source_topics)
        names.insert(topic.name);
    return names;
}

std::string summarize(const std::set<std::string>& items) {
    constexpr size_t kShownMax = 3;
    std::string text;
    size_t shown = 0;
    for (const std::string& item : items) {
        if (shown == kShownMax) return fmt::format("{} and {} more", text, items.size() - shown);
        text += fmt::format("{}{:.1000}", shown++ == 0 ? "" : ", ", item);
    }
    return text;
}

}  // namespace millrace::coordinator
