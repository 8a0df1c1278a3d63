// tests/sim/mirror/side.h: one of the two clusters of a mirror run, with its faults and a client.
//
// The client's methods run the world until they have their answer.
#pragma once

#include <functional>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "sim/client.h"
#include "sim/cluster.h"

namespace millrace::sim::mirror {

inline constexpr int kSecondSites = 10;
inline constexpr const char* kGroup = "readers";

struct Stored {
    std::string key;
    std::string value;
    friend bool operator==(const Stored&, const Stored&) = default;
};
using Records = std::map<int64_t, Stored>;

struct LogView {
    int64_t start = 0;
    int64_t stable = 0;
    int64_t end = 0;
    Records records{};
};

struct Writer {
    int64_t id = 0;
    int16_t epoch = 0;
    std::optional<std::string> transaction{};
    std::map<TopicPartition, int32_t> sequences{};
};

class Side {
  public:
    Side(World& world, const ClusterOptions& options, uint64_t seed, const char* cluster_id);

    Cluster& cluster() { return cluster_; }
    std::string address();
    /// Fails the run with the obstacle, if one stays.
    void wait(const std::function<std::string()>& obstacle);

    /// One fault, which ends by itself. `other` may lose its links to this cluster.
    void disturb(Side& other);
    /// Until come_back().
    void go_down();
    void come_back() { is_down_ = false; }
    void flip_a_bit(const TopicPartition& partition);
    /// Until all nodes run, and all replicas are in sync and intact.
    void heal();

    void create(const std::string& topic, int32_t partitions, const metadata::ConfigMap& configs);
    /// The offset of the first record; nothing if the writer's transaction has ended meanwhile.
    std::optional<int64_t> write(Writer& writer, const TopicPartition& partition,
                                 const std::vector<Stored>& records);
    /// Aborts its open transaction.
    void begin(Writer& writer);
    void add_to_transaction(const Writer& writer, const TopicPartition& partition);
    void end_transaction(const Writer& writer, bool commits);
    void delete_records(const TopicPartition& partition, int64_t offset);
    void commit(const TopicPartition& partition, int64_t offset);
    /// Nothing if the coordinator does not answer now.
    std::optional<int64_t> committed(const TopicPartition& partition);
    LogView read(const TopicPartition& partition);
    /// Null for an error.
    nlohmann::json call(const std::string& name, nlohmann::json body);

  private:
    Process& any_node() {
        return cluster_.node(static_cast<int>(rng_.between(1, cluster_.size())));
    }
    void supervise();
    void crash(Process& node);
    std::string unrest();

    World& world_;
    Rng rng_;
    Cluster cluster_;
    Client client_;
    std::map<int, Instant> starts_at_;  // by site
    int faults_ = 0;                    // that have not ended
    bool is_down_ = false;
};

/// Of whole batches, without control records.
void add_records(ByteView batches, Records& records);

}  // namespace millrace::sim::mirror
