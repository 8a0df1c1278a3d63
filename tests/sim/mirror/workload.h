// tests/sim/mirror/workload.h: the producers, consumers and administrators of the present source.
#pragma once

#include <map>
#include <optional>

#include "sim/mirror/history.h"

namespace millrace::sim::mirror {

class Workload {
  public:
    Workload(World& world, Side& source);

    /// The clients move to the cluster that has taken over. An open transaction stays behind.
    void move_to(Side& source, bool is_first_cluster);
    History& history(const TopicPartition& partition) { return history_[partition]; }

    /// One of the actions below, or the end of the transaction.
    void act();
    std::optional<int64_t> write(const TopicPartition& partition);
    void write(const TopicPartition& partition, const Stored& record);
    void write_in_transaction();
    void commit(const char* group);
    void commit_in_transaction(const char* group);
    void end_transaction(bool commits);
    void delete_records();
    void change_config();
    void change_acl();

    TopicPartition any_partition() { return all_partitions().at(rng_.below(3)); }

  private:
    void join_transaction();
    std::vector<Stored> draw_records(bool is_transactional);
    int64_t draw_offset(const TopicPartition& partition);
    std::optional<int64_t> produce(Writer& writer, const TopicPartition& partition,
                                   const std::vector<Stored>& records);

    World& world_;
    Rng rng_;
    Side* source_;
    std::map<TopicPartition, History> history_;
    Writer plain_;
    Writer transactional_{-1, 0, "writer"};
    bool is_in_transaction_ = false;
    uint64_t values_ = 0;
};

}  // namespace millrace::sim::mirror
