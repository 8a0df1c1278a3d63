// include/millrace/base/internal_topics.h: the topics in which the cluster keeps its own state.
//
// All of them have these rules. The controller sets the required configs at their creation, whoever
// asks, and refuses other values. Brokers delete none of their records by
// retention, whatever an older release or Apache Kafka has stored.
#pragma once

#include <span>
#include <string_view>

namespace millrace::internal_topics {

inline constexpr const char* kOffsets = "__consumer_offsets";
inline constexpr const char* kTransactions = "__transaction_state";
inline constexpr const char* kShareState = "__share_group_state";
inline constexpr const char* kRemoteMetadata = "__remote_log_metadata";
inline constexpr const char* kPlans = "__millrace_plans";
inline constexpr const char* kSchemas = "_schemas";
/// The name of the metadata log. No such topic can exist.
inline constexpr const char* kClusterMetadata = "__cluster_metadata";

struct Config {
    const char* name;
    const char* value;
};
inline constexpr Config kCompactedConfigs[] = {{"cleanup.policy", "compact"}};
inline constexpr Config kUnlimitedConfigs[] = {
    {"cleanup.policy", "delete"}, {"retention.bytes", "-1"}, {"retention.ms", "-1"}};

enum class Writer : unsigned char {
    /// Metadata calls the topic internal, as in Kafka. Clients cannot produce or delete records.
    Coordinator,
    /// It writes as a client does, so only ACLs keep clients out. Metadata never creates the topic.
    /// It cannot get more partitions.
    Service,
    /// The same where the service is enabled. Elsewhere the topic may be another program's.
    Registry,
};

struct Topic {
    const char* name;
    const char* holds;  // for messages
    Writer writer;
    bool compacted;  // otherwise every record is needed
    bool one_partition;

    constexpr std::span<const Config> required_configs() const {
        if (compacted) return kCompactedConfigs;
        return kUnlimitedConfigs;
    }
};

inline constexpr Topic kAll[] = {
    {kOffsets, "the offsets and members of all groups", Writer::Coordinator, true, false},
    {kTransactions, "the state of all transactions", Writer::Coordinator, true, false},
    {kShareState, "the progress of all share groups", Writer::Coordinator, false, false},
    {kRemoteMetadata, "the remote segment lists of all tiered topics", Writer::Service, false,
     false},
    {kPlans, "the reassignment plans", Writer::Service, true, true},
    {kSchemas, "the registered schemas and their ids", Writer::Registry, true, true},
};

/// Null for any other topic.
constexpr const Topic* find(std::string_view name) {
    if (!name.starts_with('_')) return nullptr;
    for (const Topic& topic : kAll) {
        if (name == topic.name) return &topic;
    }
    return nullptr;
}

constexpr bool is_of_coordinator(std::string_view name) {
    const Topic* topic = find(name);
    return topic != nullptr && topic->writer == Writer::Coordinator;
}

/// Deletions or ids rest on its records, so replicas sync them before they acknowledge them.
constexpr bool is_always_synced(std::string_view name) {
    return find(name) != nullptr && !is_of_coordinator(name);
}

/// Only this cluster can use its records. It is never tiered or mounted, and has no table.
constexpr bool is_reserved(std::string_view name) {
    const Topic* topic = find(name);
    return topic != nullptr ? topic->writer != Writer::Registry : name == kClusterMetadata;
}

/// Also the names that later releases may use.
constexpr bool is_reserved_name(std::string_view name) {
    return is_reserved(name) || name.starts_with("__millrace_");
}

}  // namespace millrace::internal_topics
