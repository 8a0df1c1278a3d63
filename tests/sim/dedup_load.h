// tests/sim/dedup_load.h: writers that repeat message ids, as the tasks of a Spark job do.
//
// The model does not know these records. The load judges its topic by D1 to D3 (README.md).
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/client.h"
#include "sim/cluster.h"
#include "sim/coverage.h"

namespace millrace::sim {

inline constexpr const char* kDedupTopic = "enriched";

class DedupLoad {
  public:
    /// Creates the topic and starts to write.
    DedupLoad(World& world, Cluster& cluster, const ClusterOptions& options);
    /// Returns when every batch is acknowledged. REQUIRES: no faults.
    void drain();
    /// Writes for a moment, so that the present leaders' windows count, and reads the topic.
    void verify(const std::string& when);
    const Coverage& coverage() const { return coverage_; }

  private:
    struct Batch {
        std::vector<int64_t> ids;
        int64_t base_offset = -1;
    };
    struct Partition {
        int64_t next_id = 0;
        std::vector<Batch> acknowledged;
    };
    struct Writer {
        Writer(World& world, Cluster& cluster, const std::string& name)
            : client(world, cluster, name) {}
        Client client;
        int32_t partition = 0;
        int64_t producer_id = -1;  // of an idempotent one
        int32_t sequence = 0;
        Batch batch;  // until it is acknowledged
        Buffer bytes;
    };

    void create_topic(const ClusterOptions& options);
    void write_later(Writer& writer);
    void draw_batch(Writer& writer);
    void send(Writer& writer);
    void on_answer(Writer& writer, ErrorCode error, int64_t base_offset);
    /// The id at each offset that has a record.
    std::map<int64_t, int64_t> read(int32_t partition);
    void judge(int32_t partition, const std::string& when);

    World& world_;
    Cluster& cluster_;
    Rng rng_;
    Client client_;
    int64_t window_ids_;
    std::vector<Partition> partitions_;
    std::vector<std::unique_ptr<Writer>> writers_;
    bool writing_ = true;
    Coverage coverage_;
};

}  // namespace millrace::sim
