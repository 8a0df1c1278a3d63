// tests/sim/mirror/side.h: one of the two clusters of a mirror run, with its faults and a client.
//
// The client's methods run the world until they have their answer.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/client.h"
#include "sim/cluster.h"

namespace millrace::sim::mirror {

inline constexpr int kSecondSites = 10;
inline constexpr const char* kPlain = "plain";
inline constexpr const char* kCompacted = "compacted";
inline constexpr const char* kGroup = "readers";
/// It commits just before a promotion, so the mirror may not know it.
inline constexpr const char* kLateGroup = "late";

inline std::array<TopicPartition, 3> all_partitions() {
    return {{{kPlain, PartitionIndex(0)},
             {kPlain, PartitionIndex(1)},
             {kCompacted, PartitionIndex(0)}}};
}

struct Stored {
    std::string key;
    std::string value;  // empty: a tombstone
    friend bool operator==(const Stored&, const Stored&) = default;
};
using Records = std::map<int64_t, Stored>;

struct LogView {
    int64_t start = 0;
    int64_t stable = 0;
    int64_t end = 0;
    Records records{};
    std::map<int64_t, int64_t> timestamps{};
};

enum class Isolation : int8_t { ReadUncommitted, ReadCommitted };

struct Writer {
    int64_t id = 0;
    int16_t epoch = 0;
    std::optional<std::string> transaction{};
    std::map<TopicPartition, int32_t> sequences{};
};

class Side {
  public:
    Side(World& world, const ClusterOptions& options, uint64_t seed, const char* cluster_id);

    void pair_with(Side& other);
    Cluster& cluster() { return cluster_; }
    std::string address();
    /// Fails the run with the obstacle, if one stays.
    void wait(const std::function<std::string()>& obstacle);
    /// For a task that sends requests, and so cannot be an event. A later wait() runs it.
    void defer(Duration time, std::function<void()> task);
    /// Those that are due, or all.
    void run_deferred(bool all = false);

    // side_faults.cc
    /// One fault, which ends by itself. The other cluster may lose its links to this one.
    void disturb();
    /// Cuts a node off from the others. Clients and the other cluster still reach it.
    void depose(const Target& led, Duration time);
    /// Kills the leader or the coordinator, which stays down for that long.
    void hold_down(const Target& led, Duration time);
    /// Until come_back().
    void go_down();
    void come_back() { is_down_ = false; }
    /// Until all nodes run with the present metadata, and all replicas are in sync and intact.
    void heal();

    // side_disks.cc. Each heals the cluster first, and does not wait for the repair.
    /// Damages files of one node.
    void damage_a_node();
    /// Flips a bit in each replica's batch of that offset.
    void damage_all_replicas(const TopicPartition& partition, int64_t offset);
    /// Until the scrubber has read every log after the last damage.
    void await_scrub();
    /// The records in all files that the nodes have set aside.
    Records set_aside(const TopicPartition& partition);

    // side_client.cc
    /// The offset of the first record; nothing if the writer's transaction has ended meanwhile.
    std::optional<int64_t> write(Writer& writer, const TopicPartition& partition,
                                 const std::vector<Stored>& records);
    /// Aborts its open transaction.
    void begin(Writer& writer);
    void add_to_transaction(const Writer& writer, const TopicPartition& partition);
    void end_transaction(const Writer& writer, bool commits);
    void delete_records(const TopicPartition& partition, int64_t offset);
    void commit(const std::string& group, const TopicPartition& partition, int64_t offset);
    void commit_in_transaction(const Writer& writer, const std::string& group,
                               const TopicPartition& partition, int64_t offset);
    /// -1 if the group has no offset. Nothing if the coordinator does not answer now.
    std::optional<int64_t> committed(const std::string& group, const TopicPartition& partition,
                                     bool requires_stable = false);
    int64_t await_committed(const std::string& group, const TopicPartition& partition,
                            bool requires_stable);
    LogView read(const TopicPartition& partition, Isolation isolation = Isolation::ReadUncommitted);

    // side_admin.cc
    void create(const std::string& topic, int32_t partitions, const metadata::ConfigMap& configs);
    /// An empty topic means the default of all brokers, and an empty value deletes the key.
    void configure(const std::string& topic, const std::string& key, const std::string& value);
    /// The effective values.
    metadata::ConfigMap configs(const std::string& topic);
    void add_acls(const std::vector<metadata::AclImage>& acls);
    void remove_acl(const metadata::AclImage& acl);
    std::set<metadata::AclImage> acls();
    /// Of the other cluster's mirror, in bytes per second. 0 removes it.
    void set_quota(int64_t rate);

  private:
    Process& any_node() {
        return cluster_.node(static_cast<int>(rng_.between(1, cluster_.size())));
    }
    template <class Response, class Request, class ErrorOf>
    void administer(const Request& request, int16_t version, ErrorOf error_of);
    void fault_ends_after(Duration time, const std::function<void()>& mend);
    void supervise();
    void crash(Process& node);
    std::string unrest();

    World& world_;
    Rng rng_;
    Cluster cluster_;
    Client client_;
    Side* other_ = nullptr;
    bool are_offsets_replicated_;
    std::map<int, Instant> starts_at_;  // by site
    std::multimap<Instant, std::function<void()>> deferred_;
    const Process* deposed_ = nullptr;
    Instant scrubbed_at_{};
    int faults_ = 0;  // that have not ended
    bool is_down_ = false;
};

inline constexpr int16_t kNoAnswer = -2;
/// An obstacle for Side::wait(); empty without an error.
std::string unless_done(int16_t error, const std::string& what);

/// Of whole batches, without control records.
void add_records(ByteView batches, LogView& log);

}  // namespace millrace::sim::mirror
