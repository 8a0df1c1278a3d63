// tools/cli/cluster/cluster_state.h: a live cluster as the commands about brokers and racks see it.
//
// read_cluster() asks; everything else here is worked out from the answer and needs no cluster.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cli/client/client.h"
#include "cli/client/offsets.h"
#include "cli/cluster/quorum_state.h"
#include "cli/cluster/reassignments.h"
#include "cli/cluster/unknowns.h"
#include "cli/text/output.h"
#include "millrace/placement/planner.h"

namespace millrace::cli {

struct BrokerDir {
    std::string path;
    bool offline = false;
    bool cordoned = false;
    int64_t bytes = 0;  // of partitions
};

enum class Drain : uint8_t { None, Running, Done };

/// One broker; the same one is in the snapshot under its id.
struct ClusterBroker {
    int32_t id = 0;
    std::string host;
    int port = 0;
    std::string rack;
    std::string version;  // empty: it is down, Apache Kafka, or Millrace 0.1.0
    bool fenced = false;
    bool answers = true;  // DescribeLogDirs; false as well for a fenced one, which is not asked
    std::vector<BrokerDir> dirs;
    bool dirs_denied = false;  // it answers, but does not show its directories to this user
    int64_t leaders = 0;
    int64_t replicas = 0;
    int64_t out_of_sync = 0;  // of its replicas, those outside the ISR that no reassignment is adding
    int64_t disk_total = 0;  // 0: not known
    int64_t disk_used = 0;
    // Set by read_broker_status() of broker_status.h.
    std::optional<bool> maintenance;  // nothing: not known
    Drain drain = Drain::None;

    bool cordoned() const;  // every directory is
    int disk_percent() const { return static_cast<int>(disk_used * 100 / disk_total); }
    const char* state() const { return fenced ? "down" : cordoned() ? "cordoned" : "up"; }
    /// For people: "up" is the controller's word, which is old where none leads.
    /// It also names maintenance and a drain: "down, maintenance".
    std::string shown_state() const;
    bool in_maintenance() const { return maintenance.value_or(false); }
    /// "draining", "drained", "cordoned" or empty.
    std::string cordon_word() const;
};

struct ClusterState {
    std::string cluster_id;
    std::vector<ClusterBroker> brokers;  // by id
    placement::Snapshot snapshot;        // fenced brokers are down, cordoned ones cordoned
    std::map<std::string, int32_t> min_isr;
    std::map<TopicPartition, int64_t> write_rates;  // bytes a second; empty when not measured
    QuorumState quorum;
    Reassignments reassignments;  // read only when a replica is outside the ISR
    std::map<std::string, Uuid> topic_ids;
    std::set<std::string> min_isr_unknown;  // topics whose configs could not be read
    bool topics_hidden = false;             // the user may not describe all topics

    bool dirs_denied() const;  // by any broker
    Unknowns unknowns() const;

    /// A Failure with kNotFound when there is none.
    const ClusterBroker& broker(int32_t id) const;
    const placement::Broker& labels_of(int32_t id) const;
};

/// Says on standard error when leaders and replicas were counted only for some topics.
void note_hidden_topics(const ClusterState& state);

/// Says on standard error when a preview of new replicas lacks what the controller knows.
void note_uncertain_placement(const ClusterState& state);

/// One broker as -o json shows it.
Json broker_json(const ClusterBroker& broker);

/// Whether partitions have their sizes: of very many that takes as long as all the rest.
enum class Sizes : uint8_t { Asked, Left };

/// A broker that does not answer within two seconds is one whose directories are unknown. The
/// snapshot's metadata offset is the quorum's high watermark when the reading began.
ClusterState read_cluster(Client& client, Sizes sizes = Sizes::Asked);
/// The same without the quorum and min.insync.replicas.
ClusterState read_replicas(Client& client, Sizes sizes = Sizes::Asked);
/// Brokers and where they stand, without any partition.
ClusterState read_racks(Client& client);

/// How fast the logs of leaders grow, by two looks at them: into the snapshot as bytes_in_rate. A
/// log that became smaller, by retention or compaction, has no rate.
void measure_leader_growth(Client& client, ClusterState& state, int32_t seconds);

/// What a set of partitions is short of.
struct Shortage {
    int64_t topics = 0;
    int64_t partitions = 0;
    int64_t replicas = 0;
    int64_t offline = 0;
    int64_t under_replicated = 0;
    int64_t under_min_isr = 0;  // with a leader, but refusing acks=all
    int64_t maybe_under_min_isr = 0;  // with a replica outside the ISR and an unknown min.insync.replicas

    /// Null in the place of a zero that is not certain.
    Json under_min_isr_json() const;
};
Shortage shortage_of(const ClusterState& state);

struct Domain {
    std::string axis;
    std::string value;
    std::string name;  // FD0, UD1, or the plain rack
    std::vector<int32_t> brokers;
    int64_t up = 0;
    int64_t leaders = 0;
    int64_t replicas = 0;
    // What losing it would add to what is already lost.
    std::vector<placement::PartitionName> offline;
    std::vector<placement::PartitionName> under_min_isr;
    bool min_isr_unknown = false;  // of a partition that would lose a replica
    /// Too few controllers would be left to elect leaders or shrink an ISR. The partitions that the domain leads are
    /// then offline, and those with an in-sync follower in it cannot commit.
    bool takes_quorum = false;
    std::vector<placement::PartitionName> stalled;  // cannot commit, and are in neither list above
    /// Voters of unknown domain, if the majority depends on them. A dedicated controller reports no rack.
    /// The lists then assume that the majority remains.
    std::vector<int32_t> unplaced_voters;
    int64_t offline_without_quorum = 0;
    // What the placement of the replicas costs even with a quorum.
    bool takes_whole_isr = false;
    bool takes_min_isr = false;

    /// No harm is certain.
    bool harmless() const { return offline.empty() && under_min_isr.empty() && stalled.empty() && !takes_quorum; }
};
/// FD0 for fd=0, the value alone for anything else.
std::string domain_name(const placement::Label& label);
/// By axis, then value; brokers without a label of the axis are in none.
std::vector<Domain> domains_of(const ClusterState& state);

/// How far the partitions are from being spread over the hard axes.
struct Spread {
    int64_t violations = 0;
    std::vector<std::string> topics;  // at most kMaxSpreadTopics
    std::string refused;              // why it cannot be said: a broker without a label
};
inline constexpr size_t kMaxSpreadTopics = 10;
Spread spread_of(const ClusterState& state);

/// "losing FD2 takes 1 partition offline (orders-0); losing FD0 or FD1 takes none", for one axis.
std::string what_if_text(const std::vector<Domain>& domains, const std::string& axis);

/// The grid of fault domains and update domains; empty where brokers have not both.
std::string grid_text(const ClusterState& state, bool utf8);

}  // namespace millrace::cli
